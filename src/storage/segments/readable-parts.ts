/**
 * Tracks which parts of a file can safely be read from a map. If the disk can't read a sector, reading it from a map
 * ends the process; if it is slow, reading from a map blocks the whole process. So parts that haven't been read from
 * the disk since the file was opened, or are no longer in memory, are first read with normal I/O.
 */
import { allocatePooled } from '../../base/garbage.js'
import { diskFault } from './segment-recovery.js'
import type { Disk, DiskFile } from '../disk/disk.js'

/** bytes per read, aligned from the beginning of the file: about as much as a read returns at a time */
const CHUNK_BYTES = 256 * 1024
/**
 * Once a sequential reader has had to wait for the disk, this many chunks are read ahead of it at a time. Each wait
 * takes several turns of the event loop, so on a busy node the reader would otherwise be slower than the writer.
 */
const AHEAD_CHUNKS = 16
/** the state of a chunk */
const UNREAD = 0
const READ = 1
const JUST_READ = 2

export interface ReadablePartsOptions {
  readonly disk: Disk
  readonly path: string
  /** the file's maximum size */
  readonly bytes: number
  /**
   * returns true if a map of these bytes can be read without waiting for the disk; the first one is at a page boundary,
   * or it doesn't matter
   */
  readonly isInMemory: (from: number, to: number) => boolean
  /**
   * true if `isInMemory` accepts any part of the file, not just one chunk at a time: each call takes some microseconds
   * @default false
   */
  readonly isOneMap?: boolean
  /** this process has read or written all of it */
  readonly isKnown: boolean
}

export class ReadableParts {
  readonly #options: ReadablePartsOptions
  readonly #chunks: Uint8Array
  /** whether the system reports which parts are in memory; it can't without maps, or on some file systems in memory */
  #knowsResidency: boolean
  /** the bytes that were last asked for */
  #asked = { from: Infinity, to: Infinity }
  /** the next chunk to read ahead; undefined unless a sequential reader has had to wait for the disk */
  #nextAhead: number | undefined
  #isReadingAhead = false

  constructor (options: ReadablePartsOptions) {
    this.#options = options
    this.#knowsResidency = !options.disk.copies
    this.#chunks = new Uint8Array(Math.ceil(options.bytes / CHUNK_BYTES)).fill(options.isKnown ? READ : UNREAD)
  }

  /**
   * Reads the bytes that can't be read from a map yet. Returns undefined if there are none.
   *
   * @param aheadTo - for a sequential reader, further bytes are read in the background, at most up to this offset
   * @throws {CorruptSegmentError} if the disk can't read the bytes that were asked for
   */
  load (from: number, to: number, aheadTo = to): Promise<void> | undefined {
    const { isKnown, isOneMap = false, isInMemory } = this.#options
    if (isOneMap && isKnown && this.#knowsResidency && isInMemory(from, to)) {
      this.#chunks.fill(READ)
      return undefined
    }
    const chunks: number[] = []
    for (let chunk = Math.floor(from / CHUNK_BYTES); chunk * CHUNK_BYTES < to; chunk++) {
      if (!this.#isReadable(chunk, Math.max(from, chunk * CHUNK_BYTES), Math.min(to, (chunk + 1) * CHUNK_BYTES))) {
        chunks.push(chunk)
      }
    }
    const loading = chunks.length === 0 ? undefined : this.#read(chunks)
    this.#follow(from, to, loading != null)
    this.#keepAhead(to, aheadTo)

    return loading
  }

  /** Notes where the reader is, and decides whether to read ahead of it. */
  #follow (from: number, to: number, mustWait: boolean): void {
    const isSequential = from >= this.#asked.from && from <= this.#asked.to
    this.#asked = { from, to }
    if (!isSequential) {
      this.#nextAhead = undefined
    } else if (mustWait) {
      this.#nextAhead = Math.max(this.#nextAhead ?? 0, Math.ceil(to / CHUNK_BYTES))
    }
  }

  #keepAhead (readerAt: number, aheadTo: number): void {
    const first = this.#nextAhead
    if (first == null || this.#isReadingAhead || (first - AHEAD_CHUNKS) * CHUNK_BYTES > readerAt) {
      return
    }
    const end = Math.min(first + AHEAD_CHUNKS, Math.floor(aheadTo / CHUNK_BYTES))
    if (first < end) {
      this.#nextAhead = end
      this.#readAhead(first, end).catch(() => {/* the read that needs these chunks gets the error again */})
    }
  }

  async #readAhead (first: number, end: number): Promise<void> {
    const { disk, path } = this.#options
    let file: DiskFile | undefined
    this.#isReadingAhead = true
    try {
      file = await disk.open(path, 'read')
      await file.read(allocatePooled((end - first) * CHUNK_BYTES), first * CHUNK_BYTES)
      this.#chunks.fill(READ, first, end)
    } finally {
      this.#isReadingAhead = false
      await file?.close()
    }
  }

  #isReadable (chunk: number, from: number, to: number): boolean {
    const before = this.#chunks[chunk]
    if (before === UNREAD) {
      return false
    }
    this.#chunks[chunk] = READ
    const isInMemory = !this.#knowsResidency || this.#options.isInMemory(from, to)
    if (before === JUST_READ && !isInMemory) {
      this.#knowsResidency = false
    }

    return isInMemory || before === JUST_READ
  }

  async #read (chunks: readonly number[]): Promise<void> {
    const { disk, path } = this.#options
    const memory = allocatePooled(CHUNK_BYTES)
    let file: DiskFile | undefined
    try {
      file = await disk.open(path, 'read')
      for (const chunk of chunks) {
        await file.read(memory, chunk * CHUNK_BYTES)
        this.#chunks[chunk] = JUST_READ
      }
    } catch (err) {
      throw diskFault(path, err)
    } finally {
      await file?.close()
    }
  }
}
