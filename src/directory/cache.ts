/**
 * Caches announcements of streams: the newest tail of each, and lists of their segments. All of them are hints. The
 * format is compact, because a node receives announcements of every stream of its cluster: 500 streams of 100 segments
 * with 3 shards each fit into 11 MiB (`segment-table.ts` contains the columns; shards and sets of shards are stored
 * once).
 */
import { lruCache } from '../base/lru-cache.js'
import { firstIndex } from '../base/first-index.js'
import { Interner } from './interner.js'
import { SegmentTable } from './segment-table.js'
import { compareTails, readTailRecord } from './tail-record.js'
import type { LRUCache } from '../base/lru-cache.js'
import type { SegmentId, Shard, StreamId } from '../chain/index.js'
import type { SegmentInfo } from '../protocols/directory/service.js'
import type { Tail, TailPlace } from './tail-record.js'

/** maximum number of streams: the least recently requested one is removed first */
export const STREAMS_MAX = 16_384
/** maximum number of segments of all streams together: about 11 MiB */
export const SEGMENTS_MAX = 131_072
/** maximum number of different shards, and of different sets of them, before the lists are rebuilt */
const SHARDS_KNOWN_MAX = 65_536

const FLAG_SEALED = 1
const FLAG_SIGNED = 2

/** A cached tail: its signed record, and the most frequently used fields. */
export interface CachedTail extends TailPlace {
  readonly bytes: Uint8Array
  readonly segment: SegmentId
  readonly master: string
  readonly issuedAt: number
  /** time of the last announcement, by this node's clock */
  readonly heardAtMs: number
}

interface StreamEntry {
  readonly stream: StreamId
  readonly index: number
  tail?: CachedTail
  /** rows of the segment table, ordered by number */
  rows: number[]
}

export interface TailCacheOptions {
  /** @default {@link STREAMS_MAX} */
  readonly streamsMax?: number
  /** @default {@link SEGMENTS_MAX} */
  readonly segmentsMax?: number
}

export class TailCache {
  readonly #segmentsMax: number
  readonly #entries: LRUCache<StreamId, StreamEntry>
  readonly #byIndex: Array<StreamEntry | undefined> = []
  readonly #freeIndexes: number[] = []
  #table = new SegmentTable()
  #shards = shardInterner()
  #shardSets = setInterner()

  constructor ({ streamsMax = STREAMS_MAX, segmentsMax = SEGMENTS_MAX }: TailCacheOptions = {}) {
    this.#entries = lruCache(streamsMax, entry => {
      this.#release(entry)
    })
    this.#segmentsMax = segmentsMax
  }

  get streamCount (): number {
    return this.#entries.size
  }

  get segmentCount (): number {
    return this.#table.size
  }

  /**
   * Caches a tail, unless a newer one of its stream is known: a tail never replaces one that is higher in (number,
   * epoch, end). `bytes` is the signed record, stored as it is.
   *
   * @param isDoubted - the known tail may be false, because its master has been silent for long: any other tail
   * replaces it
   * @returns true if the cache now contains this tail
   */
  learnTail (tail: Tail, bytes: Uint8Array, nowMs: number, isDoubted = false): boolean {
    if (isDoubted && compareTails(tail, this.#entries.peek(tail.stream)?.tail ?? tail) < 0) {
      this.forget(tail.stream)
    }
    const known = this.#entries.peek(tail.stream)?.tail
    const order = known == null ? 1 : compareTails(tail, known)
    if (
      order < 0 || (order === 0 && known != null && (known.master !== tail.master || known.issuedAt > tail.issuedAt))
    ) {
      return false
    }

    const { stream, segment, baseHeight, number, epoch, end, master, issuedAt } = tail
    // a copy, so that the message it arrived in can be freed
    this.#entryOf(stream).tail = {
      bytes: Uint8Array.from(bytes),
      segment,
      baseHeight,
      number,
      epoch,
      end,
      master,
      issuedAt,
      heardAtMs: order === 0 && known != null ? Math.max(known.heardAtMs, nowMs) : nowMs
    }
    this.#learn(stream, { ...tail, sealed: tail.locked }, true)
    this.#sealBelow(stream, number)

    return true
  }

  /** Renews a cached tail after a reliable node has confirmed that the stream still has this master. */
  confirm (stream: StreamId, { epoch, master }: Pick<Tail, 'epoch' | 'master'>, nowMs: number): void {
    const entry = this.#entries.peek(stream)
    if (entry?.tail != null && entry.tail.epoch === epoch && entry.tail.master === master) {
      entry.tail = { ...entry.tail, heardAtMs: nowMs }
    }
  }

  /** Returns the newest tail of a stream with the fields for comparisons; undefined if none is known. */
  tailOf (stream: StreamId): CachedTail | undefined {
    return this.#entries.get(stream)?.tail
  }

  /** Returns the complete newest tail; undefined if none is known. */
  readTail (stream: StreamId): Tail | undefined {
    const tail = this.tailOf(stream)

    return tail == null ? undefined : readTailRecord(tail.bytes)
  }

  /** Caches an unsigned description of a segment. It doesn't replace one that a master has signed. */
  learnSegment (stream: StreamId, info: SegmentInfo): void {
    this.#learn(stream, info, false)
  }

  /** Returns the stream of a segment; undefined if the segment is unknown. */
  streamOf (segment: SegmentId): StreamId | undefined {
    const row = this.#table.find(segment)

    return row == null ? undefined : this.#byIndex[this.#table.ownerOf(row)]?.stream
  }

  segment (segment: SegmentId): SegmentInfo | undefined {
    const row = this.#table.find(segment)

    return row == null ? undefined : this.#infoOf(row)
  }

  /** Returns a stream's known segments from a number on, in order, possibly with gaps. */
  segmentsOf (stream: StreamId, fromNumber: number, limit: number): SegmentInfo[] {
    const rows = this.#entries.get(stream)?.rows ?? []
    const from = this.#place(rows, fromNumber)

    return rows.slice(from, from + limit).map(row => this.#infoOf(row))
  }

  /** Removes a stream that was removed from the cluster. */
  forget (stream: StreamId): void {
    const entry = this.#entries.peek(stream)
    if (entry != null) {
      this.#entries.delete(stream)
      this.#release(entry)
    }
  }

  #release (entry: StreamEntry): void {
    entry.rows.forEach(row => {
      this.#table.remove(row)
    })
    this.#byIndex[entry.index] = undefined
    this.#freeIndexes.push(entry.index)
  }

  #learn (stream: StreamId, info: SegmentInfo, signed: boolean): void {
    const known = this.#table.find(info.segment)
    if (known != null) {
      if (this.#byIndex[this.#table.ownerOf(known)]?.stream === stream) {
        this.#table.setFlags(known, this.#table.flagsOf(known) | flagsOf(info.sealed, signed))
      }
      return
    }

    const entry = this.#entryOf(stream)
    const at = this.#place(entry.rows, info.number)
    const rival = entry.rows[at]
    if (rival != null && this.#table.numberOf(rival) === info.number) {
      if (!signed && (this.#table.flagsOf(rival) & FLAG_SIGNED) !== 0) {
        return
      }
      this.#table.remove(rival)
      entry.rows.splice(at, 1)
    }

    this.#makeRoom(stream)
    const shards = this.#numberOfSet(info.shards)
    // removing old segments may have emptied the list
    const place = this.#place(entry.rows, info.number)
    entry.rows.splice(
      place,
      0,
      this.#table.add({
        segment: info.segment,
        number: info.number,
        baseHeight: info.baseHeight,
        baseTimestamp: info.baseTimestamp,
        owner: entry.index,
        shards,
        flags: flagsOf(info.sealed, signed)
      })
    )
  }

  /** Marks the segments before a stream's open one as sealed. */
  #sealBelow (stream: StreamId, number: number): void {
    for (const row of this.#entries.peek(stream)?.rows ?? []) {
      if (this.#table.numberOf(row) >= number) {
        return
      }
      this.#table.setFlags(row, this.#table.flagsOf(row) | FLAG_SEALED)
    }
  }

  #infoOf (row: number): SegmentInfo {
    const { segment, number, baseHeight, baseTimestamp, shards, flags } = this.#table.get(row)

    return {
      segment,
      number,
      baseHeight,
      baseTimestamp,
      shards: this.#shardSets.get(shards).map(shard => this.#shards.get(shard)),
      sealed: (flags & FLAG_SEALED) !== 0
    }
  }

  #numberOfSet (shards: readonly Shard[]): number {
    const number = this.#internSet(shards)
    if (number != null) {
      return number
    }

    // over the years the lists fill up with unused values: start again, since the hints will be announced again
    this.#table = new SegmentTable()
    this.#shards = shardInterner()
    this.#shardSets = setInterner()
    this.#entries.forEach(entry => {
      entry.rows = []
    })

    return this.#internSet(shards) as number
  }

  #internSet (shards: readonly Shard[]): number | undefined {
    const numbers: number[] = []
    for (const { peerId, incarnation, zone } of shards) {
      const number = this.#shards.put({ peerId, incarnation, zone })
      if (number == null) {
        return undefined
      }
      numbers.push(number)
    }

    return this.#shardSets.put(numbers)
  }

  #makeRoom (stream: StreamId): void {
    if (this.#table.size < this.#segmentsMax) {
      return
    }

    for (const entry of this.#entries.rvalues() as Iterable<StreamEntry>) {
      if (entry.stream !== stream && entry.rows.length > 0) {
        entry.rows.forEach(row => {
          this.#table.remove(row)
        })
        entry.rows = []
        return
      }
    }

    // a single stream uses everything: its oldest segments are the least requested ones
    const oldest = this.#entries.peek(stream)?.rows.shift()
    if (oldest != null) {
      this.#table.remove(oldest)
    }
  }

  #entryOf (stream: StreamId): StreamEntry {
    const known = this.#entries.get(stream)
    if (known != null) {
      return known
    }

    const entry: StreamEntry = { stream, index: this.#freeIndexes.pop() ?? this.#byIndex.length, rows: [] }
    this.#byIndex[entry.index] = entry
    this.#entries.set(stream, entry)

    return entry
  }

  /** Returns the index of the first row with this number or a higher one. */
  #place (rows: readonly number[], number: number): number {
    return firstIndex(rows.length, index => this.#table.numberOf(rows[index] as number) >= number)
  }
}

function shardInterner (): Interner<Shard> {
  return new Interner<Shard>(({ peerId, incarnation, zone }) => `${peerId} ${incarnation} ${zone}`, SHARDS_KNOWN_MAX)
}

function setInterner (): Interner<readonly number[]> {
  return new Interner<readonly number[]>(numbers => numbers.join(' '), SHARDS_KNOWN_MAX)
}

function flagsOf (sealed: boolean, signed: boolean): number {
  return (sealed ? FLAG_SEALED : 0) | (signed ? FLAG_SIGNED : 0)
}
