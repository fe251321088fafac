/**
 * Lends memory for the converted batches of old records, and reuses it once their response is written. Allocating
 * memory for each response would cost more than the conversion: the system has to map it, and the garbage collector has
 * to free it.
 */
import { allocate } from '../../../chain/platform/native.js'
import type { Session } from '../session.js'

/**
 * The size of a slab, the unit in which memory is lent. It is enough for the Kafka batch that the largest frame is
 * converted to.
 */
const SLAB_BYTES = 1280 * 1024
/** the maximum number of slabs that a node keeps for reuse, and the maximum number that one response gives back */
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
   * Lends memory to the callback `write`, and returns the part of that memory that the callback has filled. The result
   * is valid until the response to the session's request is written.
   *
   * @param write - gets `bytesMax` bytes, but at most one slab, and returns how many of them it has filled
   */
  write (session: Session, bytesMax: number, write: (memory: Uint8Array) => number): Uint8Array {
    const borrowed = this.#borrowed.get(session) ?? this.#borrow(session)
    if (borrowed.rest.length < bytesMax) {
      borrowed.rest = this.#free.pop() ?? allocate(SLAB_BYTES)
      // A waiting request reads its partitions repeatedly, and takes more slabs each time. Slabs beyond the limit
      // aren't remembered, so that the garbage collector can free them.
      if (borrowed.slabs.length < SLABS_MAX) {
        borrowed.slabs.push(borrowed.rest)
      }
    }
    const { rest } = borrowed
    const length = write(rest.subarray(0, bytesMax))
    borrowed.rest = rest.subarray(length)

    return rest.subarray(0, length)
  }

  /**
   * Drops all slabs, so that erased data doesn't stay in memory. Slabs that are borrowed now won't be reused either.
   */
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
