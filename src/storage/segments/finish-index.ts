/** Completes the index of a sealed segment: sorts its blocks by their hashes, and adds a checksum. */
import { createHash } from 'node:crypto'
import { dataViewOf, PREFIX_WORDS } from '../../chain/index.js'
import { orderByHash } from './hash-order.js'
import { inSteps } from './in-steps.js'
import type { Clock } from '../../base/clock.js'

/** Hashing this many bytes takes about as long as one block takes in a pass of the sort. */
const BYTES_PER_ITEM = 32

/** The offsets in an index file. */
export interface IndexPlaces {
  /** of the ordinals of all blocks, in the order of their hashes */
  readonly order: number
  /** of their prefixes, in the same order */
  readonly prefixes: number
  /** of the SHA-256 of the whole file, which is computed with zeros in its own place */
  readonly checksum: number
}

/**
 * Writes the sorted columns and the checksum into an index file's bytes. Other work runs meanwhile, and must change
 * neither array.
 *
 * @param prefixes - two words per block, by ordinal
 */
export async function finishIndex (
  prefixes: Uint32Array,
  bytes: Uint8Array,
  places: IndexPlaces,
  clock: Pick<Clock, 'defer'>
): Promise<void> {
  const view = dataViewOf(bytes)
  const order = await orderByHash(prefixes, clock)
  await inSteps(order.length, clock, (from, to) => {
    for (let at = from; at < to; at++) {
      const ordinal = order[at] as number
      view.setUint32(places.order + at * 4, ordinal, true)
      view.setUint32(places.prefixes + at * 8, prefixes[ordinal * PREFIX_WORDS] as number)
      view.setUint32(places.prefixes + at * 8 + 4, prefixes[ordinal * PREFIX_WORDS + 1] as number)
    }
  })

  const checksum = createHash('sha256')
  await inSteps(Math.ceil(bytes.length / BYTES_PER_ITEM), clock, (from, to) => {
    checksum.update(bytes.subarray(from * BYTES_PER_ITEM, to * BYTES_PER_ITEM))
  })
  bytes.set(checksum.digest(), places.checksum)
}
