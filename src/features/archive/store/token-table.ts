/**
 * The token table of a segment's object: for each block, the first 4 bytes of its hash and the number of its chunk in 2
 * bytes, both big-endian, sorted. A reader loads one page to find the chunk of a token.
 */
import { nextTurn } from '../../../base/clock.js'
import { allocate, bytesEqual, concat, PREFIX_WORDS, sha256 } from '../../../chain/index.js'
import type { Clock } from '../../../base/clock.js'
import type { Frame, Height } from '../../../chain/index.js'

export const TOKEN_ENTRY_BYTES = 6
const TOKEN_PAGE_ENTRIES = 4096
export const TOKEN_PAGE_BYTES = TOKEN_PAGE_ENTRIES * TOKEN_ENTRY_BYTES
export const PAGE_START_BYTES = 4
/** A radix sort takes three passes with digits of this size, whose counters fit the processor's first cache. */
const DIGIT_BITS = 11
const DIGIT_MASK = 2 ** DIGIT_BITS - 1
/** Other work gets a turn after this many entries, which take a few milliseconds. */
const ENTRIES_PER_TURN = 2 ** 18

/** The first word of each block's hash, and the number of its chunk. */
interface Entries {
  readonly words: Uint32Array
  readonly chunks: Uint16Array
}

export class TokenTableBuilder {
  #entries = newEntries(1024)
  #count = 0

  /** Adds the blocks of a frame, given their `prefixes`, to a chunk. The chunks must ascend. */
  add (prefixes: Uint32Array, chunk: number): void {
    const count = prefixes.length / PREFIX_WORDS
    const at = this.#count
    if (at + count > this.#entries.words.length) {
      const grown = newEntries(2 * (at + count))
      grown.words.set(this.#entries.words)
      grown.chunks.set(this.#entries.chunks)
      this.#entries = grown
    }
    const { words, chunks } = this.#entries
    for (let index = 0; index < count; index++) {
      words[at + index] = prefixes[index * PREFIX_WORDS]!
      chunks[at + index] = chunk
    }
    this.#count += count
  }

  /** Returns the table, and the first 4 bytes of each of its pages. Call it once. */
  async finish (clock: Pick<Clock, 'defer'>): Promise<{ readonly table: Uint8Array, readonly pageStarts: Uint8Array }> {
    const count = this.#count
    const inSlices = async (work: (from: number, to: number) => void): Promise<void> => {
      for (let from = 0; from < count; from += ENTRIES_PER_TURN) {
        await (from === 0 ? undefined : nextTurn(clock))
        work(from, Math.min(count, from + ENTRIES_PER_TURN))
      }
    }
    // each pass is stable, so entries with the same word stay in the order of their chunks
    let [sorted, spare] = [this.#entries, newEntries(count)]
    for (let shift = 0; shift < 32; shift += DIGIT_BITS) {
      const starts = new Uint32Array(DIGIT_MASK + 2)
      await inSlices((from, to) => countDigits(sorted.words.subarray(from, to), shift, starts))
      for (let digit = 1; digit < starts.length; digit++) {
        starts[digit]! += starts[digit - 1]!
      }
      await inSlices((from, to) => distribute(sorted, spare, { from, to, shift }, starts))
      ;[sorted, spare] = [spare, sorted]
    }
    const table = allocate(count * TOKEN_ENTRY_BYTES)
    await inSlices((from, to) => write(sorted, table, from, to))

    const pageStarts = new Uint8Array(tokenPagesOf(count) * PAGE_START_BYTES)
    for (let page = 0; page < tokenPagesOf(count); page++) {
      const at = page * TOKEN_PAGE_BYTES
      pageStarts.set(table.subarray(at, at + PAGE_START_BYTES), page * PAGE_START_BYTES)
    }

    return { table, pageStarts }
  }
}

function newEntries (count: number): Entries {
  return { words: new Uint32Array(count), chunks: new Uint16Array(count) }
}

/** Counts each digit at the index after its own. */
function countDigits (words: Uint32Array, shift: number, counts: Uint32Array): void {
  for (let index = 0; index < words.length; index++) {
    counts[(words[index]! >>> shift & DIGIT_MASK) + 1]!++
  }
}

/** Moves the entries `[from, to)` to the next free place of their digit. */
function distribute (
  { words, chunks }: Entries,
  { words: targetWords, chunks: targetChunks }: Entries,
  { from, to, shift }: { readonly from: number, readonly to: number, readonly shift: number },
  places: Uint32Array
): void {
  for (let index = from; index < to; index++) {
    const place = places[words[index]! >>> shift & DIGIT_MASK]!++
    targetWords[place] = words[index]!
    targetChunks[place] = chunks[index]!
  }
}

function write ({ words, chunks }: Entries, table: Uint8Array, from: number, to: number): void {
  const view = new DataView(table.buffer, table.byteOffset, table.length)
  for (let index = from; index < to; index++) {
    view.setUint32(index * TOKEN_ENTRY_BYTES, words[index]!)
    view.setUint16(index * TOKEN_ENTRY_BYTES + 4, chunks[index]!)
  }
}

/** Returns the number of pages in the table of this many blocks. */
export function tokenPagesOf (blocks: number): number {
  return Math.ceil(blocks / TOKEN_PAGE_ENTRIES)
}

/** Returns the hashes of consecutive pages, side by side. */
export function digestsOfPages (pages: Uint8Array): Uint8Array {
  return concat(Array.from(
    { length: Math.ceil(pages.length / TOKEN_PAGE_BYTES) },
    (_, page) => sha256(pages.subarray(page * TOKEN_PAGE_BYTES, (page + 1) * TOKEN_PAGE_BYTES))
  ))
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
