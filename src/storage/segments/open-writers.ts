/** Limits how many open segments have file descriptors, so that a node can have more partitions than descriptors. */

export interface SuspendableWriter {
  /** Begins to close the file until its next use. The writer calls `remove` once the file is closed. */
  suspend(): void
}

export class OpenWriters {
  readonly #limit: number
  /** all writers whose files are open, including those of the next two sets */
  readonly #open = new Set<SuspendableWriter>()
  /** The writer that has been idle for the longest time comes first. */
  readonly #idle = new Set<SuspendableWriter>()
  readonly #closing = new Set<SuspendableWriter>()
  readonly #waiting = new Map<SuspendableWriter, () => void>()

  /** @param limit - the most writers with an open file */
  constructor (limit = Infinity) {
    this.#limit = limit
  }

  /** Counts a new, idle writer. Its file is open already, so it may exceed the limit until another one is closed. */
  add (writer: SuspendableWriter): void {
    this.#open.add(writer)
    this.markIdle(writer)
  }

  /** Resolves when a suspended writer may open its file again. It counts as busy then. */
  async admit (writer: SuspendableWriter): Promise<void> {
    await new Promise<void>(resolve => {
      this.#waiting.set(writer, resolve)
      this.#balance()
    })
  }

  markBusy (writer: SuspendableWriter): void {
    this.#idle.delete(writer)
  }

  /** Allows a writer to be suspended, which may happen during this call. */
  markIdle (writer: SuspendableWriter): void {
    this.#idle.add(writer)
    this.#balance()
  }

  /** Records that a writer has closed its file. */
  remove (writer: SuspendableWriter): void {
    this.#open.delete(writer)
    this.#closing.delete(writer)
    this.#balance()
  }

  #balance (): void {
    while (this.#waiting.size > 0 && this.#open.size < this.#limit) {
      const [writer, resolve] = this.#waiting.entries().next().value!
      this.#waiting.delete(writer)
      this.#open.add(writer)
      resolve()
    }
    while (this.#idle.size > 0 && this.#open.size - this.#closing.size + this.#waiting.size > this.#limit) {
      const writer = this.#idle.values().next().value!
      this.#idle.delete(writer)
      this.#closing.add(writer)
      writer.suspend()
    }
  }
}
