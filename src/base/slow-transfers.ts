/**
 * Keeps timers from expiring while a large message crosses a slow link. The time of such a transfer is excused: timers
 * don't count it, because the awaited answer is that message, or waits behind it on the same connection.
 *
 * A peer can't use this to delay a call forever. Time is only excused while bytes arrive at a minimum rate, and each
 * timer is extended by at most `EXCUSED_MS_MAX`.
 */
import { lruCache } from './lru-cache.js'
import type { Clock } from './clock.js'

/** the minimum rate of a transfer. Timers are extended by at most one second for every this many bytes that arrive */
export const TRANSFER_BYTES_PER_SECOND_MIN = 64 * 1024
/**
 * Slow transfers extend a timer by at most this time, in ms. It is enough for the largest block at the minimum rate.
 */
export const EXCUSED_MS_MAX = 130_000
/**
 * A message that arrives within this time, in ms, doesn't count as slow, and extends no timer. So transfers on fast
 * links never delay the detection of a failure.
 */
export const SLOW_MESSAGE_MS = 50
const PEERS_MAX = 4_096
/** the key under which the excused time of all nodes together is kept */
const ANY_NODE = ''

/** Returns how long the transfer of this many bytes takes at the minimum rate, in ms. */
export function slowestTransferMs (bytes: number): number {
  return bytes * 1000 / TRANSFER_BYTES_PER_SECOND_MIN
}

/** The other end of a transfer. */
export interface TransferPeer {
  readonly peerId: string
  /** false for a client: its transfers don't extend timers that wait for any node */
  readonly isNode: boolean
}

interface ExcusedTime {
  readonly totalMs: number
  readonly untilMs: number
}

/**
 * Records the slow transfers of one process. There is one instance for each clock, so that simulated nodes in one
 * process each have their own.
 */
export class SlowTransfers {
  static readonly #all = new WeakMap<Clock, SlowTransfers>()
  readonly #clock: Clock
  readonly #excused = lruCache<string, ExcusedTime>(PEERS_MAX)
  readonly #arrivedMs = lruCache<string, number>(PEERS_MAX)

  private constructor (clock: Clock) {
    this.#clock = clock
  }

  static of (clock: Clock): SlowTransfers {
    let transfers = this.#all.get(clock)
    if (transfers == null) {
      transfers = new SlowTransfers(clock)
      this.#all.set(clock, transfers)
    }

    return transfers
  }

  /** Lets a clock that wraps another one, with the same `nowMs`, see the same transfers. */
  static share (wrapper: Clock, wrapped: Clock): void {
    this.#all.set(wrapper, this.of(wrapped))
  }

  /**
   * Records that bytes of a slow message have been arriving from a peer for the last `ms`. Timers don't count that
   * time.
   */
  arrived (peer: TransferPeer, ms: number): void {
    this.#arrivedMs.set(peer.peerId, this.#clock.nowMs())
    this.excuse(peer, ms)
  }

  /**
   * Records that timers shouldn't count the last `ms`, because of a slow transfer with a peer. Time in which several
   * transfers overlap is only recorded once.
   */
  excuse ({ peerId, isNode }: TransferPeer, ms: number): void {
    this.#add(peerId, ms)
    if (isNode) {
      this.#add(ANY_NODE, ms)
    }
  }

  /** Returns when bytes of a slow message have last arrived from a peer, which shows that the peer is alive. */
  arrivedMs (peerId: string): number {
    return this.#arrivedMs.peek(peerId) ?? -Infinity
  }

  /** Returns when a slow transfer with the peer has last made progress. Without `peerId`, all nodes count. */
  movedMs (peerId = ANY_NODE): number {
    return this.#excused.peek(peerId)?.untilMs ?? -Infinity
  }

  /**
   * Returns the total time that timers don't count because of slow transfers, in ms.
   * @param peerId - only the transfers with this peer count @default the transfers with any node count
   */
  excusedMs (peerId = ANY_NODE): number {
    return this.#excused.peek(peerId)?.totalMs ?? 0
  }

  #add (key: string, ms: number): void {
    const nowMs = this.#clock.nowMs()
    const { totalMs = 0, untilMs = -Infinity } = this.#excused.peek(key) ?? {}
    this.#excused.set(key, { totalMs: totalMs + Math.min(ms, nowMs - untilMs), untilMs: nowMs })
  }
}

/** A clock that stands still during slow transfers. Create a new one for each wait that has a time limit. */
export class TransferAwareClock {
  readonly #clock: Clock
  readonly #transfers: SlowTransfers
  readonly #peerId: string | undefined
  readonly #excusedBeforeMs: number

  /** @param peerId - only the transfers with this peer count @default the transfers with any node count */
  constructor (clock: Clock, peerId?: string) {
    this.#clock = clock
    this.#transfers = SlowTransfers.of(clock)
    this.#peerId = peerId
    this.#excusedBeforeMs = this.#transfers.excusedMs(peerId)
  }

  nowMs (): number {
    return this.#clock.nowMs() - this.#excusedMs()
  }

  /** Calls `call` once after `ms`, not counting slow transfers. The returned function cancels the timer. */
  after (ms: number, call: () => void): () => void {
    let disarm: () => void
    const wait = (waitMs: number): void => {
      const beforeMs = this.#excusedMs()
      disarm = this.#clock.after(waitMs, () => {
        const moreMs = this.#excusedMs() - beforeMs
        if (moreMs >= 1) {
          wait(moreMs)
        } else {
          call()
        }
      })
    }
    wait(ms)

    return () => disarm()
  }

  #excusedMs (): number {
    const ms = this.#transfers.excusedMs(this.#peerId) - this.#excusedBeforeMs

    return Math.max(0, Math.min(EXCUSED_MS_MAX, ms))
  }
}
