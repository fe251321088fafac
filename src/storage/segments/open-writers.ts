/** Limits how many open segments have file descriptors, so that a node can have more partitions than descriptors. */

export interface SuspendableWriter {
  /** Closes the file until its next use. Returns false, and does nothing, if the file is in use. */
  suspend(): boolean
}

export class OpenWriters {
  readonly #limit: number
  /** The least recently used writer comes first. */
  readonly #writers = new Set<SuspendableWriter>()

  /** @param limit - the most writers with an open file. It is exceeded while the least recently used ones are busy */
  constructor (limit = Infinity) {
    this.#limit = limit
  }

  /** Records that a writer uses its file, and suspends other writers if there are too many. */
  use (writer: SuspendableWriter): void {
    this.#writers.delete(writer)
    if (this.#writers.size >= this.#limit) {
      this.#suspendOldest()
    }
    this.#writers.add(writer)
  }

  /** Forgets a writer that is about to close its file permanently. */
  remove (writer: SuspendableWriter): void {
    this.#writers.delete(writer)
  }

  #suspendOldest (): void {
    for (const oldest of this.#writers) {
      this.#writers.delete(oldest)
      if (!oldest.suspend()) {
        this.#writers.add(oldest)
        return
      }
      if (this.#writers.size < this.#limit) {
        return
      }
    }
  }
}
