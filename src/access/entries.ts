/** Lists the individual rules that apply to a peer, to explain its permissions. */
import { aclInWords } from './acls.js'
import { ALL, covers, isMeant } from './rules.js'
import { resolveSubject, USER_PREFIX } from './users.js'
import type { Height, Quota, StreamId, Timestamp } from '../chain/index.js'
import type { Rules } from './rules.js'

export interface Entry {
  readonly subject: string
  readonly right: string
  readonly pattern: string
  readonly until?: Timestamp
  /** peer id of the grantor; undefined for an entry of a stream's own lists */
  readonly by?: string
  readonly height: Height
  readonly quota?: Quota
  /** the stream whose list contains it */
  readonly stream?: StreamId
  /** the ACL that it is part of, in words */
  readonly acl?: string
  /** the Kafka client for which a node has granted it */
  readonly requester?: string
}

/** Returns all entries that apply to the peer and to any of the streams. */
export function entriesOf (
  rules: Rules,
  { peer, pattern = ALL }: { readonly peer?: string, readonly pattern?: string }
): Entry[] {
  const lists = [...rules.lists].flatMap(([stream, { name, writers, readers, admins }]) =>
    Object.entries({ append: writers, read: readers, admin: admins })
      .flatMap(([right, peers]) =>
        peers.map((subject): Entry => ({ subject, right, pattern: name, height: 0, stream }))
      )
  )
  const granted = [...rules.rules.values()].map((
    { subject, user, right, pattern, until, by, height, quota, acl, requester }
  ): Entry => ({
    subject: user == null ? subject : USER_PREFIX + user,
    right,
    pattern,
    by,
    height,
    ...(until == null ? {} : { until }),
    ...(quota == null ? {} : { quota }),
    ...(acl == null ? {} : { acl: aclInWords(acl) }),
    ...(requester == null ? {} : { requester })
  }))

  return [...granted, ...lists].filter(entry =>
    (peer == null || isMeant(rules, resolveSubject(entry.subject).subject, peer)) &&
    (covers(pattern, entry.pattern) || covers(entry.pattern, pattern))
  )
}
