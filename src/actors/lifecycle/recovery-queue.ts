/** Opens a node's shards after a start, each at most once at a time, and tracks those that are still closed. */
import type { Clock } from '../../base/clock.js'
import type { SegmentId } from '../../chain/index.js'

/**
 * number of shards that are opened concurrently while the node waits for them: most of the time is spent on the disk
 */
const AT_ONCE = 32
/**
 * For its first `BESIDE_MS` of serving requests, a node opens only this many shards concurrently, because finding the
 * catalog's master has priority.
 */
const AT_ONCE_BESIDE = 4
const BESIDE_MS = 3_000

export interface RecoveryQueueOptions {
  readonly clock: Clock
  /** no more shards are opened after it aborts */
  readonly signal: AbortSignal
  /** Resolves once a shard runs from its state on disk, or is scheduled for a retry. */
  readonly reopen: (segment: SegmentId) => Promise<void>
}

export class RecoveryQueue {
  readonly #options: RecoveryQueueOptions
  readonly #left = new Set<SegmentId>()
  readonly #running = new Map<SegmentId, Promise<void>>()

  constructor (options: RecoveryQueueOptions) {
    this.#options = options
  }

  /** shards that were open when the previous process ended, and that aren't opened yet */
  get left (): ReadonlySet<SegmentId> {
    return this.#left
  }

  /** Returns true for a shard that is being opened or still has to be. */
  has (segment: SegmentId): boolean {
    return this.#left.has(segment) || this.#running.has(segment)
  }

  /** Returns a promise that settles once the shard is open or has failed to; undefined unless it is being opened. */
  opening (segment: SegmentId): Promise<void> | undefined {
    return this.#running.get(segment)
  }

  /** Registers all shards to open, and opens the `first` ones. Resolves once those run. */
  async begin (all: readonly SegmentId[], first: readonly SegmentId[]): Promise<void> {
    all.forEach(segment => {
      this.#left.add(segment)
    })
    await this.#reopenAll(first, AT_ONCE)
  }

  /** Opens the remaining shards while the node serves requests: only a few at a time for the first seconds. */
  async goOn (): Promise<void> {
    await this.#reopenAll([...this.#left], AT_ONCE_BESIDE)
  }

  /** Opens a remaining shard before the others; resolves once it runs, also if another call opens it. */
  async reopen (segment: SegmentId): Promise<void> {
    if (this.#left.delete(segment)) {
      await this.once(segment, async () => {
        await this.#options.reopen(segment)
      })
    }
    await this.#running.get(segment)
  }

  /** Opens a shard, or waits for the call that is already opening it. */
  async once (segment: SegmentId, open: () => Promise<void>): Promise<void> {
    let running = this.#running.get(segment)
    if (running == null) {
      running = open().finally(() => {
        this.#running.delete(segment)
      })
      this.#running.set(segment, running)
    }
    await running
  }

  /** Resolves once no shard is being opened. */
  async settled (): Promise<void> {
    await Promise.allSettled(this.#running.values())
  }

  async #reopenAll (segments: readonly SegmentId[], atOnce: number): Promise<void> {
    const { clock, signal } = this.#options
    const next = segments.values()
    await Promise.all(Array.from({ length: AT_ONCE }, async (_, index) => {
      if (index >= atOnce) {
        await clock.delay(BESIDE_MS, signal)
      }
      for (const segment of next) {
        if (signal.aborted) {
          return
        }
        await this.reopen(segment)
      }
    }))
  }
}
