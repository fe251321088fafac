/**
 * Keeps the partitions of a consumer from starving. Only the first batch of a response may exceed the consumer's
 * limits, and many clients list their partitions in the same order every time. So a partition that had records, but got
 * none into a response, is read first for the connection's next response.
 */
import type { StreamId } from '../../../chain/index.js'
import type { Found } from './response-filler.js'
import type { Served } from './served-partitions.js'

interface Asked {
  /** the partition, or the error code for the client */
  readonly served: Served | number
  readonly found: Found | undefined
}

export class ServingOrder {
  /** by the signal of each connection: the partitions that were left out, numbered from the one that waits longest */
  readonly #leftOut = new WeakMap<AbortSignal, ReadonlyMap<StreamId, number>>()

  /** Returns the partitions of a request in the order in which they should be read. */
  sorted<T extends Asked> (connection: AbortSignal, partitions: readonly T[]): readonly T[] {
    const leftOut = this.#leftOut.get(connection)
    if (leftOut == null) {
      return partitions
    }
    const rankOf = ({ served }: T): number =>
      typeof served === 'number' ? leftOut.size : leftOut.get(served.stream) ?? leftOut.size

    return partitions.toSorted((a, b) => rankOf(a) - rankOf(b))
  }

  /** Remembers which partitions a response leaves out. @param partitions - in the order in which they were read */
  answered (connection: AbortSignal, partitions: readonly Asked[]): void {
    const leftOut = new Map<StreamId, number>()
    for (const { served, found } of partitions) {
      if (typeof served !== 'number' && found?.isFull === true && found.bytes === 0) {
        leftOut.set(served.stream, leftOut.size)
      }
    }
    if (leftOut.size === 0) {
      this.#leftOut.delete(connection)
    } else {
      this.#leftOut.set(connection, leftOut)
    }
  }
}
