import type { Rates } from '../../../../access/quotas.js'
import type { StreamId } from '../../../../chain/index.js'

/**
 * Counts what the searches of one request examine against their caller's quota for reads: the entries of indexes, the
 * frames without a result, and the loads from the archive, also those of other nodes.
 *
 * A search never stops because of the quota, since a majority has to return the same page. The next request waits.
 */
export class SearchPayer {
  readonly peer: string
  examinedBytes = 0
  readonly #rates: Rates
  readonly #stream: StreamId
  #isAdmitted = false

  constructor (rates: Rates, peer: string, stream: StreamId) {
    this.#rates = rates
    this.peer = peer
    this.#stream = stream
  }

  /** Checks the quota, unless the request has already passed this check. @throws {QuotaError} */
  admit (nextBytes = 0): void {
    const over = this.#isAdmitted ? undefined : this.#rates.over(this.peer, 'read', this.#stream, { bytes: nextBytes })
    if (over != null) {
      throw over
    }
    this.#isAdmitted = true
  }

  examine (bytes: number): void {
    this.examinedBytes += bytes
    this.#count(bytes)
  }

  /** Counts the results of the request, as far as they exceed what it has examined. */
  receive (bytes: number): void {
    this.#count(Math.max(0, bytes - this.examinedBytes))
  }

  #count (bytes: number): void {
    this.#rates.count(this.peer, 'read', this.#stream, { bytes, blocks: 0 })
  }
}
