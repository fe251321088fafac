import { BusyError } from '../../base/errors.js'

/** the maximum number of bytes that the messages which are still arriving may take, for all clients together */
export const INCOMPLETE_BYTES_MAX = 512 * 1024 * 1024

interface Sender {
  abort(err: Error): void
}

/**
 * Limits the memory of messages that are still arriving. A permission can only be checked for a complete message, and
 * anyone can create any number of peer ids, so the limit applies to all clients together. At the limit, the oldest
 * messages are aborted, because an honest client completes its message quickly.
 */
export class IncompleteMessages {
  /** the bytes that have arrived of each sender's current message, the oldest message first */
  readonly #arrived = new Map<Sender, number>()
  #bytes = 0

  /**
   * Records how many bytes of a sender's current message have arrived. Pass 0 once the message is complete, or the
   * sender's network stream has ended.
   */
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
