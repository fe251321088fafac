/** A caller's place in the queues of some keys. */
export interface TakenTurn {
  /** resolves when all earlier turns for these keys have ended; undefined if there are none */
  readonly ready: Promise<unknown> | undefined
  /** Ends the turn. Call it only after `ready`. Further calls do nothing. */
  readonly end: () => void
}

/**
 * Lets callers use keys one after the other, in the order in which they have asked. A caller takes all its keys in one
 * step, so there is no deadlock. A key takes memory only while it is in use.
 */
export class Turns<K> {
  /** the end of the last turn for each key */
  readonly #last = new Map<K, Promise<void>>()

  get isEmpty (): boolean {
    return this.#last.size === 0
  }

  has (key: K): boolean {
    return this.#last.has(key)
  }

  /** Resolves when the turns that these keys have now have ended. It takes no turn. */
  async ended (keys: readonly K[]): Promise<void> {
    await Promise.all(new Set(keys.flatMap(key => this.#last.get(key) ?? [])))
  }

  /**
   * Awaits `prepare` in the key's turn, and then calls `begin`. The next turn doesn't wait for the result of `begin`.
   */
  async beginAfter<T> (key: K, prepare: () => Promise<void>, begin: () => Promise<T>): Promise<T> {
    const turn = this.take([key])
    let begun: Promise<T>
    try {
      await turn.ready
      await prepare()
      begun = begin()
    } finally {
      turn.end()
    }

    return await begun
  }

  take (keys: readonly K[]): TakenTurn {
    const { promise, resolve } = Promise.withResolvers<void>()
    const earlier = new Set<Promise<void>>()
    for (const key of keys) {
      const last = this.#last.get(key)
      if (last != null && last !== promise) {
        earlier.add(last)
      }
      this.#last.set(key, promise)
    }
    const end = (): void => {
      for (const key of keys) {
        if (this.#last.get(key) === promise) {
          this.#last.delete(key)
        }
      }
      resolve()
    }

    return { ready: earlier.size === 0 ? undefined : Promise.all(earlier), end }
  }
}
