/**
 * Finds the first index below `count` for which `test` holds, by a binary search. Returns `count` if there is none.
 * Once `test` holds for an index, it must hold for all later indexes too.
 */
export function firstIndex (count: number, test: (index: number) => boolean): number {
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >>> 1
    if (test(middle)) {
      high = middle
    } else {
      low = middle + 1
    }
  }

  return low
}

/** Like `firstIndex`, for the items of a list. Returns the list's length if `test` holds for none. */
export function firstIndexIn<T> (list: readonly T[], test: (item: T) => boolean): number {
  return firstIndex(list.length, index => test(list[index]!))
}
