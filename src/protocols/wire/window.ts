import { ProtocolError } from '../../base/errors.js'

/** most bytes in flight from a sender: two full frames, and less than what a stream buffers */
export const WINDOW_BYTES = 2 * 1024 * 1024

/** smallest grant of a receiver */
const GRANT_BYTES = WINDOW_BYTES / 4

/** The number of bytes that a sender may send before the receiver grants more. */
export class SendWindow {
  #bytes: number
  readonly #most: number
  #ended = false
  #waiting: Array<() => void> = []

  constructor (bytes = WINDOW_BYTES) {
    this.#bytes = bytes
    this.#most = bytes
  }

  get bytes (): number {
    return this.#bytes
  }

  /** Takes the bytes and returns true if the window is open: the last message may exceed it. */
  take (bytes: number): boolean {
    if (this.#bytes <= 0) {
      return false
    }
    this.#bytes -= bytes

    return true
  }

  /**
   * @throws {ProtocolError} if it exceeds what was taken: a receiver that grants without reading would fill this node's
   *   memory
   */
  grant (bytes: number): void {
    if (this.#bytes + bytes > this.#most) {
      throw new ProtocolError(`credit is ${bytes}, and ${this.#most - this.#bytes} bytes were sent`)
    }
    this.#bytes += bytes
    if (this.#bytes > 0) {
      for (const resolve of this.#waiting.splice(0)) {
        resolve()
      }
    }
  }

  /** Resolves when the window is open again, or `end` was called. */
  async opened (): Promise<void> {
    if (this.#bytes <= 0 && !this.#ended) {
      await new Promise<void>(resolve => {
        this.#waiting.push(resolve)
      })
    }
  }

  /** Wakes all waiting senders: there will be no more grants. */
  end (): void {
    this.#ended = true
    for (const resolve of this.#waiting.splice(0)) {
      resolve()
    }
  }
}

/**
 * The bytes that a receiver has consumed but not granted again yet: small grants are combined until they are worth a
 * message.
 */
export class ReceiveWindow {
  #used = 0

  /**
   * Returns the number of bytes to grant now, 0 if that isn't worthwhile yet.
   *
   * @param grantBytes - smallest grant @default a quarter of the window
   */
  used (bytes: number, grantBytes = GRANT_BYTES): number {
    this.#used += bytes
    if (this.#used < grantBytes) {
      return 0
    }
    const granted = this.#used
    this.#used = 0

    return granted
  }
}
