import { Backoffs } from '../../base/backoff.js'
import { Job } from './job.js'
import type { BackoffOptions } from '../../base/backoff.js'
import type { Logger } from '../../base/log.js'
import type { JobOptions } from './job.js'

export interface KeyedJobSchedule {
  /** interval between two calls of `due`, in ms */
  readonly everyMs: number
  /** the maximum number of keys that are worked on concurrently @default Infinity */
  readonly concurrency?: number
  /** how long a key pauses after its work has failed or is unfinished @default until the next call of `due` */
  readonly retry?: BackoffOptions
  /**
   * true if keys begin in the order in which `due` returns them. Otherwise they take turns, so that no key keeps the
   * others waiting
   */
  readonly isPrioritized?: boolean
}

/**
 * The result of one key's work. After `more`, the job immediately looks for due keys again. After `unfinished`, the key
 * pauses as after a failure, but nothing is logged.
 */
export type WorkOutcome = 'done' | 'more' | 'unfinished'

/**
 * A job with separate work for each of many keys, such as streams. It works on a limited number of keys concurrently,
 * and never twice on the same key at the same time. A key whose work fails is logged, and pauses without delaying the
 * others.
 */
export abstract class KeyedJob<K> extends Job {
  /** the pauses of failed keys. A subclass resets a key's pause if it has a reason to expect success now */
  protected readonly pauses: Backoffs<K>
  readonly #schedule: KeyedJobSchedule
  readonly #log: Logger
  readonly #active = new Set<K>()
  /** the keys that the last call of `due` has returned and whose work hasn't begun, the next one first */
  #waiting = new Set<K>()

  constructor (name: string, schedule: KeyedJobSchedule, options: JobOptions) {
    super(name, schedule.everyMs, options)
    this.pauses = new Backoffs(options.clock, schedule.retry ?? { maxMs: 0 })
    this.#schedule = schedule
    this.#log = options.log
  }

  /** the keys in progress */
  protected get active (): ReadonlySet<K> {
    return this.#active
  }

  /**
   * Returns the keys that need work. The result may include keys that are in progress or pausing, which are then
   * skipped.
   */
  protected abstract due (): Iterable<K> | Promise<Iterable<K>>

  /** Does a key's work. The last call of `due` has returned the key, but the key may no longer need work. */
  protected abstract work (key: K, signal: AbortSignal): Promise<WorkOutcome>

  /** Describes a key's work for the log line "could not …, will retry". */
  protected abstract describe (key: K): string

  /**
   * Returns the longest pause before a key is tried again, in ms.
   * @param err - undefined if the work is only unfinished
   */
  protected pauseMaxMs? (err: unknown, key: K): number | undefined

  protected run (): void | Promise<void> {
    const due = this.due()

    return due instanceof Promise ? due.then(keys => this.#enqueue(keys)) : this.#enqueue(due)
  }

  #enqueue (keys: Iterable<K>): void {
    this.pauses.forgetOld()
    const due = new Set([...keys].filter(key => !this.#active.has(key) && this.pauses.isDue(key)))
    this.#waiting = this.#schedule.isPrioritized === true
      ? due
      : new Set([...[...this.#waiting].filter(key => due.has(key)), ...due])
    this.#begin()
  }

  #begin (): void {
    const { concurrency = Infinity } = this.#schedule
    while (this.#waiting.size > 0 && this.#active.size < concurrency && !this.signal.aborted) {
      const key = this.#waiting.values().next().value as K
      this.#waiting.delete(key)
      this.#active.add(key)
      this.beside(this.#attempt(key))
    }
  }

  async #attempt (key: K): Promise<void> {
    if (this.mustWait) {
      await this.giveWay()
    }
    let failure: unknown
    const outcome = await this.work(key, this.signal).catch((err: unknown) => {
      failure = err
      if (!this.signal.aborted) {
        this.#log('could not %s, will retry: %e', this.describe(key), err)
      }
      return 'unfinished'
    })
    this.#active.delete(key)
    if (outcome === 'unfinished') {
      this.pauses.fail(key, this.pauseMaxMs?.(failure, key))
    } else {
      this.pauses.reset(key)
    }
    if (outcome === 'more') {
      super.wake()
    }
    this.#begin()
  }
}
