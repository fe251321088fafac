/**
 * The core's index of a segment's log: a row for each frame, in columns, without the frames' bytes. Heights between
 * frames are boundaries: the base, and each frame's end. A log is only cut at boundaries, since a frame is one append.
 */
import { bytesEqual, HASH_BYTES, toHex } from '../index.js'
import { invariant } from '../../base/errors.js'
import type { BlockKind, Frame, Height, Sequence, Timestamp } from '../index.js'

/** A node may have thousands of idle logs with hardly any frames. */
const ROWS_AT_FIRST = 2

/** The positions of a row's numbers. They share one array, because even an empty typed array takes 200 bytes. */
const END = 0
/** bytes of all frames up to and including this one */
const BYTES = 1
const TIMESTAMP = 2
const FIRST_SEQUENCE = 3
const LAST_SEQUENCE = 4
const ROW_NUMBERS = 5

interface Columns {
  numbers: Float64Array
  /** index into `ids`, -1 for none */
  producers: Int32Array
  kinds: Uint8Array
  hashes: Uint8Array
}

export class LogTable {
  readonly base: Height
  readonly #baseHash: Uint8Array
  readonly #baseTimestamp: Timestamp
  #columns: Columns
  #rows = 0
  /** hex ids of producers, and the index of each; may include some whose frames were cut */
  #ids: string[] = []
  #idIndexes = new Map<string, number>()

  /** `baseHash` is the segment's id, on which the first frame follows. */
  constructor (base: Height, baseHash: Uint8Array, baseTimestamp: Timestamp) {
    this.base = base
    this.#baseHash = baseHash
    this.#baseTimestamp = baseTimestamp
    this.#columns = columns(ROWS_AT_FIRST)
  }

  /** number of frames */
  get rows (): number {
    return this.#rows
  }

  get end (): Height {
    return this.boundary(this.#rows)
  }

  /** bytes of all frames */
  get bytes (): number {
    return this.bytesTo(this.#rows)
  }

  get lastTimestamp (): Timestamp {
    return this.#rows === 0 ? this.#baseTimestamp : this.timestampTo(this.#rows)
  }

  /** kind of the last frame, undefined if there is none */
  get lastKind (): BlockKind | undefined {
    return this.#rows === 0 ? undefined : this.#columns.kinds[this.#rows - 1]
  }

  /** height of boundary `index`: of the base for 0, else the end of frame `index - 1` */
  boundary (index: number): Height {
    return index === 0 ? this.base : this.#number(index - 1, END)
  }

  /** bytes of the frames before boundary `index` */
  bytesTo (index: number): number {
    return index === 0 ? 0 : this.#number(index - 1, BYTES)
  }

  /** time of the frame before boundary `index`; the base's time for 0 */
  timestampTo (index: number): Timestamp {
    return index === 0 ? this.#baseTimestamp : this.#number(index - 1, TIMESTAMP)
  }

  /** hash of the block before boundary `index`; aliases the table: use `copyHash` if you keep or send it */
  hashTo (index: number): Uint8Array {
    return index === 0 ? this.#baseHash : this.#columns.hashes.subarray((index - 1) * HASH_BYTES, index * HASH_BYTES)
  }

  copyHash (index: number): Uint8Array {
    const hashes = index === 0 ? this.#baseHash : this.#columns.hashes
    const from = Math.max(0, index - 1) * HASH_BYTES
    const copy = new Uint8Array(HASH_BYTES)
    // a view to copy from would cost more than this loop
    for (let at = 0; at < HASH_BYTES; at++) {
      copy[at] = hashes[from + at] as number
    }

    return copy
  }

  kind (row: number): BlockKind {
    return this.#columns.kinds[row] as BlockKind
  }

  /** hex id of the frame's producer, undefined if its blocks have no numbers */
  producer (row: number): string | undefined {
    return this.#ids[this.#columns.producers[row] as number]
  }

  firstSequence (row: number): Sequence {
    return this.#number(row, FIRST_SEQUENCE)
  }

  lastSequence (row: number): Sequence {
    return this.#number(row, LAST_SEQUENCE)
  }

  /** Returns the index of the last boundary at or below `height`; -1 if `height` is below the base. */
  floor (height: Height): number {
    if (height < this.base) {
      return -1
    }

    // nearly all heights are those of the last frame
    let low = this.#rows > 0 && this.boundary(this.#rows - 1) <= height ? this.#rows - 1 : 0
    let high = this.#rows
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.boundary(middle) <= height) {
        low = middle
      } else {
        high = middle - 1
      }
    }

    return low
  }

  /** Returns the index of the boundary at `height`; -1 if there is none. */
  indexOf (height: Height): number {
    const index = this.floor(height)

    return index !== -1 && this.boundary(index) === height ? index : -1
  }

  /** Returns true if `height` is a boundary and the block before it has this hash. */
  holds (height: Height, hash: Uint8Array): boolean {
    const index = this.indexOf(height)

    return index !== -1 && bytesEqual(this.hashTo(index), hash)
  }

  /** Returns the row of the last frame of this producer that begins at or before `sequence`; -1 if there is none. */
  rowOfSequence (id: string, sequence: Sequence): number {
    const wanted = this.#idIndexes.get(id)
    if (wanted == null) {
      return -1
    }

    const { producers } = this.#columns
    for (let row = this.#rows - 1; row >= 0; row--) {
      if (producers[row] === wanted && this.firstSequence(row) <= sequence) {
        return row
      }
    }

    return -1
  }

  /** Adds a frame, which must follow on the last one. */
  push (frame: Frame): void {
    const row = this.#rows
    if (row === this.#columns.kinds.length) {
      this.#columns = grown(this.#columns, row)
    }

    const at = this.#columns
    const sequence = frame.sequence
    at.numbers[row * ROW_NUMBERS + BYTES] = this.bytes + frame.length
    at.numbers[row * ROW_NUMBERS + END] = frame.end
    at.numbers[row * ROW_NUMBERS + TIMESTAMP] = frame.timestamp
    at.numbers[row * ROW_NUMBERS + FIRST_SEQUENCE] = sequence
    at.numbers[row * ROW_NUMBERS + LAST_SEQUENCE] = sequence === 0 ? 0 : frame.lastSequence
    at.producers[row] = sequence === 0 ? -1 : this.#indexOfId(toHex(frame.producer))
    at.kinds[row] = frame.kind
    at.hashes.set(frame.lastHash, row * HASH_BYTES)
    this.#rows = row + 1
  }

  /** Removes every frame starting at `height`. */
  cut (height: Height): void {
    const index = this.indexOf(height)
    invariant(index !== -1, () => `a cut at ${height} is not between frames of a log from ${this.base} to ${this.end}`)
    this.#rows = index
  }

  clone (): LogTable {
    const copy = new LogTable(this.base, this.#baseHash, this.#baseTimestamp)
    copy.#columns = grown(this.#columns, this.#rows)
    copy.#rows = this.#rows
    copy.#ids = [...this.#ids]
    copy.#idIndexes = new Map(this.#idIndexes)

    return copy
  }

  #number (row: number, position: number): number {
    return this.#columns.numbers[row * ROW_NUMBERS + position] as number
  }

  #indexOfId (id: string): number {
    let index = this.#idIndexes.get(id)
    if (index == null) {
      index = this.#ids.push(id) - 1
      this.#idIndexes.set(id, index)
    }

    return index
  }
}

function columns (rows: number): Columns {
  return {
    numbers: new Float64Array(rows * ROW_NUMBERS),
    producers: new Int32Array(rows),
    kinds: new Uint8Array(rows),
    hashes: new Uint8Array(rows * HASH_BYTES)
  }
}

/** Returns a copy with twice the capacity. */
function grown (from: Columns, rows: number): Columns {
  const to = columns(Math.max(ROWS_AT_FIRST, rows * 2))
  to.numbers.set(from.numbers.subarray(0, rows * ROW_NUMBERS))
  to.producers.set(from.producers.subarray(0, rows))
  to.kinds.set(from.kinds.subarray(0, rows))
  to.hashes.set(from.hashes.subarray(0, rows * HASH_BYTES))

  return to
}
