/**
 * Finds out whether grants give a peer a right, for `Access`, which also applies the ACLs. Nodes of the cluster may
 * read and describe everything, and write its catalog and the streams of groups. Other peers' permissions on a group's
 * stream are those on the stream that the group reads, except that they can't write to it. The changes that no admin
 * may make to an internal stream are not a matter of permissions: see `StreamKind.allows`.
 */
import { governingName, kindOf } from '../chain/index.js'
import { NEEDED } from './rights.js'
import { ALL, covers, findGrant, INCLUDED_IN, isOperator, mayDelegate, rulesFor, wholeOf } from './rules.js'
import { isUserId, USERS } from './users.js'
import type { Credential, StreamId, Timestamp } from '../chain/index.js'
import type { Asked, NativeRight } from './rights.js'
import type { GrantedRight, RightsObject, Rule, Rules } from './rules.js'

/** the rights that every node of the cluster has on every stream */
const OF_NODES: readonly NativeRight[] = [
  'describe',
  'observe',
  'find',
  'read',
  'consume',
  'audit',
  'maintain',
  'command',
  'replicate'
]

/** the rights to receive or change blocks: the cluster's initial permissions alone don't grant them */
const OF_SHARDS: readonly NativeRight[] = [
  'append',
  'read',
  'consume',
  'audit',
  'erase',
  'lock',
  'alter',
  'manage',
  'trim',
  'maintain'
]

/** the rights that clients can have on a companion, which only nodes write, and which has no groups */
const OF_COMPANIONS: readonly NativeRight[] = ['find', 'read', 'audit', 'restore', 'lock', 'alter', 'manage', 'trim']

interface Subjects {
  readonly isAll: boolean
  /** peer ids */
  readonly named: ReadonlySet<string>
}

export interface GrantJudgeOptions {
  readonly members: { has(peer: string): boolean }
  /** id of the catalog */
  readonly cluster: StreamId
  readonly catalog: { readonly rules: Rules }
  readonly clock: { nowMicros(): Timestamp }
}

/** A peer, and the credential that it may use for a request. */
export interface Grantee {
  readonly peer: string
  readonly credential: Credential | undefined
  /** if true, the grants on streams to everyone don't count for this peer @default false */
  readonly byName?: boolean
}

export class GrantJudge {
  readonly #options: GrantJudgeOptions
  readonly #isFollowed: () => boolean
  /** until the rules change: unauthenticated peers may ask as often as they like */
  #subjects: Subjects | undefined
  /** those among them that may append to a stream, or consume one */
  #writers: Subjects | undefined
  /** those among them with a grant that no stream's admin has made */
  #vouched: Subjects | undefined

  /** @param isFollowed - returns true if the rules contain more than the cluster's initial permissions */
  constructor (options: GrantJudgeOptions, isFollowed: () => boolean) {
    this.#options = options
    this.#isFollowed = isFollowed
  }

  /** Call this when the rules have changed. */
  changed (): void {
    this.#subjects = undefined
    this.#writers = undefined
    this.#vouched = undefined
  }

  /** Returns true if the peer has any grant at all. @param byName - ignores the grants to everyone */
  hasAnyGrant (peer: string, byName = false): boolean {
    const { catalog, clock } = this.#options
    this.#subjects ??= subjectsOf(catalog.rules, clock.nowMicros())

    return isAmong(this.#subjects.named, peer) || (!byName && this.#subjects.isAll)
  }

  /** Returns true if a grant names the peer. The grants of a stream's admin don't count. */
  isVouchedFor (peer: string): boolean {
    const { catalog: { rules }, clock } = this.#options
    this.#vouched ??= subjectsIn(rules, grantedIn(rules, clock.nowMicros(), ({ byList }) => byList == null))

    return isAmong(this.#vouched.named, peer)
  }

  gives (grantee: Grantee, right: NativeRight, asked: Asked): boolean {
    const { cluster, catalog: { rules }, clock } = this.#options
    const { stream, name } = asked
    if (right === 'command' || (right === 'find' && stream === cluster)) {
      // commands are judged by their content: a node that joins with a ticket has no permissions yet
      return true
    }
    switch (right) {
      case 'describe':
      case 'observe':
        return this.#givesOnStreams(grantee, right, {})
      case 'delegate':
        return mayDelegate(rules, grantee.peer, name, { at: clock.nowMicros(), withoutAcls: true })
      case 'join':
      case 'monitor':
      case 'transact':
        return name == null ? this.#isWriter(grantee) : this.#givesOnKafkaName(grantee, right, name)
      case 'manage':
        return this.#givesOnStreams(grantee, right, asked) ||
          (asked.isOwn === true && this.#givesOnStreams(grantee, 'create', asked))
      default:
        return this.#givesOnStreams(grantee, right, asked)
    }
  }

  /** Returns true if the peer may append to any stream, or consume one. */
  #isWriter ({ peer, credential }: Grantee): boolean {
    const { members, catalog, clock } = this.#options
    this.#writers ??= subjectsOf(catalog.rules, clock.nowMicros(), NEEDED.transact.granted)
    const { isAll, named } = this.#writers

    return isAll || isAmong(named, peer) || members.has(peer) || (
      credential != null && named.has(credential.issuer) &&
      credential.rights.some(one => NEEDED.transact.granted.includes(one))
    )
  }

  /**
   * Judges a right on a Kafka group or a transactional id. The grants of a stream's own admins apply to that stream,
   * and not to a group or an id with the same name.
   */
  #givesOnKafkaName (grantee: Grantee, right: 'join' | 'monitor' | 'transact', name: string): boolean {
    const { catalog: { rules }, clock } = this.#options
    const { peer, credential } = grantee
    if (!this.#isFollowed()) {
      return false
    }
    const options = { at: clock.nowMicros(), withoutAcls: true }
    const users = credential != null && isPassedOn(credential, right, name) ? [peer, credential.issuer] : [peer]

    return users.some(user => [...rulesFor(rules, user, right, name, options)].some(({ byList }) => byList == null)) ||
      (right === 'monitor' && this.gives(grantee, 'observe', {})) ||
      (right !== 'transact' && this.gives(grantee, 'consume', { name: ALL }))
  }

  /** Judges a right on a stream, on a stream to create, or on the cluster. */
  #givesOnStreams (grantee: Grantee, right: NativeRight, asked: Asked): boolean {
    const { members, cluster, catalog: { rules }, clock } = this.#options
    const { peer, credential } = grantee
    const { stream, name } = asked
    const { granted } = NEEDED[right]
    const byName = grantee.byName === true || NEEDED[right].byName === true
    const at = clock.nowMicros()
    const { holds, writtenBy, permissions } = kindOf(askedNameOf(rules, asked) ?? '')
    if (
      members.has(peer) &&
      (OF_NODES.includes(right) || (right === 'append' && stream === cluster) ||
        (writtenBy === 'nodes' && ['append', 'create'].includes(right)))
    ) {
      return true
    }
    if (
      right === 'replicate' || (holds === 'survivors' && !OF_COMPANIONS.includes(right)) ||
      (OF_SHARDS.includes(right) && !this.#isFollowed())
    ) {
      return false
    }
    if (permissions === 'operators') {
      // every client has to find its coordinator, whose stream contains records of all others
      return right === 'find' ? this.gives(grantee, 'describe', {}) : right !== 'append' && isOperator(rules, peer, at)
    }
    if (writtenBy === 'nodes' && (right === 'append' || right === 'create')) {
      return isOperator(rules, peer, at) // to restore groups from a backup
    }

    const may = (one: GrantedRight, object: RightsObject = { pattern: ALL }): boolean =>
      findGrant(rules, peer, one, object, { at, byName, withoutAcls: true }) != null ||
      (credential != null && isPassedOn(credential, one, object.pattern) &&
        findGrant(rules, credential.issuer, one, object, { at, withoutAcls: true }) != null)
    if (stream === cluster) {
      // grants on streams don't apply to the catalog
      return right !== 'append' &&
        (may('operate') ||
          (granted.includes('read') && (may('observe') || rules.lists.get(cluster)!.readers.includes(ALL))))
    }
    if (stream == null && name == null) {
      return right === 'maintain' || right === 'observe'
        ? may(granted[0]!)
        : this.hasAnyGrant(peer) || (credential != null && this.hasAnyGrant(credential.issuer))
    }
    const whole = objectOf(rules, asked)

    return granted.some(one => may(one, whole))
  }
}

/** Returns the name of the stream that a request is about; undefined for an unknown stream, and for the cluster. */
export function askedNameOf ({ lists }: Rules, { stream, name }: Asked): string | undefined {
  return name ?? (stream == null ? undefined : lists.get(stream)?.name)
}

/** Returns the stream whose permissions apply to a request. An unknown stream needs the permission on all streams. */
export function objectOf (rules: Rules, asked: Asked): RightsObject {
  const own = askedNameOf(rules, asked) ?? ALL
  const pattern = governingName(own)
  // the streams of groups and companions have no lists of their own: the permissions on their source apply
  const stream = kindOf(own).permissions === 'parent'
    ? [...rules.lists].find(([, { name, isGone }]) => name === pattern && isGone == null)?.[0]
    : asked.stream

  return wholeOf(rules, { pattern, stream })
}

function isAmong (named: Subjects['named'], peer: string): boolean {
  return named.has(peer) || (isUserId(peer) && named.has(USERS))
}

function isPassedOn ({ rights, pattern }: Credential, right: GrantedRight, of: string): boolean {
  return INCLUDED_IN[right].some(one => (rights as readonly string[]).includes(one)) && covers(pattern, of)
}

/** Returns the peers that have any permission, or one of some, by name, and whether everyone has one. */
function subjectsOf (rules: Rules, at: Timestamp, only?: readonly GrantedRight[]): Subjects {
  return subjectsIn(rules, [
    ...grantedIn(rules, at, ({ right }) => only?.some(one => INCLUDED_IN[one].includes(right)) ?? true),
    ...[...rules.lists.values()].flatMap((
      { writers, readers, admins }
    ) => [...writers, ...only ? [] : readers, ...admins])
  ])
}

/** Returns the subjects of the grants that count, and haven't ended. */
function grantedIn ({ rules }: Rules, at: Timestamp, counts: (rule: Rule) => boolean): string[] {
  return [...rules.values()].filter(rule => counts(rule) && at < (rule.until ?? Infinity)).map(({ subject }) => subject)
}

function subjectsIn ({ groups }: Rules, granted: readonly string[]): Subjects {
  const subjects = new Set(granted)
  const isAll = subjects.delete(ALL)

  return { isAll, named: new Set([...subjects].flatMap(subject => groups.get(subject) ?? [subject])) }
}
