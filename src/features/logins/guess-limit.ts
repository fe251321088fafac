/**
 * Slows down the guessing of passwords, for each user name and client address.
 *
 * Wrong passwords are answered one per second. That slows down a client that waits for its answers, such as an old
 * instance of a service, and doesn't delay the right password. A guesser needn't wait for answers, so the checks
 * themselves are limited too. Only that limit can delay the right password.
 */
import { userId } from '../../access/users.js'
import { addressGroupOf } from '../../base/address-group.js'
import { RateLimiter } from '../../base/rate-limiter.js'
import type { Clock } from '../../base/clock.js'
import type { LoginClient } from './identity.js'

/** the shortest time that a login with a wrong password takes, and the time between two such answers, in ms */
export const WRONG_PASSWORD_MS = 1_000
/** the longest time that the answer to a wrong password waits, in ms. Clients have given up by then */
const ANSWER_MS_MAX = 30_000
/** how many wrong passwords are checked without a wait: enough for the instances of a service that all restart */
export const GUESSES_BURST = 128
/** how many wrong passwords are checked per second after that */
export const GUESSES_PER_SECOND = 5
/** how many pairs of a name and an address are remembered. A guesser has to try that many others to be forgotten */
const KEYS_MAX = 65_536

export class GuessLimit {
  readonly #clock: Clock
  readonly #checks: RateLimiter
  readonly #answers: RateLimiter
  /** the check that was queued last, by user name and client address. The next check waits for it */
  readonly #last = new Map<string, Promise<unknown>>()

  constructor (clock: Clock) {
    this.#clock = clock
    this.#checks = new RateLimiter({ clock, perSecond: GUESSES_PER_SECOND, most: GUESSES_BURST - 1, keysMax: KEYS_MAX })
    this.#answers = new RateLimiter({ clock, perSecond: 1000 / WRONG_PASSWORD_MS, most: 0, keysMax: KEYS_MAX })
  }

  /**
   * Checks a password when the limit allows it, and delays the result if the password is wrong.
   *
   * @param check - returns undefined if the password is wrong
   */
  async attempt<T> (
    name: string,
    { host, leaving }: LoginClient,
    check: () => Promise<T | undefined>
  ): Promise<T | undefined> {
    const key = `${userId(name)} ${addressGroupOf(host)}`
    const matched = await this.#inOrder(key, async () => await this.#check(key, leaving, check))
    if (matched == null) {
      await this.#delayAnswer(key, leaving)
    }

    return matched
  }

  /** Runs the checks of a key one after the other, so that concurrent ones can't exceed the limit together. */
  async #inOrder<T> (key: string, work: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(work)
    const ended = result.catch(() => {/* the caller gets the error */})
    this.#last.set(key, ended)
    try {
      return await result
    } finally {
      if (this.#last.get(key) === ended) {
        this.#last.delete(key)
      }
    }
  }

  async #check<T> (key: string, leaving: AbortSignal, check: () => Promise<T | undefined>): Promise<T | undefined> {
    const waitMs = this.#checks.backInMs(key)
    if (waitMs > 0) {
      await this.#pause(waitMs, leaving)
      if (leaving.aborted) {
        return undefined // The client has given up, so its password isn't checked, and doesn't delay the next one.
      }
    }
    const matched = await check()
    if (matched == null) {
      this.#checks.use(key)
    }

    return matched
  }

  async #delayAnswer (key: string, leaving: AbortSignal): Promise<void> {
    const aheadMs = this.#answers.backInMs(key)
    if (aheadMs + WRONG_PASSWORD_MS <= ANSWER_MS_MAX) {
      this.#answers.use(key)
    }
    await this.#clock.delay(WRONG_PASSWORD_MS)
    if (aheadMs > 0) {
      await this.#pause(aheadMs, leaving)
    }
  }

  /** Waits for `ms`, or until the client leaves. */
  async #pause (ms: number, leaving: AbortSignal): Promise<void> {
    await this.#clock.delay(ms, leaving).catch(() => {/* the client has left */})
  }
}
