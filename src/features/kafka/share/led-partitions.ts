/** Joins the native group of a partition when a member first fetches from it, and leaves when that is over. */
import { KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { isQuotaOfTopic } from './native-groups.js'
import { SharePartition } from './share-partition.js'
import type { StreamId } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { NativeGroups } from './native-groups.js'

const TICK_MS = 250
/** how long a leader stays in a native group without a fetch and without locked records, in ms */
const IDLE_MS = 60_000
/** the same for a locked topic. Any node serves it, so its members may have moved to another node */
const LOCKED_IDLE_MS = 5_000
/**
 * How long a node that isn't the leader stays in a native group, in ms. It still accepts acknowledgements meanwhile,
 * and may only be between two segments.
 */
const REPLACED_MS = 1_000
/** how long a failure to join is reported before the next attempt, in ms */
const FAILED_MS = 1_000
/** the maximum number of partitions that are being joined for one peer, or have just failed. Further ones wait */
const JOINING_MAX = 64

interface LedPartition {
  readonly stream: StreamId
  readonly partition: SharePartition
  /** when a member last used the partition, and when this node was last seen as the leader, by the monotonic clock */
  usedMs: number
  ledMs: number
}

export class LedPartitions {
  readonly #runtime: GatewayRuntime
  readonly #natives: NativeGroups
  readonly #joined = new Map<string, LedPartition>()
  /** the attempts to join, with their failures */
  readonly #joining = new Map<string, KafkaError | undefined>()
  readonly #joiningByPeer = new Map<string, number>()
  readonly #stopped = new AbortController()
  #stopTicking: (() => void) | undefined

  constructor (runtime: GatewayRuntime, natives: NativeGroups) {
    this.#runtime = runtime
    this.#natives = natives
  }

  /** Returns a group's partition if this node is in its native group. */
  find (group: string, stream: StreamId): SharePartition | undefined {
    return this.#joined.get(keyOf(group, stream))?.partition
  }

  /**
   * Returns a partition from which a peer wants to fetch. Returns undefined while this node is joining its native
   * group, and the error for the client if that has failed.
   */
  use (group: string, stream: StreamId, peer: string): SharePartition | KafkaError | undefined {
    const key = keyOf(group, stream)
    const led = this.#joined.get(key)
    if (led != null) {
      led.usedMs = this.#runtime.clock.nowMs()
      return led.partition
    }
    if (!this.#joining.has(key) && (this.#joiningByPeer.get(peer) ?? 0) < JOINING_MAX) {
      void this.#attempt(group, stream, peer)
    }

    return this.#joining.get(key)
  }

  /** Leaves all native groups, so that the next leaders get their records immediately. */
  async stop (): Promise<void> {
    this.#stopped.abort()
    await Promise.all([...this.#joined].map(async ([key, led]) => await this.#leave(key, led)))
  }

  async #attempt (group: string, stream: StreamId, peer: string): Promise<void> {
    const key = keyOf(group, stream)
    this.#joining.set(key, undefined)
    this.#countJoining(peer, 1)
    try {
      await this.#join(group, stream)
    } catch (err) {
      if (isQuotaOfTopic(err)) {
        // Clients retry silently. An error that they report would also stop their other partitions.
        const cause = JSON.stringify(`${group}: ${messageOf(err)}`)
        this.#runtime.refusals.count('attempts to extend a share group to an added partition', cause)
      }
      this.#joining.set(key, err instanceof KafkaError ? err : new KafkaError(KAFKA.notLeader, messageOf(err)))
      await this.#runtime.clock.delay(FAILED_MS, this.#stopped.signal)
    }
    this.#joining.delete(key)
    this.#countJoining(peer, -1)
  }

  async #join (group: string, stream: StreamId): Promise<void> {
    const { catalog, client, clock, logger } = this.#runtime
    const { signal } = this.#stopped
    signal.throwIfAborted()
    const own = await this.#natives.open(group, catalog.byStream(stream)!)
    const source = await client.openPartition(stream, { signal })
    signal.throwIfAborted()
    const key = keyOf(group, stream)
    const partition = new SharePartition(this.#runtime, { group, source, stream: own })
    const led = { stream, partition, usedMs: clock.nowMs(), ledMs: clock.nowMs() }
    this.#joined.set(key, led)
    this.#stopTicking ??= clock.every(TICK_MS, () => {
      this.#tick()
    })
    partition.link.run().catch((err: unknown) => {
      logger('kafka')('stopped serving share group %s on %s: %s', group, source.name, messageOf(err))
      this.#forget(key, led)
    })
  }

  #tick (): void {
    const { clock, shards } = this.#runtime
    const nowMs = clock.nowMs()
    for (const [key, led] of this.#joined) {
      const { stream, partition } = led
      if (partition.link.locks.countLocked() > 0 || partition.link.waiting.size > 0) {
        led.usedMs = nowMs
      }
      if (shards.tail(stream)?.role === 'master' || shards.hasLockedEnd(stream)) {
        led.ledMs = nowMs
      }
      const idleMs = shards.hasLockedEnd(stream) ? LOCKED_IDLE_MS : IDLE_MS
      if (nowMs - led.usedMs >= idleMs || nowMs - led.ledMs >= REPLACED_MS) {
        void this.#leave(key, led)
      } else {
        partition.tick(nowMs)
      }
    }
  }

  async #leave (key: string, led: LedPartition): Promise<void> {
    this.#forget(key, led)
    await led.partition.link.leave()
  }

  #forget (key: string, led: LedPartition): void {
    if (this.#joined.get(key) === led) {
      this.#joined.delete(key)
    }
    if (this.#joined.size === 0) {
      this.#stopTicking?.()
      this.#stopTicking = undefined
    }
  }

  #countJoining (peer: string, change: number): void {
    const count = (this.#joiningByPeer.get(peer) ?? 0) + change
    if (count === 0) {
      this.#joiningByPeer.delete(peer)
    } else {
      this.#joiningByPeer.set(peer, count)
    }
  }
}

function keyOf (group: string, stream: StreamId): string {
  return `${stream} ${group}`
}
