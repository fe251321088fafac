/**
 * The `.keys` files, which list the blocks of a sealed segment by the hashes of their keys
 * (`docs/reference/formats.md`). A search reads one bucket of a file. A missing or damaged file is no error, because it
 * can always be rebuilt.
 */
import { crc32 } from 'node:zlib'
import { LRUCache } from 'lru-cache'
import { nextTurn } from '../../base/clock.js'
import { isMissing, isUnreadable, newName, refusal, writeWhole } from '../disk/disk.js'
import type { Clock } from '../../base/clock.js'
import type { Disk } from '../disk/disk.js'

/** `CTK1` */
const MAGIC = 0x314b5443
/** the words before the directory: magic, number of buckets, checksum of the directory, zero */
const HEADER_WORDS = 4
const WORD_BYTES = 4
/** average number of pairs in a bucket, at most */
const BUCKET_PAIRS = 256
/** memory for the directories and buckets that were used last */
const CACHE_BYTES = 32 * 1024 * 1024
/** estimated memory of a cache entry besides its words */
const ENTRY_BYTES = 256
/** number of blocks that are distributed to the buckets in one turn of the event loop */
const SLICE_BLOCKS = 1 << 18

export class KeyFiles {
  readonly #disk: Disk
  readonly #clock: Pick<Clock, 'defer'>
  /** a number for each existing file, by its segment's path. A rebuilt file gets another one */
  readonly #versions = new Map<string, number>()
  #nextVersion = 0
  readonly #cache = new LRUCache<string, Uint32Array>({
    maxSize: CACHE_BYTES,
    sizeCalculation: ({ byteLength }) => byteLength + ENTRY_BYTES
  })

  constructor (disk: Disk, clock: Pick<Clock, 'defer'>) {
    this.#disk = disk
    this.#clock = clock
  }

  /** Records that a segment has a file. @param path - of the segment's files, without an extension */
  add (path: string): void {
    this.#versions.set(path, this.#nextVersion++)
  }

  /** number of files that were added, and have been removed, replaced or found damaged since */
  get lost (): number {
    return this.#nextVersion - this.#versions.size
  }

  has (path: string): boolean {
    return this.#versions.has(path)
  }

  /** Returns the size of a segment's file; 0 if it has none. */
  bytesOf (path: string): number {
    return this.has(path) ? Math.max(0, this.#disk.sizeOf(`${path}.keys`)) : 0
  }

  /**
   * Writes a segment's file. @param hashes - the key hash of each block, 0 for those without a key
   *
   * @throws {StorageError}
   */
  async write (path: string, hashes: Int32Array): Promise<void> {
    const buckets = 2 ** Math.ceil(Math.log2(Math.max(1, hashes.length / BUCKET_PAIRS)))
    // first the size of each bucket, then the place of its next pair
    const next = new Uint32Array(buckets)
    await this.#each(hashes, hash => next[hash & (buckets - 1)]!++)
    let count = 0
    next.forEach((size, bucket) => {
      next[bucket] = count
      count += size
    })
    const pairs = new Uint32Array(2 * count)
    await this.#each(hashes, (hash, ordinal) => {
      const at = 2 * next[hash & (buckets - 1)]!++
      pairs[at] = hash
      pairs[at + 1] = ordinal
    })

    const directory = new Uint32Array(2 * buckets)
    next.forEach((end, bucket) => {
      directory.set([end, crc32(pairs.subarray(2 * (next[bucket - 1] ?? 0), 2 * end))], 2 * bucket)
    })
    const header = Uint32Array.of(MAGIC, buckets, checksumOf(path, directory), 0)
    try {
      await writeWhole(this.#disk, `${path}.keys`, [header, directory, pairs].map(bytesOf))
    } catch (err) {
      throw refusal(`${path}.keys`, err)
    }
    this.add(path)
  }

  /**
   * Returns the ordinals of the blocks with a key hash; undefined if the file has to be built.
   *
   * @throws {StorageError}
   */
  async search (path: string, hash: number, newestFirst: boolean): Promise<Iterable<number> | undefined> {
    const version = this.#versions.get(path)
    const pairs = version == null ? undefined : await this.#bucketOf(path, version, hash)
    if (pairs == null && this.#versions.get(path) === version) {
      this.#versions.delete(path)
    }

    return pairs && ordinalsIn(pairs, hash >>> 0, newestFirst)
  }

  /** Removes a segment's file, and a partial one. Rejects with the disk's error. */
  async remove (path: string): Promise<void> {
    this.#versions.delete(path)
    for (const name of [`${path}.keys`, newName(`${path}.keys`)]) {
      if (this.#disk.sizeOf(name) !== -1) {
        await this.#disk.remove(name)
      }
    }
  }

  async #bucketOf (path: string, version: number, hash: number): Promise<Uint32Array | undefined> {
    const directory = this.#cache.get(`${version}`) ?? await this.#readDirectory(path)
    if (directory == null) {
      return undefined
    }
    this.#cache.set(`${version}`, directory)
    const bucket = hash & (directory.length / 2 - 1)
    const cached = this.#cache.get(`${version} ${bucket}`)
    if (cached != null) {
      return cached
    }

    const from = directory[2 * bucket - 2] ?? 0
    const to = directory[2 * bucket]!
    const pairs = await this.#read(path, HEADER_WORDS + directory.length + 2 * from, 2 * (to - from))
    if (pairs == null || crc32(pairs) !== directory[2 * bucket + 1]) {
      return undefined
    }
    this.#cache.set(`${version} ${bucket}`, pairs)

    return pairs
  }

  async #readDirectory (path: string): Promise<Uint32Array | undefined> {
    const [magic, buckets = 0, checksum] = await this.#read(path, 0, HEADER_WORDS) ?? []
    const directory = magic === MAGIC ? await this.#read(path, HEADER_WORDS, 2 * buckets) : undefined

    return directory != null && checksumOf(path, directory) === checksum ? directory : undefined
  }

  /** Reads words; returns undefined if the file is missing, too short or unreadable. */
  async #read (path: string, from: number, count: number): Promise<Uint32Array | undefined> {
    const name = `${path}.keys`
    try {
      if ((from + count) * WORD_BYTES > this.#disk.sizeOf(name)) {
        return undefined
      }
      const words = new Uint32Array(count)
      const file = await this.#disk.open(name, 'read')
      try {
        await file.read(bytesOf(words), from * WORD_BYTES)
      } finally {
        await file.close()
      }
      return words
    } catch (err) {
      if (isMissing(err) || isUnreadable(err)) {
        return undefined
      }
      throw refusal(name, err)
    }
  }

  async #each (hashes: Int32Array, call: (hash: number, ordinal: number) => void): Promise<void> {
    for (let from = 0; from < hashes.length; from += SLICE_BLOCKS) {
      for (let ordinal = from, to = Math.min(hashes.length, from + SLICE_BLOCKS); ordinal < to; ordinal++) {
        if (hashes[ordinal] !== 0) {
          call(hashes[ordinal]!, ordinal)
        }
      }
      await nextTurn(this.#clock)
    }
  }
}

function* ordinalsIn (pairs: Uint32Array, hash: number, newestFirst: boolean): Generator<number, void, undefined> {
  const step = newestFirst ? -2 : 2
  for (let at = newestFirst ? pairs.length - 2 : 0; at >= 0 && at < pairs.length; at += step) {
    if (pairs[at] === hash) {
      yield pairs[at + 1]!
    }
  }
}

/** The checksum covers the segment's path, so that another segment's file counts as damaged. */
function checksumOf (path: string, directory: Uint32Array): number {
  return crc32(directory, crc32(path))
}

function bytesOf (words: Uint32Array): Uint8Array {
  return new Uint8Array(words.buffer, words.byteOffset, words.byteLength)
}
