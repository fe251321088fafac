/**
 * The token table of a segment's object: for each block, the first 4 bytes of its hash and the number of its chunk in 2
 * bytes, both big-endian, sorted. A reader loads one page to find the chunk of a token.
 */
import { nextTurn } from '../base/clock.js'
import { allocate, bytesEqual, PREFIX_WORDS } from '../chain/index.js'
import type { Clock } from '../base/clock.js'
import type { Frame, Height } from '../chain/index.js'

export const TOKEN_ENTRY_BYTES = 6
export const TOKEN_PAGE_ENTRIES = 4096
export const PAGE_START_BYTES = 4
const CHUNK_NUMBERS = 2 ** 16
/** Entries are distributed to buckets of about this size, each of which is then sorted in the processor's cache. */
const BUCKET_ENTRIES = 32
const BUCKET_BITS_MAX = 16
/** Other work gets a turn after this many entries, which take a few milliseconds. */
const ENTRIES_PER_TURN = 2 ** 16

export class TokenTableBuilder {
  /** the first word of each block's hash, in the order of the blocks */
  #words = new Uint32Array(1024)
  #count = 0
  /** for each chunk, the number of blocks up to its end */
  readonly #chunkEnds: number[] = []

  /** Adds the blocks of a frame, given their `prefixes`, to a chunk. */
  add (prefixes: Uint32Array, chunk: number): void {
    const count = prefixes.length / PREFIX_WORDS
    if (this.#count + count > this.#words.length) {
      const grown = new Uint32Array(2 * (this.#count + count))
      grown.set(this.#words)
      this.#words = grown
    }
    for (let index = 0; index < count; index++) {
      this.#words[this.#count + index] = prefixes[index * PREFIX_WORDS]!
    }
    this.#count += count
    this.#chunkEnds[chunk] = this.#count
  }

  /** Returns the table, and the first 4 bytes of each of its pages. */
  async finish (clock: Pick<Clock, 'defer'>): Promise<{ readonly table: Uint8Array, readonly pageStarts: Uint8Array }> {
    const count = this.#count
    const words = this.#words
    const bits = Math.min(BUCKET_BITS_MAX, Math.max(1, Math.round(Math.log2(count / BUCKET_ENTRIES))))
    const shift = 32 - bits
    const starts = new Uint32Array(2 ** bits + 1)
    for (let index = 0; index < count; index++) {
      starts[(words[index]! >>> shift) + 1]!++
    }
    for (let bucket = 1; bucket < starts.length; bucket++) {
      starts[bucket]! += starts[bucket - 1]!
    }

    const entries = new Float64Array(count)
    const next = starts.slice()
    for (let index = 0, chunk = 0; index < count; index++) {
      chunk += Number(index === this.#chunkEnds[chunk])
      entries[next[words[index]! >>> shift]!++] = words[index]! * CHUNK_NUMBERS + chunk
      if (index % ENTRIES_PER_TURN === ENTRIES_PER_TURN - 1) {
        await nextTurn(clock)
      }
    }

    const table = allocate(count * TOKEN_ENTRY_BYTES)
    const view = new DataView(table.buffer, table.byteOffset, table.length)
    for (let bucket = 0; bucket < 2 ** bits; bucket++) {
      const [from, to] = [starts[bucket]!, starts[bucket + 1]!]
      entries.subarray(from, to).sort()
      for (let index = from; index < to; index++) {
        const word = Math.floor(entries[index]! / CHUNK_NUMBERS)
        view.setUint32(index * TOKEN_ENTRY_BYTES, word)
        view.setUint16(index * TOKEN_ENTRY_BYTES + 4, entries[index]! - word * CHUNK_NUMBERS)
      }
      if (Math.floor(from / ENTRIES_PER_TURN) < Math.floor(to / ENTRIES_PER_TURN)) {
        await nextTurn(clock)
      }
    }

    const pageStarts = new Uint8Array(tokenPagesOf(count) * PAGE_START_BYTES)
    for (let page = 0; page < tokenPagesOf(count); page++) {
      const at = page * TOKEN_PAGE_ENTRIES * TOKEN_ENTRY_BYTES
      pageStarts.set(table.subarray(at, at + PAGE_START_BYTES), page * PAGE_START_BYTES)
    }

    return { table, pageStarts }
  }
}

/** Returns the number of pages in the table of this many blocks. */
export function tokenPagesOf (blocks: number): number {
  return Math.ceil(blocks / TOKEN_PAGE_ENTRIES)
}

/** Returns the first word of a hash, by which the table is sorted. */
function wordOf (bytes: Uint8Array, at = 0): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(at)
}

/** Returns the pages `[from, to)` that may have a hash: one, or two if its word is the first of a page. */
export function pagesWith (pageStarts: Uint8Array, hash: Uint8Array): { readonly from: number, readonly to: number } {
  const pages = pageStarts.length / PAGE_START_BYTES
  const word = wordOf(hash)
  let from = 0
  while (from + 1 < pages && wordOf(pageStarts, (from + 1) * PAGE_START_BYTES) < word) {
    from++
  }

  return { from, to: from + (from + 1 < pages && wordOf(pageStarts, (from + 1) * PAGE_START_BYTES) === word ? 2 : 1) }
}

/** Returns the numbers of the chunks that have a block whose hash begins like this one, according to some pages. */
export function chunksIn (pages: Uint8Array, hash: Uint8Array): number[] {
  const view = new DataView(pages.buffer, pages.byteOffset, pages.length)
  const word = wordOf(hash)
  const chunks = new Set<number>()
  for (let at = 0; at < pages.length; at += TOKEN_ENTRY_BYTES) {
    if (view.getUint32(at) === word) {
      chunks.add(view.getUint16(at + 4))
    }
  }

  return [...chunks]
}

/** Returns the height of the block with a hash in verified frames; undefined if there is none. */
export function heightAmong (frames: readonly Frame[], hash: Uint8Array): Height | undefined {
  const word = wordOf(hash)
  for (const frame of frames) {
    for (let index = 0; index < frame.count; index++) {
      if (frame.prefixes![index * PREFIX_WORDS] === word && bytesEqual(frame.hashOf(index), hash)) {
        return frame.height + index
      }
    }
  }

  return undefined
}
