/**
 * Preallocates a data file by writing zeros ahead of use, so that a sync of frames there doesn't have to update the
 * file system's metadata. It extends the file in the background while the preallocated part is being used, so that no
 * append waits for it.
 *
 * The zeros go after all frames, including staged ones: writers of frames call `behind` first. Two kinds of writes need
 * no zeros: large ones that bypass the page cache, since the metadata is a small part of their cost, and those that go
 * through the journal, since they don't sync this file.
 */
import { isRefused, ZEROS, zeroPieces } from '../disk/disk.js'
import { wholePages } from './segment-header.js'
import type { DiskFile } from '../disk/disk.js'

/** the file grows in steps: as much again as it has, but within these limits */
export const EXTENT_BYTES_MIN = 256 * 1024
export const EXTENT_BYTES_MAX = 8 * 1024 * 1024

export interface FileRoomOptions {
  /** size of the whole file */
  readonly fileBytes: number
  /** how many of these bytes are written */
  readonly writtenBytes: number
  /**
   * writers don't wait for the disk: nor does preallocation, which the next sync makes durable along with the frames
   */
  readonly lazy: boolean
  /** Opens the file again: the system reports a failed sync to each descriptor, but only once. */
  open(): Promise<DiskFile>
  /** Reports how many bytes of the file now take disk space. */
  grew(writtenBytes: number): void
}

export class FileRoom {
  readonly #options: FileRoomOptions
  #writtenBytes: number
  /** end of the last write that needed no zeros: the steps begin small again after it */
  #bareEnd = 0
  #growing: Promise<void> | undefined
  #failure: Error | undefined
  #closed = false

  constructor (options: FileRoomOptions) {
    this.#options = options
    this.#writtenBytes = options.writtenBytes
  }

  /**
   * Returns the zeros to write after frames that end at `to`; none as long as the preallocated part suffices.
   *
   * @throws errors from the background, except those of a full disk: the writer gets that error from the disk itself
   */
  async behind (to: number): Promise<Uint8Array[]> {
    if (to > this.#writtenBytes) {
      await this.#growing
    }
    if (this.#failure != null) {
      throw this.#failure
    }

    return to > this.#writtenBytes ? zeroPieces(this.#extentEnd(to) - to) : []
  }

  /** Records that frames ending at `to` were written, with the zeros that `behind` returned. */
  wrote (to: number): void {
    if (to > this.#writtenBytes) {
      this.#wrote(this.#extentEnd(to))
    }
    if (
      this.#growing == null && !this.#closed && this.#writtenBytes < this.#options.fileBytes &&
      this.#writtenBytes - to < this.#extentBytes(to) / 2
    ) {
      this.#growing = this.#grow(this.#extentEnd(this.#writtenBytes)).finally(() => {
        this.#growing = undefined
      })
    }
  }

  /** Waits until no zeros are being written. Returns true if frames up to `to` can be written in whole pages. */
  async beforeDirect (to: number): Promise<boolean> {
    await this.#growing

    return this.#failure == null && wholePages(to) <= this.#options.fileBytes
  }

  /** Returns true if frames that end at `to` can be written now, without zeros after them. */
  isFree (to: number): boolean {
    return this.#failure == null && (this.#growing == null || to <= this.#writtenBytes)
  }

  /** Records that frames ending at `to` were written without zeros after them. */
  wroteWithoutZeros (to: number): void {
    this.#bareEnd = to
    if (to > this.#writtenBytes) {
      this.#wrote(Math.min(this.#options.fileBytes, wholePages(to)))
    }
  }

  /** Waits until no zeros are being written. Returns the whole pages that are written, in bytes. */
  async settled (): Promise<number> {
    await this.#growing

    return wholePages(this.#writtenBytes)
  }

  /** Stops preallocation. Resolves when no write is in progress. */
  async close (): Promise<void> {
    this.#closed = true
    await this.#growing
  }

  async #grow (end: number): Promise<void> {
    try {
      const file = await this.#options.open()
      try {
        while (this.#writtenBytes < end && !this.#closed) {
          const piece = ZEROS.subarray(0, end - this.#writtenBytes)
          if (this.#options.lazy) {
            await file.write([piece], this.#writtenBytes)
          } else {
            await file.writeDurably([piece], this.#writtenBytes)
          }
          this.#wrote(this.#writtenBytes + piece.length)
        }
      } finally {
        await file.close()
      }
    } catch (err) {
      this.#failure = isRefused(err) ? undefined : err as Error
    }
  }

  #wrote (writtenBytes: number): void {
    this.#writtenBytes = writtenBytes
    this.#options.grew(writtenBytes)
  }

  #extentEnd (from: number): number {
    return Math.min(this.#options.fileBytes, wholePages(from + this.#extentBytes(from)))
  }

  #extentBytes (at: number): number {
    return Math.min(EXTENT_BYTES_MAX, Math.max(EXTENT_BYTES_MIN, at - this.#bareEnd))
  }
}
