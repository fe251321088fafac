import type { Clock } from '../../base/clock.js'
import type { Height } from '../../chain/index.js'

/** New frames wait for the commit of the previous ones, but only until this long after those were sent, in ms. */
const HOLD_MS = 5
/** Above this size, the waiting frames are worth messages and syncs of their own. */
const HELD_BYTES_MAX = 64 * 1024

/** The log of a master. */
interface PacedLog {
  readonly end: Height
  readonly commitEnd: Height
  readonly store: { readonly usedBytes: number }
}

/**
 * Lets a master's small frames wait while earlier ones are uncommitted, so that the frames of different writers share
 * their messages and syncs. This is Nagle's algorithm with a time limit.
 */
export class FramePacer {
  readonly #log: PacedLog
  readonly #clock: Clock
  readonly #onDue: () => void
  /** the log's end and size when frames were last sent, and that time */
  #sent = { end: 0, bytes: 0, atMs: 0 }
  #cancelTimer: (() => void) | undefined

  /** @param onDue - is called when the frames have waited long enough */
  constructor (log: PacedLog, clock: Clock, onDue: () => void) {
    this.#log = log
    this.#clock = clock
    this.#onDue = onDue
  }

  get isHolding (): boolean {
    return this.#cancelTimer != null
  }

  /** Returns true if the new frames should wait, or continue to wait. */
  hold (): boolean {
    const { end, commitEnd, store } = this.#log
    const sent = this.#sent
    if (commitEnd >= sent.end || end === sent.end || store.usedBytes - sent.bytes > HELD_BYTES_MAX) {
      return false
    }
    const leftMs = sent.atMs + HOLD_MS - this.#clock.nowMs()
    if (leftMs <= 0) {
      return false
    }
    this.#cancelTimer ??= this.#clock.after(Math.ceil(leftMs), this.#onDue)

    return true
  }

  /** Records that all frames are being sent. */
  release (): void {
    const { end, store } = this.#log
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    if (end !== this.#sent.end) {
      this.#sent = { end, bytes: store.usedBytes, atMs: this.#clock.nowMs() }
    }
  }
}
