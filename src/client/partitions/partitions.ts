import PQueue from 'p-queue'
import { Backoff } from '../../base/backoff.js'
import { TimeLimit } from '../../base/deadline.js'
import {
  RecordNotFoundError,
  CatenaryError,
  ClosedError,
  InvalidArgumentError,
  StreamUnavailableError
} from '../../base/errors.js'
import { decodeGenesis, decodeSeal, parseFrame, partitionCountOf } from '../../chain/index.js'
import { isRetryableForKnownStream } from '../routing/attempts.js'
import { formatHeights, isHeights, needsPartition } from './position.js'
import { shown } from '../../base/options.js'
import { Cancellation } from '../../base/abort.js'
import { untypedDataOf } from '../write/typed-values.js'
import { withTraceHeaders } from '../write/trace-headers.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { ClientContext } from '../client-context.js'
import type { Partition } from '../partition.js'
import type { ExactPosition, Heights, Place } from './position.js'
import type { Schema, ValueType } from '../schema.js'
import type { RecordInput } from '../write/record-input.js'
import type { Bound, PositionOptions } from '../read/read-options.js'
import type { From } from '../validators.js'

type HeightOf = (partition: Partition, position: From) => Promise<Height>

/** the errors whose message already names a partition */
const namedErrors = new WeakSet<Error>()

/** the maximum number of partitions that one call works on concurrently */
const CALLS_MAX = 16
/** the maximum number of failed partitions that an error message lists */
const LISTED_MAX = 8

/**
 * Opens the partitions that were added to a stream, which are those after its first `known` partitions. It fails unless
 * the stream has at least `least` partitions.
 */
export type OpenAdded = (known: number, least: number, signal: AbortSignal) => Promise<readonly Partition[]>

/** The part of a `Stream` that features need. */
export interface StreamHandle {
  readonly id: StreamId
  readonly name: string
  /** @internal */
  readonly parts: Partitions
}

/** Returns the partitions of a handle that a user has passed. @throws {InvalidArgumentError} for anything else */
export function partsOf (handle: StreamHandle, what: string): Partitions {
  const { parts } = Object(handle) as Partial<StreamHandle>
  if (!(parts instanceof Partitions)) {
    throw new InvalidArgumentError(`${what} must be a stream returned by openStream, got ${shown(handle)}`)
  }

  return parts
}

/** What a client knows of a stream's partitions. The typed handles of a stream share it with the untyped handle. */
interface KnownPartitions {
  all: readonly Partition[]
  /** the highest number of partitions that every partition is known to state in the settings of its open segment */
  sealed: number
}

/**
 * The partitions behind a stream handle. For a whole stream, these are all partitions that the client knows, and their
 * number only grows. For the handle of a single partition, it is that fixed partition.
 */
export class Partitions {
  readonly context: ClientContext
  /** how a typed handle reads and writes values */
  readonly type: ValueType | undefined
  #known: KnownPartitions
  readonly #openAdded: OpenAdded | undefined

  /** @param openAdded - undefined for the handle of a single partition, which never gets further partitions */
  constructor (context: ClientContext, all: readonly Partition[], openAdded?: OpenAdded, type?: ValueType) {
    this.context = context
    this.type = type
    this.#known = { all: Object.freeze([...all]), sealed: 0 }
    this.#openAdded = openAdded
  }

  /** Returns the same partitions for a typed handle. */
  withType (type: ValueType): Partitions {
    const typed = new Partitions(this.context, this.all, this.#openAdded, type)
    typed.#known = this.#known

    return typed
  }

  /** Checks and converts the data of a typed handle. An untyped handle's data stays as it is. @throws {SchemaError} */
  untyped (data: unknown): RecordInput {
    return this.type == null ? data as RecordInput : untypedDataOf(this.type, data, this.first.settings.content)
  }

  /** Like `untyped`, and adds the headers of the caller's trace to a record. */
  prepare (given: unknown): RecordInput {
    const { connector: { tracer }, options } = this.context
    const data = this.untyped(given)
    const isTraced = tracer != null && options.traceHeaders && this.first.settings.content === 'records'

    return isTraced ? withTraceHeaders(data, tracer) : data
  }

  get schema (): Schema | undefined {
    return this.type?.schema
  }

  get all (): readonly Partition[] {
    return this.#known.all
  }

  get first (): Partition {
    return this.all[0]!
  }

  get count (): number {
    return this.all.length
  }

  /** true if this is one partition, which was selected by its number, and not a whole stream */
  get isFixed (): boolean {
    return this.#openAdded == null
  }

  /** the partition number of `first`: 0, unless this is the handle of a single partition other than partition 0 */
  get base (): number {
    return this.first.settings.partition ?? 0
  }

  /**
   * Returns the only partition, for a call that takes or returns heights. Calls on the result fail with a
   * `PartitionsChangedError` if partitions were added meanwhile.
   *
   * @throws {InvalidArgumentError} if the stream has several partitions. The message begins with `what`
   */
  single (what: string): Partition {
    if (this.count > 1) {
      throw needsPartition(what)
    }

    return this.isFixed ? this.first : this.first.fenced
  }

  /**
   * Adds the partition's number to the message of an error, because nodes only name a partition by its id. Returns the
   * error.
   */
  named<T> (err: T, partition: number): T {
    if (this.count > 1 && err instanceof CatenaryError && !(err instanceof ClosedError) && !namedErrors.has(err)) {
      namedErrors.add(err)
      err.message = `Partition ${partition}: ${err.message}`
    }

    return err
  }

  /** Converts the heights of all partitions to a position as users see it. */
  positionOf (heights: Heights): ExactPosition {
    const [height] = heights

    return this.count === 1 && height != null && height >= (heights.horizons?.[0] ?? 0)
      ? height
      : formatHeights(heights, this.base)
  }

  /** every number of partitions that the stream has had, in ascending order */
  get counts (): number[] {
    return this.isFixed ? [1] : [...new Set(this.all.map(firstCountOf))]
  }

  /** @throws {InvalidArgumentError} if the stream doesn't have this partition */
  at (partition: number): Partition {
    const stream = this.all[partition]
    if (stream == null) {
      throw new InvalidArgumentError(
        `${this.first.name} has no partition ${partition}: its partitions are 0 to ${
          this.count - 1
        }. If some were added, call refresh()`
      )
    }

    return stream
  }

  /**
   * Converts a partition number that a user has given to an index in `all`.
   *
   * @throws {InvalidArgumentError} as `at` does
   */
  indexOf (partition: number): number {
    if (this.isFixed && partition !== this.base) {
      throw new InvalidArgumentError(`This handle has no partition ${partition}: it is only partition ${this.base}`)
    }
    this.at(partition - this.base)

    return partition - this.base
  }

  /** Looks for partitions that were added. @param least - the stream is known to have at least this many partitions */
  async refresh (signal: AbortSignal, least = 0): Promise<void> {
    const known = this.all
    const added = await this.#openAdded?.(known.length, least, signal) ?? []
    if (known.length + added.length > this.count) {
      this.#known.all = Object.freeze([...known, ...added])
    }
  }

  /**
   * Returns true if every partition is known to have a segment whose settings state at least `count` partitions. Only
   * then may records be routed by that number of partitions. It sends no request.
   */
  isSealed (count: number): boolean {
    if (count > this.#known.sealed && this.all.every(stream => hasCount(stream, count))) {
      this.#known.sealed = count
    }

    return count <= this.#known.sealed
  }

  /**
   * Resolves once no partition accepts records that were routed among fewer than `count` partitions. Only then may
   * records be routed among `count` partitions. Otherwise a key's old partition could still accept one of its records
   * after the key's new partition has, and readers would get the two records in the wrong order.
   *
   * @throws {StreamUnavailableError} naming a partition that still accepts such records after `deadlineMs`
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
    this.#known.sealed = Math.max(this.#known.sealed, count)
  }

  /**
   * Returns the height of a position in each partition. An undefined height stands for the partition's start.
   *
   * @throws {InvalidArgumentError} for a partition that doesn't exist, or for a single height whose block was written
   * when the stream already had several partitions
   */
  async heightsOf (place: Place, options: PositionOptions & { readonly signal: AbortSignal }): Promise<Heights> {
    const heightOf = async (stream: Partition, position: From): Promise<Height> =>
      await stream.heightOf(position, options)
    const heights = await this.#heightsBy(place, heightOf, options.signal)
    if (isHeights(place)) {
      await this.each(async (stream, index) => heights[index] != null && await heightOf(stream, heights[index]))
    }

    return heights
  }

  /** Like `heightsOf`, for the position at which a read with these options begins or ends. */
  async heightsOfBound (place: Place, bound: Bound, signal: AbortSignal): Promise<Heights> {
    return await this.#heightsBy(place, async (stream, at) => await stream.heightOfBound(at, bound, signal), signal)
  }

  async #heightsBy (place: Place, heightOf: HeightOf, signal: AbortSignal): Promise<Heights> {
    if (place === 'end' || place instanceof Date) {
      return await this.each(async stream => await heightOf(stream, place))
    }
    let heights: Heights = []
    if (isHeights(place)) {
      heights = place
    } else if (place !== 'start') {
      heights = [await this.#heightOfOne(place, heightOf, signal)]
    }
    const base = isHeights(place) ? this.base : 0
    if (!this.isFixed) {
      this.at(Math.max(0, heights.length - 1))
    }

    return Object.assign(this.all.map((_, index) => heights[base + index]), {
      horizons: heights.horizons?.slice(base)
    })
  }

  /** @throws {InvalidArgumentError} for a single height or token, if the stream was created with several partitions */
  checkPlace (place: Place): void {
    const isOfOne = typeof place === 'number' || (typeof place === 'string' && place !== 'start' && place !== 'end')
    if (isOfOne && this.count > 1 && this.counts[0]! > 1) {
      throw needsPartition(typeof place === 'number' ? 'a height' : 'a token')
    }
  }

  /**
   * Returns the height in partition 0 for a single height or token. Such a position is only valid if it dates from when
   * the stream had one partition. All blocks of the added partitions then come after it.
   */
  async #heightOfOne (place: Height | string, heightOf: HeightOf, signal: AbortSignal): Promise<Height> {
    const refusal = (): Error => needsPartition(typeof place === 'number' ? 'a height' : 'a token')
    this.checkPlace(place)
    const height = await heightOf(this.first, place).catch((err: unknown) => {
      throw this.count > 1 && (err instanceof RecordNotFoundError || err instanceof InvalidArgumentError)
        ? refusal()
        : err
    })
    if (this.count > 1 && height > (await fenceOf(this.first, 2, signal) ?? Infinity)) {
      throw refusal()
    }

    return height
  }

  /** Runs `work` as a call of the client, after looking for added partitions. */
  async current<T> (signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return await this.context.calls.run(signal, async signal => {
      await this.refresh(signal)
      return await work(signal)
    })
  }

  /** Like `each`, after looking for added partitions. */
  async eachCurrent<T> (
    signal: AbortSignal | undefined,
    work: (stream: Partition, signal: AbortSignal, partition: number) => Promise<T>
  ): Promise<T[]> {
    await this.current(signal, async () => {})
    // This doesn't use `calls.run`, which would abort the work as soon as the client begins to close. Each partition
    // makes calls of its own, and the client waits for those that write.
    const joined = new Cancellation(signal)
    try {
      return await this.each(async (stream, partition) => await work(stream, joined.signal, partition))
    } finally {
      joined.release()
    }
  }

  /**
   * Calls `work` for every partition, even if it fails for some of them, and returns the results in order.
   *
   * @throws the first failure, whose message names the partitions that failed
   */
  async each<T> (work: (stream: Partition, partition: number) => Promise<T>): Promise<T[]> {
    const all = this.all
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
    // If several partitions have failed with the same error object, that object is the reason of an abort signal. It
    // belongs to the caller, so its message must not be modified.
    if (all.length > 1 && first.err instanceof CatenaryError && !others.some(({ err }) => err === first.err)) {
      this.named(first.err, first.partition)
      const listed = others.slice(0, LISTED_MAX).map(({ partition }) => partition).join(', ')
      first.err.message += others.length === 0
        ? ''
        : `. It also failed for the partitions ${listed}${others.length > LISTED_MAX ? ' and others' : ''}`
    }
    throw first.err
  }
}

/** Returns the number of partitions that the stream had when this partition was created. */
export function firstCountOf ({ genesis, settings }: Partition): number {
  return partitionCountOf(genesis == null ? settings : decodeGenesis(genesis).descriptor.settings)
}

/**
 * Returns the height from which a partition's blocks were written while the stream had at least `count` partitions.
 * Returns undefined as long as the partition may still get blocks that were routed among fewer partitions.
 */
export async function fenceOf (stream: Partition, count: number, signal: AbortSignal): Promise<Height | undefined> {
  if (firstCountOf(stream) >= count) {
    return 0
  }
  for (const { frameBytes } of await stream.seals(0, undefined, signal)) {
    const { successor } = decodeSeal(parseFrame(frameBytes).data().next().value!)
    if (successor != null && partitionCountOf(successor.settings) >= count) {
      return successor.baseHeight
    }
  }

  return await stream.refresh(signal) ? (await stream.tail({ signal })).end : undefined
}

function hasCount ({ settings }: Partition, count: number): boolean {
  return partitionCountOf(settings) >= count
}

/** Updates a partition's settings, and returns true if it is locked. */
async function isLockedNow (stream: Partition, signal: AbortSignal): Promise<boolean> {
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
