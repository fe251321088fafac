/**
 * The files of key indexes and of their summaries (`docs/internals/storage.md`). Each has pairs of a hash and an
 * ordinal, in buckets. A search reads one bucket for each hash. A missing or damaged file is no error, because it can
 * always be rebuilt.
 */
import { crc32 } from 'node:zlib'
import { LRUCache } from 'lru-cache'
import { nextTurn } from '../../base/clock.js'
import { isMissing, isUnreadable, newName, refusal, writeWhole } from '../disk/disk.js'
import { ALIGNMENT_BYTES } from './mapped-data.js'
import type { Clock } from '../../base/clock.js'
import type { Disk } from '../disk/disk.js'
import type { MapCache } from '../disk/map-cache.js'
import type { KeyBuckets } from '../segment-store.js'

/** the hash that no key and no header has. Its ordinals may have any hash */
export const ANY_HASH = 0

/** `CTK1` */
const MAGIC = 0x314b5443
/** the words before the directory: magic, number of buckets, checksum of the directory, tag */
const HEADER_WORDS = 4
const WORD_BYTES = 4
/** average number of pairs in a bucket, at most */
const BUCKET_PAIRS = 256
/** memory for the directories and buckets that were used last */
const CACHE_BYTES = 32 * 1024 * 1024
/** estimated memory of a cache entry besides its words */
const ENTRY_BYTES = 256
/** number of words that are processed in one turn of the event loop */
const SLICE_WORDS = 1 << 18
/** more files than a process ever writes. A version and the number of a bucket fit into one safe integer */
const VERSIONS_MAX = 2 ** 31
const NO_PAIRS = new Uint32Array()

export interface KeyFilesOptions {
  readonly disk: Disk
  readonly maps: MapCache
  readonly clock: Pick<Clock, 'defer'>
}

interface KeyFile {
  /** without the extension */
  readonly path: string
  /** identifies the file in the cache. A rebuilt file gets another number */
  readonly version: number
  /** a checksum of what the file was built for; undefined until the file is read */
  tag: number | undefined
  /** true if the file is known to have no pair with `ANY_HASH`, which most searches look for, and few files have */
  lacksAnyHash: boolean
}

/** The files with one extension. All paths are given without it. */
export class KeyFiles {
  readonly #options: KeyFilesOptions
  readonly #extension: string
  readonly #files = new Map<string, KeyFile>()
  #nextVersion = 0
  readonly #cache = new LRUCache<number, Uint32Array>({
    maxSize: CACHE_BYTES,
    sizeCalculation: ({ byteLength }) => byteLength + ENTRY_BYTES
  })

  constructor (extension: string, options: KeyFilesOptions) {
    this.#extension = extension
    this.#options = options
  }

  /** Records that a file exists. */
  add (path: string, tag?: number): void {
    this.forget(path)
    this.#files.set(path, { path, version: this.#nextVersion++, tag, lacksAnyHash: false })
  }

  /** Stops using a file. */
  forget (path: string): void {
    const file = this.#files.get(path)
    if (file != null) {
      this.#files.delete(path)
      this.#options.maps.drop(file)
    }
  }

  /** number of files that were added, and have been removed, replaced or found damaged since */
  get lost (): number {
    return this.#nextVersion - this.#files.size
  }

  paths (): Iterable<string> {
    return this.#files.keys()
  }

  /** Returns true if a file is known to have this tag. After a start, that takes a search of the file. */
  has (path: string, tag: number): boolean {
    return this.#files.get(path)?.tag === tag
  }

  /** Returns the size of a file; 0 if there is none. */
  bytesOf (path: string): number {
    return this.#files.has(path) ? Math.max(0, this.#options.disk.sizeOf(path + this.#extension)) : 0
  }

  /**
   * Writes a file.
   *
   * @param chunksOf - returns all pairs, ordered by their ordinals. It is called several times
   * @throws {StorageError}
   */
  async write (path: string, tag: number, chunksOf: () => Iterable<Uint32Array>): Promise<void> {
    let words = 0
    await this.#eachSlice(chunksOf(), ({ length }) => {
      words += length
    })
    const buckets = 2 ** Math.ceil(Math.log2(Math.max(1, words / 2 / BUCKET_PAIRS)))
    // first the size of each bucket, then the place of its next pair
    const next = new Uint32Array(buckets)
    await this.#eachSlice(chunksOf(), slice => {
      for (let at = 0; at < slice.length; at += 2) {
        next[slice[at]! & (buckets - 1)]!++
      }
    })
    let count = 0
    next.forEach((size, bucket) => {
      next[bucket] = count
      count += size
    })
    const pairs = new Uint32Array(words)
    await this.#eachSlice(chunksOf(), slice => {
      for (let at = 0; at < slice.length; at += 2) {
        const place = 2 * next[slice[at]! & (buckets - 1)]!++
        pairs[place] = slice[at]!
        pairs[place + 1] = slice[at + 1]!
      }
    })

    const directory = new Uint32Array(2 * buckets)
    next.forEach((end, bucket) => {
      directory.set([end, crc32(pairs.subarray(2 * (next[bucket - 1] ?? 0), 2 * end))], 2 * bucket)
    })
    const header = Uint32Array.of(MAGIC, buckets, checksumOf(path, directory), tag)
    // A search must not combine the directory of an earlier file with the buckets of this one.
    this.forget(path)
    try {
      await writeWhole(this.#options.disk, path + this.#extension, [header, directory, pairs].map(bytesOf))
    } catch (err) {
      throw refusal(path + this.#extension, err)
    }
    this.add(path, tag)
  }

  /**
   * Returns the buckets of some hashes; undefined if the file has to be built.
   *
   * @param tag - the tag that the file must have; undefined if any will do
   * @throws {StorageError}
   */
  async search (path: string, tag: number | undefined, hashes: readonly number[]): Promise<KeyBuckets | undefined> {
    const file = this.#files.get(path)
    const directory = file && (this.#cache.get(file.version) ?? await this.#readDirectory(file))
    if (file == null || directory == null || (tag != null && tag !== file.tag)) {
      return undefined
    }
    const mask = directory.length / 2 - 1
    // Many hashes may share a bucket that is too large for the cache.
    const buckets = new Map<number, Uint32Array>()
    for (const hash of hashes) {
      if (hash === ANY_HASH && file.lacksAnyHash) {
        continue
      }
      const bucket = hash & mask
      const name = file.version + (1 + bucket) * VERSIONS_MAX
      let pairs = buckets.get(bucket) ?? this.#cache.get(name)
      if (pairs == null) {
        pairs = (await this.#readBuckets(file, directory, bucket, bucket + 1))?.[0]
        if (pairs == null) {
          return undefined
        }
        this.#cache.set(name, pairs)
      }
      buckets.set(bucket, pairs)
      if (hash === ANY_HASH) {
        file.lacksAnyHash = !pairs.some((word, at) => word === ANY_HASH && at % 2 === 0)
      }
    }

    return hash => buckets.get(hash & mask) ?? NO_PAIRS
  }

  /** Returns each hash of a file once, in chunks; undefined if the file has to be built. @throws {StorageError} */
  async distinctHashes (path: string, tag: number): Promise<Uint32Array[] | undefined> {
    const file = this.#files.get(path)
    const directory = file && await this.#readDirectory(file)
    if (file?.tag !== tag || directory == null) {
      return undefined
    }
    const count = directory.length / 2
    const step = SLICE_WORDS / 2 / BUCKET_PAIRS
    const chunks: Uint32Array[] = []
    for (let first = 0; first < count; first += step) {
      const buckets = await this.#readBuckets(file, directory, first, Math.min(count, first + step))
      if (buckets == null) {
        return undefined
      }
      const hashes = new Set<number>()
      for (const pairs of buckets) {
        for (let at = 0; at < pairs.length; at += 2) {
          hashes.add(pairs[at]! | 0) // A set needs no memory on the heap for a signed integer.
        }
      }
      chunks.push(Uint32Array.from(hashes))
      await nextTurn(this.#options.clock)
    }

    return chunks
  }

  /** Removes a file, and a partial one. @throws {StorageError} */
  async remove (path: string): Promise<void> {
    const { disk } = this.#options
    this.forget(path)
    for (const name of [path + this.#extension, newName(path + this.#extension)]) {
      try {
        if (disk.sizeOf(name) !== -1) {
          await disk.remove(name)
        }
      } catch (err) {
        throw refusal(name, err)
      }
    }
  }

  /** Returns the pairs of each bucket in `[first, end)`; undefined if one of them is damaged. */
  async #readBuckets (
    file: KeyFile,
    directory: Uint32Array,
    first: number,
    end: number
  ): Promise<Uint32Array[] | undefined> {
    const startOf = (bucket: number): number => bucket === 0 ? 0 : 2 * directory[2 * bucket - 2]!
    const from = startOf(first)
    const words = await this.#read(file, HEADER_WORDS + directory.length + from, startOf(end) - from)
    const buckets: Uint32Array[] = []
    for (let bucket = first; bucket < end; bucket++) {
      const pairs = words?.subarray(startOf(bucket) - from, startOf(bucket + 1) - from)
      if (pairs == null || crc32(pairs) !== directory[2 * bucket + 1]) {
        this.#forgetDamaged(file)
        return undefined
      }
      buckets.push(pairs)
    }

    return buckets
  }

  async #readDirectory (file: KeyFile): Promise<Uint32Array | undefined> {
    const [magic, buckets = 0, checksum, tag] = await this.#read(file, 0, HEADER_WORDS) ?? []
    const directory = magic === MAGIC ? await this.#read(file, HEADER_WORDS, 2 * buckets) : undefined
    if (directory == null || checksumOf(file.path, directory) !== checksum) {
      this.#forgetDamaged(file)
      return undefined
    }
    file.tag = tag
    this.#cache.set(file.version, directory)

    return directory
  }

  #forgetDamaged (file: KeyFile): void {
    if (this.#isCurrent(file)) {
      this.forget(file.path)
    }
  }

  #isCurrent (file: KeyFile): boolean {
    return this.#files.get(file.path) === file
  }

  /** Reads words; returns undefined if the file is missing, replaced, too short or unreadable. */
  async #read (file: KeyFile, from: number, count: number): Promise<Uint32Array | undefined> {
    const { disk } = this.#options
    const name = file.path + this.#extension
    try {
      const fileBytes = disk.sizeOf(name)
      if (!this.#isCurrent(file) || (from + count) * WORD_BYTES > fileBytes) {
        return undefined
      }
      const words = new Uint32Array(count)
      if (count === 0 || this.#copyFromMemory(file, fileBytes, from * WORD_BYTES, bytesOf(words))) {
        return words
      }
      const opened = await disk.open(name, 'read')
      try {
        await opened.read(bytesOf(words), from * WORD_BYTES)
      } finally {
        await opened.close()
      }
      return words
    } catch (err) {
      if (isMissing(err) || isUnreadable(err)) {
        return undefined
      }
      throw refusal(name, err)
    }
  }

  /** Fills `target` from a map of the file. Returns false if that would block the process until the disk answers. */
  #copyFromMemory (file: KeyFile, fileBytes: number, from: number, target: Uint8Array): boolean {
    const { disk, maps } = this.#options
    if (disk.copies) {
      return false
    }
    const map = maps.get(file, () => disk.map(file.path + this.#extension, 0, fileBytes))
    const to = from + target.length
    if (!disk.isInMemory(map.subarray(from - from % ALIGNMENT_BYTES, to))) {
      return false
    }
    target.set(map.subarray(from, to))

    return true
  }

  /** Passes all pairs to a function, and lets other work run in between. */
  async #eachSlice (chunks: Iterable<Uint32Array>, call: (slice: Uint32Array) => void): Promise<void> {
    let words = 0
    for (const chunk of chunks) {
      for (let from = 0; from < chunk.length; from += SLICE_WORDS) {
        const slice = chunk.subarray(from, from + SLICE_WORDS)
        call(slice)
        words += slice.length
        if (words >= SLICE_WORDS) {
          words = 0
          await nextTurn(this.#options.clock)
        }
      }
    }
  }
}

/** The checksum covers the path, so that another segment's file counts as damaged. */
function checksumOf (path: string, directory: Uint32Array): number {
  return crc32(directory, crc32(path))
}

function bytesOf (words: Uint32Array): Uint8Array {
  return new Uint8Array(words.buffer, words.byteOffset, words.byteLength)
}
