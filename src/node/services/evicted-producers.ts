/**
 * Finds the last block of a producer that the master's table of producers has evicted. Without that block, a master
 * couldn't tell whether a frame is a repeat from an evicted producer, or the first frame of a new producer.
 *
 * The table evicts the producer whose last block is oldest. So it has every producer that has written since the height
 * of its oldest entry. The evicted producers are kept here, grouped into consecutive ranges by the height of their last
 * block. A search walks through these ranges, from the newest to the oldest.
 *
 * A node adds a range whenever one of its shards is sealed. After a restart, it reads the ranges from the stream again,
 * which is possible because each segment ends with its table. `SavedProducers` has the ranges of trimmed segments.
 */
import { LRUCache } from 'lru-cache'
import PQueue from 'p-queue'
import { BusyError, StreamUnavailableError } from '../../base/errors.js'
import {
  BlockKind,
  decodeProducers,
  decodeSealFrame,
  parseFrame,
  PRODUCER_BYTES,
  PRODUCERS_MAX,
  toHex
} from '../../chain/index.js'
import { completeFrom } from '../../chain/log/producers-table.js'
import { PRODUCERS_PER_BLOCK, producersLimit } from '../../chain/log/control-frames.js'
import { localFrames } from './local-frames.js'
import { RECALLED_MAX } from './saved-producers.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { Logger } from '../../base/log.js'
import type { Frame, Height, ProducerEntry, StreamId, Timestamp } from '../../chain/index.js'
import type { LastBlock } from '../../chain/log/producers-table.js'
import type { LocalReaders } from './local-frames.js'
import type { SavedProducers } from './saved-producers.js'

/**
 * The memory for the cached ranges of evicted producers, in bytes, which is enough for two million producers. A range
 * that was dropped is read again when it is needed.
 */
const CACHE_BYTES_MAX = 64 * 1024 * 1024
/** the bytes that a range takes in the cache besides its producers */
const RANGE_BYTES = 512
/** the maximum number of ranges of evicted producers that are read from streams concurrently */
const READS_MAX = 2
/** how long a producer should wait before it repeats an append for which a search is running, in ms */
const BUSY_MS = 100

export interface EvictedProducersOptions extends LocalReaders {
  readonly segments: Pick<SegmentList, 'firstKept' | 'around' | 'capacityMin'>
  readonly sealHistory: Pick<SealHistory, 'find' | 'list' | 'trimmedSealOf'>
  readonly events: Pick<Events<{ 'segment:sealed': SegmentOwner }>, 'on'>
  readonly savedProducers: Pick<SavedProducers, 'save' | 'find'>
  readonly clock: Clock
  readonly log: Logger
}

/** The part of a stream in which a producer may have written. */
export type Reach = { readonly from: Height } | { readonly since: Timestamp }

/**
 * The result of a search for a producer. If neither field is set, the producer has no block in the searched part of the
 * stream.
 */
export interface Recalled {
  readonly last?: LastBlock
  /**
   * If set, the producer may have written before this time. That part of the stream wasn't searched, because it is
   * trimmed and its producers aren't saved, or because the search had already checked `RECALLED_MAX` producers.
   */
  readonly unknownUntil?: Timestamp
}

/**
 * The evicted producers whose last block is in one range of heights. The range begins at `from`, and its end is part of
 * its key in the cache.
 */
interface ProducerRange {
  readonly from: Height
  /** the producers' ids, concatenated */
  readonly ids: Buffer
  /** two numbers for each producer: the sequence and the height of its last block */
  readonly numbers: Float64Array
  /** set if the range was trimmed, so that its producers are unknown. None of its blocks is later than this time */
  readonly unknownUntil?: Timestamp
}

interface CachedRange extends ProducerRange {
  /** a time on the monotonic clock by which all blocks up to the range's end had been written */
  readonly writtenByMs: number
}

/** Tells a producer to repeat its append, because the node first has to read earlier parts of the stream. */
export class SearchingError extends BusyError {
  /** @param ended - resolves when the search has ended, so that the append can be repeated */
  constructor (stream: StreamId, readonly ended: Promise<void>) {
    super(`The master of ${stream} is still looking for the earlier records of this producer`, BUSY_MS)
  }
}

export class EvictedProducers {
  readonly #options: EvictedProducersOptions
  /** the cached ranges, by their stream and the height at which they end */
  readonly #ranges = new LRUCache<string, CachedRange>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ ids, numbers }) => RANGE_BYTES + ids.length + numbers.byteLength
  })
  /** the running search of each stream whose ranges are being read */
  readonly #searches = new Map<StreamId, Promise<void>>()
  readonly #reads = new PQueue({ concurrency: READS_MAX })
  readonly #stopping = new AbortController()
  readonly name = 'evicted producers'

  constructor (options: EvictedProducersOptions) {
    this.#options = options
    options.events.on('segment:sealed', owner => {
      this.#noteSealed(owner)
    })
  }

  stop (): void {
    this.#stopping.abort()
  }

  /**
   * Returns the last block of a producer, as of the end of the owner's log.
   *
   * @throws {SearchingError} if ranges of evicted producers have to be read first
   */
  recall (owner: SegmentOwner, producer: Uint8Array, reach: Reach): Recalled {
    const last = owner.lastBlockOf(producer)
    if (last != null) {
      return { last }
    }
    const { stream } = owner
    const start = this.#completeFrom(stream, owner.handedOver)
    const found = this.#walk(stream, start, producer, reach)
    if (typeof found !== 'number') {
      return found
    }
    const search = this.#searches.get(stream) ?? this.#search(owner, start, producer, reach).finally(() => {
      this.#searches.delete(stream)
    })
    this.#searches.set(stream, search)

    throw new SearchingError(stream, search)
  }

  /**
   * Searches for a producer in the cached ranges of evicted producers below the height `start`, the newest range first.
   * If a needed range isn't cached, it returns the height at which that range ends.
   */
  #walk (stream: StreamId, start: Height, producer: Uint8Array, reach: Reach): Recalled | Height {
    let count = 0
    let to = start
    let writtenByMs = Infinity
    while (this.#isWithin(reach, stream, to)) {
      if (count >= RECALLED_MAX) {
        return { unknownUntil: this.#earlierOf(this.#timeBelow(stream, to), writtenByMs) }
      }
      const range = this.#ranges.get(`${stream} ${to}`)
      if (range == null) {
        return to
      }
      writtenByMs = Math.min(writtenByMs, range.writtenByMs)
      if (range.unknownUntil != null) {
        return { unknownUntil: this.#earlierOf(range.unknownUntil, writtenByMs) }
      }
      const last = lastBlockIn(range, producer)
      if (last != null) {
        return { last }
      }
      count += range.ids.length / PRODUCER_BYTES
      to = range.from
    }

    return {}
  }

  /**
   * Returns the earlier of a block's time and a moment on the monotonic clock. The times of blocks never decrease, so
   * they stay in the future after clocks that were ahead have been corrected. No new batch would then seem newer.
   */
  #earlierOf (blockTime: Timestamp, monotonicMs: number): Timestamp {
    const { clock } = this.#options
    const agoMs = clock.nowMs() - monotonicMs

    return Math.min(blockTime, clock.nowMicros() - 1000 * agoMs)
  }

  /** Returns true if any block below the height `to` is in the part of the stream that has to be searched. */
  #isWithin (reach: Reach, stream: StreamId, to: Height): boolean {
    return 'from' in reach ? to > reach.from : to > 0 && this.#timeBelow(stream, to) >= reach.since
  }

  /** Returns a time that no block below this height exceeds. */
  #timeBelow (stream: StreamId, to: Height): Timestamp {
    const [, next] = this.#options.segments.around(stream, ({ baseHeight }) => baseHeight < to)

    return next?.baseTimestamp ?? Infinity
  }

  /**
   * Returns the height from which a table of producers is complete, so that it lists every producer that has written
   * since then. That is 0 if the table has too few entries to have evicted any producer.
   */
  #completeFrom (stream: StreamId, table: readonly ProducerEntry[]): Height {
    const limitMin = producersLimit(this.#options.segments.capacityMin(stream), PRODUCERS_PER_BLOCK)

    return table.length < limitMin ? 0 : completeFrom(table)
  }

  #noteSealed (owner: SegmentOwner): void {
    const { savedProducers, clock, log } = this.#options
    const from = this.#completeFrom(owner.stream, owner.handedOver)
    const to = this.#completeFrom(owner.stream, owner.producers())
    if (to > from) {
      const range = rangeOf(from, owner.producersBelow(to))
      this.#ranges.set(`${owner.stream} ${to}`, { ...range, writtenByMs: clock.nowMs() })
      const numbers = new Uint8Array(range.numbers.buffer)
      savedProducers.save(owner.stream, { from, to, ids: range.ids, numbers }).catch((err: unknown) => {
        if (!this.#stopping.signal.aborted) {
          log('could not save the evicted producers of %s: %e', owner.stream, err)
        }
      })
    }
  }

  /**
   * Reads the ranges that `#walk` finds missing. It ends early if the cache drops one of these ranges again, because
   * the search would otherwise never finish.
   */
  async #search (owner: SegmentOwner, start: Height, producer: Uint8Array, reach: Reach): Promise<void> {
    const { stream, openedAtMs } = owner
    const { log } = this.#options
    try {
      let lowest = Infinity
      let missing = this.#walk(stream, start, producer, reach)
      while (typeof missing === 'number' && missing < lowest) {
        const to = missing
        const range = await this.#reads.add(async () => await this.#read(owner, to))
        this.#ranges.set(`${stream} ${to}`, { ...range, writtenByMs: openedAtMs })
        lowest = to
        missing = this.#walk(stream, start, producer, reach)
      }
    } catch (err) {
      if (!this.#stopping.signal.aborted) {
        log('could not read the earlier producers of %s, so its new producers have to wait: %e', stream, err)
      }
    }
  }

  /**
   * Reads the range of evicted producers that ends at the height `to`. Usually they come from the table of producers at
   * the end of the range's segment. If that table had already evicted some of the segment's producers, they come from
   * the segment's frames instead.
   */
  async #read (owner: SegmentOwner, to: Height): Promise<ProducerRange> {
    const { segments, sealHistory, savedProducers } = this.#options
    const { stream } = owner
    if (to <= (segments.firstKept(stream)?.height ?? 0)) {
      const saved = await savedProducers.find(owner, to - 1, this.#stopping.signal)
      if (saved != null) {
        const numbers = new Float64Array(Uint8Array.from(saved.numbers).buffer)
        return { from: saved.from, ids: Buffer.from(saved.ids), numbers }
      }
      const seal = await sealHistory.trimmedSealOf(stream, to - 1)
      return { ...rangeOf(0, []), unknownUntil: seal?.frame.timestamp ?? this.#timeBelow(stream, to) }
    }
    const segment = await sealHistory.find(stream, { height: to - 1 })
    const [seal] = segment == null ? [] : await sealHistory.list(stream, segment.number, 1)
    if (segment == null || seal == null) {
      throw new StreamUnavailableError(stream)
    }
    const { baseHeight } = segment
    const table = await this.#tableBefore(stream, baseHeight, parseFrame(seal.frameBytes))
    const tableFrom = this.#completeFrom(stream, table)
    const entries: ProducerEntry[] = []
    for await (const frame of this.#frames(stream, baseHeight, Math.min(tableFrom, to))) {
      if (frame.kind === BlockKind.data && frame.sequence !== 0) {
        entries.push({ id: toHex(frame.producer), sequence: frame.lastSequence, height: frame.end - 1 })
      }
    }

    return rangeOf(Math.min(tableFrom, baseHeight), [...entries, ...table.filter(({ height }) => height < to)])
  }

  /** Returns the table of producers that precedes a seal. */
  async #tableBefore (stream: StreamId, baseHeight: Height, seal: Frame): Promise<ProducerEntry[]> {
    const table: ProducerEntry[] = []
    if (decodeSealFrame(seal).producersHash == null) {
      return table
    }
    const from = Math.max(baseHeight, seal.height - PRODUCERS_MAX / PRODUCERS_PER_BLOCK)
    for await (const frame of this.#frames(stream, from, seal.height)) {
      if (frame.kind === BlockKind.producers) {
        table.push(...decodeProducers(frame.data().next().value!).producers)
      }
    }

    return table
  }

  /** @throws {BusyError} if a compaction has removed the frames meanwhile */
  async *#frames (stream: StreamId, from: Height, until: Height): AsyncGenerator<Frame, void, undefined> {
    for await (const part of localFrames(this.#options, stream, { from, until, signal: this.#stopping.signal })) {
      if (part.survivors != null) {
        throw new BusyError(`${stream} was compacted while its producers were read`)
      }
      yield* part.frames
    }
  }
}

/** @param entries - if a producer has several entries, the last one counts */
function rangeOf (from: Height, entries: readonly ProducerEntry[]): ProducerRange {
  const latest = [...new Map(entries.map(entry => [entry.id, entry])).values()]
  const ids = Buffer.alloc(latest.length * PRODUCER_BYTES)
  ids.write(latest.map(({ id }) => id).join(''), 'hex')

  return { from, ids, numbers: Float64Array.from(latest.flatMap(({ sequence, height }) => [sequence, height])) }
}

function lastBlockIn ({ ids, numbers }: ProducerRange, producer: Uint8Array): LastBlock | undefined {
  for (let at = ids.indexOf(producer); at !== -1; at = ids.indexOf(producer, at + 1)) {
    if (at % PRODUCER_BYTES === 0) {
      const index = 2 * at / PRODUCER_BYTES
      return { sequence: numbers[index]!, height: numbers[index + 1]! }
    }
  }

  return undefined
}
