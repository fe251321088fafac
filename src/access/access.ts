/**
 * Decides whether a peer may do something. The answer comes from the catalog's rules as far as this node has followed
 * them, and is computed again when they change. Nodes of the cluster may read and describe everything, and write its
 * catalog and the streams of groups. Other peers' permissions on a group's stream are those on the stream that the
 * group reads, except for anything that would change its content.
 */
import { CREDENTIAL_MS_MAX, governingName, isStreamName, kindOf } from '../chain/index.js'
import { FairBoundedSet } from '../base/fair-bounded-set.js'
import { lruCache } from '../base/lru-cache.js'
import { BusyError, InvalidArgumentError, NotAllowedError } from '../base/errors.js'
import { NEEDED } from './rights.js'
import { Rates } from './quotas.js'
import {
  ALL,
  covers,
  INCLUDED_IN,
  isPattern,
  NO_RIGHT,
  rulesFor,
  findGrant,
  isOperator,
  grantedNameOf,
  wholeOf
} from './rules.js'
import { isUserId, USERS } from './users.js'
import type { CatenaryError, StreamRemovedError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'
import type { Credential, Height, PassedOn, StreamId, Timestamp } from '../chain/index.js'
import type { Right } from './rights.js'
import type { GrantedRight, Rules } from './rules.js'
import type { Events } from '../base/events.js'

/** most answers that are cached until the rules change */
const KNOWN_MAX = 65_536
/** how often to check the wall clock until a permission ends, in ms: the clock may be set, and machines sleep */
const WALL_EVERY_MS = 60_000

/** most peers with a credential; beyond that, the issuer with the most loses its oldest until that reconnects */
export const CREDENTIALS_MAX = 65_536
/** how often to remove expired credentials, in ms */
const LOOK_EVERY_MS = 500

/** the rights that every node of the cluster has on every stream */
const OF_NODES: readonly Right[] = [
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
const OF_SHARDS: readonly Right[] = [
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

/** the rights that clients can have on a companion, which only nodes change */
const OF_COMPANIONS: readonly Right[] = ['find', 'read', 'audit', 'restore']

/** the rights that no longer apply to a removed stream */
const OF_WHAT_IS_THERE: readonly Right[] = [
  'find',
  'append',
  'read',
  'consume',
  'audit',
  'erase',
  'lock',
  'alter',
  'manage',
  'trim'
]

/** The catalog's content that decides, as far as this node has followed it. */
export interface AccessCatalog {
  readonly rules: Rules
  /** true if nothing of the catalog has ever been read: then the rules are only the cluster's initial permissions */
  readonly isEmpty: boolean
  /** returns the height in the catalog at which a node was removed; undefined if it wasn't */
  removedAt(peer: string): Height | undefined
  /** returns the peer whose quota a stream counts against */
  quotaOwnerOf(stream: StreamId): string | undefined
  /** returns the reason why no client can use a stream now; undefined if it can be used */
  whyGone(stream: StreamId): StreamRemovedError | undefined
}

export interface AccessOptions {
  readonly members: { has(peer: string): boolean }
  /** id of the catalog */
  readonly cluster: StreamId
  readonly catalog: AccessCatalog
  readonly catalogStream: {
    /** true if the catalog was read to its end in this run */
    readonly isRead: boolean,
    /** Resolves once the rules are up to date with the whole cluster; rejects if that can't be determined. */
    recheck(): Promise<void>
  }
  /** the events after which the rules may be different */
  readonly events: Events<{ 'catalog:changed': unknown, 'catalog:read': unknown }>
  readonly clock: Pick<Clock, 'nowMicros' | 'nowMs' | 'after'>
}

interface Subjects {
  readonly isAll: boolean
  /** peer ids */
  readonly named: ReadonlySet<string>
}

/** The object of a request: a stream, a stream to create, or, without either, the cluster. */
export interface Asked {
  readonly stream?: StreamId
  readonly name?: string
  /** description for the error */
  readonly what?: string
}

export class Access {
  readonly #options: AccessOptions
  #changing = new AbortController()
  /** answers by right, stream and peer, until the rules change */
  readonly #known = lruCache<string, boolean>(KNOWN_MAX)
  /** the peer whose quota is charged, by the same key */
  readonly #payers = lruCache<string, string>(KNOWN_MAX)
  /** until the rules change: unauthenticated peers may ask as often as they like */
  #subjects: Subjects | undefined
  /** those among them that may append to a stream, or consume one */
  #writers: Subjects | undefined
  #disarm: (() => void) | undefined
  /** credentials by holder, each with a number of its own */
  readonly #credentials = new Map<string, { readonly credential: Credential, readonly number: number }>()
  /** their holders, by issuer */
  readonly #holders = new FairBoundedSet<string>(CREDENTIALS_MAX, 'oldest')
  #presented = 0
  #endLook: (() => void) | undefined
  /** rate limits */
  readonly rates: Rates

  constructor (options: AccessOptions) {
    this.#options = options
    this.rates = new Rates({
      rules: () => options.catalog.rules,
      clock: options.clock,
      quotaOwnerOf: (peer, right, stream) => this.quotaOwnerOf(peer, right, stream)
    })
    options.events.on('catalog:changed', () => {
      this.changed()
    })
    options.events.on('catalog:read', () => {
      this.changed()
    })
  }

  /** Aborts when a peer may have lost a permission: long-running calls then have to check again. */
  get unchanged (): AbortSignal {
    return this.#changing.signal
  }

  /** Applies changed rules. */
  changed (): void {
    const { clock, catalog } = this.#options
    this.#known.clear()
    this.#payers.clear()
    this.#subjects = undefined
    this.#writers = undefined
    this.rates.changed()
    this.#disarm?.()
    this.#disarm = undefined
    const now = clock.nowMicros()
    const ends = [...catalog.rules.rules.values()].flatMap(({ until }) => until != null && until > now ? [until] : [])
    if (ends.length > 0) {
      this.#waitFor(Math.min(...ends))
    }
    this.#wake()
  }

  /** Schedules a change of the rules at a certain time. */
  #waitFor (end: Timestamp): void {
    const { clock } = this.#options
    const leftMs = (end - clock.nowMicros()) / 1000
    if (leftMs <= 0) {
      this.changed()
    } else {
      this.#disarm = clock.after(Math.min(leftMs + 1, WALL_EVERY_MS), () => {
        this.#waitFor(end)
      })
    }
  }

  /** Makes all running calls check their permission again. */
  #wake (): void {
    const before = this.#changing
    this.#changing = new AbortController()
    before.abort()
  }

  /**
   * Applies a credential from now on, replacing the holder's previous one. Resolves with the time when it ends.
   *
   * @throws {NotAllowedError} if it is for another peer or another cluster, has expired or lasts too long, or its
   *   issuer has no permissions
   */
  async present (credential: Credential, peer: string): Promise<Timestamp> {
    const { cluster, clock, catalogStream } = this.#options
    const { holder, issuer, until } = credential
    const now = clock.nowMicros()
    if (!isPattern(credential.pattern)) {
      throw new InvalidArgumentError('The credential must be for a stream name, or a prefix followed by *')
    }
    if (holder !== peer || credential.cluster !== cluster) {
      throw new NotAllowedError(peer, 'use', `a credential for ${holder} in cluster ${credential.cluster}`)
    }
    if (until <= now) {
      throw new NotAllowedError(peer, 'use', 'a credential that has ended')
    }
    if (until > now + CREDENTIAL_MS_MAX * 1000) {
      throw new NotAllowedError(peer, 'use', 'a credential for more than 30 days')
    }
    // by name: permissions of everyone need no credential
    const isGranted = (): boolean => this.#hasAnyRight(issuer, true)
    if (!isGranted()) {
      await catalogStream.recheck().catch(() => {
        throw new BusyError(`This node can't read the catalog, so it doesn't know the permissions of ${issuer}`)
      })
    }
    if (!isGranted()) {
      throw new NotAllowedError(issuer, 'pass on rights in', `cluster ${cluster}`, credential.rights[0] ?? 'read')
    }

    this.#credentials.set(peer, { credential, number: ++this.#presented })
    this.#holders.delete(peer)
    this.#credentials.delete(this.#holders.add(peer, issuer) ?? '')
    this.#lookForEnds()

    return until
  }

  #lookForEnds (): void {
    if (this.#credentials.size > 0) {
      this.#endLook ??= this.#options.clock.after(LOOK_EVERY_MS, () => {
        this.#endLook = undefined
        const now = this.#options.clock.nowMicros()
        const ended = [...this.#credentials].filter(([, { credential }]) => credential.until <= now)
        for (const [peer] of ended) {
          this.#credentials.delete(peer)
          this.#holders.delete(peer)
        }
        if (ended.length > 0) {
          this.#wake()
        }
        this.#lookForEnds()
      })
    }
  }

  #credentialOf (peer: string): { readonly credential: Credential, readonly number: number } | undefined {
    const shown = this.#credentials.size === 0 ? undefined : this.#credentials.get(peer)

    return shown == null || shown.credential.until <= this.#options.clock.nowMicros() ? undefined : shown
  }

  /**
   * Returns the peer whose quota is charged: the peer itself, the issuer of its credential, or, if only the stream's
   * own admins granted the permission, the creator of the stream. Without a stream, it is one of the first two.
   */
  quotaOwnerOf (peer: string, right: PassedOn, stream?: StreamId): string {
    const shown = this.#credentialOf(peer)
    if (stream == null) {
      return shown?.credential.issuer ?? peer
    }
    const key = `${right} ${peer} ${shown?.number ?? ''} ${stream}`
    const known = this.#payers.get(key)
    if (known != null) {
      return known
    }

    const { members, catalog, clock } = this.#options
    const now = catalog.rules
    const pattern = grantedNameOf(now, stream) ?? ALL
    const options = { at: clock.nowMicros() }
    const user = shown == null || findGrant(now, peer, right, { pattern, stream }, options) != null
      ? peer
      : shown.credential.issuer
    const isGranted = [...rulesFor(now, user, right, pattern, options)].some(({ byList }) => byList == null)
    const payer = isGranted || members.has(peer) ? user : catalog.quotaOwnerOf(stream) ?? user
    this.#payers.set(key, payer)

    return payer
  }

  /**
   * true if the rules were followed, in this run or before, so that they contain more than the cluster's initial
   * permissions
   */
  get isFollowed (): boolean {
    const { catalog, catalogStream } = this.#options

    return catalogStream.isRead || !catalog.isEmpty
  }

  /** Stops watching for changes. */
  stop (): void {
    this.#disarm?.()
    this.#endLook?.()
  }

  /** Returns true if the peer has the permission. */
  may (peer: string, right: Right, given: Asked = {}): boolean {
    // a description means the cluster; any peer that knows the cluster's id may look for its catalog, to join it
    const asked = given.what == null || given.stream === this.#options.cluster ? given : {}
    if (asked.name != null && !isStreamName(asked.name)) {
      return this.#judge(peer, right, asked) // not a valid stream name; names that unauthenticated peers make up aren't cached
    }
    const key = `${right} ${peer} ${this.#credentialOf(peer)?.number ?? ''} ${asked.stream ?? ''} ${asked.name ?? ''}`
    const known = this.#known.get(key)
    if (known != null) {
      return known
    }

    const answer = this.#judge(peer, right, asked) && this.#whyGone(peer, right, asked) == null
    this.#known.set(key, answer)

    return answer
  }

  /** @throws {NotAllowedError} naming the right and its object; `StreamRemovedError` */
  demand (peer: string, right: Right, asked: Asked = {}): void {
    if (!this.may(peer, right, asked)) {
      throw this.#refusal(peer, right, asked)
    }
  }

  /**
   * Like `demand`, but catches up with the catalog first if the permission is missing, since another node may have just
   * granted it.
   *
   * @throws {NotAllowedError} naming the right and its object; `StreamRemovedError`
   * @throws {BusyError} as long as this node can't determine it
   */
  async check (peer: string, right: Right, asked: Asked = {}): Promise<void> {
    if (!this.may(peer, right, asked)) {
      const isCurrent = await this.#options.catalogStream.recheck().then(() => true, () => false)
      if (!isCurrent && !this.may(peer, right, asked) && this.#refusal(peer, right, asked) instanceof NotAllowedError) {
        throw new BusyError(`This node can't read the catalog, so it doesn't know the permissions of ${peer}`)
      }
      this.demand(peer, right, asked)
    }
  }

  /**
   * Like `check` for reading. Resolves with the height at which reading has to stop. A removed node may read the
   * catalog up to its removal: it already knew everything before, and if it was offline then, it has no other way to
   * find out.
   */
  async checkRead (peer: string, stream: StreamId): Promise<Height> {
    const { cluster, catalog } = this.#options
    const left = stream === cluster && !this.may(peer, 'read', { stream }) ? catalog.removedAt(peer) : undefined
    if (left == null) {
      await this.check(peer, 'read', { stream })
    }

    return left == null ? Infinity : left + 1
  }

  /** Nodes can find one another's parts of a removed stream until it is purged. */
  #whyGone (peer: string, right: Right, { stream }: Asked): StreamRemovedError | undefined {
    const { members, catalog } = this.#options

    return stream == null || !OF_WHAT_IS_THERE.includes(right) || (right === 'find' && members.has(peer))
      ? undefined
      : catalog.whyGone(stream)
  }

  #refusal (peer: string, right: Right, asked: Asked): CatenaryError {
    const { stream, name, what } = asked
    const { words, granted } = NEEDED[right]
    // only peers that could use the stream learn its name; for a purged stream none can
    const gone = this.#whyGone(peer, right, asked)

    return gone != null && (gone.until === 0 || this.#judge(peer, right, asked))
      ? gone
      : new NotAllowedError(peer, words, what ?? name ?? stream ?? `cluster ${this.#options.cluster}`, granted[0])
  }

  /** Returns true if the peer has any permission at all. */
  #hasAnyRight (peer: string, byName = false): boolean {
    const { catalog, clock } = this.#options
    this.#subjects ??= subjectsOf(catalog.rules, clock.nowMicros())

    return isAmong(this.#subjects.named, peer) || (!byName && this.#subjects.isAll)
  }

  /** Returns true if the peer may append to any stream, or consume one. */
  #isWriter (peer: string): boolean {
    const { members, catalog, clock } = this.#options
    this.#writers ??= subjectsOf(catalog.rules, clock.nowMicros(), NEEDED.transact.granted)
    const { isAll, named } = this.#writers
    const shown = this.#credentialOf(peer)?.credential

    return isAll || isAmong(named, peer) || members.has(peer) ||
      (shown != null && named.has(shown.issuer) && shown.rights.some(one => NEEDED.transact.granted.includes(one)))
  }

  /** The grants of a stream's own admins apply to that stream, and not to a group or an id with the same name. */
  #mayUseName (peer: string, right: GrantedRight, name: string): boolean {
    const { catalog: { rules }, clock } = this.#options
    const shown = this.#credentialOf(peer)?.credential

    return [peer, ...shown != null && isPassedOn(shown, right, name) ? [shown.issuer] : []].some(user =>
      [...rulesFor(rules, user, right, name, { at: clock.nowMicros(), isBeyondTopics: true })].some(({ byList }) =>
        byList == null
      )
    )
  }

  #judge (peer: string, right: Right, { stream, name }: Asked): boolean {
    const { members, cluster, catalog: { rules }, clock } = this.#options
    const { granted, byName } = NEEDED[right]
    const at = clock.nowMicros()
    if (right === 'command' || (right === 'find' && stream === cluster)) {
      // commands are judged by their content: a node that joins with a ticket has no permissions yet
      return true
    }
    // their objects are names of Kafka's groups and transactional ids, and not streams
    if (right === 'join' || right === 'monitor' || right === 'transact') {
      return name == null ? this.#isWriter(peer) : this.isFollowed &&
        (this.#mayUseName(peer, right, name) || (right === 'monitor' && this.may(peer, 'observe')))
    }
    const own = name ?? (stream == null ? '' : rules.lists.get(stream)?.name ?? '')
    const { holds, writtenBy, permissions } = kindOf(own)
    if (
      members.has(peer) &&
      (OF_NODES.includes(right) || (right === 'append' && stream === cluster) ||
        (writtenBy === 'nodes' && ['append', 'create'].includes(right)))
    ) {
      return true
    }
    if (
      right === 'replicate' || (holds === 'survivors' && !OF_COMPANIONS.includes(right)) ||
      (OF_SHARDS.includes(right) && !this.isFollowed)
    ) {
      return false
    }
    if (permissions === 'operators') {
      // every client has to find its coordinator, whose stream contains records of all others
      return right === 'find' ? this.#judge(peer, 'describe', {}) : right !== 'append' && isOperator(rules, peer, at)
    }
    if (writtenBy === 'nodes' && (right === 'append' || right === 'create' || right === 'trim')) {
      return right !== 'trim' && isOperator(rules, peer, at) // to restore groups from a backup
    }

    const now = rules
    const shown = this.#credentialOf(peer)?.credential
    const isBeyondTopics = stream === cluster || (stream == null && name == null)
    const may = (one: GrantedRight, pattern: string, of?: StreamId): boolean =>
      findGrant(now, peer, one, { pattern, stream: of }, { at, byName, isBeyondTopics }) != null ||
      (shown != null && isPassedOn(shown, one, pattern) &&
        findGrant(now, shown.issuer, one, { pattern, stream: of }, { at }) != null)
    if (stream === cluster) {
      // grants on streams don't apply to the catalog
      return right !== 'append' &&
        (may('operate', ALL) ||
          (granted.includes('read') && (may('observe', ALL) || now.lists.get(cluster)!.readers.includes(ALL))))
    }
    if (stream == null && name == null) {
      return right === 'maintain' || right === 'observe'
        ? may(granted[0]!, ALL)
        : this.#hasAnyRight(peer) || (shown != null && this.#hasAnyRight(shown.issuer))
    }
    // an unknown stream requires the permission on all streams
    const pattern = governingName(name ?? now.lists.get(stream!)?.name ?? ALL)
    // the streams of groups and companions have no lists of their own: the permissions on their source apply
    const of = permissions === 'parent'
      ? [...now.lists].find(([, { name, isGone }]) => name === pattern && isGone == null)?.[0]
      : stream
    const whole = wholeOf(now, { pattern, stream: of })

    return granted.some(one => may(one, whole.pattern, whole.stream))
  }
}

function isAmong (named: Subjects['named'], peer: string): boolean {
  return named.has(peer) || (isUserId(peer) && named.has(USERS))
}

function isPassedOn ({ rights, pattern }: Credential, right: GrantedRight, of: string): boolean {
  return INCLUDED_IN[right].some(one => (rights as readonly string[]).includes(one)) && covers(pattern, of)
}

/** Returns the peers that have any permission, or one of some, by name, and whether everyone has one. */
function subjectsOf ({ rules, groups, lists }: Rules, at: Timestamp, only?: readonly GrantedRight[]): Subjects {
  const counted = [...rules.values()].filter(({ right }) =>
    only?.some(one => INCLUDED_IN[one].includes(right)) ?? right !== NO_RIGHT
  )
  const subjects = new Set([
    ...counted.flatMap(({ subject, until }) => until == null || at < until ? [subject] : []),
    ...[...lists.values()].flatMap(({ writers, readers, admins }) => [...writers, ...only ? [] : readers, ...admins])
  ])
  const isAll = subjects.delete(ALL)

  return { isAll, named: new Set([...subjects].flatMap(subject => groups.get(subject) ?? [subject])) }
}
