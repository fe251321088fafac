/** Writes and checks index files. */
import { createHash } from 'node:crypto'
import { allocateBuffer } from '../../base/garbage.js'
import { bytesEqual } from '../../chain/index.js'
import { isMissing, isUnreadable, refusal, writeWhole } from '../disk/disk.js'
import { encodeIndex, indexHeaderFault, takeChecksum } from './sealed-index.js'
import type { Disk, DiskFile } from '../disk/disk.js'
import type { SegmentContext } from './segment-context.js'
import type { OpenIndex } from './segment-index.js'
import type { SealPlace } from '../segment-store.js'

const PIECE_BYTES = 1024 * 1024

/**
 * Writes the index atomically, under a temporary name until it is durable; don't change it meanwhile. Returns its
 * length in bytes. Concurrent calls for the same file share one write, since a sealed segment has only one index.
 *
 * @throws {StorageError}
 */
export async function writeIndex (
  context: SegmentContext,
  path: string,
  index: OpenIndex,
  place: SealPlace
): Promise<number> {
  const { indexesOnWay } = context
  const onWay = indexesOnWay.get(path)
  if (onWay != null) {
    return await onWay
  }

  const writing = write(context, path, index, place).finally(() => {
    indexesOnWay.delete(path)
  })
  indexesOnWay.set(path, writing)

  return await writing
}

async function write (
  { disk, clock }: SegmentContext,
  path: string,
  index: OpenIndex,
  place: SealPlace
): Promise<number> {
  const bytes = await encodeIndex(index, place, clock)
  try {
    await writeWhole(disk, path, [bytes])
  } catch (err) {
    throw refusal(path, err)
  }

  return bytes.length
}

/** Returns the length of the index in bytes if it is intact; undefined if it must be rebuilt. */
export async function checkIndex (disk: Disk, path: string, place: SealPlace): Promise<number | undefined> {
  try {
    const file = await disk.open(path, 'read')
    try {
      return await isWhole(file, place) ? await file.size() : undefined
    } finally {
      await file.close()
    }
  } catch (err) {
    // an unreadable index counts as missing
    if (isMissing(err) || isUnreadable(err)) {
      return undefined
    }
    throw refusal(path, err)
  }
}

/** Reads all of it in chunks: an index can have a tenth of its segment's size, and other work has to continue. */
async function isWhole (file: DiskFile, place: SealPlace): Promise<boolean> {
  const size = await file.size()
  const piece = allocateBuffer(Math.min(size, PIECE_BYTES))
  const hash = createHash('sha256')
  let checksum: Uint8Array | undefined

  for (let at = 0; at < size; at += piece.length) {
    const here = piece.subarray(0, await file.read(piece.subarray(0, Math.min(piece.length, size - at)), at))
    if (at === 0) {
      if (indexHeaderFault(here, size, place) != null) {
        return false
      }
      checksum = takeChecksum(here)
    }
    hash.update(here)
  }

  return checksum != null && bytesEqual(hash.digest(), checksum)
}
