import type { Height } from '../../../chain/index.js'

/** Blocks that are at most this many heights apart are read together, because they are probably in the same frame. */
const GAP_BLOCKS_MAX = 16

/** Splits items with ascending heights into lists whose blocks are read with one request each. */
export function splitAtGaps<T extends { readonly height: Height }> (items: readonly T[]): T[][] {
  const lists: T[][] = []
  let list: T[] = []
  let lastHeight = -Infinity
  for (const item of items) {
    if (item.height - lastHeight > GAP_BLOCKS_MAX) {
      list = []
      lists.push(list)
    }
    list.push(item)
    lastHeight = item.height
  }

  return lists
}
