import { joinBuffers, noteAllocated } from '../../../base/garbage.js'

/** The bytes that have arrived on a connection and weren't processed yet. They are copied only to join chunks. */
export class ReceivedBytes {
  length = 0
  /** the number of all bytes that have arrived, including the processed bytes */
  total = 0
  #chunks: Buffer[] = []

  add (chunk: Buffer): void {
    noteAllocated(chunk.length)
    this.#chunks.push(chunk)
    this.length += chunk.length
    this.total += chunk.length
  }

  /** Returns at least the first `length` bytes in one piece, without removing them. */
  peek (length: number): Buffer {
    if (this.#chunks[0]!.length < length) {
      this.#chunks = [joinBuffers(this.#chunks)]
    }

    return this.#chunks[0]!
  }

  clear (): void {
    this.length = 0
    this.#chunks = []
  }

  /** Removes the first bytes, which `peek` has returned. */
  remove (length: number): void {
    this.length -= length
    if (this.#chunks[0]!.length === length) {
      this.#chunks.shift()
    } else {
      this.#chunks[0] = this.#chunks[0]!.subarray(length)
    }
  }
}
