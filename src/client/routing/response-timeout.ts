import type { Clock } from '../../base/clock.js'

/** how long to wait for an answer, in ms, before asking other nodes for a new master */
const FIRST_PROBE_MS = 500
/** interval of further questions, in ms: an election takes about as long as the first wait, or slightly longer */
const PROBE_EVERY_MS = 250

export interface SilenceHandlers {
  /** returns true if other nodes know a new master */
  isReplaced(): Promise<boolean>
  /** time of the session's last answer to any request: blocks of other writers may be ahead in the queue */
  heardMs(): number
  /** called at most once for each `start` */
  onSilent(why: string): void
}

interface Patience {
  /** limit without any answer, in ms */
  readonly limitMs: number
  readonly endsAt: number
}

/**
 * Detects a session that owes an answer but is silent, since a stalled process keeps its connections open. Reports the
 * silence at its limit, or earlier if other nodes know a new master.
 */
export class ResponseTimeout {
  readonly #clock: Clock
  #disarm: (() => void) | undefined
  /** distinguishes one wait from the next */
  #count = 0
  #isProbing = false
  /** the question that became due while another one was unanswered */
  #nextProbe: (() => void) | undefined

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Starts to wait for an answer, for up to `limitMs`. */
  start (limitMs: number, handlers: SilenceHandlers): void {
    this.stop()
    this.#wait(this.#count, FIRST_PROBE_MS, { limitMs, endsAt: this.#clock.nowMs() + limitMs }, handlers)
  }

  stop (): void {
    this.#disarm?.()
    this.#count++
  }

  #wait (count: number, pauseMs: number, { limitMs, endsAt: before }: Patience, handlers: SilenceHandlers): void {
    const nowMs = this.#clock.nowMs()
    const endsAt = before > nowMs ? before : Math.max(before, handlers.heardMs() + limitMs)
    if (endsAt <= nowMs) {
      this.stop()
      handlers.onSilent("didn't answer in time")
      return
    }

    this.#disarm = this.#clock.after(Math.min(pauseMs, endsAt - nowMs), () => {
      this.#wait(count, PROBE_EVERY_MS, { limitMs, endsAt }, handlers)
      this.#probe(count, handlers)
    })
  }

  /** Asks now, or after the unanswered question: one that a stalled node gets too takes longer than the interval. */
  #probe (count: number, handlers: SilenceHandlers): void {
    if (count !== this.#count) {
      return
    }
    this.#nextProbe = this.#isProbing ? () => this.#probe(count, handlers) : undefined
    if (this.#isProbing) {
      return
    }
    this.#isProbing = true
    handlers.isReplaced().then(isReplaced => {
      if (isReplaced && count === this.#count) {
        this.stop()
        handlers.onSilent("doesn't answer, and was replaced")
      }
    }, () => {
      // no node knows a new master: wait until the limit
    }).finally(() => {
      this.#isProbing = false
      this.#nextProbe?.()
    })
  }
}
