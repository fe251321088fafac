/**
 * Memory for the batches of history, which is used again once their response is written. New memory for each would
 * cost more than converting them: the system has to map it, and the garbage collector to free it.
 */
import { allocate } from '../../../chain/native.js'
import type { Session } from '../session.js'

/** enough for the batch of the largest frame */
const SLAB_BYTES = 1280 * 1024
/** limits the slabs that a node keeps, and those that one response borrows */
const SLABS_MAX = 16

interface Borrowed {
  readonly slabs: Uint8Array[]
  /** what is left of the last slab */
  rest: Uint8Array
}

export class ResponseMemory {
  #free: Uint8Array[] = []
  readonly #borrowed = new WeakMap<Session, Borrowed>()

  /**
   * Calls `write` with `bytesMax` bytes, or with a slab if that is less, and returns as many as `write` has returned.
   * They are valid until the response to the session's request is written.
   */
  write (session: Session, bytesMax: number, write: (memory: Uint8Array) => number): Uint8Array {
    const borrowed = this.#borrowed.get(session) ?? this.#borrow(session)
    if (borrowed.rest.length < bytesMax) {
      borrowed.rest = this.#free.pop() ?? allocate(SLAB_BYTES)
      // a request that waits reads its partitions again and again
      if (borrowed.slabs.length < SLABS_MAX) {
        borrowed.slabs.push(borrowed.rest)
      }
    }
    const { rest } = borrowed
    const length = write(rest.subarray(0, bytesMax))
    borrowed.rest = rest.subarray(length)

    return rest.subarray(0, length)
  }

  /** Drops all memory, including what is borrowed now, so that erased data doesn't stay in it. */
  clear (): void {
    this.#free = []
  }

  #borrow (session: Session): Borrowed {
    const free = this.#free
    const borrowed: Borrowed = { slabs: [], rest: new Uint8Array(0) }
    this.#borrowed.set(session, borrowed)
    session.connection.afterResponse(() => {
      free.push(...borrowed.slabs.slice(0, SLABS_MAX - free.length))
    })

    return borrowed
  }
}
