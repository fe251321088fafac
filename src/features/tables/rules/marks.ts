/**
 * Finds the survivors of a plan: the records that a compaction keeps. A record survives if it is the last record of its
 * key below the horizon, the height up to which the plan compacts, and is neither erased nor expired. Records without a
 * key survive too. An expired tombstone survives if it is the very last record, because Kafka clients only reach the
 * end of a partition once they have received its last offset.
 */
import {
  BlockCursor,
  encodeSurvivor,
  isTombstone,
  keyOfRecord,
  Survivor,
  survivorBytesOf
} from '../../../chain/index.js'
import { allocate } from '../../../chain/platform/native.js'
import { KeyTable } from './key-table.js'
import type { Codec, CompactionPlan, Frame, Height } from '../../../chain/index.js'

/**
 * The maximum size of a `KeyTable`, in bytes. If a stream's keys don't fit into one table, finding the survivors takes
 * several passes over the records.
 */
const TABLE_BYTES_MAX = 64 * 1024 * 1024
/** the maximum number of bytes that a block takes in a frame besides its data: length, sequence and salt */
const BLOCK_BYTES = 28

/**
 * The verified frames of records that a plan compacts, in order. Each call of a method reads its frames again from the
 * start.
 */
export interface CompactionInput {
  /** Yields the frames of the previous generation, as the companion has them. */
  generation(): AsyncIterable<Frame>
  /** Yields the frames from the previous horizon up to the new horizon, each with the id of its segment. */
  dirty(): AsyncIterable<{ readonly frame: Frame, readonly segment: Uint8Array }>
}

/** A survivor in the form in which the companion has it. */
export interface EncodedSurvivor {
  readonly height: Height
  readonly bytes: Uint8Array
}

/**
 * Marks which records survive a plan. A record is identified by its ordinal, its position in the compaction's input.
 */
export class Marks {
  /** the approximate size of the frames that the survivors will take, in bytes */
  bytes = 0
  /** `records` counts the records in the input, including erased records. `survivors` counts those that are kept */
  records = 0
  survivors = 0
  /**
   * True if a record that wasn't compacted before is a tombstone. The compaction is then needed even if it removes
   * nothing, because tombstones only begin to age once they are compacted.
   */
  hasNewTombstones = false
  /**
   * `start` is the height after the last record that has expired by age. `deletesEnd` is the height after the last
   * tombstone that is dropped.
   */
  start: Height = 0
  deletesEnd: Height = 0
  /** the codec for the survivors: that of the newest compressed records, or else that of the previous survivors */
  codec: Codec | undefined
  readonly #input: CompactionInput
  readonly #plan: CompactionPlan
  readonly #old = new Bits()
  readonly #dirty = new Bits()

  private constructor (input: CompactionInput, plan: CompactionPlan) {
    this.#input = input
    this.#plan = plan
  }

  /** Marks the survivors. The result doesn't depend on `tableBytesMax`, which only affects the number of passes. */
  static async of (input: CompactionInput, plan: CompactionPlan, tableBytesMax = TABLE_BYTES_MAX): Promise<Marks> {
    for (let shares = 1;; shares *= 2) {
      const marks = new Marks(input, plan)
      let share = 0
      while (share < shares && await marks.#mark(new KeyTable(tableBytesMax, share, shares), share === 0)) {
        share++
      }
      if (share === shares) {
        return marks
      }
    }
  }

  /**
   * Yields the survivors in order, as one array for each frame of the input. Leaves out the records that were erased
   * after they were marked.
   */
  async *encoded (): AsyncGenerator<EncodedSurvivor[], void, undefined> {
    let ordinal = 0
    for await (const frame of this.#input.generation()) {
      const found: EncodedSurvivor[] = []
      for (const cursor = new BlockCursor(frame); cursor.next();) {
        if (this.#old.has(ordinal++) && !cursor.isErased) {
          found.push({ height: cursor.sequence - 1, bytes: cursor.data })
        }
      }
      yield found
    }
    ordinal = 0
    for await (const { frame, segment } of this.#input.dirty()) {
      const found: EncodedSurvivor[] = []
      const count = this.#dirty.count(ordinal, ordinal + frame.count)
      let memory = count === 0 ? undefined : allocate(frame.length + count * survivorBytesOf(0))
      for (const cursor = new BlockCursor(frame); memory != null && cursor.next();) {
        if (this.#dirty.has(ordinal + cursor.index) && !cursor.isErased) {
          const bytes = encodeSurvivor(segment, cursor, memory)
          found.push({ height: cursor.height, bytes })
          memory = memory.subarray(bytes.length)
        }
      }
      ordinal += frame.count
      yield found
    }
  }

  /**
   * Makes one pass over the input, and marks the survivors among the records whose keys `table` accepts. Returns false
   * if there are too many such keys to fit into `table`.
   *
   * @param isFirst - this pass also counts the records, and marks those without a key
   */
  async #mark (table: KeyTable, isFirst: boolean): Promise<boolean> {
    let dirty = 0
    for await (const { frame } of this.#input.dirty()) {
      if (!this.#markDirty(frame, dirty, table, isFirst)) {
        return false
      }
      dirty += frame.count
      this.codec = frame.codec ?? this.codec
    }
    let old = 0
    let previous: Frame | undefined
    // Each frame is marked only when the next one arrives, so that the last frame can be treated differently.
    for await (const frame of this.#input.generation()) {
      old += previous == null ? 0 : this.#markOld(previous, old, table, { isFirst, isLast: false })
      previous = frame
      this.codec ??= frame.codec
    }
    old += previous == null ? 0 : this.#markOld(previous, old, table, { isFirst, isLast: dirty === 0 })
    this.records = old + dirty

    return true
  }

  #markDirty (frame: Frame, first: number, table: KeyTable, isFirst: boolean): boolean {
    if (frame.timestamp < this.#plan.expiredBefore) {
      this.start = frame.end
      return true
    }
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      const { data, isErased, index } = cursor
      const key = isErased ? undefined : keyOfRecord(data)
      if (isErased || (key == null ? !isFirst : !table.select(key))) {
        continue
      }
      const bytes = survivorBytesOf(data.length) + BLOCK_BYTES
      this.#keep(this.#dirty, first + index, bytes)
      if (key != null) {
        this.hasNewTombstones ||= isTombstone(data)
        if (table.ordinal !== -1) {
          this.#dirty.flip(table.ordinal)
          this.survivors--
          this.bytes -= table.bytes
        }
        if (!table.set(first + index, bytes)) {
          return false
        }
      }
    }

    return true
  }

  /** Processes a frame of the previous generation for `#mark`. Returns the number of blocks in the frame. */
  #markOld (
    frame: Frame,
    first: number,
    table: KeyTable,
    { isFirst, isLast }: Record<'isFirst' | 'isLast', boolean>
  ): number {
    const { expiredBefore, dropBelow } = this.#plan
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      if (cursor.isErased) {
        continue
      }
      const { height, timestamp, data, bytes } = new Survivor(cursor.data, cursor.sequence - 1)
      const key = keyOfRecord(data)
      if (timestamp < expiredBefore) {
        this.start = Math.max(this.start, height + 1)
      } else if (key == null ? isFirst : table.select(key) && table.ordinal === -1) {
        if (key != null && height < dropBelow && isTombstone(data) && !(isLast && cursor.index === frame.count - 1)) {
          this.deletesEnd = Math.max(this.deletesEnd, height + 1)
        } else {
          this.#keep(this.#old, first + cursor.index, bytes.length + BLOCK_BYTES)
        }
      }
    }

    return frame.count
  }

  #keep (bits: Bits, ordinal: number, bytes: number): void {
    bits.flip(ordinal)
    this.survivors++
    this.bytes += bytes
  }
}

/** One bit for each ordinal, initially clear. */
class Bits {
  #bytes = new Uint8Array(1024)

  has (ordinal: number): boolean {
    return ((this.#bytes[ordinal >>> 3] ?? 0) & 1 << (ordinal & 7)) !== 0
  }

  count (from: number, to: number): number {
    let count = 0
    for (let ordinal = from; ordinal < to; ordinal++) {
      count += Number(this.has(ordinal))
    }

    return count
  }

  flip (ordinal: number): void {
    if (ordinal >>> 3 >= this.#bytes.length) {
      const grown = new Uint8Array(2 * (ordinal >>> 3))
      grown.set(this.#bytes)
      this.#bytes = grown
    }
    this.#bytes[ordinal >>> 3]! ^= 1 << (ordinal & 7)
  }
}
