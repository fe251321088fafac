/**
 * Tells a node whether it has more work than CPU time, by measuring how late its timers fire. The node has no other
 * measure of CPU load. The admission of requests, background work and status reports all use it.
 */
import type { Clock } from './clock.js'

/**
 * pause between two samples while the node has work, in ms. It is shorter than the period of a container's CPU limit,
 * so that the samples notice when the container is throttled
 */
const BUSY_SAMPLE_MS = 20
const IDLE_SAMPLE_MS = 450
/** the weight of a new sample in the moving average of the timers' delay */
const WEIGHT = 1 / 8
/** longest delay that one sample contributes to the average, in ms, so that a single stall isn't taken for overload */
const SAMPLE_MS_MAX = 120
/** the node counts as busy while the average delay of its timers is at least this long, in ms */
const BUSY_MS = 2
/** the node counts as late while the average delay of its timers is at least this long, in ms */
const LATE_MS = 20
/** the node counts as starved while the average delay of its timers is at least this long, in ms */
const STARVED_MS = 60
/** how long the node still counts as overloaded after it was last late, in ms */
const CALM_MS = 1_000
/** how long overload must last before it is reported to operators, in ms. A short burst is no reason for them to act */
const REPORTED_AFTER_MS = 3_000

export class Pressure {
  readonly name = 'pressure'
  /** the recent average of the event loop's delay, in ms */
  delayMs = 0
  readonly #clock: Clock
  readonly #listeners = new Set<() => void>()
  #disarm: (() => void) | undefined
  #samplesOften = false
  #dueMs = 0
  #beganMs = 0
  #lateAtMs = -Infinity

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** true while the node has no CPU time to spare, so that it should do its work in fewer, larger steps */
  get isBusy (): boolean {
    return this.delayMs >= BUSY_MS
  }

  /** true while the node's timers fire late, by at least `LATE_MS` on average */
  get isLate (): boolean {
    return this.delayMs >= LATE_MS
  }

  /** true while the node gets so little CPU time that a single turn of its event loop can take many seconds */
  get isStarved (): boolean {
    return this.delayMs >= STARVED_MS
  }

  /** true if `isLate` was true at any time within the last second */
  get isOverloaded (): boolean {
    return this.isLate || this.#clock.nowMs() - this.#lateAtMs < CALM_MS
  }

  /**
   * how long the node has been overloaded, in whole ms; undefined unless the overload has lasted for several seconds
   */
  get overloadedMs (): number | undefined {
    const ms = Math.floor(this.#clock.nowMs() - this.#beganMs)

    return this.isOverloaded && ms >= REPORTED_AFTER_MS ? ms : undefined
  }

  start (): void {
    this.#arm(IDLE_SAMPLE_MS)
  }

  stop (): void {
    this.#disarm?.()
    this.#disarm = undefined
  }

  /** Calls the listener after each measurement of the timers' delay, until the returned function is called. */
  onSample (listener: () => void): () => void {
    this.#listeners.add(listener)

    return () => this.#listeners.delete(listener)
  }

  /** Call this when much work is coming, so that the timers' delay is measured again soon. */
  expectWork (): void {
    if (!this.#samplesOften && this.#disarm != null) {
      this.#disarm()
      this.#arm(BUSY_SAMPLE_MS)
    }
  }

  #arm (ms: number): void {
    this.#samplesOften = ms === BUSY_SAMPLE_MS
    this.#dueMs = this.#clock.nowMs() + ms
    this.#disarm = this.#clock.after(ms, () => {
      this.#sample()
    })
  }

  #sample (): void {
    const nowMs = this.#clock.nowMs()
    if (!this.isOverloaded) {
      this.#beganMs = nowMs
    }
    this.delayMs += WEIGHT * (Math.min(SAMPLE_MS_MAX, Math.max(0, nowMs - this.#dueMs)) - this.delayMs)
    if (this.isLate) {
      this.#lateAtMs = nowMs
    }
    this.#arm(this.isOverloaded || this.delayMs >= LATE_MS * WEIGHT ? BUSY_SAMPLE_MS : IDLE_SAMPLE_MS)
    this.#listeners.forEach(listener => {
      listener()
    })
  }
}
