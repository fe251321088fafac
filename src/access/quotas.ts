/**
 * Quotas: limits on how much a permission allows. A quota belongs to the grant that gives the permission, and everyone
 * named by that grant shares it. A peer that also has the permission through a grant without a quota isn't limited,
 * unless only a stream's admin granted that; of several quotas the most generous counts. Access granted only by a
 * stream's own admins counts against the quota of the stream's creator. A Kafka client's own quota applies in addition.
 */
import { RateLimiter } from '../base/rate-limiter.js'
import { lruCache } from '../base/lru-cache.js'
import { QuotaError } from '../base/errors.js'
import { ALL, governingStreamOf, ruleKey, rulesFor, grantedNameOf } from './rules.js'
import { findClientRate, shortClientId } from './user-quotas.js'
import type { Clock } from '../base/clock.js'
import type { Quota, StreamId, Timestamp } from '../chain/index.js'
import type { GrantedRight, Rule, Rules } from './rules.js'
import type { RatedClient } from './user-quotas.js'

/** most peers whose shares are cached */
const SHARES_KNOWN_MAX = 16_384

export type Measure = keyof Quota
export type RatedRight = 'append' | 'read'
/** A Kafka client, or the peer id of a native client. Kafka's quotas only apply to Kafka clients. */
export type Rated = RatedClient | string

/**
 * changes per hour, and burst, for a peer with a quota of streams or storage; twice the number of streams allowed is
 * added
 */
export const CHANGES_AN_HOUR = 200
/** a command up to this size counts as one change, a longer one as several */
const CHANGE_BYTES = 1_024
/**
 * the same for peers without such a quota, by the length of their commands alone: they may create any number of streams
 */
export const FREE_CHANGES_AN_HOUR = 4_096

/** how far the appends of one request may exceed a rate together: about as far as a single one can */
const OVERDRAFT: Quota = { bytesPerSecond: 8 * 1024 * 1024, recordsPerSecond: 65_536 }

/** The rights to which each kind of quota applies. */
export const MEASURED: Record<Measure, { readonly words: string, readonly rights: readonly GrantedRight[] }> = {
  diskSpaceBytes: { words: 'disk space', rights: ['create'] },
  streams: { words: 'streams', rights: ['create'] },
  bytesPerSecond: { words: 'bytes a second', rights: ['append', 'read', 'consume'] },
  recordsPerSecond: { words: 'records a second', rights: ['append'] }
}

/**
 * Returns the rules whose quota limits `peer`; none if it isn't limited. The order is the same for the same rules.
 * Grants by the admins of a single stream, such as its creator, give permission but lift no limit.
 */
export function boundsOf (
  rules: Rules,
  peer: string,
  right: GrantedRight,
  name: string,
  measure: Measure,
  at: Timestamp
): readonly Rule[] {
  const all = [...rulesFor(rules, peer, right, name, { at })]
  const others = all.filter(({ byList }) => byList == null)
  const by = others.length > 0 ? others : all

  return by.some(({ quota }) => quota?.[measure] == null) ? [] : by.sort((a, b) => ruleKey(a) < ruleKey(b) ? -1 : 1)
}

export function overQuota ({ subject, pattern, quota }: Rule, measure: Measure, retryAfterMs?: number): QuotaError {
  return new QuotaError(MEASURED[measure].words, quota![measure]!, subject, pattern, retryAfterMs)
}

/** A peer's part of a rate, which others may share. */
interface Share {
  readonly measure: Measure
  readonly rule: Rule
  readonly limiter: RateLimiter
}

export interface RatesOptions {
  readonly rules: () => Rules
  readonly clock: Pick<Clock, 'nowMicros' | 'nowMs'>
  /** returns the peer whose quota is charged */
  readonly quotaOwnerOf: (peer: string, right: RatedRight, stream: StreamId) => string
}

export interface OverOptions {
  /** names a separate budget of the same size */
  readonly budget?: string | undefined
  /** true for a part of a request that has begun within the quota. The next request waits longer */
  readonly mayOverdraw?: boolean | undefined
  /**
   * The size of a long read's next piece. The piece waits until the quota has that much left, or a whole second's
   * share, so that short reads go first. A negative size tolerates a debt of that size.
   * @default 0
   */
  readonly bytes?: number | undefined
}

/** Limits what is appended and read on this node, per second: every node counts separately. */
export class Rates {
  readonly #options: RatesOptions
  readonly #limiters = new Map<string, RateLimiter>()
  /** by peer, payer, right, stream and client id, until the rules change */
  readonly #shares = lruCache<string, readonly Share[]>(SHARES_KNOWN_MAX)
  /** the stream whose quota applies to the reads of each stream, until the rules change */
  readonly #governing = lruCache<StreamId, StreamId>(SHARES_KNOWN_MAX)
  #isBounded = false

  constructor (options: RatesOptions) {
    this.#options = options
  }

  /** Call this when the rules have changed. */
  changed (): void {
    this.#shares.clear()
    this.#governing.clear()
    const { rules, userQuotas } = this.#options.rules()
    this.#isBounded = (userQuotas?.size ?? 0) > 0 ||
      [...rules.values()].some(({ quota }) => quota?.bytesPerSecond != null || quota?.recordsPerSecond != null)
    if (!this.#isBounded) {
      this.#limiters.clear()
    }
  }

  /** Returns why and how long the peer has to wait before it appends or reads more; undefined if it doesn't. */
  over (
    client: Rated,
    right: RatedRight,
    stream: StreamId,
    { budget = '', mayOverdraw, bytes = 0 }: OverOptions = {}
  ): QuotaError | undefined {
    for (const { measure, rule, limiter } of this.#sharesOf(client, right, stream)) {
      const backInMs = limiter.backInMs(budget + ruleKey(rule), measure === 'bytesPerSecond' ? bytes : 0)
      if (backInMs > (mayOverdraw === true ? 1000 * OVERDRAFT[measure]! / rule.quota![measure]! : 0)) {
        return overQuota(rule, measure, backInMs)
      }
    }

    return undefined
  }

  /** Returns the lowest rate of bytes that applies to the peer; Infinity if it has none. */
  bytesPerSecond (client: Rated, right: RatedRight, stream: StreamId): number {
    const shares = this.#sharesOf(client, right, stream).filter(({ measure }) => measure === 'bytesPerSecond')

    return Math.min(...shares.map(({ rule }) => rule.quota!.bytesPerSecond!))
  }

  /** false if no rule limits any rate, so that `over` finds nothing */
  get isBounded (): boolean {
    return this.#isBounded
  }

  /**
   * Counts what was appended or read. It may exceed a second's share: then the peer has to wait until the excess is
   * refilled.
   */
  count (
    client: Rated,
    right: RatedRight,
    stream: StreamId,
    used: { readonly bytes: number, readonly blocks: number },
    budget = ''
  ): void {
    for (const { measure, rule, limiter } of this.#sharesOf(client, right, stream)) {
      limiter.use(budget + ruleKey(rule), measure === 'bytesPerSecond' ? used.bytes : used.blocks)
    }
  }

  /** Refunds what was counted for a call that failed. */
  giveBack (
    client: Rated,
    right: RatedRight,
    stream: StreamId,
    { bytes, blocks }: { readonly bytes: number, readonly blocks: number }
  ): void {
    this.count(client, right, stream, { bytes: -bytes, blocks: -blocks })
  }

  #sharesOf (client: Rated, right: RatedRight, used: StreamId): readonly Share[] {
    if (!this.#isBounded) {
      return []
    }
    const peer = typeof client === 'string' ? client : client.peer
    const rules = this.#options.rules()
    const isNode = rules.nodes?.has(peer) === true
    // the survivors of a compacted stream are read from its companion. Nodes read these for their own work, too
    const stream = right === 'read' && !isNode ? this.#governingOf(used) : used
    const name = grantedNameOf(rules, stream)
    if (name == null) {
      return []
    }

    const payer = this.#options.quotaOwnerOf(peer, right, stream)
    const clientId = typeof client === 'string' ? '' : `:${shortClientId(client)}`
    const key = `${peer} ${payer} ${right} ${stream}${clientId}`
    const known = this.#shares.get(key)
    if (known != null) {
      return known
    }
    const shares = [...this.#findShares(payer, right, name, isNode), ...this.#clientShares(client, right)]
    this.#shares.set(key, shares)

    return shares
  }

  #governingOf (stream: StreamId): StreamId {
    const governing = this.#governing.get(stream) ?? governingStreamOf(this.#options.rules(), stream)
    this.#governing.set(stream, governing)

    return governing
  }

  /** @param isNode - true if a node reads or appends. It is false for a client whose payer is a node */
  #findShares (payer: string, right: RatedRight, name: string, isNode: boolean): Share[] {
    const rules = this.#options.rules()
    const { clock } = this.#options

    return (['bytesPerSecond', 'recordsPerSecond'] as const).filter(measure => MEASURED[measure].rights.includes(right))
      .flatMap(measure => {
        const bounds = boundsOf(rules, payer, right, name, measure, clock.nowMicros())
        // A rate for everyone is meant for clients. Nodes need the stream to compact it, and to search it for others.
        if (bounds.length === 0 || (isNode && bounds.some(({ subject }) => subject === ALL))) {
          return []
        }
        const rule = bounds.reduce((most, bound) => bound.quota![measure]! > most.quota![measure]! ? bound : most)

        return this.#share(right, measure, rule)
      })
  }

  /** Returns the share of Kafka's quota for the client's user or client id. */
  #clientShares (client: Rated, right: RatedRight): Share[] {
    const { userQuotas } = this.#options.rules()
    if (typeof client === 'string' || userQuotas == null) {
      return []
    }
    const rate = findClientRate(userQuotas, client, right === 'append' ? 'producerByteRate' : 'consumerByteRate')
    if (rate == null) {
      return []
    }
    const { subject, bytesPerSecond } = rate
    const rule = { subject, right, pattern: ALL, quota: { bytesPerSecond }, by: '', height: 0 }

    return [this.#share(right, 'bytesPerSecond', rule)]
  }

  #share (right: RatedRight, measure: Measure, rule: Rule): Share {
    const perSecond = rule.quota![measure]!
    const key = `${right} ${measure} ${perSecond}`
    const limiter = this.#limiters.get(key) ??
      new RateLimiter({ clock: this.#options.clock, perSecond, most: perSecond })
    this.#limiters.set(key, limiter)

    return { measure, rule, limiter }
  }
}

/**
 * Limits changes to streams under a quota: creating, altering or removing a stream leaves data in the catalog or on
 * disks that no quota of streams or storage covers, such as used names. Every node counts separately.
 */
export class ChangeRates {
  readonly #clock: RatesOptions['clock']
  readonly #limiters = new Map<number, RateLimiter>()

  constructor (clock: RatesOptions['clock']) {
    this.#clock = clock
  }

  /**
   * Counts a change on behalf of `payer`.
   *
   * @param name - name of the changed stream
   * @param bytes - size of the entry in the catalog
   * @throws {QuotaError} which clients don't retry automatically, because the next change may not be possible for a
   *   long time
   */
  count (rules: Rules, payer: string, name: string, bytes = 0): void {
    const bounds = (['streams', 'diskSpaceBytes'] as const).flatMap(measure =>
      boundsOf(rules, payer, 'create', name, measure, this.#clock.nowMicros())
    )
    const changes = bytes / CHANGE_BYTES
    if (bounds.length === 0) {
      this.#use(payer, changes, new QuotaError('changes an hour', FREE_CHANGES_AN_HOUR, payer, ALL))
      return
    }
    const mostOf = ({ quota }: Rule): number => CHANGES_AN_HOUR + 2 * (quota?.streams ?? 0)
    const rule = bounds.reduce((most, bound) => mostOf(bound) > mostOf(most) ? bound : most)
    this.#use(
      ruleKey(rule),
      Math.max(1, changes),
      new QuotaError('changes an hour', mostOf(rule), rule.subject, rule.pattern)
    )
  }

  /** @throws {QuotaError} `over`, if the limit is reached */
  #use (key: string, changes: number, over: QuotaError): void {
    const { limit } = over
    const limiter = this.#limiters.get(limit) ??
      new RateLimiter({ clock: this.#clock, perSecond: limit / 3_600, most: limit })
    this.#limiters.set(limit, limiter)
    if (limiter.backInMs(key) > 0) {
      throw over
    }
    limiter.use(key, changes)
  }
}
