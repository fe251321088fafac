/**
 * Runs low-priority jobs: one at a time, at a limited rate, one for each key, and with a limited queue. It is used for
 * the DHT, because each put or provide costs tens of milliseconds of CPU on several nodes, and a restarted node with
 * many segments would do nothing else.
 */
import { withTimeout } from '../base/deadline.js'
import { BusyError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'

export interface PacedQueueOptions {
  readonly clock: Clock
  /** returns the minimum time between the starts of two jobs */
  readonly intervalMs: () => number
  /** limit for one job, after which its signal aborts */
  readonly timeoutMs: number
  /** maximum number of waiting jobs; above it the oldest is dropped, and `onError` is called */
  readonly limit: number
  /** maximum number of attempts for a job */
  readonly attempts: number
  readonly onError: (err: unknown, key: string) => void
}

export type PacedJob = (signal: AbortSignal) => Promise<void>

interface Waiting {
  readonly job: PacedJob
  readonly attempt: number
}

export class PacedQueue {
  readonly #options: PacedQueueOptions
  readonly #waiting = new Map<string, Waiting>()
  #running: Promise<void> | undefined
  #stopping = new AbortController()
  #lastStartMs = Number.NEGATIVE_INFINITY
  #started = false

  constructor (options: PacedQueueOptions) {
    this.#options = options
  }

  /** number of waiting jobs */
  get size (): number {
    return this.#waiting.size
  }

  start (): void {
    this.#started = true
    this.#stopping = new AbortController()
    this.#wake()
  }

  /** Drops the waiting jobs and aborts the running one. */
  async stop (): Promise<void> {
    this.#started = false
    this.#waiting.clear()
    this.#stopping.abort()
    await this.#running
  }

  /** Adds a job; replaces a waiting one with the same key in its place. */
  add (key: string, job: PacedJob): void {
    this.#put(key, { job, attempt: 1 })
    this.#wake()
  }

  /** Drops a waiting job. */
  delete (key: string): void {
    this.#waiting.delete(key)
  }

  /** Resolves when no job is waiting or running. */
  async onIdle (): Promise<void> {
    while (this.#running != null) {
      await this.#running
    }
  }

  #put (key: string, waiting: Waiting): void {
    this.#waiting.set(key, waiting)
    if (this.#waiting.size > this.#options.limit) {
      const oldest = this.#waiting.keys().next().value as string
      this.#waiting.delete(oldest)
      this.#options.onError(new BusyError(`More than ${this.#options.limit} jobs wait: dropped the oldest`), oldest)
    }
  }

  #wake (): void {
    if (this.#started && this.#running == null && this.#waiting.size > 0) {
      this.#running = this.#run().finally(() => {
        this.#running = undefined
        this.#wake()
      })
    }
  }

  async #run (): Promise<void> {
    const { clock, intervalMs } = this.#options
    const { signal } = this.#stopping

    while (this.#waiting.size > 0) {
      await clock.delay(Math.max(0, this.#lastStartMs + intervalMs() - clock.nowMs()), signal)
      const next = this.#waiting.entries().next().value
      if (signal.aborted || next == null) {
        return
      }

      this.#waiting.delete(next[0])
      this.#lastStartMs = clock.nowMs()
      await this.#runOne(next[0], next[1], signal)
    }
  }

  async #runOne (key: string, { job, attempt }: Waiting, stopping: AbortSignal): Promise<void> {
    const { clock, timeoutMs, attempts, onError } = this.#options

    try {
      await withTimeout(clock, timeoutMs, stopping, job)
    } catch (err) {
      if (stopping.aborted) {
        return
      }
      onError(err, key)
      if (attempt < attempts && !this.#waiting.has(key)) {
        this.#put(key, { job, attempt: attempt + 1 })
      }
    }
  }
}
