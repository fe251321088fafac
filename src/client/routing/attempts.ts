import { Backoff } from '../../base/backoff.js'
import { BusyError, CatenaryError, QuotaError, StreamNotFoundError } from '../../base/errors.js'
import type { ResolvedClientOptions } from '../options.js'

/** longest pause before a retry that a node can request, in ms */
const RETRY_AFTER_MS_MAX = 5_000
/**
 * How many redirects are followed without a pause. Later redirects wait, so that two nodes that name each other as
 * master get time to agree.
 */
const REDIRECTS_AT_ONCE = 3

/**
 * Returns true if the same call may succeed on another node, or a little later. Transport failures always count as
 * retryable. An exceeded quota doesn't, unless it refills over time.
 */
export function isRetryable (err: unknown): boolean {
  return err instanceof CatenaryError ? err.retryable && !(err instanceof QuotaError && err.retryAfterMs === 0) : true
}

/**
 * Like `isRetryable`, for a stream that is known to exist. A `StreamNotFoundError` is then retryable too, because the
 * node that has returned it was offline or has just started.
 */
export function isRetryableForKnownStream (err: unknown): boolean {
  return isRetryable(err) || err instanceof StreamNotFoundError
}

/**
 * Returns the shortest pause before a retry that the nodes request, in ms, given each node's last error. It returns 0
 * unless all nodes request a pause.
 */
export function retryAfterOf (errors: Iterable<unknown>): number {
  const each = [...errors].map(err =>
    err instanceof BusyError || err instanceof QuotaError ? Math.max(0, err.retryAfterMs) : 0
  )

  return each.length === 0 ? 0 : Math.min(RETRY_AFTER_MS_MAX, ...each)
}

/** Runs the attempts of one call. It pauses between them, and remembers each node's error. */
export class Attempts {
  /** the last error of each node since the last success, by peer id */
  readonly failures = new Map<string, unknown>()
  /** the most recent error of any node */
  lastError: unknown
  readonly #clock: ResolvedClientOptions['clock']
  readonly #backoff: Backoff
  /** errors since the last pause */
  #recent: unknown[] = []
  #redirects = 0
  #isRedirected = false

  constructor ({ clock, backoff }: Pick<ResolvedClientOptions, 'clock' | 'backoff'>) {
    this.#clock = clock
    this.#backoff = new Backoff(backoff)
  }

  /**
   * Repeats `attempt` until it succeeds.
   *
   * @param signal - aborts pauses and further attempts
   * @param check - gets each error, and throws if no further attempt should be made
   */
  async run<T> (signal: AbortSignal, attempt: () => Promise<T>, check: (err: unknown) => void): Promise<T> {
    while (true) {
      signal.throwIfAborted()
      try {
        return await attempt()
      } catch (err) {
        signal.throwIfAborted()
        if (this.#recent.length === 0) {
          this.#recent.push(err)
        }
        check(err)
        await this.pause(signal)
      }
    }
  }

  /** Records a node's error. */
  failed (peerId: string, err: unknown): void {
    this.failures.set(peerId, err)
    this.lastError = err
    this.#recent.push(err)
  }

  /**
   * Records that a node has redirected the request to another node. The next attempt follows without a pause, unless
   * there were too many redirects.
   */
  redirected (): void {
    this.#isRedirected = ++this.#redirects <= REDIRECTS_AT_ONCE
  }

  /** Records a success: forgets the errors, and resets the pauses between attempts to their shortest length. */
  succeeded (): void {
    this.failures.clear()
    this.lastError = undefined
    this.#recent.length = 0
    this.#redirects = 0
    this.#backoff.reset()
  }

  /**
   * the shortest wait before a retry that a node has requested, in ms, among the errors since the last `pause`. It is 0
   * unless all of these errors request a wait
   */
  get retryAfterMs (): number {
    return retryAfterOf(this.#recent)
  }

  /** Waits until the next attempt is due. */
  async pause (signal: AbortSignal): Promise<void> {
    const { retryAfterMs } = this
    this.#recent = []
    if (this.#isRedirected) {
      this.#isRedirected = false
      return
    }
    await this.#backoff.wait(this.#clock, signal, retryAfterMs)
  }
}
