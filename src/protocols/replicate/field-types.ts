/** The types of fields that only `replicate.proto` has. */
import { checkMax } from '../../base/protobuf.js'
import { bytesEqual } from '../../chain/index.js'
import { segmentIdField } from '../../chain/pb/field-types.js'
import { LISTENER_LENGTH_MAX } from '../../chain/pb/options.pb.js'
import type { FieldType } from '../../base/protobuf.js'
import type { SegmentId } from '../../chain/index.js'

/** A `HOST:PORT` of limited length. */
export type ListenerAddress = string

export const listenerAddressField: FieldType<string, ListenerAddress> = {
  encode: address => address,
  decode: (address, name) => checkMax(address, LISTENER_LENGTH_MAX, name)
}

/** The id of a segment that many more messages will name, so that its two forms are worth remembering. */
export type ActiveSegmentId = SegmentId

/**
 * the maximum number of remembered ids. At this limit all are forgotten, because tracking the oldest id would cost as
 * much as converting an id again
 */
const ACTIVE_SEGMENTS_MAX = 16_384

interface KnownId {
  readonly id: SegmentId
  readonly hash: Uint8Array
}

const byId = new Map<SegmentId, KnownId>()
/** by the first three bytes of the hash; of two ids that begin alike, it has the later one */
const byPrefix = new Map<number, KnownId>()

export const activeSegmentIdField: FieldType<Uint8Array, ActiveSegmentId> = {
  encode: id => (byId.get(id) ?? remember(id)).hash,
  decode: (hash, name) => {
    const known = byPrefix.get(prefixOf(hash))

    return known != null && bytesEqual(known.hash, hash) ? known.id : remember(segmentIdField.decode(hash, name)).id
  }
}

/** Forgets all ids. Those of segments that are still active are converted once more. */
export function forgetActiveSegments (): void {
  byId.clear()
  byPrefix.clear()
}

function remember (id: SegmentId): KnownId {
  if (byId.size === ACTIVE_SEGMENTS_MAX) {
    forgetActiveSegments()
  }
  const known = { id, hash: segmentIdField.encode(id) }
  byId.set(id, known)
  byPrefix.set(prefixOf(known.hash), known)

  return known
}

function prefixOf (hash: Uint8Array): number {
  return (hash[0] ?? 0) << 16 | (hash[1] ?? 0) << 8 | (hash[2] ?? 0)
}
