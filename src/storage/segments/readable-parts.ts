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

  constructor (options: ReadablePartsOptions) {
    this.#options = options
    this.#knowsResidency = !options.disk.copies
    this.#chunks = new Uint8Array(Math.ceil(options.bytes / CHUNK_BYTES)).fill(options.isKnown ? READ : UNREAD)
  }

  /**
   * Reads the bytes that can't be read from a map yet; returns undefined if there are none. @throws
   * {CorruptSegmentError} if the disk can't read them
   */
  load (from: number, to: number): Promise<void> | undefined {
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

    return chunks.length === 0 ? undefined : this.#read(chunks)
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
