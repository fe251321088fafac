/**
 * The public keys of the token issuer. They are downloaded regularly, and when a token suggests that they have changed.
 * The last keys stay valid for as long as downloads fail.
 */
import { createRemoteJWKSet } from 'jose'
import { BusyError } from '../../base/errors.js'
import type { JWTVerifyGetKey } from 'jose'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'

/** how often the keys are downloaded, in ms. A key that the issuer has withdrawn is accepted for at most this long */
export const RENEW_MS = 5 * 60_000
/**
 * The shortest time between two downloads that tokens cause, in ms. Each token with an unknown key would otherwise
 * cause a download.
 */
export const REFETCH_MS = 5_000

export class IssuerKeys {
  readonly #url: URL
  readonly #clock: Clock
  readonly #log: Pick<Logger, 'warn'>
  readonly #keys: ReturnType<typeof createRemoteJWKSet>
  #hasKeys = false
  /** set while downloads fail: when the first of them failed, by the monotonic clock, and why the last has failed */
  #failure: { readonly sinceMs: number, readonly reason: string } | undefined
  /** the last download that a token has caused, and when it began */
  #refetch: { readonly atMs: number, readonly done: Promise<void> } | undefined
  #stopRenewing = (): void => {}

  constructor (url: URL, clock: Clock, log: Pick<Logger, 'warn'>) {
    this.#url = url
    this.#clock = clock
    this.#log = log
    // With these durations, the library only downloads keys when `reload` is called.
    this.#keys = createRemoteJWKSet(url, { cacheMaxAge: Infinity, cooldownDuration: Infinity })
  }

  /** for how long downloads have been failing, in ms; 0 if the last download has succeeded */
  get failingMs (): number {
    return this.#failure == null ? 0 : this.#clock.nowMs() - this.#failure.sinceMs
  }

  start (): void {
    void this.#download()
    this.#stopRenewing = this.#clock.every(RENEW_MS, () => {
      void this.#download()
    })
  }

  stop (): void {
    this.#stopRenewing()
  }

  /** Returns the key for a token. @throws {BusyError} if this node has never got the keys */
  readonly keyOf: JWTVerifyGetKey = async (header, token) => {
    if (!this.#hasKeys) {
      await this.refetch()
    }
    if (!this.#hasKeys) {
      this.demandCurrent()
    }

    return await this.#keys(header, token)
  }

  /** Downloads the keys again, unless a token has just caused that. A failure leaves the keys as they are. */
  async refetch (): Promise<void> {
    const nowMs = this.#clock.nowMs()
    if (this.#refetch == null || nowMs - this.#refetch.atMs >= REFETCH_MS) {
      this.#refetch = { atMs: nowMs, done: this.#download() }
    }
    await this.#refetch.done
  }

  /** @throws {BusyError} if the last download has failed, so that the issuer may have keys that this node lacks */
  demandCurrent (): void {
    if (this.#failure != null) {
      throw new BusyError(`could not get the keys for tokens from ${this.#url.origin}: ${this.#failure.reason}`)
    }
  }

  async #download (): Promise<void> {
    try {
      await this.#keys.reload()
      this.#hasKeys = true
      this.#failure = undefined
    } catch (err) {
      const reason = (err as Error).message
      if (this.#failure == null) {
        const effect = this.#hasKeys ? 'The last keys stay valid' : 'No token is accepted until that succeeds'
        this.#log.warn('could not get the keys for tokens from %s: %s. %s', this.#url.origin, reason, effect)
      }
      this.#failure = { sinceMs: this.#failure?.sinceMs ?? this.#clock.nowMs(), reason }
    }
  }
}
