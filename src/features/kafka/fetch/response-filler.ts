/** Fills a Fetch response: converts frames and packs to batches, as long as they fit the client's limits. */
import { LRUCache } from 'lru-cache'
import {
  batchOfPack,
  BlockKind,
  Codec,
  erasedRanges,
  Frame,
  FRAME_BYTES_MAX,
  headersOf,
  Pack,
  receivedFrames
} from '../../../chain/index.js'
import { countOf } from '../../../chain/heights.js'
import { BATCH_HEADER_BYTES } from '../../../chain/packs/batch-header.js'
import { compressBatches, emptyBatch, markAppendTime, recodeBatch, toBatches, toBatchesIn } from '../wire/batch.js'
import { ResponseMemory } from './response-memory.js'
import { recordsBytesMax } from '../../../chain/packs/pack-layout.js'
import type { Height } from '../../../chain/index.js'
import type { Emptied } from '../wire/batch.js'
import type { Outcome } from './fetch-sessions.js'
import type { Session } from '../session.js'
import type { Served } from './served-partitions.js'
import type { Clock } from '../../../base/clock.js'

/** the maximum number of bytes of converted batches that are cached for other consumers at the same position */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
/** the size from which a frame's batches are cached. Converting a smaller frame again costs less than caching it */
const CACHED_BYTES_MIN = 4 * 1024
/** the first version of Fetch whose clients know zstd */
export const ZSTD_VERSION = 10

/** A partition's part of a response. */
export interface Found extends Outcome {
  readonly batches: Uint8Array[]
  bytes: number
  records: number
  /** true if the partition has more records than fit */
  isFull: boolean
  /**
   * The size of the partition's first batch, if that exceeds the limits; otherwise 0. Such a batch is only sent if it
   * is the first of the whole response.
   */
  oversizedBytes: number
  /** true if the node's own client has read the records, so that the metrics of reads have counted them already */
  isRelayed?: boolean
  /** set while the partition's next records are being loaded from the archive; settles when the load has ended */
  loading?: Promise<unknown>
  /** set if a follower may soon be able to serve the partition: the request waits, and tries again after this time */
  retryMs?: number
}

/** The limits for the records that may still be added to a response from one partition. */
export interface Limits {
  readonly bytesMax: number
  /** the client's limit for the partition, however full the response is */
  readonly partitionBytesMax: number
  /** true if the response has no records so far */
  readonly isFirst: boolean
  readonly session: Session
}

/** The records of a partition that a response has so far. */
export interface Taken extends Omit<Limits, 'isFirst'> {
  readonly found: Found
  readonly from: Height
  readonly isHistory: boolean
  /** true if the next batch is added even if it exceeds the limits, because the response has no record yet */
  needsRecord: boolean
  /** the size of a batch that was added recently, as an estimate for the next batch */
  batchBytes: number
  /**
   * The last batch that was left out because its records were erased or removed by a compaction; undefined once another
   * batch follows.
   */
  emptied?: Emptied
}

export class ResponseFiller {
  readonly #clock: Pick<Clock, 'defer'>
  /** converted frames and packs by stream and height */
  readonly #cache = new LRUCache<string, Uint8Array>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ length }) => Math.max(1, length)
  })
  readonly #memory = new ResponseMemory()

  constructor (clock: Pick<Clock, 'defer'>) {
    this.#clock = clock
  }

  /** Drops the converted batches, so that erased data doesn't stay in memory. */
  clearCache (): void {
    this.#cache.clear()
    this.#memory.clear()
  }

  /**
   * Works like `takeAll`, for a `piece` that holds consecutive frames as they are stored. If the consumer is far behind
   * (`isHistory`), as many of these frames as possible are converted together, in reused memory.
   */
  takePiece (served: Served, piece: Uint8Array, taken: Taken): boolean {
    const { content, hasAppendTime } = served.format
    const { found, from, bytesMax, session } = taken
    if (!taken.isHistory || hasAppendTime) {
      return this.takeAll(served, headersOf(piece), taken)
    }
    const first = new Frame(piece)
    const skipped = Math.max(0, from - first.height)
    const room = Math.max(0, Math.min(recordsBytesMax(piece.length), bytesMax - found.bytes))
    let converted = { length: 0, framesBytes: 0, records: 0 }
    const batches = this.#memory.write(session, room, memory => {
      converted = toBatchesIn(memory, piece, content)
      return converted.length
    })
    if (batches.length > 0) {
      this.add(batches, converted.records - skipped, taken)
      taken.batchBytes = Math.min(batches.length, first.length)
    }

    return this.takeAll(served, headersOf(piece.subarray(converted.framesBytes)), taken)
  }

  /**
   * Adds the records of packs and frames to a partition's part of the response. Returns false if not all of them fit.
   */
  takeAll (served: Served, parts: Iterable<Pack | Frame>, taken: Taken): boolean {
    for (const part of parts) {
      const fits = part instanceof Pack
        ? this.#takePack(served, part, taken)
        : part.kind !== BlockKind.data || this.#take(served, part, taken)
      if (!fits) {
        return false
      }
    }

    return true
  }

  /** Adds finished batches to a partition's part of the response. */
  add (batches: Uint8Array, records: number, taken: Taken): void {
    taken.found.batches.push(batches)
    taken.found.bytes += batches.length
    taken.found.records += records
    taken.batchBytes = batches.length
    taken.needsRecord = false
    taken.emptied = undefined
  }

  /**
   * Adds the Kafka batch that a pack (the compressed form of some frames) contains. The pack's frames are converted
   * instead if the pack has no such batch, or if the topic gives records their append time. Returns false if not all
   * records fit.
   */
  #takePack (served: Served, pack: Pack, taken: Taken): boolean {
    const { stream, format: { content, hasAppendTime } } = served
    const { found, from, bytesMax, partitionBytesMax, needsRecord, session } = taken
    const packed = hasAppendTime ? undefined : batchOfPack(pack, content)
    if (packed == null) {
      return this.takeAll(served, receivedFrames(pack.bytes, Infinity), taken)
    }
    const codec = codecFor(pack, session)
    const isKept = !taken.isHistory && pack.framesBytes >= CACHED_BYTES_MIN
    const batch = codec === Codec.zstd ? packed : this.#cached(
      isKept ? `${stream} ${pack.height} ${pack.count} packed ${codec}` : undefined,
      () => recodeBatch(packed, codec)
    )
    if (found.bytes + batch.length > bytesMax) {
      // A pack (the compressed form of some frames) may combine several batches of one producer. A pack that doesn't
      // fit is split into its frames in two cases: if it would be the response's first batch, or if it is too large to
      // ever fit into the partition's limit.
      const isSplit = needsRecord || (found.bytes === 0 && batch.length > partitionBytesMax)
      const frames = isSplit ? receivedFrames(pack.bytes, Infinity) : []
      if (frames.length > 1) {
        return this.takeAll(served, frames, taken)
      }
    }
    if (!admits(taken, batch)) {
      return false
    }
    this.add(batch, pack.end - Math.max(pack.height, from), taken)

    return true
  }

  /** Adds a frame's records to a partition's part of the response. Returns false if they don't fit. */
  #take (served: Served, frame: Frame, taken: Taken): boolean {
    const { found, from, bytesMax, needsRecord } = taken
    const erasedEnd = frame.hasErased ? erasedRanges(frame).find(({ to }) => to === frame.end) : undefined
    if (erasedEnd?.from === frame.height) {
      taken.emptied = { ...erasedEnd, timeMs: Math.floor(frame.timestamp / 1000) }
      return true
    }
    // Only converting a frame shows how small it gets with a codec. For a large frame, that would cost too much.
    const mayShrink = frame.length <= FRAME_BYTES_MAX && isCompressing(codecFor(frame, taken.session))
    if (!needsRecord && !mayShrink && found.bytes > 0 && found.bytes + frame.length > bytesMax) {
      if (!taken.isHistory) {
        this.#convertAhead(served, frame, taken)
      }
      found.isFull = true
      return false
    }
    const batch = this.#converted(served, frame, taken)
    if (!admits(taken, batch)) {
      return false
    }
    this.add(batch, frame.end - Math.max(frame.height, from), taken)
    taken.needsRecord = needsRecord && erasedEnd != null && erasedEnd.from <= from

    return true
  }

  /** Converts and caches the frame that a consumer will ask for next, while the current response is on its way. */
  #convertAhead (served: Served, frame: Frame, taken: Taken): void {
    this.#clock.defer(() => {
      try {
        this.#converted(served, frame, taken)
      } catch {
        // The error is ignored here. The request that later asks for this frame gets the same error.
      }
    })
  }

  #converted ({ stream, format: { content, hasAppendTime } }: Served, frame: Frame, taken: Taken): Uint8Array {
    const codec = codecFor(frame, taken.session)
    // The key includes the number of erased blocks, because data may have been erased since the frame was cached.
    const key = taken.isHistory || frame.length < CACHED_BYTES_MIN
      ? undefined
      : `${stream} ${frame.height} ${frame.count} ${countOf(erasedRanges(frame))} ${hasAppendTime} ${codec}`

    return this.#cached(key, () => {
      const batches = compressBatches(toBatches(frame, content), codec)
      if (hasAppendTime) {
        markAppendTime(batches, frame)
      }
      return batches
    })
  }

  /** Returns the cached batches for a key, or converts and caches them. Without a key, nothing is cached. */
  #cached (key: string | undefined, convert: () => Uint8Array): Uint8Array {
    const known = key == null ? undefined : this.#cache.get(key)
    const batches = known ?? convert()
    if (key != null && known == null) {
      this.#cache.set(key, batches)
    }

    return batches
  }
}

/** Returns the producer's codec, unless the client is too old for it. */
function codecFor ({ codec = Codec.none }: Pack | Frame, { version }: Session): Codec {
  return codec === Codec.zstd && version < ZSTD_VERSION ? Codec.none : codec
}

/** Returns true for the codecs with which the node compresses batches. */
function isCompressing (codec: Codec): boolean {
  return codec === Codec.zstd || codec === Codec.lz4
}

/** Returns true if a batch may be added to a partition's part of the response. Otherwise, marks that part as full. */
export function admits ({ found, bytesMax, needsRecord }: Taken, batch: Uint8Array): boolean {
  if (found.bytes + batch.length <= bytesMax) {
    return true
  }
  if (found.records === 0) {
    found.oversizedBytes = batch.length
  }
  if (!needsRecord) {
    found.isFull = true
  }

  return needsRecord
}

/** Returns a partition's result without records. */
export function nothing ({ error, start, end, isFull = false }: Partial<Found> & Pick<Found, 'end'>): Found {
  return { error, start, end, batches: [], bytes: 0, records: 0, isFull, oversizedBytes: 0 }
}

/**
 * Returns a partition's result. If the last records that were read have been erased or compacted away, the result ends
 * with an empty batch that lets the consumer move past them. Only the last batch may be empty, as in a log that Kafka
 * has compacted.
 */
export function completed ({ format }: Served, { found, emptied, bytesMax, needsRecord }: Taken): Found {
  if (emptied != null && !found.isFull && (needsRecord || found.bytes + BATCH_HEADER_BYTES <= bytesMax)) {
    const batch = emptyBatch(emptied, format.hasAppendTime)
    found.batches.push(batch)
    found.bytes += batch.length
  }

  return found
}

export function newTaken (
  range: Pick<Found, 'start' | 'end'>,
  from: Height,
  { bytesMax, partitionBytesMax, isFirst, session }: Limits,
  isHistory: boolean
): Taken {
  const found = nothing(range)

  return { found, from, bytesMax, partitionBytesMax, session, isHistory, needsRecord: isFirst, batchBytes: 0 }
}
