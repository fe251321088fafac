/**
 * Shares one read among all followers of a stream in this process that have reached the tail, so that each block is
 * sent and verified once, however many followers there are.
 *
 * Here, a follower is a reader with the option `follow`, not a shard. A follower that can't keep up continues with its
 * own read and rejoins later, so no follower slows down others.
 */
import { Cancellation, onAbort } from '../../base/abort.js'
import { BlockKind, bytesEqual } from '../../chain/index.js'
import { Reader } from './reader.js'
import type { VerifiedBatch } from './stream-record.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'

/**
 * the maximum size of the frames that are buffered for one follower, in bytes. Beyond that, the follower continues with
 * its own read
 */
const WAITING_BYTES_MAX = 4 * 1024 * 1024
/** how long a follower stays with its own read after it has left the shared read, in ms */
const ALONE_MS = 10_000

/** A read's plan without an end, limit or preferred node. Only such reads can be shared. */
export type FollowPlan = Omit<ReadPlan, 'until' | 'limit' | 'node'> & { readonly signal: AbortSignal }

/** The batches that a shared read yields to one follower; returns the follower's last batch. */
type CommonBatches = AsyncGenerator<VerifiedBatch, VerifiedBatch, undefined>

export class Followers {
  readonly #context: ReaderContext
  #count = 0
  #common: CommonRead | undefined

  constructor (context: ReaderContext) {
    this.#context = context
  }

  /** Yields the same batches as a `Reader` with this plan. */
  async *follow (plan: FollowPlan): AsyncGenerator<VerifiedBatch, void, undefined> {
    const { clock } = this.#context.options
    this.#count++
    try {
      let common = yield* this.#alone(plan, 0)
      while (common != null) {
        common = yield* this.#alone(behind(yield* common, plan.signal), clock.nowMs() + ALONE_MS)
      }
    } finally {
      this.#count--
    }
  }

  /**
   * Yields the batches of the follower's own read, until the follower can join a shared read. Then it returns the
   * batches of the shared read, or undefined if the stream has ended. This is a separate generator so that the
   * follower's own read can be garbage collected afterwards.
   */
  async *#alone (
    plan: FollowPlan,
    joinsAt: number
  ): AsyncGenerator<VerifiedBatch, CommonBatches | undefined, undefined> {
    const { clock } = this.#context.options
    const read = new Read(this.#context, { ...plan, limit: 0 })
    let common: CommonRead | undefined
    try {
      while (true) {
        const next = await read.batches.next()
        if (next.done === true) {
          return undefined
        }
        yield next.value
        common = this.#count > 1 && clock.nowMs() >= joinsAt ? this.#joined(next.value, read) : undefined
        if (common != null) {
          return common.after(next.value, plan.signal)
        }
      }
    } finally {
      // The follower's own read is ended, unless it has become the shared read. If the follower has joined another
      // read, it doesn't wait until its own read has ended, because the shared read's batches would pile up meanwhile.
      const ended = common?.read === read ? undefined : read.end()
      if (common == null) {
        await ended
      }
    }
  }

  /**
   * Returns the shared read if the follower can join it: the follower is at the tail, and the shared read isn't ahead
   * of it. If there is no shared read yet, the follower's own read becomes the shared read.
   */
  #joined (last: VerifiedBatch, read: Read): CommonRead | undefined {
    const isAtEnd = last.to >= last.commitEnd && last.frames.at(-1)?.kind === BlockKind.data
    if (!isAtEnd || (this.#common?.last.to ?? 0) > last.to) {
      return undefined
    }
    this.#common ??= new CommonRead(read, last, () => {
      this.#common = undefined
    })

    return this.#common
  }
}

/** Returns the plan for a read that continues after a batch. */
function behind (last: VerifiedBatch, signal: AbortSignal): FollowPlan {
  return {
    from: { type: 'height', height: last.to },
    behind: last,
    waitMs: Number.POSITIVE_INFINITY,
    fresh: undefined,
    signal
  }
}

/** A read that begins as one follower's own, and can later become the shared read of several followers. */
class Read {
  readonly batches: AsyncGenerator<VerifiedBatch, void, undefined>
  readonly #ending: Cancellation

  constructor (context: ReaderContext, plan: ReadPlan) {
    this.#ending = new Cancellation(plan.signal)
    this.batches = new Reader(context, { ...plan, signal: this.#ending.signal }).batches()
  }

  /** Detaches the read from its first follower's signal. From now on, only `end` ends it. */
  handOn (): void {
    this.#ending.release()
  }

  async end (): Promise<void> {
    this.#ending.abort(new DOMException('left', 'AbortError'))
    await this.batches.return().catch(() => {/* no caller waits for more */})
  }
}

/** One read for all followers at the same position. */
class CommonRead {
  readonly read: Read
  /** the last batch that all followers received */
  last: VerifiedBatch
  readonly #queues = new Set<Queue>()
  #failure: Error | undefined
  #onEnd: (() => void) | undefined

  /** @param onEnd - called once, when no follower can join any longer */
  constructor (read: Read, last: VerifiedBatch, onEnd: () => void) {
    this.read = read
    this.last = last
    this.#onEnd = onEnd
    read.handOn()
    void this.#run()
  }

  /**
   * Yields the batches after `last`, as if the follower had its own read. Ends when the follower has to continue alone,
   * and at the stream's end. Batches are buffered from the moment of this call, even before the first `next()`.
   */
  after (last: VerifiedBatch, signal: AbortSignal): CommonBatches {
    const queue = new Queue()
    this.#queues.add(queue)

    return this.#from(queue, last, signal)
  }

  async *#from (queue: Queue, last: VerifiedBatch, signal: AbortSignal): CommonBatches {
    const stop = onAbort(signal, () => {
      queue.end()
    })
    try {
      for (let batch = await queue.next(); batch != null; batch = await queue.next()) {
        if (batch.to > last.to) {
          if (!follows(batch, last)) {
            // The shared read's batch doesn't continue this follower's hash chain. The follower goes back to its own
            // read, which finds out which chain is valid.
            return last
          }
          last = batch.after(last.to)
          yield last
        } else if (batch.to < batch.commitEnd) {
          return last // The shared read is behind this follower and still catching up, so the follower reads alone.
        }
      }
      signal.throwIfAborted()
      // Only a follower at the failed position gets the error. A follower at another position continues with its own
      // read, which may succeed.
      if (this.#failure != null && bytesEqual(hashOf(last), hashOf(this.last))) {
        throw this.#failure
      }
      return last
    } finally {
      stop()
      this.#leave(queue)
    }
  }

  async #run (): Promise<void> {
    try {
      for await (const batch of this.read.batches) {
        this.last = batch
        const bytes = bytesOf(batch)
        for (const queue of this.#queues) {
          if (!queue.add(batch, bytes)) {
            this.#leave(queue)
          }
        }
      }
    } catch (err) {
      this.#failure = err as Error
    }
    this.#end()
    this.#queues.forEach(queue => {
      queue.end()
    })
  }

  #leave (queue: Queue): void {
    if (this.#queues.delete(queue) && this.#queues.size === 0) {
      this.#end()
      void this.read.end()
    }
  }

  #end (): void {
    this.#onEnd?.()
    this.#onEnd = undefined
  }
}

/** The buffered batches of one follower. */
class Queue {
  #batches: VerifiedBatch[] = []
  #bytes = 0
  #isEnded = false
  #wake: (() => void) | undefined

  /** Adds a batch. Returns false if the buffer is full; the queue then ends after its current content. */
  add (batch: VerifiedBatch, bytes: number): boolean {
    if (this.#batches.length > 0 && this.#bytes + bytes > WAITING_BYTES_MAX) {
      this.end()
      return false
    }
    this.#batches.push(batch)
    this.#bytes += bytes
    this.#wake?.()

    return true
  }

  end (): void {
    this.#isEnded = true
    this.#wake?.()
  }

  /** Returns the next batch; undefined at the end. */
  async next (): Promise<VerifiedBatch | undefined> {
    while (this.#batches.length === 0 && !this.#isEnded) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    const batch = this.#batches.shift()
    this.#bytes -= batch == null ? 0 : bytesOf(batch)

    return batch
  }
}

function bytesOf ({ frames }: VerifiedBatch): number {
  return frames.reduce((sum, { length }) => sum + length, 0)
}

function hashOf ({ frames }: VerifiedBatch): Uint8Array {
  return frames.at(-1)!.lastHash
}

/** Returns true if a batch continues the hash chain of the batch `last`. The batch must end after `last`. */
function follows ({ frames }: VerifiedBatch, last: VerifiedBatch): boolean {
  const first = frames.find(({ end }) => end > last.to)!
  const before = last.to - first.height

  return before >= 0 && bytesEqual(before === 0 ? first.prevHash : first.hashOf(before - 1), hashOf(last))
}
