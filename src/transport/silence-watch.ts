/**
 * Detects connections on which nothing arrives. It replaces libp2p's time limits for a handshake and for a ping. Those
 * limits also close the connections of peers that are only slow, and all connections of a process that is slow itself.
 */
import { DeadlineError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'

/**
 * Interval between checks, in ms. Silence is measured by counting checks, so a long stall of this process counts as
 * only one interval.
 */
const CHECK_EVERY_MS = 500

export interface Watched {
  /** Returns the number of bytes that have arrived so far. */
  bytesRead(): number
  /** Returns how long the connection may currently be silent, in ms. */
  limitMs(): number
  onSilence(err: Error): void
}

export class SilenceWatch {
  readonly #clock: Clock
  readonly #watched = new Map<Watched, { bytesRead: number, silentMs: number }>()
  #stopChecks = (): void => {}

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Watches a connection until it is silent for too long, or the returned function is called. */
  add (watched: Watched): () => void {
    if (this.#watched.size === 0) {
      this.#stopChecks = this.#clock.every(CHECK_EVERY_MS, () => {
        this.#check()
      })
    }
    this.#watched.set(watched, { bytesRead: watched.bytesRead(), silentMs: 0 })

    return () => {
      this.#delete(watched)
    }
  }

  #delete (watched: Watched): void {
    if (this.#watched.delete(watched) && this.#watched.size === 0) {
      this.#stopChecks()
    }
  }

  #check (): void {
    for (const [watched, seen] of this.#watched) {
      const bytesRead = watched.bytesRead()
      seen.silentMs = bytesRead === seen.bytesRead ? seen.silentMs + CHECK_EVERY_MS : 0
      seen.bytesRead = bytesRead
      if (seen.silentMs >= watched.limitMs()) {
        this.#delete(watched)
        watched.onSilence(new DeadlineError(`nothing arrived for ${seen.silentMs} ms`))
      }
    }
  }
}
