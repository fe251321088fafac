interface Waiter {
  /** undefined once it has left the list */
  call: (() => void) | undefined
  previous: Waiter | undefined
  next: Waiter | undefined
}

/**
 * Functions that wait for something, in the order of their arrival. It is a linked list, because most of them leave
 * again within a request, and a `Set` would hash each one and keep rebuilding its table.
 */
export class Waiters {
  #first: Waiter | undefined
  #last: Waiter | undefined
  #count = 0

  get count (): number {
    return this.#count
  }

  get isEmpty (): boolean {
    return this.#count === 0
  }

  /** Adds a function, also if it already waits. The returned function removes it, and may be called repeatedly. */
  add (call: () => void): () => void {
    const waiter: Waiter = { call, previous: this.#last, next: undefined }
    if (this.#last == null) {
      this.#first = waiter
    } else {
      this.#last.next = waiter
    }
    this.#last = waiter
    this.#count++

    return () => this.#remove(waiter)
  }

  /** Removes the oldest function, and calls it. */
  callFirst (): void {
    const waiter = this.#first
    if (waiter != null) {
      const call = waiter.call!
      this.#remove(waiter)
      call()
    }
  }

  /** Removes and calls all functions, except those that an earlier one of them removes. */
  callAll (): void {
    while (!this.isEmpty) {
      this.callFirst()
    }
  }

  #remove (waiter: Waiter): void {
    const { call, previous, next } = waiter
    if (call == null) {
      return
    }
    if (previous == null) {
      this.#first = next
    } else {
      previous.next = next
    }
    if (next == null) {
      this.#last = previous
    } else {
      next.previous = previous
    }
    waiter.call = undefined
    waiter.previous = undefined
    waiter.next = undefined
    this.#count--
  }
}
