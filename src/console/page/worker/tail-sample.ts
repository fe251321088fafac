/** number of blocks that the live tail shows: as many as fit on a large screen */
export const LIVE_ROWS_MAX = 30
/** number of blocks that each update adds to a sample */
const SAMPLED = 3

/**
 * Selects the blocks of a live tail. If every update would replace all rows, nobody could read them, and drawing them
 * would keep the page busy. Then each update adds only a few of the newest blocks.
 */
export class TailSample<Block extends { readonly height: number }> {
  #shown: readonly Block[] = []
  /** height of the newest block at the last update */
  #newest = -1
  /** number of consecutive updates in which all blocks were new */
  #replaced = 0

  /** true if blocks are left out between the shown ones. Then another update is needed, even if no block arrives */
  get isSample (): boolean {
    return this.#replaced > 1
  }

  /** Returns the blocks to show. @param newest - consecutive blocks, the newest last */
  next (newest: readonly Block[]): readonly Block[] {
    const [first, last] = [newest[0], newest.at(-1)]
    if (first != null && last != null) {
      this.#replaced = this.#newest >= 0 && first.height > this.#newest && newest.length >= LIVE_ROWS_MAX
        ? this.#replaced + 1
        : 0
      this.#newest = last.height
      this.#shown = this.isSample ? [...this.#shown, ...newest.slice(-SAMPLED)].slice(-LIVE_ROWS_MAX) : newest
    }

    return this.#shown
  }
}
