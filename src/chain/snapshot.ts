/** The state that a stream carries over from segment to segment: the data of a segment's first blocks. */
import { checkPart, decoded } from './decoding.js'
import { Snapshot } from './pb/descriptor.pb.js'

export type { Snapshot as SnapshotPart } from './pb/descriptor.pb.js'

export function encodeSnapshot (snapshot: Snapshot): Uint8Array {
  return Snapshot.encode(snapshot)
}

/** @throws {InvalidDescriptorError} */
export function decodeSnapshot (bytes: Uint8Array): Snapshot {
  const snapshot = decoded(() => Snapshot.decode(bytes))
  checkPart(snapshot.part, snapshot.parts)

  return snapshot
}
