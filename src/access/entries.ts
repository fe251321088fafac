/** Lists the individual rules that apply to a peer, to explain its permissions. */
import { hostInWords, operationInWords } from './acls.js'
import { ALL, covers, isMeant, rulesOfAcl } from './rules.js'
import { isUserId, resolveSubject, subjectOf, USER_PREFIX, USERS } from './users.js'
import type { StoredAcl } from './acl-set.js'
import type { Height, Quota, StreamId, Timestamp } from '../chain/index.js'
import type { Rules } from './rules.js'

/** the grants that give a Kafka client the same as an ACL for a single operation */
const LIKE_AN_ACL: readonly string[] = ['read', 'append', 'create']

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
  /** set for an ACL: its operation, its kind of resource and its host, in words */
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
    { subject, user, right, pattern, until, by, height, quota }
  ): Entry => ({
    subject: subjectOf({ subject, user }),
    right,
    pattern,
    by,
    height,
    ...(until == null ? {} : { until }),
    ...(quota == null ? {} : { quota })
  }))

  const meant = [...granted, ...lists].filter(({ subject }) =>
    peer == null || isMeant(rules, resolveSubject(subject).subject, peer)
  )
  const overlaps = (entry: Pick<Entry, 'pattern'>): boolean =>
    covers(pattern, entry.pattern) || covers(entry.pattern, pattern)

  return [...meant.filter(overlaps), ...aclsOf(rules, peer).filter(overlaps).map(entryOfAcl)]
}

/** Returns the ACLs that apply to a peer, or all ACLs. */
function aclsOf ({ acls }: Rules, peer: string | undefined): StoredAcl[] {
  if (peer == null) {
    return acls.all()
  }
  const indexes = isUserId(peer) ? [acls.denials, acls.allows] : [acls.denials]

  return indexes.flatMap(index => [...index.find(acls.subjectOfPeer(peer)), ...index.find(USERS)])
}

function entryOfAcl (acl: StoredAcl): Entry {
  const { user, pattern, origin: { by, height, requester } } = acl

  return {
    subject: user === ALL ? USERS : USER_PREFIX + user,
    right: rightOfAcl(acl),
    pattern,
    by,
    height,
    acl: operationInWords(acl) + hostInWords(acl),
    ...(requester == null ? {} : { requester })
  }
}

/** Returns `deny` for a DENY. For an ALLOW, returns the grant that corresponds to it, or `allow` if none does. */
function rightOfAcl (acl: StoredAcl): string {
  if (acl.isDenial === true) {
    return 'deny'
  }
  const [{ right = '' } = {}, ...more] = rulesOfAcl(acl)

  return more.length === 0 && LIKE_AN_ACL.includes(right) ? right : 'allow'
}
