import type { Clock } from '../../base/clock.js'
import type { Height, Receipt } from '../../chain/index.js'

/** minimum interval between receipts for readers, in ms */
const CERTIFY_EVERY_MS = 1_000

export interface ReaderReceiptsOptions {
  readonly clock: Clock
  /** Returns the certificate of the segment's seal, which covers all its blocks, once it is committed. */
  certificate(): Receipt | undefined
  /** Asks the shards to sign a receipt that covers a height. */
  certify(height: Height): Promise<Receipt>
}

/** Shares an open segment's receipts among its readers, so that the shards sign once per second for all of them. */
export class ReaderReceipts {
  readonly #options: ReaderReceiptsOptions
  #latest: Receipt | undefined
  #requestedMs = -Infinity
  #certifying: Promise<void> | undefined

  constructor (options: ReaderReceiptsOptions) {
    this.#options = options
  }

  /** Returns a receipt that covers the block at a height. @throws what `certify` throws */
  async covering (height: Height): Promise<Receipt> {
    for (;;) {
      const certificate = this.#options.certificate()
      if (certificate != null) {
        return certificate
      }
      if (this.#latest != null && this.#latest.end > height) {
        return this.#latest
      }
      this.#certifying ??= this.#request(height).finally(() => {
        this.#certifying = undefined
      })
      await this.#certifying
    }
  }

  /** Keeps a receipt that a writer has asked for, because it serves readers as well. */
  offer (receipt: Receipt): void {
    if (receipt.end > (this.#latest?.end ?? 0)) {
      this.#latest = receipt
    }
  }

  async #request (height: Height): Promise<void> {
    const { clock } = this.#options
    await clock.delay(Math.max(0, this.#requestedMs + CERTIFY_EVERY_MS - clock.nowMs()))
    const requestedMs = clock.nowMs()
    this.#latest = await this.#options.certify(height)
    this.#requestedMs = requestedMs
  }
}
