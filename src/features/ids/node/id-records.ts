/** Reads the committed records of a partition that have ids, from this node's disk, other nodes or the archive. */
import { nextTurn } from '../../../base/clock.js'
import { BusyError, MalformedRecordError, StreamUnavailableError, TrimmedError } from '../../../base/errors.js'
import {
  BlockCursor,
  BlockKind,
  bytesEqual,
  HASH_BYTES,
  ID_BYTES_MAX,
  idOfRecord,
  verifyFrameWithHashes
} from '../../../chain/index.js'
import { localFrames } from '../../../node/services/local-frames.js'
import { listLengthOf } from '../rules/id-content.js'
import type { Frame, Height, SegmentId, Sequence, StreamId } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { FramesPart } from '../../../node/services/local-frames.js'
import type { ListItem } from '../rules/id-content.js'
import type { DigestOf, IdEntry } from '../rules/id-entries.js'

export type IdRecordsOptions = Pick<Core, 'client' | 'services' | 'sealHistory' | 'segments' | 'scrubber' | 'clock'>

/** A record with an id. Its data aliases the segment. */
export interface IdRecord extends IdEntry {
  readonly data: Uint8Array
  /** the part of the partition in which the record was read */
  readonly part: FramesPart
}

/** A record that hasn't been erased. */
interface StoredRecord {
  readonly height: Height
  readonly producer: Uint8Array
  readonly sequence: Sequence
  readonly data: Uint8Array
}

/** The records with ids in a part of one segment. */
export interface IdRecordsPart {
  readonly segment: SegmentId
  readonly records: readonly IdRecord[]
  /** the height after the part */
  readonly next: Height
  /** the size of the part, including its records without ids */
  readonly bytes: number
}

export class IdRecords {
  readonly #options: IdRecordsOptions
  readonly #stream: StreamId
  readonly #digestOf: DigestOf
  readonly #signal: AbortSignal

  constructor (options: IdRecordsOptions, stream: StreamId, digestOf: DigestOf, signal: AbortSignal) {
    this.#options = options
    this.#stream = stream
    this.#digestOf = digestOf
    this.#signal = signal
  }

  /**
   * Yields the records in the heights `[from, until)`, except those that are erased, compacted away or trimmed.
   *
   * @param wanted - selects heights instead. It may select the rest of the last frame too, which is read anyway
   * @throws {BusyError} if the heights can't all be read
   */
  async *read (
    from: Height,
    until: Height,
    wanted = (height: Height): boolean => height >= from && height < until
  ): AsyncGenerator<IdRecordsPart, void, undefined> {
    for await (const part of this.#parts(from, until)) {
      yield await this.#recordsIn(part, wanted)
    }
  }

  /**
   * Returns a record with an id, and what is left of the other records of its list.
   *
   * Any writer can store a false count. So only the records of the same producer are returned: a caller that can't read
   * must not learn whether it has guessed another writer's record. A record's place follows from its sequence.
   *
   * @param committedEnd - the height below which the partition is committed
   * @throws {BusyError} if the heights can't all be read
   */
  async listOf ({ height, data, part }: IdRecord, committedEnd: Height): Promise<ListItem[]> {
    const items: ListItem[] = [[0, data]]
    const length = listLengthOf(data)
    if (length === 1) {
      return items
    }
    const until = Math.min(height + length, committedEnd)
    const stored = storedIn(part, height, until)
    for await (const later of this.#parts(Math.max(part.next, stored.at(-1)!.height + 1), until)) {
      stored.push(...storedIn(later, stored.at(-1)!.height + 1, until))
    }
    const first = stored[0]!
    for (const { producer, sequence, data } of stored) {
      const place = sequence - first.sequence
      const [lastPlace] = items.at(-1)!
      if (place > lastPlace && place < length && bytesEqual(producer, first.producer)) {
        items.push([place, data])
      }
    }

    return items
  }

  async *#parts (from: Height, until: Height): AsyncGenerator<FramesPart, void, undefined> {
    let next = from
    while (next < until) {
      const before = next
      try {
        for await (
          const part of localFrames(this.#options, this.#stream, { from: next, until, signal: this.#signal })
        ) {
          if (part.survivors != null || part.frames.length > 0) {
            yield part
          }
          next = Math.max(next, part.next)
          await nextTurn(this.#options.clock)
        }
      } catch (err) {
        if (!(err instanceof TrimmedError)) {
          throw err
        }
      }
      // A read of trimmed heights either fails or is empty. Only this node's own knowledge of the trim counts.
      next = Math.max(next, Math.min(until, this.#options.segments.firstKept(this.#stream)?.height ?? 0))
      if (next === before) {
        throw new BusyError(`The record at height ${next} of ${this.#stream} can't be read yet`)
      }
    }
  }

  async #recordsIn (
    part: FramesPart,
    wanted: (height: Height) => boolean
  ): Promise<IdRecordsPart> {
    const { frames, survivors, next } = part
    const records: IdRecord[] = []
    if (survivors != null) {
      for (const survivor of survivors.survivors) {
        const { height, data } = survivor
        const digest = wanted(height) ? this.#digestIn(data) : undefined
        if (digest != null) {
          records.push({ digest, hash: survivor.hash, height, timestamp: survivor.timestamp, data, part })
        }
      }
      return { segment: survivors.segment, records, next, bytes: 0 }
    }

    const listed = await this.#options.sealHistory.find(this.#stream, { height: frames[0]!.height })
    if (listed == null) {
      throw new StreamUnavailableError(this.#stream)
    }
    for (const frame of frames.filter(({ kind }) => kind === BlockKind.data)) {
      for (const cursor = new BlockCursor(frame); cursor.next();) {
        const { height, index, data } = cursor
        const digest = wanted(height) && !cursor.isErased ? this.#digestIn(data) : undefined
        if (digest != null) {
          const hash = this.#hashOf(listed.segment, frame, index)
          records.push({ digest, hash, height, timestamp: frame.timestamp, data, part })
        }
      }
    }

    return { segment: listed.segment, records, next, bytes: frames.reduce((sum, { length }) => sum + length, 0) }
  }

  #hashOf (segment: SegmentId, frame: Frame, index: number): Uint8Array {
    if (frame.hashes == null && !verifyFrameWithHashes(frame)) {
      this.#options.scrubber.reportDamage(segment)
      throw new BusyError(`The batch at height ${frame.height} of segment ${segment} is damaged on this node`)
    }

    return frame.hashes!.subarray(index * HASH_BYTES, (index + 1) * HASH_BYTES)
  }

  /** Ignores an overlong id, which a pipeline can write, and an invalid record, which a faulty master can write. */
  #digestIn (data: Uint8Array): Uint8Array | undefined {
    try {
      const id = idOfRecord(data)
      return id == null || id.length > ID_BYTES_MAX ? undefined : this.#digestOf(id)
    } catch (err) {
      if (err instanceof MalformedRecordError) {
        return undefined
      }
      throw err
    }
  }
}

/** Returns the records of a part in the heights `[from, until)`, except those that are erased. */
function storedIn ({ frames, survivors }: FramesPart, from: Height, until: Height): StoredRecord[] {
  if (survivors != null) {
    return survivors.survivors.filter(({ height }) => height >= from && height < until)
  }
  const records: StoredRecord[] = []
  for (const frame of frames.filter(({ kind, end }) => kind === BlockKind.data && end > from)) {
    for (const cursor = new BlockCursor(frame); cursor.next() && cursor.height < until;) {
      if (cursor.height >= from && !cursor.isErased) {
        records.push({ height: cursor.height, producer: frame.producer, sequence: cursor.sequence, data: cursor.data })
      }
    }
  }

  return records
}
