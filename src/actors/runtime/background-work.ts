import { retry } from '../../base/retry.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'

const RETRY = { firstMs: 500, maxMs: 30_000 }

export interface BackgroundWorkOptions {
  readonly clock: Clock
  readonly log: Logger
  /** ends retries */
  readonly signal: AbortSignal
}

/** Tracks work that no caller awaits: logs its failures, and lets its owner wait until all of it has ended. */
export class BackgroundWork {
  readonly #options: BackgroundWorkOptions
  readonly #work = new Set<Promise<void>>()

  constructor (options: BackgroundWorkOptions) {
    this.#options = options
  }

  add (work: Promise<void>): void {
    const tracked = work
      .catch((err: unknown) => {
        this.#options.log.error('background task failed: %e', err)
      })
      .finally(() => {
        this.#work.delete(tracked)
      })
    this.#work.add(tracked)
  }

  /** Adds work. If it fails, calls `again` after a pause, and after growing pauses as long as that fails. */
  addOrAgain (work: Promise<void>, again: () => Promise<void>): void {
    const { clock, log, signal } = this.#options
    const attempt = async (number: number): Promise<void> => {
      if (number === 1) {
        await work
      } else {
        await again()
      }
    }
    this.add(
      retry(attempt, {
        ...RETRY,
        clock,
        signal,
        onFailure: err => log.error('background task failed, will retry: %e', err)
      }).catch(() => {/* only the signal ends it */})
    )
  }

  /** Resolves once all work that was added before the call has ended. */
  async settled (): Promise<void> {
    await Promise.all(this.#work)
  }
}
