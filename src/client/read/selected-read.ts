/** Implements `stream` with the option `key` or `where`, over all partitions that can have such records. */
import { abortSignalOf, Cancellation } from '../../base/abort.js'
import { ClosedError, InvalidArgumentError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { Options } from '../../base/options.js'
import { partitionCountOf, wholeNameOf } from '../../chain/index.js'
import { checkPlacedKeys } from '../../protocols/find/service.js'
import { LastRecords } from '../partitions/last-records.js'
import { formatHeights, isHeights, needsPartition, position } from '../partitions/position.js'
import { partitionsOfKeys, selectionOf, selectionOfKey } from '../selection.js'
import { BlockGenerator } from './block-generator.js'
import { checkedRange, checkStart, READ_TABLE, SELECT_TABLE, TO_THE_END } from './read-options.js'
import type { Signal } from '../../base/abort.js'
import type { Height } from '../../chain/index.js'
import type { Selector } from '../../chain/records/selector.js'
import type { AuthoredPartition, PartitionAuthors } from '../authors/partition-authors.js'
import type { Calls } from '../calls.js'
import type { ExactPosition, Heights, PagedRead, Place } from '../partitions/position.js'
import type { Schema } from '../schema.js'
import type { StreamRecord } from './stream-record.js'
import type { KeyedSource, SelectedBatch, SelectedRange } from './indexed-read.js'
import type { StreamOptions } from './read-options.js'

/** the most partitions that are searched concurrently, unless the read follows the stream */
const SEARCHED_PARTITIONS_MAX = 16

const SELECTED_OPTIONS = new Options('stream', {
  ...READ_TABLE,
  ...SELECT_TABLE,
  from: position,
  until: position.notUndefined(TO_THE_END)
})

type SelectedOptions = ReturnType<typeof SELECTED_OPTIONS.of>

/** What the read needs of a partition. */
export interface SelectablePartition
  extends Pick<AuthoredPartition, 'settings' | 'select'>, Pick<KeyedSource, 'heightOfBound'>
{
  readonly context: { readonly calls: Calls }
  readonly authors: PartitionAuthors
}

/**
 * @param all - all partitions of a stream, or a single one
 * @throws {InvalidArgumentError} naming the invalid option
 */
export function readSelected<V> (
  all: readonly SelectablePartition[],
  given: StreamOptions | undefined,
  schema?: Schema
): PagedRead<StreamRecord<V>> {
  const options = SELECTED_OPTIONS.of(given)
  const { key, where, from, until } = options
  if (key != null && where != null) {
    throw new InvalidArgumentError("stream: key and where can't be combined. Put the key into each clause of where")
  }
  checkStart(options)
  checkedRange({ from: isHeights(from) ? undefined : from, until: isHeights(until) ? undefined : until }, 'until')
  checkNamedPartitions(from, all[0]!)
  checkNamedPartitions(until, all[0]!)
  const selection = key == null ? selectionOf(where, 'stream: where') : selectionOfKey(key)
  const ofKeys = partitionsOfKeys(selection, all.length)
  if (ofKeys != null) {
    checkPlacedKeys(all)
  }
  const asked = ofKeys == null ? all : Array.from(ofKeys, index => all[index]!)
  if (asked.length > 1) {
    checkForSeveral(options)
  }

  return new SelectedBlocks(new SelectedReader<V>(asked, selection.selector, options, schema))
}

function checkNamedPartitions (place: Place | undefined, { settings }: SelectablePartition): void {
  if (isHeights(place) && place.length > partitionCountOf(settings)) {
    throw new InvalidArgumentError(
      `stream: ${wholeNameOf(settings)} has no partition ${place.length - 1}. Use the position of a read of this stream`
    )
  }
}

function checkForSeveral ({ from, until, after }: SelectedOptions): void {
  const isOfOne = (place: Place | undefined): boolean =>
    typeof place === 'number' || (typeof place === 'string' && place !== 'start' && place !== 'end')
  if ([from, until, after].some(isOfOne)) {
    throw needsPartition('stream: a height or a token')
  }
}

interface SelectedItems<V> {
  records(): Iterator<StreamRecord<V>, void, undefined>
}

class SelectedBlocks<V> extends BlockGenerator<StreamRecord<V>> {
  readonly #reader: SelectedReader<V>

  constructor (reader: SelectedReader<V>) {
    super(reader.batches())
    this.#reader = reader
  }

  get position (): ExactPosition | undefined {
    return this.#reader.position()
  }

  get previous (): ExactPosition | undefined {
    return this.#reader.previous
  }
}

/** The options of one partition's read that say where it begins and ends. */
type Bounds = Pick<SelectedOptions, 'from' | 'until' | 'last'>

class SelectedReader<V> {
  /** with `last`: where the page before this one ends */
  previous: ExactPosition | undefined
  readonly #partitions: readonly SelectablePartition[]
  readonly #selector: Selector
  readonly #options: SelectedOptions
  readonly #schema: Schema | undefined
  /** the height after everything that the caller has taken, by the number of the partition */
  readonly #heights: Array<Height | undefined> = []
  /** for each partition, the height up to which it was compacted when the reader began */
  readonly #horizons: Array<Height | undefined> = []
  /** the number of blocks still to yield */
  #left: number

  constructor (
    partitions: readonly SelectablePartition[],
    selector: Selector,
    options: SelectedOptions,
    schema: Schema | undefined
  ) {
    this.#partitions = partitions
    this.#selector = selector
    this.#options = options
    this.#schema = schema
    this.#left = options.limit === 0 ? Infinity : options.limit
  }

  batches (): AsyncIterator<SelectedItems<V>> {
    const first = this.#partitions[0]!

    return first.context.calls.iterate(
      this.#options.signal,
      signal => this.#partitions.length === 1 ? this.#read(first, this.#options, signal) : this.#merge(signal)
    )
  }

  position (): ExactPosition | undefined {
    const last = this.#heights.length - 1
    const isCompacted = (this.#heights[last] ?? 0) < (this.#horizons[last] ?? 0)
    if (last === -1 || (this.#partitions.length === 1 && !isCompacted)) {
      return this.#heights[last]
    }

    return formatHeights(Object.assign([...this.#heights], { horizons: this.#horizons }))
  }

  async *#read (
    partition: SelectablePartition,
    bounds: Bounds,
    signal: Signal
  ): AsyncGenerator<SelectedItems<V>, void, undefined> {
    const { after, follow, trust, authors, onRejected } = this.#options
    const selector = this.#selector
    const number = numberOf(partition)
    const range = this.#rangeOf(number, bounds)
    this.#horizons[number] = range.horizon
    const limit = authors == null ? this.#options.limit : 0
    let batches = partition.select(selector, { ...range, after, follow, limit }, signal)
    if (authors != null) {
      batches = partition.authors.ofSelected(batches, { authors, onRejected, trust, selector }, abortSignalOf(signal))
    }
    for await (const batch of batches) {
      this.#horizons[number] ??= batch.horizon
      this.previous ??= batch.previous
      yield { records: () => this.#take(batch, number) }
      if (this.#left === 0) {
        return
      }
    }
  }

  #rangeOf (partition: number, { from, until, last }: Bounds): SelectedRange {
    const { fresh, node, trust, horizon } = this.#options

    return {
      from: isHeights(from) ? from[partition] : from,
      until: isHeights(until) ? until[partition] ?? 'start' : until,
      horizon: (isHeights(from) ? from.horizons?.[partition] : undefined) ?? horizon,
      last,
      fresh,
      node,
      trust
    }
  }

  /** Yields the blocks of a batch, and moves the position as the caller takes them. */
  *#take ({ blocks, to }: SelectedBatch, partition: number): Generator<StreamRecord<V>, void, undefined> {
    for (const block of blocks) {
      if (this.#left === 0) {
        return
      }
      this.#left--
      this.#heights[partition] = block.height + 1
      yield block.withSchema(this.#schema)
    }
    this.#heights[partition] = to
  }

  /** Yields the batches of all partitions as they arrive. */
  async *#merge (outer: Signal): AsyncGenerator<SelectedItems<V>, void, undefined> {
    const reading = new Cancellation(outer)
    try {
      const { from, until, last, follow } = this.#options
      const page = last == null ? undefined : await this.#findLast(last, reading.signal)
      const starts = page?.starts ?? await this.#starts(reading.signal)
      this.#heights.push(...starts)
      const bounds = {
        from: from instanceof Date && page == null ? from : starts,
        until: page == null || follow ? until : page.ends,
        last: undefined
      }
      const reads = this.#partitions.map(one => this.#read(one, bounds, reading))
      for await (const batch of interleaved(reads, follow ? Infinity : SEARCHED_PARTITIONS_MAX)) {
        yield batch
        if (this.#left === 0) {
          return
        }
      }
    } finally {
      reading.abort(new ClosedError('the read has ended'))
    }
  }

  /** Returns the heights between which the partitions have the newest `last` records of the whole stream. */
  async #findLast (last: number, signal: AbortSignal): Promise<{ readonly starts: Heights, readonly ends: Heights }> {
    const newest = new LastRecords()
    const ends: Height[] = []
    const horizons: Array<Height | undefined> = []
    await inParallel(this.#partitions, SEARCHED_PARTITIONS_MAX, async partition => {
      const number = numberOf(partition)
      for await (const batch of partition.select(this.#selector, this.#rangeOf(number, this.#options), signal)) {
        newest.add(number, batch.blocks)
        ends[number] = batch.to
        horizons[number] = batch.horizon
      }
    })
    const { starts, isFull } = newest.startsOf(last, ends)
    this.previous = isFull ? formatHeights(starts) : undefined

    return { starts: Object.assign(starts, { horizons }), ends }
  }

  /** Returns where each partition's read begins, so that the position is right before all of them have answered. */
  async #starts (signal: AbortSignal): Promise<Heights> {
    const { from = 'start' } = this.#options
    if (isHeights(from)) {
      return from
    }
    const starts: Height[] = []
    if (from !== 'start') {
      await inParallel(this.#partitions, SEARCHED_PARTITIONS_MAX, async partition => {
        starts[numberOf(partition)] = await partition.heightOfBound(from, this.#options, signal)
      })
    }

    return starts
  }
}

function numberOf ({ settings }: SelectablePartition): number {
  return settings.partition ?? 0
}

/** Yields the values of all sources as they arrive, and reads at most `openMax` sources at a time. */
async function* interleaved<T> (sources: ReadonlyArray<AsyncIterator<T>>, openMax: number): AsyncGenerator<T> {
  const unopened = [...sources]
  const settled: Array<{ readonly source: AsyncIterator<T>, readonly next: Promise<IteratorResult<T>> }> = []
  let arrival = Promise.withResolvers<void>()
  const pull = (source: AsyncIterator<T>): void => {
    const next = source.next()
    const arrive = (): void => {
      settled.push({ source, next })
      arrival.resolve()
    }
    next.then(arrive, arrive)
  }

  unopened.splice(0, openMax).forEach(pull)
  for (let unfinished = sources.length; unfinished > 0;) {
    if (settled.length === 0) {
      arrival = Promise.withResolvers()
      await arrival.promise
    }
    const { source, next } = settled.shift()!
    const result = await next
    if (result.done === true) {
      unfinished--
      unopened.splice(0, 1).forEach(pull)
    } else {
      yield result.value
      pull(source)
    }
  }
}
