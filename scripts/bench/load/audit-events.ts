/** The events that the case `import` writes, with about 300 bytes of JSON each. */

export interface AuditEvent {
  readonly key: string
  readonly headers: Readonly<Record<string, string>>
  readonly time: number
  /** JSON */
  readonly value: string
}

const ACTIONS = ['login', 'logout', 'export', 'invite', 'delete']
const BEGAN_MS = Date.UTC(2020, 0)
const USERS = 5_000

export function* auditEvents (count: number, hasIds: boolean): Generator<AuditEvent, void, undefined> {
  for (let index = 0; index < count; index++) {
    const action = ACTIONS[index % ACTIONS.length]!
    const key = `user-${index * 7 % USERS}`
    yield {
      key,
      headers: hasIds ? { action, 'catenary-id': `event-${index}` } : { action },
      time: BEGAN_MS + index * 1_000,
      value: `{"action":"${action}","actor":{"id":"${key}","address":"192.0.2.${index % 256}"},"request":${index},` +
        `"target":"/projects/${index % 97}/documents/${index % 1_009}","agent":"Mozilla/5.0 (X11; Linux x86_64)"}`
    }
  }
}
