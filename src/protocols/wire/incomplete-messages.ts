import { BusyError } from '../../base/errors.js'

/** most bytes that all clients together may have sent of messages that aren't complete yet */
export const INCOMPLETE_BYTES_MAX = 512 * 1024 * 1024

interface Sender {
  abort(err: Error): void
}

/**
 * Limits the memory of messages that are still arriving. No permission can be checked for them yet, and keys are free.
 * The oldest ones make room, because an honest client completes its message at the speed of its network.
 */
export class IncompleteMessages {
  /** the oldest message first */
  readonly #arrived = new Map<Sender, number>()
  #bytes = 0

  /** Records how much of a stream's current message has arrived: 0 once that is complete, or the stream has ended. */
  set (sender: Sender, bytes: number): void {
    this.#bytes += bytes - (this.#arrived.get(sender) ?? 0)
    if (bytes === 0) {
      this.#arrived.delete(sender)
      return
    }
    this.#arrived.set(sender, bytes)
    if (this.#bytes > INCOMPLETE_BYTES_MAX) {
      this.#makeRoom()
    }
  }

  #makeRoom (): void {
    for (const oldest of this.#arrived.keys()) {
      this.set(oldest, 0)
      oldest.abort(new BusyError(`Incomplete messages take over ${INCOMPLETE_BYTES_MAX} bytes, and this is the oldest`))
      if (this.#bytes <= INCOMPLETE_BYTES_MAX) {
        return
      }
    }
  }
}
