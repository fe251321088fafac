/**
 * The Merkle tree over a log's entries (RFC 6962), stored as tiles (c2sp.org/tlog-tiles): a tile has up to 256 hashes
 * of one level, and the root of a full tile is a hash in a tile of the level above.
 */
import { allocate, concat, HASH_BYTES } from '../../chain/index.js'
import { hashLeaves } from '../../chain/proofs/tree-rows.js'
import { rootOfRow, splitOf } from '../../chain/proofs/hash-tree.js'
import { InvalidLogError } from '../../base/errors.js'

/** hashes in a full tile */
export const TILE_WIDTH = 256
/** levels of the tree that a tile spans */
const TILE_LEVELS = 8
/** the size of an entry in a bundle, the file with the entries of one tile. It includes the 2 bytes of its length */
const BUNDLED_BYTES = 2 + HASH_BYTES
/** the length of an entry as the two bytes 0 and 32, read as a 16-bit word in this machine's byte order */
const LENGTH_WORD = new Uint16Array(Uint8Array.of(0, HASH_BYTES).buffer)[0]!

export type ReadLogFile = (path: string) => Promise<Uint8Array | undefined>

/** Returns the path of a tile, or of the bundle with the entries of a tile of level 0. */
export function tilePath (level: number | 'entries', index: number, width = TILE_WIDTH): string {
  const digits = String(index)
  const folders = digits.padStart(Math.ceil(digits.length / 3) * 3, '0').replace(/\d{3}(?=\d)/g, 'x$&/')

  return `tile/${level}/${folders}${width === TILE_WIDTH ? '' : `.p/${width}`}`
}

/** Computes the tiles of a growing log. It only keeps the last tile of each level, and hands out the full tiles. */
export class TileBuilder {
  /** number of entries */
  size = 0
  /**
   * The hash that the next block must follow. That is the newest entry, unless a recovery has cut that entry's block
   * off. It is undefined in an empty log.
   */
  lastEntry: Uint8Array | undefined
  /** by level, the hashes of the last tile */
  readonly #rows: Uint8Array[] = []
  /** the entries of the last tile */
  readonly #entries = new Uint8Array(TILE_WIDTH * HASH_BYTES)
  #full = new Map<string, Uint8Array>()

  /**
   * Continues a log after its first `size` entries.
   *
   * @param published - the number of entries in the log's checkpoint, if that is more than `size`
   * @throws {InvalidLogError} if a file is missing or damaged
   */
  static async resume (read: ReadLogFile, size: number, published = size): Promise<TileBuilder> {
    const builder = new TileBuilder()
    if (size === 0) {
      return builder
    }
    const inLast = size % TILE_WIDTH
    let count = (size - inLast) / TILE_WIDTH
    for (let level = 1; count > 0; level++) {
      const width = count % TILE_WIDTH
      if (width > 0) {
        const index = Math.floor(count / TILE_WIDTH)
        const tile = await readTile(read, level, index, widthOf(level, index, published))
        builder.#row(level).set(tile.subarray(0, width * HASH_BYTES))
      }
      count = Math.floor(count / TILE_WIDTH)
    }
    const last = Math.ceil(size / TILE_WIDTH) - 1
    const bundle = (await readTile(read, 'entries', last, widthOf(0, last, published))).subarray(
      0,
      (size - last * TILE_WIDTH) * BUNDLED_BYTES
    )
    builder.size = size - inLast
    for (let at = 0; at < inLast; at++) {
      builder.add(bundle.subarray(at * BUNDLED_BYTES + 2, (at + 1) * BUNDLED_BYTES))
    }
    builder.lastEntry = bundle.subarray(-HASH_BYTES)

    return builder
  }

  /** Adds concatenated entries of 32 bytes each. It keeps a view of the last entry, so don't reuse that memory. */
  add (entries: Uint8Array): void {
    for (let at = 0; at < entries.length;) {
      const first = this.size % TILE_WIDTH
      const added = entries.subarray(at, at + (TILE_WIDTH - first) * HASH_BYTES)
      hashLeaves(added, this.#row(0).subarray(first * HASH_BYTES))
      this.#entries.set(added, first * HASH_BYTES)
      at += added.length
      this.size += added.length / HASH_BYTES
      this.lastEntry = added.subarray(-HASH_BYTES)
      this.#finishTiles()
    }
  }

  /** Returns the tiles and entry bundles that have become full since the last call, by path. */
  takeFull (): ReadonlyMap<string, Uint8Array> {
    const full = this.#full
    this.#full = new Map()

    return full
  }

  /** Returns the tiles and the entry bundle that aren't full, by path. */
  partial (): ReadonlyMap<string, Uint8Array> {
    const files = new Map<string, Uint8Array>()
    let count = this.size
    for (let level = 0; count > 0; level++) {
      const width = count % TILE_WIDTH
      if (width > 0) {
        files.set(
          tilePath(level, Math.floor(count / TILE_WIDTH), width),
          Uint8Array.from(this.#row(level).subarray(0, width * HASH_BYTES))
        )
      }
      if (width > 0 && level === 0) {
        files.set(
          tilePath('entries', Math.floor(count / TILE_WIDTH), width),
          bundleOf(this.#entries).subarray(0, width * BUNDLED_BYTES)
        )
      }
      count = Math.floor(count / TILE_WIDTH)
    }

    return files
  }

  /** Returns the root over all entries. The log must not be empty. */
  async root (): Promise<Uint8Array> {
    const files = this.partial()

    return await new TileTree(async path => files.get(path), this.size).root()
  }

  /** Saves the last tile of each level for `takeFull` if that tile is full, and adds its root to the level above. */
  #finishTiles (): void {
    for (let level = 0, count = this.size; count % TILE_WIDTH === 0; level++) {
      count /= TILE_WIDTH
      const tile = this.#row(level)
      this.#full.set(tilePath(level, count - 1), new Uint8Array(tile))
      if (level === 0) {
        this.#full.set(tilePath('entries', count - 1), bundleOf(this.#entries))
      }
      this.#row(level + 1).set(rootOfRow(tile), (count - 1) % TILE_WIDTH * HASH_BYTES)
    }
  }

  #row (level: number): Uint8Array {
    this.#rows[level] ??= allocate(TILE_WIDTH * HASH_BYTES)
    return this.#rows[level]
  }
}

/** Computes roots and proofs from a log's tiles. */
export class TileTree {
  readonly size: number
  readonly #read: ReadLogFile
  readonly #tiles = new Map<string, Promise<Uint8Array>>()

  /** @param size - the number of entries, at least 1 */
  constructor (read: ReadLogFile, size: number) {
    this.size = size
    this.#read = read
  }

  /**
   * Returns the root over all entries.
   *
   * @throws {InvalidLogError} if a tile is missing or has the wrong size. The other methods do so too
   */
  async root (): Promise<Uint8Array> {
    return await this.#hashOf(0, this.size)
  }

  /** Returns the hashes that lead from an entry to the root, the lowest first. */
  async inclusion (index: number): Promise<Uint8Array[]> {
    const path: Uint8Array[] = []
    for (let from = 0, to = this.size; to - from > 1;) {
      const middle = from + splitOf(to - from)
      if (index < middle) {
        path.unshift(await this.#hashOf(middle, to))
        to = middle
      } else {
        path.unshift(await this.#hashOf(from, middle))
        from = middle
      }
    }

    return path
  }

  /**
   * Returns the hashes that prove that this log is a continuation of the log that had only its first `size` entries.
   */
  async consistency (size: number): Promise<Uint8Array[]> {
    const path: Uint8Array[] = []
    let from = 0
    let to = this.size
    while (size > from && size < to) {
      const middle = from + splitOf(to - from)
      if (size <= middle) {
        path.unshift(await this.#hashOf(middle, to))
        to = middle
      } else {
        path.unshift(await this.#hashOf(from, middle))
        from = middle
      }
    }

    // If the last subtree is the whole old tree, its hash is left out, because that hash is the old root, which the
    // verifier already knows.
    return from === 0 || size === 0 ? path : [await this.#hashOf(from, to), ...path]
  }

  /**
   * Returns the hash of the subtree over the entries `[from, to)`. `from` must be a multiple of the smallest power of
   * two that is at least `to - from`.
   */
  async #hashOf (from: number, to: number): Promise<Uint8Array> {
    const size = to - from
    const height = Math.log2(size)
    if (!Number.isInteger(height)) {
      const middle = from + splitOf(size)

      return rootOfRow(concat([await this.#hashOf(from, middle), await this.#hashOf(middle, to)]))
    }

    const level = Math.floor(height / TILE_LEVELS)
    const each = TILE_WIDTH ** level
    const first = from / each
    const tile = Math.floor(first / TILE_WIDTH)
    const hashes = await this.#tile(level, tile, widthOf(level, tile, this.size))
    const at = first % TILE_WIDTH

    return rootOfRow(hashes.subarray(at * HASH_BYTES, (at + size / each) * HASH_BYTES))
  }

  async #tile (level: number, index: number, width: number): Promise<Uint8Array> {
    const path = tilePath(level, index, width)
    const tile = this.#tiles.get(path) ?? readTile(this.#read, level, index, width)
    this.#tiles.set(path, tile)

    return await tile
  }
}

/** Yields the entries `[from, to)` of a log whose files have `size` entries. @throws {InvalidLogError} */
export async function* readEntries (
  read: ReadLogFile,
  from: number,
  to: number,
  size: number
): AsyncGenerator<Uint8Array, undefined> {
  for (let at = from; at < to;) {
    const index = Math.floor(at / TILE_WIDTH)
    const bundle = await readTile(read, 'entries', index, widthOf(0, index, size))
    for (; at < Math.min(to, (index + 1) * TILE_WIDTH); at++) {
      const offset = at % TILE_WIDTH * BUNDLED_BYTES
      yield bundle.subarray(offset + 2, offset + BUNDLED_BYTES)
    }
  }
}

/** Returns the number of entries in a log's files, which may be more than the `size` of its checkpoint. */
export async function storedSize (read: ReadLogFile, size: number): Promise<number> {
  const has = async (index: number, width: number): Promise<boolean> =>
    (await read(tilePath('entries', index, width)))?.length === width * BUNDLED_BYTES
  let index = Math.floor(size / TILE_WIDTH)
  while (await has(index, TILE_WIDTH)) {
    index++
  }
  let width = TILE_WIDTH - 1
  while (width > 0 && index * TILE_WIDTH + width > size && !await has(index, width)) {
    width--
  }

  return index * TILE_WIDTH + width
}

/** Returns the number of hashes in a tile of a log with this size. */
function widthOf (level: number, index: number, size: number): number {
  return Math.min(TILE_WIDTH, Math.floor(size / TILE_WIDTH ** level) - index * TILE_WIDTH)
}

/** Reads a tile. If a partial tile was replaced by the full one since, it returns the first part of the full tile. */
async function readTile (
  read: ReadLogFile,
  level: number | 'entries',
  index: number,
  width: number
): Promise<Uint8Array> {
  const path = tilePath(level, index, width)
  const bytes = width * (level === 'entries' ? BUNDLED_BYTES : HASH_BYTES)
  const tile = await read(path) ??
    (width === TILE_WIDTH ? undefined : (await read(tilePath(level, index)))?.subarray(0, bytes))
  if (tile?.length !== bytes) {
    throw new InvalidLogError(
      tile == null ? `${path} is missing` : `${path} has ${tile.length} bytes instead of ${bytes}`
    )
  }

  return tile
}

/** Returns the bundle of a tile's entries, in which each entry is preceded by its length. */
function bundleOf (entries: Uint8Array): Uint8Array {
  const words = new Uint16Array(entries.buffer, entries.byteOffset, entries.length / 2)
  const bundle = new Uint16Array(TILE_WIDTH * BUNDLED_BYTES / 2)
  // The entries are copied word by word, which takes a fraction of the time of one `set` for each entry.
  for (let from = 0, to = 0; from < words.length;) {
    bundle[to++] = LENGTH_WORD
    for (const end = from + HASH_BYTES / 2; from < end;) {
      bundle[to++] = words[from++]!
    }
  }

  return new Uint8Array(bundle.buffer)
}
