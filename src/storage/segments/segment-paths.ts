/** The names of a segment's files in a data directory. */
import { toString as bytesToString } from 'uint8arrays/to-string'
import { idToHash } from '../../chain/index.js'
import type { SegmentId } from '../../chain/index.js'
import type { NumberedIn } from '../segment-store.js'

export const STREAMS_FOLDER = 'streams'

/** Returns the path of a segment's files, without an extension. */
export function pathOf ({ stream, number }: NumberedIn, key: string): string {
  return `${STREAMS_FOLDER}/${stream}/${String(number).padStart(10, '0')}-${key}`
}

/** Returns the part of a segment's hash that its files' names contain. */
export function keyOf (segment: SegmentId): string {
  return bytesToString(idToHash(segment).subarray(0, 8), 'hex')
}
