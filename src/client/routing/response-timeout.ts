import type { Clock } from '../../base/clock.js'

/** how long to wait for an answer, in ms, before asking other nodes for a new master */
const FIRST_PROBE_MS = 500
/**
 * interval between further checks for a new master, in ms. It is short because an election usually ends at about the
 * time of the first check, so the second check is likely to find the new master
 */
const PROBE_EVERY_MS = 250

export interface SilenceHandlers {
  /** returns true if other nodes know a new master */
  isReplaced(): Promise<boolean>
  /**
   * returns the time of the session's last answer to any request. Such an answer extends the wait, because blocks of
   * other writers may be ahead in the queue
   */
  heardMs(): number
  /** called when the session counts as silent, at most once for each call of `start` */
  onSilent(why: string): void
}

interface Patience {
  /** how long the session may give no answer at all, in ms */
  readonly limitMs: number
  readonly endsAt: number
}

/**
 * Detects an append session that owes an answer but is silent. The connection can't show that, since a stalled process
 * keeps its connections open. The silence is reported at the time limit, or earlier if other nodes know a new master.
 */
export class ResponseTimeout {
  readonly #clock: Clock
  #disarm: (() => void) | undefined
  /** incremented for each wait, so that the late result of an earlier wait's check is ignored */
  #count = 0
  #isProbing = false
  /** the check for a new master that became due while the previous check was still running */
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

  /**
   * Asks other nodes whether the master was replaced. If the previous check is still running, this check starts when
   * that one has ended. A check can take longer than the interval, because the stalled node is asked too.
   */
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
      // No node knows a new master: wait until the time limit.
    }).finally(() => {
      this.#isProbing = false
      this.#nextProbe?.()
    })
  }
}
