import PQueue from 'p-queue'
import { Backoff } from '../../base/backoff.js'
import { TimeLimit } from '../../base/deadline.js'
import { CatenaryError, ClosedError, InvalidArgumentError, StreamUnavailableError } from '../../base/errors.js'
import { decodeGenesis, partitionCountOf } from '../../chain/index.js'
import { isRetryableForKnownStream } from '../routing/attempts.js'
import type { Height } from '../../chain/index.js'
import type { ClientContext } from '../client-context.js'
import type { Stream } from '../partition.js'
import type { Place } from './position.js'

/** most partitions that one call works on concurrently */
const CALLS_MAX = 16
/** most failed partitions that an error lists */
const LISTED_MAX = 8

/** Opens the partitions after the `known` ones. It fails unless there are at least `least` in all. */
export type OpenAdded = (known: number, least: number, signal: AbortSignal) => Promise<readonly Stream[]>

/** The partitions of a stream that a client knows. Their number only grows. */
export class Partitions {
  readonly context: ClientContext
  #all: readonly Stream[]
  readonly #openAdded: OpenAdded
  /** the highest count that all partitions are known to have in their open segments */
  #sealed = 0

  constructor (context: ClientContext, all: readonly Stream[], openAdded: OpenAdded) {
    this.context = context
    this.#all = Object.freeze([...all])
    this.#openAdded = openAdded
  }

  get all (): readonly Stream[] {
    return this.#all
  }

  get first (): Stream {
    return this.#all[0]!
  }

  get count (): number {
    return this.#all.length
  }

  /** every count that the stream has had, in ascending order */
  get counts (): number[] {
    return [...new Set(this.#all.map(firstCountOf))]
  }

  /** @throws {InvalidArgumentError} if the stream doesn't have this partition */
  at (partition: number): Stream {
    const stream = this.#all[partition]
    if (stream == null) {
      throw new InvalidArgumentError(
        `${this.first.name} has no partition ${partition}: its partitions are 0 to ${
          this.count - 1
        }. If some were added, call refresh()`
      )
    }

    return stream
  }

  /** Looks for partitions that were added. @param least - a count that the stream is known to have reached */
  async refresh (signal: AbortSignal, least = 0): Promise<void> {
    const known = this.#all
    const added = await this.#openAdded(known.length, least, signal)
    if (known.length + added.length > this.count) {
      this.#all = Object.freeze([...known, ...added])
    }
  }

  /** Returns true if records may be routed by this count, as far as that is known without a request. */
  isSealed (count: number): boolean {
    return count <= this.#sealed || this.#all.every(stream => hasCount(stream, count))
  }

  /**
   * Resolves once no partition accepts records that were routed by a lower count. Only then may records be routed by
   * this one: otherwise a key's later record could still be written before the fence of its former partition.
   *
   * @throws {StreamUnavailableError} naming a partition that isn't sealed within `deadlineMs`
   */
  async sealed (count: number, deadlineMs: number, signal: AbortSignal): Promise<void> {
    const { clock, backoff: pauses } = this.context.options
    const limit = new TimeLimit(clock, deadlineMs, signal)
    try {
      await this.each(async stream => {
        const backoff = new Backoff(pauses)
        try {
          while (!hasCount(stream, count) && !await isLockedNow(stream, limit.signal) && !hasCount(stream, count)) {
            await backoff.wait(clock, limit.signal)
          }
        } catch (err) {
          throw signal.aborted || !limit.signal.aborted
            ? err
            : new StreamUnavailableError(
              stream.id,
              ['its master'],
              [`it has not confirmed the change to ${count} partitions within ${deadlineMs} ms`]
            )
        }
      })
    } finally {
      limit.release()
    }
    this.#sealed = Math.max(this.#sealed, count)
  }

  /** Returns the height of a place in each partition; undefined for its start. */
  async heightsOf (place: Place, signal: AbortSignal): Promise<Array<Height | undefined>> {
    if (place === 'end' || place instanceof Date) {
      return await this.each(async stream => await stream.heightOf(place, { signal }))
    }
    const heights = place === 'start' ? [] : place
    this.at(Math.max(0, heights.length - 1))

    return this.#all.map((_, partition) => heights[partition])
  }

  /**
   * Calls `work` for every partition, also if it fails for some, and returns the results in order.
   *
   * @throws the first failure, whose message names the partitions that failed
   */
  async each<T> (work: (stream: Stream, partition: number) => Promise<T>): Promise<T[]> {
    const all = this.#all
    const queue = new PQueue({ concurrency: CALLS_MAX })
    const results = await Promise.allSettled(
      all.map(async (stream, partition) => await queue.add(async () => await work(stream, partition)))
    )
    const failed = results.flatMap((result, partition) =>
      result.status === 'rejected' ? { partition, err: result.reason as unknown } : []
    )
    const [first, ...others] = failed
    if (first == null) {
      return results.map(result => (result as PromiseFulfilledResult<T>).value)
    }
    // one error for several partitions is the reason of a signal, which isn't ours to change
    if (first.err instanceof CatenaryError && !others.some(({ err }) => err === first.err)) {
      namePartition(first.err, all[first.partition]!)
      const listed = others.slice(0, LISTED_MAX).map(({ partition }) => partition).join(', ')
      first.err.message += others.length === 0
        ? ''
        : `. It also failed for the partitions ${listed}${others.length > LISTED_MAX ? ' and others' : ''}`
    }
    throw first.err
  }
}

/** Returns the number of partitions that the stream had when this one was created. */
export function firstCountOf ({ genesis, settings }: Stream): number {
  return partitionCountOf(genesis == null ? settings : decodeGenesis(genesis).descriptor.settings)
}

/** Adds the partition to the message of an error, in which nodes name it by its id. Returns the error. */
export function namePartition<T> (err: T, { settings: { partition = 0 } }: Stream): T {
  if (err instanceof CatenaryError && !(err instanceof ClosedError) && !err.message.startsWith('Partition ')) {
    err.message = `Partition ${partition}: ${err.message}`
  }

  return err
}

function hasCount ({ settings }: Stream, count: number): boolean {
  return partitionCountOf(settings) >= count
}

/** Updates a partition's settings, and returns true if it is locked. */
async function isLockedNow (stream: Stream, signal: AbortSignal): Promise<boolean> {
  try {
    return await stream.refresh(signal)
  } catch (err) {
    signal.throwIfAborted()
    if (!isRetryableForKnownStream(err)) {
      throw err
    }
    return false
  }
}
