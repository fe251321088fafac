/**
 * Finds out whether a partition has an earlier copy of a signed record.
 *
 * A copy only counts if its block's time is at most a minute before the time in its signature, and the times of blocks
 * never decrease. So a search needn't begin earlier than that. The finder remembers what it has seen, so a continuous
 * read only searches once, at its start. If it has had to forget too much, it searches again.
 */
import { TrimmedError } from '../../base/errors.js'
import {
  fingerprintOfRecord,
  isTimely,
  partitionCountOf,
  signatureOfRecord,
  SIGNED_AHEAD_MS_MAX
} from '../../chain/index.js'
import { isErasureTombstone } from '../../chain/records/erasure-tombstone.js'
import type { Clock } from '../../base/clock.js'
import type { Run } from '../../chain/heights.js'
import type { Height, Settings, StreamId } from '../../chain/index.js'
import type { StreamRecord } from '../read/stream-record.js'
import type { RecordSignature } from '../../chain/records/record-signature.js'

/** the most fingerprints that one read keeps for all partitions of a stream together */
const FINGERPRINTS_MAX = 500_000
/** A search also covers signatures that are this much older, in ms, because writers overtake each other. */
const SPARE_MS = 5_000
/** A longer gap between two ranges of heights isn't read. It may be the gap of a recovery. */
const GAP_BLOCKS_MAX = 100_000

/** Reads the earlier records of a partition. It may leave out those with another key than the records in question. */
export interface PastRecords {
  readonly id: StreamId
  readonly settings: Settings
  readonly clock: Clock
  /** Returns a height below which all blocks are older than `time`. */
  heightAt(time: Date, signal: AbortSignal): Promise<Height>
  /** Yields the blocks of committed heights. It must throw instead of ending early. */
  read(from: Height, until: Height, signal: AbortSignal): AsyncIterable<{ records(): Iterable<StreamRecord> }>
}

/** A record with a timely signature. */
export interface Sighting {
  readonly height: Height
  readonly fingerprint: string
  readonly signedAtMs: number
}

/** Returns true if a signed record names one of the authors, or is the tombstone of an erasure by another key. */
export function mayCount (data: Uint8Array, { author }: RecordSignature, authors: ReadonlySet<string>): boolean {
  return authors.has(author) || isErasureTombstone(data)
}

/** Half of a finder's memory. */
class Sightings {
  /** the lowest height of each fingerprint */
  readonly firsts = new Map<string, Height>()
  newestMs = -Infinity
}

export class RepeatFinder {
  readonly #past: PastRecords
  readonly #authors: ReadonlySet<string>
  readonly #halfMax: number
  #older = new Sightings()
  #newer = new Sightings()
  /** The finder knows every record below the height `#end` that was signed at `#sinceMs` or later. */
  #sinceMs = Infinity
  #end: Height = 0

  constructor (past: PastRecords, authors: ReadonlySet<string>, fingerprintsMax = FINGERPRINTS_MAX) {
    this.#past = past
    this.#authors = authors
    this.#halfMax = fingerprintsMax / partitionCountOf(past.settings) / 2
  }

  /**
   * Returns the heights of the records that have an earlier copy. Calls must not overlap.
   *
   * @param records - all records of the authors with valid signatures in `range`, in order
   */
  async repeatsAmong (records: readonly Sighting[], range: Run, signal: AbortSignal): Promise<Set<Height>> {
    if (records.length === 0 && range.from > this.#end) {
      return new Set()
    }
    const oldestMs = records.reduce((oldest, { signedAtMs }) => Math.min(oldest, signedAtMs), Infinity)
    if (oldestMs < this.#sinceMs || range.from - this.#end > GAP_BLOCKS_MAX) {
      await this.#restart(oldestMs - SPARE_MS, range.from, signal)
    }

    // These heights are kept apart, because the finder may forget some records while it reads others.
    const firsts = new Map(records.map(({ fingerprint }) => [fingerprint, this.#firstOf(fingerprint) ?? Infinity]))
    const see = (record: Sighting): void => {
      if (record.height < (firsts.get(record.fingerprint) ?? -1)) {
        firsts.set(record.fingerprint, record.height)
      }
      this.#remember(record)
    }
    await this.#readUpTo(range.from, see, signal)
    records.forEach(see)
    this.#end = Math.max(this.#end, range.to)
    const repeats = records.filter(({ fingerprint, height }) => firsts.get(fingerprint)! < height)

    return new Set(repeats.map(({ height }) => height))
  }

  async #restart (sinceMs: number, below: Height, signal: AbortSignal): Promise<void> {
    const time = new Date(Math.max(0, sinceMs - SIGNED_AHEAD_MS_MAX))
    const start = below === 0 ? 0 : await this.#past.heightAt(time, signal).catch(firstKeptHeight)
    this.#older = new Sightings()
    this.#newer = new Sightings()
    this.#sinceMs = sinceMs
    this.#end = Math.min(start, below)
  }

  /** Reads the records that the caller has skipped. Only an exact copy matters, so no signature is verified. */
  async #readUpTo (until: Height, see: (record: Sighting) => void, signal: AbortSignal): Promise<void> {
    while (this.#end < until) {
      try {
        for await (const batch of this.#past.read(this.#end, until, signal)) {
          for (const { data, height, timestamp } of batch.records()) {
            const signature = signatureOfRecord(data)
            if (signature != null && mayCount(data, signature, this.#authors) && isTimely(signature, timestamp)) {
              see({ height, fingerprint: fingerprintOfRecord(data), signedAtMs: signature.signedAtMs })
            }
          }
        }
        this.#end = until
      } catch (err) {
        const kept = firstKeptHeight(err)
        if (kept <= this.#end) {
          throw err
        }
        this.#end = Math.min(kept, until)
      }
    }
  }

  #firstOf (fingerprint: string): Height | undefined {
    return this.#older.firsts.get(fingerprint) ?? this.#newer.firsts.get(fingerprint)
  }

  #remember ({ height, fingerprint, signedAtMs }: Sighting): void {
    if (signedAtMs < this.#sinceMs || this.#firstOf(fingerprint) != null) {
      return
    }
    if (this.#newer.firsts.size >= this.#halfMax) {
      this.#sinceMs = Math.max(this.#sinceMs, this.#older.newestMs + 1)
      this.#older = this.#newer
      this.#newer = new Sightings()
    }
    this.#newer.firsts.set(fingerprint, height)
    this.#newer.newestMs = Math.max(this.#newer.newestMs, signedAtMs)
  }
}

/** Returns the first height that a trim has kept, and throws any other error again. */
function firstKeptHeight (err: unknown): Height {
  if (err instanceof TrimmedError) {
    return err.height
  }
  throw err
}
