import type { Height } from '../../../chain/index.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'

/**
 * One read of the group's source. A member keeps using the same read as long as the member's next leased blocks are
 * only a little beyond the height that the read has reached.
 */
export class SourceReader {
  readonly #batches: AsyncIterator<ReadBatch>
  readonly #until: Height
  /** the height that the read has reached */
  at: Height
  /** more data is available immediately */
  hasMore = false

  /** @param until - the height at which the read ends, or `Infinity` */
  constructor (batches: AsyncIterable<ReadBatch>, from: Height, until: Height) {
    this.#batches = batches[Symbol.asyncIterator]()
    this.#until = until
    this.at = from
  }

  /** Returns the next batch; undefined at the end. */
  async next (): Promise<ReadBatch | undefined> {
    const next = await this.#batches.next()
    if (next.done === true) {
      return undefined
    }
    const { to, commitEnd } = next.value
    this.at = to
    this.hasMore = this.#until === Infinity && to < commitEnd

    return next.value
  }

  async end (): Promise<void> {
    if (this.at >= this.#until) {
      // The read is allowed to receive its last message, because its libp2p stream can only be reused after that.
      await this.#batches.next().catch(() => {/* all blocks have arrived, so an error no longer matters */})
    }
    await this.#batches.return?.()
  }
}
