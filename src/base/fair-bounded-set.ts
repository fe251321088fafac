/**
 * A bounded set. When it is full, it evicts the oldest item of the largest group. If no group is larger than the
 * newcomer's, that is an item of the newcomer's own group, or, with `newest`, of the oldest group.
 */
export class FairBoundedSet<T> {
  readonly #most: number
  readonly #newestFirst: boolean
  readonly #groups = new Map<string, Set<T>>()
  readonly #groupOf = new Map<T, string>()

  constructor (most: number, first: 'newest' | 'oldest') {
    this.#most = most
    this.#newestFirst = first === 'newest'
  }

  get size (): number {
    return this.#groupOf.size
  }

  /** Returns the size of a group. */
  sizeOf (group: string): number {
    return this.#groups.get(group)?.size ?? 0
  }

  groupOf (member: T): string | undefined {
    return this.#groupOf.get(member)
  }

  [Symbol.iterator] (): IterableIterator<T> {
    return this.#groupOf.keys()
  }

  /** Adds an item. Returns the evicted one, which is already removed and may be the newcomer. */
  add (member: T, group: string): T | undefined {
    this.#groupOf.set(member, group)
    const own = this.#groups.get(group) ?? new Set()
    this.#groups.set(group, own.add(member))
    if (this.#groupOf.size <= this.#most) {
      return undefined
    }

    const groups = [...this.#groups.values()]
    const largest = groups.reduce(
      (most, others) => others.size > most.size ? others : most,
      this.#newestFirst ? groups[0]! : own
    )
    const [oldest] = largest
    this.delete(oldest as T)

    return oldest
  }

  delete (member: T): void {
    const group = this.#groupOf.get(member)
    if (group == null) {
      return
    }
    this.#groupOf.delete(member)
    const others = this.#groups.get(group)!
    others.delete(member)
    if (others.size === 0) {
      this.#groups.delete(group)
    }
  }
}
