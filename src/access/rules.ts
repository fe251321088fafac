/**
 * The catalog's permission rules, and queries on them. Pure: only the catalog's commands change this state
 * (`cluster/state/access.ts`).
 */
import {
  governingName,
  isStreamName,
  kindOf,
  pipelineStreamName,
  splitPartitionName,
  targetOfPipelineStream,
  wholePipelineName
} from '../chain/index.js'
import { OPERATIONS, RESOURCE_TYPES } from './acls.js'
import { ALL, covers, SubjectIndex } from './subject-index.js'
import { isUserId, USERS } from './users.js'
import type { AclSet, StoredAcl } from './acl-set.js'
import type { Height, Quota, StreamId, Timestamp } from '../chain/index.js'
import type { AclOperation, UserQuota } from '../chain/pb/catalog.pb.js'

export { ALL, covers }

/**
 * The rights that can be granted. `consume` includes `read`; `admin` of a stream includes `append`, `consume` and,
 * for peers that have it by name, `erase`; `operate` includes everything. `observe` is for the state of the cluster and
 * of streams, without their blocks. The others are for Kafka clients: `join` and `monitor` use and describe the groups
 * that their pattern matches, `transact` uses transactional ids, and `manage` changes and deletes topics.
 */
export const GRANTED_RIGHTS = [
  'create',
  'append',
  'read',
  'consume',
  'join',
  'monitor',
  'transact',
  'manage',
  'erase',
  'observe',
  'admin',
  'operate'
] as const
export type GrantedRight = typeof GRANTED_RIGHTS[number]

/** the built-in key group of the cluster's current nodes */
export const NODES = '@nodes'
/** the right of an ACL's rule if no grant resembles the ACL */
const NO_RIGHT = 'none'

export interface Rule {
  /** a peer id, a group of keys as `@name`, or `*` */
  readonly subject: string
  /** the name of the user whose peer id is the subject */
  readonly user?: string
  readonly right: GrantedRight | typeof NO_RIGHT
  /** a stream's name, or a prefix that ends in `*` */
  readonly pattern: string
  /** when the rule ends; never if undefined */
  readonly until?: Timestamp
  readonly quota?: Quota
  /** peer id of the grantor */
  readonly by: string
  /** height of the grant in the catalog; 0 for the genesis */
  readonly height: Height
  /**
   * set if the grantor is only an admin of this stream, by the stream's own list: the rule applies while the stream has
   * its name, and lifts no quota
   */
  readonly byList?: StreamId
  /** set if the rule stands for an ACL: see {@link rulesOfAcl} */
  readonly acl?: AclOperation
  /** the Kafka client for which a node has granted it: a peer id, or `User:` and a name */
  readonly requester?: string
}

/** A stream's own lists: peer ids, or `*`. */
export interface StreamLists {
  readonly name: string
  readonly writers: readonly string[]
  readonly readers: readonly string[]
  readonly admins: readonly string[]
  /** the stream was removed, so it no longer has its name */
  readonly isGone?: true
  /** set for a partition after the first: it has the lists and grants of this one, partition 0 */
  readonly partitionOf?: StreamId
}

/** The rules of grants by {@link ruleKey}, with an index by subject and name. */
export class Grants extends Map<string, Rule> {
  readonly #index = new SubjectIndex<Rule>()

  constructor (rules: Iterable<Rule>) {
    super()
    for (const rule of rules) {
      this.set(ruleKey(rule), rule)
    }
  }

  override set (key: string, rule: Rule): this {
    this.delete(key)
    this.#index.add(rule)

    return super.set(key, rule)
  }

  override delete (key: string): boolean {
    const rule = this.get(key)
    if (rule != null) {
      this.#index.delete(rule)
    }

    return super.delete(key)
  }

  /** Returns a subject's rules that cover a name or a pattern. Without a name, returns all its rules. */
  find (subject: string, name?: string): Rule[] {
    return this.#index.find(subject, name)
  }
}

export interface Rules {
  readonly rules: Grants
  readonly acls: AclSet
  readonly groups: Map<string, readonly string[]>
  readonly lists: Map<StreamId, StreamLists>
  /** the peers of {@link NODES}: a view of the catalog's members, which isn't stored */
  nodes?: ReadonlyMap<string, { readonly host?: string | undefined }>
  /** the quotas of Kafka clients by their `quotaKey`: a view of the catalog's users */
  userQuotas?: ReadonlyMap<string, UserQuota>
}

/** The object of a permission check: streams by name or pattern, and one of them by its id. */
export interface RightsObject {
  readonly pattern: string
  readonly stream?: StreamId
}

/** Why a peer has a permission: through a rule, or a list of the stream itself. */
export type Why = { readonly rule: Rule } | {
  readonly list: 'writers' | 'readers' | 'admins',
  readonly stream: StreamId,
  readonly subject: string
}

export interface WhyOptions {
  /** ignores rules that have ended by then */
  readonly at: Timestamp
  /** ignores rules that apply to everyone @default false */
  readonly byName?: boolean
  /** ignores the rules that stand for ACLs @default false */
  readonly withoutAcls?: boolean
}

/** the rights that include each right */
export const INCLUDED_IN: Record<GrantedRight, ReadonlyArray<Rule['right']>> = {
  create: ['create', 'operate'],
  append: ['append', 'admin', 'operate'],
  read: ['read', 'consume', 'admin', 'operate'],
  consume: ['consume', 'admin', 'operate'],
  join: ['join', 'operate'],
  monitor: ['monitor', 'join', 'operate'],
  transact: ['transact', 'append', 'admin', 'operate'],
  manage: ['manage', 'admin', 'operate'],
  erase: ['erase', 'admin', 'operate'],
  observe: ['observe', 'operate'],
  admin: ['admin', 'operate'],
  operate: ['operate']
}
const LISTS = {
  append: ['writers', 'admins'],
  read: ['readers', 'admins'],
  consume: ['admins'],
  erase: ['admins'],
  admin: ['admins'],
  manage: ['admins'],
  join: [],
  monitor: [],
  transact: [],
  observe: [],
  create: [],
  operate: []
} as const

/** for each type of resource, the grants that are most similar to the operations of ACLs */
const SIMILAR_RIGHTS: Readonly<Record<number, Readonly<Record<number, GrantedRight>>>> = {
  [RESOURCE_TYPES.topic]: {
    [OPERATIONS.READ]: 'read',
    [OPERATIONS.WRITE]: 'append',
    [OPERATIONS.CREATE]: 'create',
    [OPERATIONS.DESCRIBE]: 'observe',
    [OPERATIONS.DESCRIBE_CONFIGS]: 'observe',
    [OPERATIONS.ALTER]: 'manage',
    [OPERATIONS.ALTER_CONFIGS]: 'manage',
    [OPERATIONS.DELETE]: 'manage'
  },
  [RESOURCE_TYPES.group]: { [OPERATIONS.READ]: 'join', [OPERATIONS.DELETE]: 'join', [OPERATIONS.DESCRIBE]: 'monitor' },
  [RESOURCE_TYPES.cluster]: { [OPERATIONS.CREATE]: 'create', [OPERATIONS.ALTER]: 'admin' },
  [RESOURCE_TYPES.transactionalId]: { [OPERATIONS.WRITE]: 'transact' }
}

/**
 * Returns the rules that stand for an ALLOW in the catalog's own checks and in quotas. They are coarser than the ACL,
 * and ignore its host. So they never decide a request: `Access` does that, before a node writes a command for a user.
 */
export function rulesOfAcl (
  { subject, user, pattern, resourceType, operation, origin: { by, height, requester } }: StoredAcl
): Rule[] {
  const similar = SIMILAR_RIGHTS[resourceType] ?? {}
  const rights = operation === OPERATIONS.ALL ? Object.values(similar) : [similar[operation] ?? []].flat()

  return [...new Set<Rule['right']>(rights.length === 0 ? [NO_RIGHT] : rights)].map(right => ({
    subject,
    ...user === ALL ? {} : { user },
    right,
    pattern,
    by,
    height,
    acl: { resourceType, operation },
    ...requester == null ? {} : { requester }
  }))
}

/** Grants by a stream's own admins, and ACLs, are separate from others. */
export function ruleKey (
  { subject, right, pattern, byList, acl }: Pick<Rule, 'subject' | 'right' | 'pattern' | 'byList' | 'acl'>
): string {
  const kind = acl == null ? right : `${right}:${acl.resourceType}:${acl.operation}`

  return `${subject} ${kind} ${pattern}${byList == null ? '' : ` ${byList}`}`
}

export function isPattern (text: string): boolean {
  return isStreamName(text) && !text.slice(0, -1).includes(ALL)
}

export function isGroupName (text: string): boolean {
  return /^@[a-z0-9][a-z0-9._-]{0,62}$/.test(text)
}

/** Returns the object whose permissions apply: for a partition the whole stream, for a pair the whole pipeline. */
export function wholeOf ({ lists }: Pick<Rules, 'lists'>, object: RightsObject): RightsObject {
  const stream = object.stream == null ? undefined : lists.get(object.stream)?.partitionOf
  const whole = stream == null ? undefined : lists.get(stream)

  return whole == null
    ? { ...object, pattern: grantedPipelineName({ lists }, object.pattern) }
    : { pattern: whole.name, stream }
}

/**
 * Returns the name that grants have to cover for the stream of a pipeline's pair: `orders/pipelines/copy` for
 * `orders/3/pipelines/copy@1`. Returns any other name, and a prefix, unchanged.
 */
export function grantedPipelineName ({ lists }: Pick<Rules, 'lists'>, name: string): string {
  const target = name.endsWith(ALL) ? undefined : targetOfPipelineStream(name)
  if (target == null) {
    return name
  }
  const whole = splitPartitionName(target)?.whole
  // an ordinary stream may have such a name, too, and removed streams have given theirs up
  const holders = whole == null ? [] : [...lists.values()].filter(({ name }) => name === target)
  const holder = holders.find(({ isGone }) => isGone == null)
  const isPartition = (holder == null ? holders : [holder]).some(({ partitionOf }) => partitionOf != null)
  const pair = name.slice(pipelineStreamName(target, '').length)

  return pipelineStreamName(isPartition ? whole! : target, wholePipelineName(pair))
}

/** Returns the lists that apply to a stream, which for a partition are those of the whole stream. */
export function listsFor ({ lists }: Pick<Rules, 'lists'>, stream: StreamId): StreamLists | undefined {
  return lists.get(lists.get(stream)?.partitionOf ?? stream)
}

/** Returns the stream whose permissions apply: for a companion or a group's stream, that is the one it belongs to. */
export function governingStreamOf ({ lists }: Pick<Rules, 'lists'>, stream: StreamId): StreamId {
  const own = lists.get(stream)?.name
  if (own == null || kindOf(own).permissions !== 'parent') {
    return stream
  }
  const parent = governingName(own)

  return [...lists].find(([, { name, isGone }]) => name === parent && isGone == null)?.[0] ?? stream
}

/** Returns the name that grants have to cover for a stream; undefined if it is unknown. */
export function grantedNameOf (rules: Pick<Rules, 'lists'>, stream: StreamId): string | undefined {
  const name = listsFor(rules, stream)?.name

  return name == null ? undefined : grantedPipelineName(rules, name)
}

/** Returns the first rule or list that gives `peer` the right; undefined if there is none. */
export function findGrant (
  rules: Rules,
  peer: string,
  right: GrantedRight,
  object: RightsObject,
  options: WhyOptions
): Why | undefined {
  const { pattern, stream } = wholeOf(rules, object)
  const lists = stream == null ? undefined : rules.lists.get(stream)
  if (stream != null && lists != null) {
    for (const list of LISTS[right]) {
      const subject = lists[list].find(subject => isMeant(rules, subject, peer, options.byName))
      if (subject != null) {
        return { list, stream, subject }
      }
    }
  }
  const [rule] = rulesFor(rules, peer, right, pattern, options)

  return rule == null ? undefined : { rule }
}

/** Returns true if `peer` is an operator of the whole cluster. */
export function isOperator (rules: Rules, peer: string, at: Timestamp): boolean {
  return findGrant(rules, peer, 'operate', { pattern: ALL }, { at, withoutAcls: true }) != null
}

/** Iterates over all rules that give `peer` the right on a pattern, or on anything if that is undefined. */
export function* rulesFor (
  rules: Rules,
  peer: string,
  right: GrantedRight,
  pattern: string | undefined,
  { at, byName = false, withoutAcls = false }: WhyOptions
): Iterable<Rule> {
  const host = rules.nodes?.get(peer)?.host
  for (const subject of [peer, ...host == null ? [] : [host], ALL, USERS, NODES, ...rules.groups.keys()]) {
    const granted = rules.rules.find(subject, pattern)
    const allowed = withoutAcls ? [] : rules.acls.allows.find(subject, pattern)
    if (granted.length + allowed.length > 0 && isMeant(rules, subject, peer, byName)) {
      const all = [...granted, ...allowed.flatMap(rulesOfAcl)]
      yield* all.filter(rule => INCLUDED_IN[right].includes(rule.right) && isOn(rules, rule, at))
    }
  }
}

/**
 * Returns true if a peer may change the ACLs or users that a pattern covers. The peer must be an admin of the matching
 * streams through a rule that names the peer and never expires. A stream's own list of admins doesn't count.
 *
 * @param pattern - undefined asks whether that is true for at least one pattern
 */
export function mayDelegate (rules: Rules, peer: string, pattern: string | undefined, options: WhyOptions): boolean {
  return [...rulesFor(rules, peer, 'admin', pattern, { ...options, byName: true })]
    .some(({ byList, until }) => byList == null && until == null)
}

/** Returns false for a rule that has ended, or whose stream is gone. */
export function isOn ({ lists }: Pick<Rules, 'lists'>, { until, byList }: Rule, at: Timestamp): boolean {
  const own = byList == null ? undefined : lists.get(byList)

  return (until == null || at < until) && (byList == null || (own != null && own.isGone == null))
}

/** Returns true if a grant to `subject` applies to `peer`. A grant to a node applies to all its cells. */
export function isMeant (
  { groups, nodes }: Pick<Rules, 'groups' | 'nodes'>,
  subject: string,
  peer: string,
  byName = false
): boolean {
  if (subject === NODES) {
    return nodes?.has(peer) === true
  }
  if (subject === USERS) {
    return isUserId(peer)
  }
  if (subject === peer || (subject === ALL ? !byName : groups.get(subject)?.includes(peer) === true)) {
    return true
  }
  const host = nodes?.get(peer)?.host

  return host != null && isMeant({ groups, nodes }, subject, host, byName)
}
