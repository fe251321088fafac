/** number of blocks that the live tail shows: as many as fit on a large screen */
export const LIVE_ROWS_MAX = 30
/** number of blocks that each update adds to a sample */
const SAMPLED = 3
/** number of updates with few new blocks that end a sample: a single one may be a pause of the writer */
const CALM_UPDATES = 3

/**
 * Selects the blocks of a live tail. If every update would replace all rows, users could not read them, and drawing
 * them would keep the page busy. Then each update adds only a few of the newest blocks.
 */
export class TailSample<Block extends { readonly height: number }> {
  #shown: readonly Block[] = []
  /** height of the newest block at the last update */
  #newest = -1
  /** 1 after an update in which all blocks were new, and more after several. Each other update reduces it by 1 */
  #pressure = 0

  /** true if blocks are left out between the shown ones. Then another update is needed, even if no block arrives */
  get isSample (): boolean {
    return this.#pressure > 1
  }

  /** Returns the blocks to show. @param newest - consecutive blocks, the newest last */
  next (newest: readonly Block[]): readonly Block[] {
    const added = newest.filter(({ height }) => height > this.#newest)
    const isAllNew = this.#newest >= 0 && added.length >= LIVE_ROWS_MAX
    if (isAllNew) {
      this.#pressure = this.#pressure === 0 ? 1 : 1 + CALM_UPDATES
    } else {
      this.#pressure = Math.max(0, this.#pressure - 1)
    }
    this.#newest = added.at(-1)?.height ?? this.#newest
    this.#shown = this.isSample ? [...this.#shown, ...added.slice(-SAMPLED)].slice(-LIVE_ROWS_MAX) : newest

    return this.#shown
  }
}
