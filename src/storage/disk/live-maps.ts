/** Tracks which memory maps can still be accessed. A map lives until the garbage collector has freed its last view. */
export class LiveMaps {
  /** by path; weak, because a reference would keep the map */
  readonly #maps = new Map<string, Set<WeakRef<object>>>()
  readonly #freed = new FinalizationRegistry<{ path: string, map: WeakRef<object> }>(({ path, map }) => {
    const maps = this.#maps.get(path)
    if (maps?.delete(map) === true && maps.size === 0) {
      this.#maps.delete(path)
    }
  })

  add (path: string, { buffer }: Buffer): void {
    const map = new WeakRef(buffer)
    this.#maps.set(path, (this.#maps.get(path) ?? new Set<WeakRef<object>>()).add(map))
    this.#freed.register(buffer, { path, map })
  }

  /** Returns a function that tells whether any of the maps that this path has now is still alive. */
  watch (path: string): () => boolean {
    const maps = [...this.#maps.get(path) ?? []]

    return () => maps.some(map => map.deref() != null)
  }
}
