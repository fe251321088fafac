import type { Height } from '../../../chain/index.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'

/** A read of the group's source, which is used as long as it leads to the next leased blocks. */
export class SourceReader {
  readonly #batches: AsyncIterator<ReadBatch>
  readonly #until: Height
  /** height that it has reached */
  at: Height
  /** more data is available immediately */
  hasMore = false

  /** @param until - where it ends; `Infinity`: never */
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
      // let it receive the end, so that its network stream can be reused
      await this.#batches.next().catch(() => {/* all of it is here */})
    }
    await this.#batches.return?.()
  }
}
