/**
 * Caches how many copies each partition has, so that many Metadata requests cause only a few requests between nodes.
 */
import { CONFIRM_TIMEOUT_MS } from '../../../actors/sealed/stream-heads.js'
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { lruCache } from '../../../base/lru-cache.js'
import { areOnSameNodes, isPlacedOn } from '../../../placement/holders.js'
import type { StreamId } from '../../../chain/index.js'
import type { CopyCount } from '../../../protocols/redundancy/redundancy.pb.js'
import type { GatewayRuntime } from '../runtime.js'

/** number of partitions whose last counts are remembered: as many as a cluster can have */
const REMEMBERED_MAX = 65_536
/** how long a count of a partition's copies is reused if it found all replicas complete, in ms */
const COMPLETE_FOR_MS = 1_000
/** how long a count of a partition's copies is reused if it found a replica that lags or lacks segments, in ms */
const SHORT_FOR_MS = 50
/** how long a request waits for the first count of a partition's copies, in ms */
const FIRST_WAIT_MS = 1_000
/**
 * How long a request waits for a new count of a partition's copies if there is an older count, in ms. After that, it
 * uses the old count. The wait is short, so that a frozen node doesn't keep clients from finding the next leader.
 */
const RECOUNT_WAIT_MS = 100
/** how many heads are brought up to date concurrently */
const CONCURRENCY = 8

interface Counted {
  readonly count: CopyCount
  readonly askedMs: number
}

export class RecentCounts {
  readonly #runtime: Pick<GatewayRuntime, 'census' | 'heads' | 'clock'>
  readonly #counted = lruCache<StreamId, Counted>(REMEMBERED_MAX)
  readonly #counting = new Map<StreamId, Promise<unknown>>()

  constructor (runtime: Pick<GatewayRuntime, 'census' | 'heads' | 'clock'>) {
    this.#runtime = runtime
  }

  /** Returns the last count of a partition's copies, if there is one. */
  get (stream: StreamId): CopyCount | undefined {
    return this.#counted.get(stream)?.count
  }

  /**
   * Counts the copies of those partitions that have no recent count. A slow count continues in the background after
   * this resolves.
   */
  async refresh (streams: readonly StreamId[]): Promise<void> {
    const outdated = streams.filter(stream => !this.#isRecent(stream))
    if (outdated.length === 0) {
      return
    }
    this.#begin(outdated.filter(stream => !this.#counting.has(stream)))
    const counting = new Set(outdated.flatMap(stream => this.#counting.get(stream) ?? []))
    const waitMs = outdated.every(stream => this.#counted.has(stream)) ? RECOUNT_WAIT_MS : FIRST_WAIT_MS
    const late = (): Error => new DeadlineError('The copies are still being counted')

    await withDeadline(this.#runtime.clock, waitMs, { late }, async () => await Promise.all(counting))
      .catch((err: unknown) => {
        if (!(err instanceof DeadlineError)) {
          throw err
        }
      })
  }

  /** Counts the copies of partitions now, however long that takes. */
  async recount (streams: readonly StreamId[]): Promise<void> {
    const { census, clock } = this.#runtime
    const askedMs = clock.nowMs()
    const counts = await census.count(streams)
    await this.#updateHeads(counts.filter(count => this.#isAheadOfHead(count)))
    for (const count of counts) {
      // A count that was delayed by a silent node must not replace a count that began later.
      if (askedMs >= (this.#counted.get(count.stream)?.askedMs ?? -Infinity)) {
        this.#counted.set(count.stream, { count, askedMs })
      }
    }
  }

  /** Returns true if a count has found a change of the replicas that no heartbeat has reported to this node yet. */
  #isAheadOfHead ({ stream, newest }: CopyCount): boolean {
    const head = this.#runtime.heads.of(stream)?.descriptor
    if (head == null || newest.baseHeight <= head.baseHeight) {
      return false
    }

    return newest.replication !== head.settings.replication ||
      !isPlacedOn(head.shards, newest.shards.map(({ peerId }) => peerId))
  }

  /** The replicas are described by a head and a count together, so the head must not be the older one. */
  async #updateHeads (counts: readonly CopyCount[]): Promise<void> {
    if (counts.length === 0) {
      return
    }
    const { heads, clock } = this.#runtime
    const signal = clock.timeout(CONFIRM_TIMEOUT_MS)
    await inParallel(counts, CONCURRENCY, async ({ stream }) => {
      await heads.ask(stream, signal).catch(() => {/* The next count tries again. */})
    })
  }

  #begin (streams: readonly StreamId[]): void {
    if (streams.length === 0) {
      return
    }
    const counting = this.recount(streams).finally(() => {
      streams.forEach(stream => this.#counting.delete(stream))
    })
    streams.forEach(stream => this.#counting.set(stream, counting))
  }

  #isRecent (stream: StreamId): boolean {
    const { heads, clock } = this.#runtime
    const counted = this.#counted.get(stream)
    if (counted == null) {
      return false
    }
    const { nodes, shortSegments } = counted.count
    const ageMs = clock.nowMs() - counted.askedMs
    if (ageMs >= COMPLETE_FOR_MS) {
      return false
    }
    const inSync = nodes.filter(({ hasNewest }) => hasNewest)

    return ageMs < SHORT_FOR_MS ||
      (shortSegments === 0 && areOnSameNodes(inSync, heads.of(stream)?.descriptor.shards ?? []))
  }
}
