/** Converts an iterator of batches to an iterator of the individual items in them. */

/** A group of items. */
interface Batch<T> {
  records(): Iterator<T, void, undefined>
}

/** An iterator of batches that may report that it was aborted. */
type BatchIterator<T> = AsyncIterator<Batch<T>> & { readonly state?: { readonly isAborted: boolean } }

const ENDLESS = { isAborted: false }

/**
 * An async generator for the items of batches, optimized for speed: while a batch lasts, `next()` resolves immediately.
 * A native async generator takes several microtasks for each item.
 */
export class BlockGenerator<T> implements AsyncGenerator<T, void, undefined> {
  readonly #batches: BatchIterator<T>
  readonly #source: { readonly isAborted: boolean }
  #blocks: Iterator<T, void, undefined> | undefined
  #done = false
  /** the last pending call, which waits for a batch or for an earlier call */
  #last: Promise<unknown> | undefined

  constructor (batches: BatchIterator<T>) {
    this.#batches = batches
    this.#source = batches.state ?? ENDLESS
  }

  // This method isn't `async`, because creating the promise by hand is faster, and it runs for each block.
  next (): Promise<IteratorResult<T, void>> {
    if (this.#last == null && this.#blocks != null && !this.#source.isAborted) {
      const next = this.#blocks.next()
      if (next.done !== true) {
        return Promise.resolve(next)
      }
      this.#blocks = undefined
    }

    return this.#inTurn(() => this.#advance())
  }

  async return (): Promise<IteratorResult<T, void>> {
    await this.#end()

    return { done: true, value: undefined }
  }

  async throw (err: unknown): Promise<IteratorResult<T, void>> {
    await this.#end()
    throw err
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.return()
  }

  [Symbol.asyncIterator] (): this {
    return this
  }

  async #advance (): Promise<IteratorResult<T, void>> {
    while (!this.#done) {
      const next = this.#source.isAborted ? undefined : this.#blocks?.next()
      if (next != null && next.done !== true) {
        return next
      }
      this.#blocks = undefined

      try {
        const batch = await this.#batches.next()
        this.#done = batch.done === true
        this.#blocks = batch.done === true ? undefined : batch.value.records()
      } catch (err) {
        this.#done = true // If the source throws, this generator ends too.
        throw err
      }
    }

    return { done: true, value: undefined }
  }

  /**
   * Ends the source. The source is notified immediately, without waiting for a pending `next()`, because that call may
   * wait until the source ends.
   */
  async #end (): Promise<void> {
    const ending = this.#done ? undefined : this.#batches.return?.()
    const end = async (): Promise<void> => {
      this.#done = true
      this.#blocks = undefined
      await ending
    }
    ending?.catch(() => {/* `end` throws the error */})
    await this.#inTurn(end)
  }

  /** Runs a call after all earlier ones. */
  async #inTurn<R> (call: () => Promise<R>): Promise<R> {
    const before = this.#last
    const mine = before == null ? call() : before.then(call, call)
    this.#last = mine
    try {
      return await mine
    } finally {
      if (this.#last === mine) {
        this.#last = undefined
      }
    }
  }
}
