import { majority } from '../../chain/index.js'
import { awaits } from '../../replication/index.js'
import { SILENT_MS } from './quiescence.js'
import type { Descriptor } from '../../chain/index.js'
import type { ShardEvent, ShardIndex } from '../../replication/types.js'
import type { ShardState } from '../../replication/index.js'
import type { ShardPeers } from '../ports.js'
import type { Heartbeat } from './quiescence.js'
import type { SuspectShards } from './suspect-shards.js'

/** longest interval between the ticks of a shard that isn't quiesced, in ms */
const TICK_PAUSE_MS_MAX = 500

type HeardEvent = Required<Extract<ShardEvent, { type: 'heard' }>>

/** This node's shard, as its `SegmentOwner` describes it. */
export interface ListeningShard {
  readonly descriptor: Descriptor
  readonly self: ShardIndex
  readonly lost: ReadonlyMap<ShardIndex, string>
  readonly hasNext: boolean
  readonly masterStartId: string | undefined
}

export interface ShardLivenessOptions {
  readonly peers: Pick<ShardPeers, 'isUp'>
  /** returns the last heartbeat of a node */
  readonly heartbeatOf: (peer: string) => Heartbeat | undefined
}

/**
 * Decides which of a segment's other shards are alive, from the heartbeats and connections of their nodes. It reads the
 * core's state, but never changes it.
 */
export class ShardLiveness {
  readonly #shard: ListeningShard
  readonly #core: ShardState
  readonly #suspects: Pick<SuspectShards, 'isIgnored'>
  readonly #options: ShardLivenessOptions

  constructor (
    shard: ListeningShard,
    core: ShardState,
    suspects: Pick<SuspectShards, 'isIgnored'>,
    options: ShardLivenessOptions
  ) {
    this.#shard = shard
    this.#core = core
    this.#suspects = suspects
    this.#options = options
  }

  /** Returns the heartbeats that count for this shard and are newer than its core's time, the oldest first. */
  heardEvents (untilMs: number): HeardEvent[] {
    const { role, master, awaited, nowMs } = this.#core
    const events: HeardEvent[] = []
    for (let from = 0; from < this.#shard.descriptor.shards.length; from++) {
      // A heartbeat only shows that the node is alive. Its shard may have failed, or may no longer be master.
      let beat
      if (role === 'master' || awaited.includes(from)) {
        beat = this.#beatOf(from)
      } else if (from === master && !this.#shard.hasNext) {
        beat = this.heartbeatOf(from)
      }
      if (beat != null && beat.atMs >= nowMs && !this.#suspects.isIgnored(from)) {
        const { atMs, graceMs, isTransferring = false } = beat
        events.push({ type: 'heard', from, atMs: Math.min(atMs, untilMs), isLate: graceMs > 0, isTransferring })
      }
    }

    return events.sort((a, b) => a.atMs - b.atMs)
  }

  /**
   * Returns the shards whose heartbeats this shard must watch while quiesced; undefined if it is active. Leaves out
   * unreachable nodes, which wake it when they reconnect.
   */
  watchedShards (): ShardIndex[] | undefined {
    const master = this.#core.master
    if (master == null || this.#suspects.isIgnored(master)) {
      return undefined
    }

    if (this.#core.role !== 'master') {
      return this.#core.role === 'follower' ? [master] : undefined
    }
    const there = this.reachableOthers()

    // A master stays active while it awaits an answer. On an overloaded node, it may only repeat its request after the
    // idle time that would quiesce it.
    const isWaiting = there.some(shard => awaits(this.#core, shard))

    return !isWaiting && there.length + 1 >= majority(this.#shard.descriptor.shards.length) ? there : undefined
  }

  isElecting (nowMs: number): boolean {
    return nowMs < this.#core.patientMs &&
      this.#core.awaited.some(shard => nowMs - (this.#beatOf(shard)?.atMs ?? -Infinity) < SILENT_MS)
  }

  /** A master repeats requests with its ticks, so it ticks less often while the answers of its followers are late. */
  tickPauseMs (): number {
    if (this.#core.role !== 'master') {
      return TICK_PAUSE_MS_MAX
    }
    const { heartbeatMs, nowMs, settings: { timing } } = this.#core
    const graceMs = Math.max(...this.#shard.descriptor.shards.map((_, shard) => this.#beatOf(shard)?.graceMs ?? 0))

    return Math.min(TICK_PAUSE_MS_MAX, heartbeatMs + timing.heartbeatMs - nowMs + graceMs)
  }

  /** Returns the other shards that aren't retired, and whose nodes are connected. */
  reachableOthers (): ShardIndex[] {
    const { descriptor, self } = this.#shard

    return [...descriptor.shards.keys()].filter(shard => shard !== self && this.isReachable(shard))
  }

  isReachable (shard: ShardIndex): boolean {
    return !this.#shard.lost.has(shard) && this.#options.peers.isUp(this.#shard.descriptor.shards[shard]!.peerId)
  }

  /** Like `#beatOf`, but a follower only counts the process that last acted as master. */
  heartbeatOf (shard: ShardIndex): Heartbeat | undefined {
    const beat = this.#beatOf(shard)

    return this.#core.role === 'master' || beat?.startId === this.#shard.masterStartId ? beat : undefined
  }

  /** Returns the last heartbeat of a shard's node, unless the shard is retired. */
  #beatOf (shard: ShardIndex): Heartbeat | undefined {
    const { descriptor, lost } = this.#shard

    return lost.has(shard) ? undefined : this.#options.heartbeatOf(descriptor.shards[shard]!.peerId)
  }
}
