/**
 * The keys of blocks, as the indexes and searches see them. In a companion, each block contains a record that a
 * compaction has kept, and counts as having that record's key.
 */
import { BrokenChainError, MalformedRecordError } from '../../../../base/errors.js'
import {
  BlockKind,
  bytesEqual,
  hashOfKey,
  keyOfRecord,
  keysOf,
  kindOf,
  sha256,
  Survivor
} from '../../../../chain/index.js'
import type { Frame, Settings } from '../../../../chain/index.js'

/** Returns the key hash of each block of a frame, 0 for blocks without a key. */
export function keyHashesOf (frame: Frame, { name }: Settings): Int32Array {
  if (frame.kind !== BlockKind.data) {
    return new Int32Array(frame.count)
  }

  return kindOf(name).holds !== 'survivors' ? keysOf(frame) : Int32Array.from(frame.data(), data => {
    const key = keyOfSurvivor(data)
    return key == null ? 0 : hashOfKey(key)
  })
}

/** Returns true if `digest` is the SHA-256 of a block's key. The block must not be erased. */
export function hasKeyDigest (data: Uint8Array, digest: Uint8Array, { name }: Settings): boolean {
  const key = kindOf(name).holds === 'survivors' ? keyOfSurvivor(data) : keyOfRecord(data)

  return key != null && bytesEqual(sha256(key), digest)
}

/** Returns undefined for plans, manifests, erased blocks and anything else that isn't the survivor of a record. */
function keyOfSurvivor (data: Uint8Array): Uint8Array | undefined {
  try {
    return data.length === 0 ? undefined : keyOfRecord(new Survivor(data, 0).data)
  } catch (err) {
    if (err instanceof BrokenChainError || err instanceof MalformedRecordError) {
      return undefined
    }
    throw err
  }
}
