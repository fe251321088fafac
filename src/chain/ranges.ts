/**
 * Hashes and copies many ranges of bytes at a time, without knowing what they are. The addon does each operation in one
 * call, which saves a view and a call for each range.
 */
import { allocateShared, nativeRanges } from './platform/native.js'
import { HASH_BYTES, sha256Into } from './platform/sha256.js'

/** A row has three numbers: a range's offset and length in the source, and the offset of its result in the target. */
export const ROW_WORDS = 3

/** Each operation throws a `RangeError` instead of accessing anything outside of its arrays. */
export interface Ranges {
  /** Copies the ranges of the first `count` rows. */
  readonly copy: (source: Uint8Array, rows: Uint32Array, target: Uint8Array, count: number) => void
  /** Writes the SHA-256 of the ranges of the first `count` rows. No range may contain one of the results. */
  readonly hash: (source: Uint8Array, rows: Uint32Array, target: Uint8Array, count: number) => void
  /**
   * Writes the SHA-256 of each of `count` messages into the next message, at the offset `previousAt`. That place must
   * be in the second of the two blocks that SHA-256 needs for a message: from byte 64 on, of at most 119.
   *
   * Unless `guessEvery` is 0, the message `firstGuess` and every `guessEvery`-th after it already have a guess there.
   * Right guesses let the parts between them be hashed side by side. They never change the result.
   */
  readonly chain: (
    messages: Uint8Array,
    count: number,
    messageBytes: number,
    previousAt: number,
    firstGuess: number,
    guessEvery: number
  ) => void
  /**
   * Runs `hash` with the messages as its target, and then `chain`, in another thread. The arrays must not change
   * meanwhile. Resolves to false if it has failed. Missing where there are no threads.
   */
  readonly hashAndChainLater?: (
    source: Uint8Array,
    rows: Uint32Array,
    messages: Uint8Array,
    rowCount: number,
    count: number,
    messageBytes: number,
    previousAt: number
  ) => Promise<boolean>
}

/** for browsers, and for machines without the addon */
export const plainRanges: Ranges = {
  copy (source, rows, target, count) {
    for (let row = 0; row < count * ROW_WORDS; row += ROW_WORDS) {
      target.set(rangeOf(source, rows[row]!, rows[row + 1]!), rows[row + 2])
    }
  },
  hash (source, rows, target, count) {
    for (let row = 0; row < count * ROW_WORDS; row += ROW_WORDS) {
      checkRange(target, rows[row + 2]!, HASH_BYTES)
      sha256Into(rangeOf(source, rows[row]!, rows[row + 1]!), target, rows[row + 2]!)
    }
  },
  chain (messages, count, messageBytes, previousAt) {
    checkRange(messages, count * messageBytes, messageBytes)
    for (let at = 0; at < count * messageBytes; at += messageBytes) {
      sha256Into(messages.subarray(at, at + messageBytes), messages, at + messageBytes + previousAt)
    }
  }
}

export const ranges = nativeRanges as Ranges | undefined ?? plainRanges

function rangeOf (bytes: Uint8Array, from: number, length: number): Uint8Array {
  checkRange(bytes, from, length)

  return bytes.subarray(from, from + length)
}

function checkRange (bytes: Uint8Array, from: number, length: number): void {
  const isInside = from + length <= bytes.length
  if (!isInside) {
    throw new RangeError(`A range of ${length} bytes at ${from} is outside of its array of ${bytes.length}`)
  }
}

/** the rows of the one `Copier` that is in use */
const DUE = new Uint32Array(1024 * ROW_WORDS)

/** Collects copies, and does many in one call. Call `flush` before another copier is used. */
export class Copier {
  readonly #source: Uint8Array
  readonly #target: Uint8Array
  #words = 0

  constructor (source: Uint8Array, target: Uint8Array) {
    this.#source = source
    this.#target = target
  }

  /** Lists a copy, and returns where it ends in the target. */
  add (from: number, length: number, to: number): number {
    const row = this.#words
    DUE[row] = from
    DUE[row + 1] = length
    DUE[row + 2] = to
    this.#words = row + ROW_WORDS
    if (this.#words === DUE.length) {
      this.flush()
    }

    return to + length
  }

  flush (): void {
    const count = this.#words / ROW_WORDS
    this.#words = 0
    ranges.copy(this.#source, DUE, this.#target, count)
  }
}

/** Returns the SHA-256 of each range, side by side. `bounds` has the start and the end of each range. */
export function digestsOf (source: Uint8Array, bounds: readonly number[]): DataView {
  const count = bounds.length / 2
  const { buffer, byteOffset } = allocateShared(count * (HASH_BYTES + ROW_WORDS * Uint32Array.BYTES_PER_ELEMENT))
  const rows = new Uint32Array(buffer, byteOffset + count * HASH_BYTES, count * ROW_WORDS)
  for (let index = 0; index < count; index++) {
    rows[index * ROW_WORDS] = bounds[2 * index]!
    rows[index * ROW_WORDS + 1] = bounds[2 * index + 1]! - bounds[2 * index]!
    rows[index * ROW_WORDS + 2] = index * HASH_BYTES
  }
  ranges.hash(source, rows, new Uint8Array(buffer, byteOffset, count * HASH_BYTES), count)

  return new DataView(buffer, byteOffset, count * HASH_BYTES)
}

/** Copies a hash. For so few bytes, that is several times as fast as `set` with a view. */
export function copyHash (source: DataView, from: number, target: DataView, to: number): void {
  for (let at = 0; at < HASH_BYTES; at += 8) {
    target.setBigInt64(to + at, source.getBigInt64(from + at, true), true)
  }
}
