/**
 * Decides which node serves a consumer that names its zone with `client.rack` (KIP-392). A master refers the consumer
 * to a follower in that zone, and a node that can't serve it refers it to the master.
 *
 * A referral is a response without records or an error, which names a node as `preferredReadReplica`. An error wouldn't
 * do, because most clients stay with their follower after it.
 */
import { lruCache } from '../../../base/lru-cache.js'
import { KAFKA } from '../wire/errors.js'
import { startOf } from '../topics/topic-access.js'
import { nothing } from './response-filler.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { NodeWatch } from './node-watch.js'
import type { Referrals } from './referrals.js'
import type { Found } from './response-filler.js'

/** how long a follower keeps its consumers while it lags, or waits for a master or for its next segment, in ms */
const TROUBLE_MS_MAX = 1_000
/** the lag up to which a follower gets consumers, in ms. It is lower, so that consumers don't go back and forth */
const REFERRED_LAG_MS_MAX = TROUBLE_MS_MAX / 2
/** how often a waiting request is routed again, in ms. No event reports that a follower has become fit or unfit */
export const ROUTE_EVERY_MS = 500
/** the same interval while a follower waits for a master or for its next segment, which usually takes milliseconds */
const TROUBLED_ROUTE_EVERY_MS = 25
/** After this time, in ms, the other nodes have seen a new node too, and list it in their Metadata. */
const LISTED_AFTER_MS = 2_000
/** how long a master serves sealed segments itself after a follower has sent the consumer back, in ms */
const KEPT_MS = 30_000
/** the maximum number of entries in each cache */
const ENTRIES_MAX = 65_536

type Runtime = Pick<
  GatewayRuntime,
  'self' | 'members' | 'catalog' | 'shards' | 'segments' | 'directory' | 'hub' | 'clock'
>

/** A consumer that has named one of the cluster's zones. */
export interface ZonedConsumer {
  readonly zone: string
  readonly session: Session
}

interface Trouble {
  readonly sinceMs: number
  /** the master's commit end at that time, as far as this node knew it */
  readonly commitEnd: Height
}

/** The last referral of a connection for an offset in a sealed segment. */
interface SealedReferral {
  readonly offset: Height
  /** Each request has an object of its own. */
  readonly consumer: ZonedConsumer
  /** until when the master serves the consumer itself; undefined unless the consumer has come back */
  keptUntilMs?: number
}

export interface ZoneRoutingOptions {
  readonly nodes: Pick<NodeWatch, 'servesSinceMs'>
  readonly referrals: Pick<Referrals, 'add'>
}

export class ZoneRouting {
  readonly #runtime: Runtime
  readonly #options: ZoneRoutingOptions
  readonly #troubles = lruCache<StreamId, Trouble>(ENTRIES_MAX)
  /** the master at the time of the last request, by partition and connection */
  readonly #masters = lruCache<string, string>(ENTRIES_MAX)
  /** when the client of each connection was last made to request Metadata */
  readonly #refreshedMs = new WeakMap<Session['connection'], number>()
  readonly #sealedReferrals = new WeakMap<Session['connection'], Map<StreamId, SealedReferral>>()

  constructor (runtime: Runtime, options: ZoneRoutingOptions) {
    this.#runtime = runtime
    this.#options = options
  }

  /** Returns the consumer of a request; undefined if no node is in its zone, so that only leaders serve it. */
  consumerOf (zone: string, session: Session): ZonedConsumer | undefined {
    const isKnown = zone !== '' && this.#runtime.members.cells().some(member => member.zone === zone)

    return isKnown ? { zone, session } : undefined
  }

  /** Returns a partition's result if this node shouldn't read it for the consumer now; otherwise undefined. */
  divert (stream: StreamId, offset: Height, consumer: ZonedConsumer): Found | undefined {
    const { self, shards, members } = this.#runtime
    if (shards.hasLockedEnd(stream)) {
      return undefined
    }
    const owner = shards.tail(stream)
    const isInZone = members.zoneOf(self) === consumer.zone
    if (owner?.role === 'master') {
      return isInZone ? undefined : this.#toFollower(owner, offset, consumer)
    }
    if (this.#missesLeader(stream, isInZone, consumer.session)) {
      return nothing({ end: -1, error: KAFKA.notLeader })
    }

    return isInZone ? this.#atFollower(stream, owner, offset, consumer) : this.#toMaster(stream, consumer)
  }

  /**
   * Returns the result of a read. Only a master may report that an offset is out of range, because kafkajs resets its
   * position even if a follower does. The master also gets to try a sealed segment that a follower can't read, for
   * example because only the follower's zone has lost the archive.
   */
  checked (stream: StreamId, offset: Height, found: Found, consumer: ZonedConsumer): Found {
    const { shards } = this.#runtime
    const isForMaster = found.error === KAFKA.offsetOutOfRange ||
      (found.error === KAFKA.kafkaStorageError && this.#isSealed(stream, offset))
    if (!isForMaster || shards.hasLockedEnd(stream) || shards.tail(stream)?.role === 'master') {
      return found
    }

    return this.#toMaster(stream, consumer)
  }

  /**
   * Returns true, once for each new master, if a consumer probably takes another node for the leader. It has to request
   * Metadata then, or it wouldn't notice a later handover to that node (see `Referrals`).
   */
  #missesLeader (stream: StreamId, isInZone: boolean, { host, connection }: Session): boolean {
    const master = this.#masterOf(stream)
    const key = `${stream} ${host} ${connection.openedMs}`
    const last = this.#masters.get(key)
    if (master == null || master === last) {
      return false
    }
    this.#masters.set(key, master)

    return last != null || !isInZone
  }

  #masterOf (stream: StreamId): string | undefined {
    const { shards, directory } = this.#runtime
    const owner = shards.tail(stream)

    return owner != null && owner.certificate == null ? owner.master : directory.masterOf(stream)?.peerId
  }

  #toFollower (owner: SegmentOwner, offset: Height, consumer: ZonedConsumer): Found | undefined {
    const { members, clock } = this.#runtime
    const { zone, session } = consumer
    if (owner.certificate != null || offset > owner.commitEnd || offset < startOf(this.#runtime, owner.stream)) {
      return undefined
    }
    const follower = owner.followersWith(offset, clock.nowMicros() - 1000 * REFERRED_LAG_MS_MAX).find(peer =>
      members.zoneOf(peer) === zone && this.#serves(peer, session)
    )
    if (follower == null) {
      return undefined
    }

    const sinceMs = this.#options.nodes.servesSinceMs(follower)
    if (sinceMs <= (this.#refreshedMs.get(session.connection) ?? session.connection.openedMs)) {
      if (this.#isSealed(owner.stream, offset) && this.#keeps(owner.stream, offset, consumer)) {
        return undefined
      }
      this.#options.referrals.add(owner.stream, follower, session)
      return this.#refer(follower)
    }
    if (clock.nowMs() < sinceMs + LISTED_AFTER_MS) {
      return undefined
    }
    // The client may not know this follower, and kafkajs would then silently stop fetching. The error makes the client
    // request Metadata.
    this.#refreshedMs.set(session.connection, clock.nowMs())

    return nothing({ end: -1, error: KAFKA.notLeader })
  }

  /**
   * Returns true for a while after a referred consumer has come back with the same offset, which its follower evidently
   * can't serve. Otherwise notes that the consumer is being referred.
   */
  #keeps (stream: StreamId, offset: Height, consumer: ZonedConsumer): boolean {
    const { connection } = consumer.session
    const nowMs = this.#runtime.clock.nowMs()
    const referrals = this.#sealedReferrals.get(connection) ?? new Map<StreamId, SealedReferral>()
    const last = referrals.get(stream)
    if (last?.offset === offset && last.consumer !== consumer) {
      last.keptUntilMs ??= nowMs + KEPT_MS
    }
    if (nowMs < (last?.keptUntilMs ?? -Infinity)) {
      return true
    }
    referrals.set(stream, { offset, consumer })
    this.#sealedReferrals.set(connection, referrals)

    return false
  }

  #isSealed (stream: StreamId, offset: Height): boolean {
    return offset < (this.#runtime.segments.newest(stream)?.baseHeight ?? 0)
  }

  #atFollower (
    stream: StreamId,
    owner: SegmentOwner | undefined,
    offset: Height,
    consumer: ZonedConsumer
  ): Found | undefined {
    const { self, segments } = this.#runtime
    const hasShard = segments.newest(stream)?.shards.some(({ peerId }) => peerId === self) === true
    const following = owner != null && isFollowing(owner) ? owner : undefined
    if (!hasShard || this.#troubleMs(stream, following) >= TROUBLE_MS_MAX) {
      return this.#toMaster(stream, consumer)
    }
    if (following == null) {
      return { ...nothing({ end: -1 }), retryMs: TROUBLED_ROUTE_EVERY_MS }
    }
    if (offset <= following.commitEnd) {
      return undefined
    }

    // The request waits for the offset. If that hasn't even arrived by the time of the response, it may be out of
    // range, which the master has to decide.
    const waiting = offset > following.end ? this.#toMaster(stream, consumer) : nothing({ end: -1 })

    return { ...waiting, retryMs: ROUTE_EVERY_MS }
  }

  /** Returns for how long requests have found this node without a master, or behind one position of its master. */
  #troubleMs (stream: StreamId, following: SegmentOwner | undefined): number {
    if (following?.isCurrent === true) {
      this.#troubles.delete(stream)
      return 0
    }
    const nowMs = this.#runtime.clock.nowMs()
    const known = this.#troubles.get(stream)
    if (known != null && (following == null || following.commitEnd < known.commitEnd)) {
      return nowMs - known.sinceMs
    }
    this.#troubles.set(stream, { sinceMs: nowMs, commitEnd: following?.masterCommitEnd ?? 0 })

    return 0
  }

  #toMaster (stream: StreamId, { zone, session }: ZonedConsumer): Found {
    const { self, segments, members, clock } = this.#runtime
    const master = this.#masterOf(stream)
    if (master != null && this.#serves(master, session)) {
      return this.#refer(master)
    }

    // This node may be cut off, so its consumers try a shard in another zone, even if it seems to be down. That shard
    // only refers them to a master, so they can't go in circles.
    const all = members.zoneOf(self) === zone ? segments.newest(stream)?.shards ?? [] : []
    const others = all.map(({ peerId }) => peerId).filter(peer => members.has(peer) && members.zoneOf(peer) !== zone)
    const other = others.find(peer => this.#serves(peer, session)) ?? others[Math.floor(clock.random() * others.length)]

    return other == null ? nothing({ end: -1, error: KAFKA.notLeader }) : this.#refer(other)
  }

  #refer (peer: string): Found {
    const replica = this.#runtime.catalog.member(peer)?.number
    if (replica == null) {
      return nothing({ end: -1, error: KAFKA.notLeader })
    }

    return { ...nothing({ end: -1 }), replica }
  }

  /** Returns true if another node is up, and has the client's listener. */
  #serves (peer: string, { listener }: Session): boolean {
    return this.#runtime.hub.listenersOf(peer).length > listener
  }
}

/** Returns true for a shard of an open segment that is in touch with its master. */
function isFollowing ({ stopped, certificate, isServed, endKnown }: SegmentOwner): boolean {
  return !stopped && certificate == null && isServed && endKnown
}
