/** Fills a Fetch response: converts frames and packs to batches, as long as they fit the client's limits. */
import { LRUCache } from 'lru-cache'
import {
  batchOfPack,
  BlockKind,
  Codec,
  erasedRanges,
  Frame,
  headersOf,
  Pack,
  receivedFrames
} from '../../../chain/index.js'
import { countOf } from '../../../chain/heights.js'
import { BATCH_HEADER_BYTES } from '../../../chain/kafka-records.js'
import { compressBatches, emptyBatch, markAppendTime, nativeBatches, recodeBatch, toBatches } from '../wire/batch.js'
import { ResponseMemory } from './response-memory.js'
import type { Counter } from '../../../base/meter.js'
import type { Height } from '../../../chain/index.js'
import type { Emptied } from '../wire/batch.js'
import type { Outcome } from './fetch-sessions.js'
import type { Session } from '../session.js'
import type { Served } from './served-partitions.js'
import type { Clock } from '../../../base/clock.js'

/** converted batches that are kept for other consumers at the same position */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
/** smaller frames are converted again, which costs less than keeping them */
const CACHED_BYTES_MIN = 4 * 1024
/** what batches may take besides the bytes of their frames, as a fraction: see `toBatches` */
const BATCHES_GROWTH = 1.02
/** the first version of Fetch whose clients know zstd */
const ZSTD_VERSION = 10

/** what the addon has converted last: the bytes of the frames, and their records */
const CONVERTED = new Uint32Array(2)

/** A partition's part of a response. */
export interface Found extends Outcome {
  readonly batches: Uint8Array[]
  bytes: number
  /** more records are there than fit */
  isFull: boolean
  /** set if its next records are being loaded from the archive; settles when that has ended */
  loading?: Promise<unknown>
}

/** What a response may still take of a partition. */
export interface Limits {
  readonly bytesMax: number
  /** the client's limit for the partition, however full the response is */
  readonly partitionBytesMax: number
  /** the response has no records so far */
  readonly isFirst: boolean
  readonly session: Session
}

/** The records of a partition that a response has so far. */
export interface Taken extends Omit<Limits, 'isFirst'> {
  readonly found: Found
  readonly from: Height
  readonly isHistory: boolean
  /** whatever the limits, a response has a record if there is one */
  needsRecord: boolean
  /** the last batch that was left out because its records are gone, unless another one follows it */
  emptied?: Emptied
}

export class ResponseFiller {
  readonly #clock: Pick<Clock, 'defer'>
  /** counts records that were sent */
  readonly #sent: Counter
  /** converted frames and packs by stream and height */
  readonly #cache = new LRUCache<string, Uint8Array>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ length }) => Math.max(1, length)
  })
  readonly #memory = new ResponseMemory()

  constructor (clock: Pick<Clock, 'defer'>, sent: Counter) {
    this.#clock = clock
    this.#sent = sent
  }

  /** Drops the converted batches, so that erased data doesn't stay in memory. */
  clearCache (): void {
    this.#cache.clear()
    this.#memory.clear()
  }

  /** Like `takeAll`, for the bytes of frames. The addon converts history in one call, as far as it can. */
  takePiece (served: Served, piece: Uint8Array, taken: Taken): boolean {
    const { content, hasAppendTime } = served.format
    const { found, from, bytesMax, session } = taken
    const native = nativeBatches
    if (!taken.isHistory || hasAppendTime || native == null) {
      return this.takeAll(served, headersOf(piece), taken)
    }
    const skipped = Math.max(0, from - new Frame(piece).height)
    const room = Math.max(0, Math.min(Math.ceil(piece.length * BATCHES_GROWTH), bytesMax - found.bytes))
    const batches = this.#memory.write(
      session,
      room,
      memory => native.toBatches(piece, content === 'records', memory, CONVERTED)
    )
    const bytes = CONVERTED[0]!
    const records = CONVERTED[1]!
    if (batches.length > 0) {
      this.add(batches, records - skipped, taken)
    }

    return this.takeAll(served, headersOf(piece.subarray(bytes)), taken)
  }

  /** Adds the records of packs and frames to those of a partition. Returns false if not all of them fit. */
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

  /** Adds finished batches to those of a partition, and counts their records as sent. */
  add (batches: Uint8Array, records: number, taken: Taken): void {
    taken.found.batches.push(batches)
    taken.found.bytes += batches.length
    taken.needsRecord = false
    taken.emptied = undefined
    this.#sent.add(records)
  }

  /** Adds a pack's batch. One that has none, or whose records get the times of their frames, is converted. */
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
      // only a batch of the producer may exceed the client's limit, or starve a partition that is never the first
      const isSplit = needsRecord || (found.bytes === 0 && batch.length > partitionBytesMax)
      const frames = isSplit ? receivedFrames(pack.bytes, Infinity) : []
      if (frames.length > 1) {
        return this.takeAll(served, frames, taken)
      }
      if (!needsRecord) {
        found.isFull = true
        return false
      }
    }
    this.add(batch, pack.end - Math.max(pack.height, from), taken)

    return true
  }

  /** Adds a frame's records to those of a partition. Returns false if they don't fit. */
  #take (served: Served, frame: Frame, taken: Taken): boolean {
    const { found, from, bytesMax, needsRecord } = taken
    const erasedEnd = frame.hasErased ? erasedRanges(frame).find(({ to }) => to === frame.end) : undefined
    if (erasedEnd?.from === frame.height) {
      taken.emptied = { ...erasedEnd, timeMs: Math.floor(frame.timestamp / 1000) }
      return true
    }
    if (!needsRecord && found.bytes > 0 && found.bytes + frame.length > bytesMax) {
      if (!taken.isHistory) {
        this.#convertAhead(served, frame, taken)
      }
      found.isFull = true
      return false
    }
    const batch = this.#converted(served, frame, taken)
    if (!needsRecord && found.bytes + batch.length > bytesMax) {
      found.isFull = true
      return false
    }
    this.add(batch, frame.end - Math.max(frame.height, from), taken)
    taken.needsRecord = needsRecord && erasedEnd != null && erasedEnd.from <= from

    return true
  }

  /** Converts the frame that a consumer will ask for next, while the consumer receives the response before it. */
  #convertAhead (served: Served, frame: Frame, taken: Taken): void {
    this.#clock.defer(() => {
      try {
        this.#converted(served, frame, taken)
      } catch {
        // the request for this frame gets the error
      }
    })
  }

  #converted ({ stream, format: { content, hasAppendTime } }: Served, frame: Frame, taken: Taken): Uint8Array {
    const codec = codecFor(frame, taken.session)
    // data may have been erased since the frame was converted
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

  /** Returns converted batches, which are kept if they have a key. */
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

/** Returns a partition's result without records. */
export function nothing ({ error, start, end, isFull = false }: Partial<Found> & Pick<Found, 'end'>): Found {
  return { error, start, end, batches: [], bytes: 0, isFull }
}

/** Returns a partition's result. As after Kafka's cleaner, only the last batch may be empty. */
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
  return { found: nothing(range), from, bytesMax, partitionBytesMax, session, isHistory, needsRecord: isFirst }
}
