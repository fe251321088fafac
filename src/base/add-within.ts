/** Adds an item to a set. If the set then has more than `most`, removes its oldest item and returns that. */
export function addWithin<T> (items: Set<T>, item: T, most: number): T | undefined {
  if (items.add(item).size <= most) {
    return undefined
  }
  const [oldest] = items
  items.delete(oldest!)

  return oldest
}
