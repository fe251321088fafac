/** The events that the cases `import` and `own-times` write, with about 300 bytes of JSON each. */

export interface AuditEvent {
  readonly key: string
  readonly headers: Readonly<Record<string, string>>
  readonly time: number
  /** JSON */
  readonly value: string
}

const ACTIONS = ['login', 'logout', 'export', 'invite', 'delete']
export const BEGAN_MS = Date.UTC(2020, 0)
/** A million events take seven years. */
export const EVENTS_PER_DAY = 400
export const DAY_MS = 86_400_000
const USERS = 5_000

/** @param stride - how far each event is from the previous one in time. It must share no factor with `count` */
export function* auditEvents (count: number, hasIds: boolean, stride = 1): Generator<AuditEvent, void, undefined> {
  for (let place = 0; place < count; place++) {
    const index = place * stride % count
    const action = ACTIONS[index % ACTIONS.length]!
    const key = `user-${index * 7 % USERS}`
    yield {
      key,
      headers: hasIds ? { action, 'catenary-id': `event-${index}` } : { action },
      time: BEGAN_MS + index * DAY_MS / EVENTS_PER_DAY,
      value: `{"action":"${action}","actor":{"id":"${key}","address":"192.0.2.${index % 256}"},"request":${index},` +
        `"target":"/projects/${index % 97}/documents/${index % 1_009}","agent":"Mozilla/5.0 (X11; Linux x86_64)"}`
    }
  }
}
