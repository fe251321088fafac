/**
 * The token table finds a block by its hash, in a packed segment or in an object of the archive
 * (`docs/reference/formats.md`). It takes about 3 bytes per block.
 *
 * The segment's file is divided into chunks, and the table only tells which chunks may contain a given block. The first
 * bits of a block's hash select a page, and a bucket in that page. The block's entry in the bucket has the next 12 bits
 * of the hash, and the number of its chunk. So a reader loads one page, and then searches the chunks that the matching
 * entries name.
 */
import { nextTurn } from '../../base/clock.js'
import { allocate, bytesEqual, PREFIX_WORDS } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Frame, Height } from '../../chain/index.js'

const ENTRY_BYTES = 3
/** An entry has this many bits of the block's hash, and as many bits for the number of its chunk. */
const FIELD_BITS = 12
export const TOKEN_CHUNKS_MAX = 2 ** FIELD_BITS
/**
 * A page has at most this many entries on average, in 64 buckets. So one lookup in 64 finds an entry of another block,
 * and reads a chunk in vain.
 */
const PAGE_ENTRIES = 4096
const BUCKET_BITS = 6
const BUCKETS = 2 ** BUCKET_BITS
/** A page begins with a header that has a count for each bucket: the number of entries up to the end of that bucket. */
const PAGE_HEADER_BYTES = 4 * BUCKETS
/** While a table is built, other work gets a turn after this many entries, which take a few milliseconds. */
const ENTRIES_PER_TURN = 2 ** 18

/** For each block, the first 32 bits of its hash, and the number of the chunk that contains the block. */
interface Entries {
  readonly words: Uint32Array
  readonly chunks: Uint16Array
}

export class TokenTableBuilder {
  #entries = newEntries(1024)
  #count = 0

  /**
   * Adds consecutive blocks to a chunk. `prefixes` has the first words of their hashes. Chunks must be added in
   * ascending order.
   */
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

  /** Returns the table's pages. The entries of a bucket are in the order of their blocks. */
  async finish (clock: Pick<Clock, 'defer'>): Promise<Uint8Array[]> {
    const count = this.#count
    const inSlices = async (work: (from: number, to: number) => void): Promise<void> => {
      for (let from = 0; from < count; from += ENTRIES_PER_TURN) {
        if (from !== 0) {
          await nextTurn(clock)
        }
        work(from, Math.min(count, from + ENTRIES_PER_TURN))
      }
    }
    const shift = bucketShiftOf(count)
    /** for each bucket: at first the number of its entries, and later the offset at which its next entry is written */
    const places = new Uint32Array(tokenPagesOf(count) * BUCKETS)
    await inSlices((from, to) => this.#entries.words.subarray(from, to).forEach(word => places[word >>> shift]!++))

    const table = allocate(tokenTableBytes(count))
    const view = new DataView(table.buffer, table.byteOffset, table.length)
    const pages: Uint8Array[] = []
    for (let bucket = 0, at = 0; bucket < places.length;) {
      const start = at
      at += PAGE_HEADER_BYTES
      for (let index = 0; index < BUCKETS; index++, bucket++) {
        const entries = places[bucket]!
        places[bucket] = at
        at += entries * ENTRY_BYTES
        view.setUint32(start + 4 * index, (at - start - PAGE_HEADER_BYTES) / ENTRY_BYTES, true)
      }
      pages.push(table.subarray(start, at))
    }
    await inSlices((from, to) => distribute(this.#entries, table, { from, to, shift }, places))

    return pages
  }
}

function newEntries (count: number): Entries {
  return { words: new Uint32Array(count), chunks: new Uint16Array(count) }
}

/** Writes the entries `[from, to)` into `table`, each at the next free offset of its bucket. */
function distribute (
  { words, chunks }: Entries,
  table: Uint8Array,
  { from, to, shift }: { readonly from: number, readonly to: number, readonly shift: number },
  places: Uint32Array
): void {
  for (let index = from; index < to; index++) {
    const word = words[index]!
    const entry = fieldOf(word, shift) << FIELD_BITS | chunks[index]!
    const at = places[word >>> shift]!
    places[word >>> shift] = at + ENTRY_BYTES
    table[at] = entry >>> 16
    table[at + 1] = entry >>> 8
    table[at + 2] = entry
  }
}

/** Returns the number of pages in the token table for this many blocks. The result is a power of two. */
export function tokenPagesOf (blocks: number): number {
  return 2 ** (32 - Math.clz32(Math.max(1, Math.ceil(blocks / PAGE_ENTRIES)) - 1))
}

/** Returns the size in bytes of the token table for this many blocks. */
export function tokenTableBytes (blocks: number): number {
  return tokenPagesOf(blocks) * PAGE_HEADER_BYTES + blocks * ENTRY_BYTES
}

/** Returns how many bits of a hash's first word follow those that select its page and its bucket. */
function bucketShiftOf (blocks: number): number {
  return 32 - Math.log2(tokenPagesOf(blocks)) - BUCKET_BITS
}

function fieldOf (word: number, shift: number): number {
  return word >>> shift - FIELD_BITS & TOKEN_CHUNKS_MAX - 1
}

function wordOf (hash: Uint8Array): number {
  return new DataView(hash.buffer, hash.byteOffset, hash.length).getUint32(0)
}

/** Returns the number of the page that a hash belongs to, in the token table for this many blocks. */
export function tokenPageWith (hash: Uint8Array, blocks: number): number {
  return wordOf(hash) >>> bucketShiftOf(blocks) >>> BUCKET_BITS
}

/**
 * Returns the chunks that may have the block with a hash, according to that hash's page. It doesn't throw for a damaged
 * page.
 */
export function chunksIn (page: Uint8Array, hash: Uint8Array, blocks: number): number[] {
  const view = new DataView(page.buffer, page.byteOffset, page.length)
  const word = wordOf(hash)
  const shift = bucketShiftOf(blocks)
  const bucket = (word >>> shift) % BUCKETS
  const endOf = (bucket: number): number =>
    PAGE_HEADER_BYTES +
    (bucket < 0 || page.length < PAGE_HEADER_BYTES ? 0 : view.getUint32(4 * bucket, true) * ENTRY_BYTES)
  const chunks = new Set<number>()
  for (let at = endOf(bucket - 1); at + ENTRY_BYTES <= Math.min(endOf(bucket), page.length); at += ENTRY_BYTES) {
    const entry = view.getUint16(at) << 8 | view.getUint8(at + 2)
    if (entry >>> FIELD_BITS === fieldOf(word, shift)) {
      chunks.add(entry % TOKEN_CHUNKS_MAX)
    }
  }

  return [...chunks]
}

/** Returns the height of the block with a hash in verified frames; undefined if they lack it. */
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
