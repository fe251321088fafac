/** Permissions of a simulated cluster, for tests of the services that they protect. */
import { Events } from '../../src/base/events.js'
import { Access } from '../../src/access/access.js'
import { ruleKey } from '../../src/access/rules.js'
import { systemClock } from '../../src/base/clock.js'
import type { AccessOptions } from '../../src/access/access.js'
import type { GrantedRight, Rule, Rules, StreamLists } from '../../src/access/rules.js'

export const CLUSTER = 'the cluster'

export function rulesOf (
  granted: ReadonlyArray<readonly [subject: string, right: GrantedRight, pattern: string, until?: number]>,
  lists: Readonly<Record<string, StreamLists>> = {}
): Rules {
  const rules = granted.map(([subject, right, pattern, until]): Rule => ({
    subject,
    right,
    pattern,
    by: 'somebody',
    height: 0,
    ...(until == null ? {} : { until })
  }))

  return {
    rules: new Map(rules.map(rule => [ruleKey(rule), rule])),
    groups: new Map(),
    lists: new Map([[CLUSTER, { name: 'catalog', writers: [], readers: [], admins: [] }], ...Object.entries(lists)])
  }
}

export interface Circumstances {
  /** the present rules, if they change */
  readonly rules: () => Rules
  readonly isNode: (peer: string) => boolean
  readonly isFollowed: () => boolean
  readonly catchUp: () => Promise<void>
  readonly removedAt: (peer: string) => number | undefined
  readonly quotaOwnerOf: (stream: string) => string | undefined
  readonly clock: AccessOptions['clock']
}

export function accessTo (
  first: Rules,
  {
    rules = () => first,
    isNode = () => false,
    isFollowed = () => true,
    catchUp = async () => {},
    removedAt = () => undefined,
    quotaOwnerOf = () => undefined,
    clock = systemClock
  }: Partial<Circumstances> = {}
): Access {
  return new Access({
    cluster: CLUSTER,
    members: { has: isNode },
    catalog: {
      get rules () {
        return rules()
      },
      get isEmpty () {
        return !isFollowed()
      },
      removedAt,
      quotaOwnerOf,
      whyGone: () => undefined
    },
    catalogStream: { isRead: false, recheck: catchUp },
    events: new Events(),
    clock
  })
}

/** Allows every peer everything. */
export function openAccess (): Access {
  return accessTo(rulesOf([['*', 'admin', '*'], ['*', 'create', '*']]))
}
