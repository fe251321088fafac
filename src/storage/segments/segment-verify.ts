/** Scrubbing: reads a whole data file again, and checks that nothing has changed. */
import { bytesEqual } from '../../chain/index.js'
import { CorruptSegmentError } from '../../base/errors.js'
import { PAGE_BYTES, segmentHeaderBytes, wholePages } from './segment-header.js'
import { diskFault, readSegmentHeader, startOf, usingFile } from './segment-recovery.js'
import { usedBytesFrom, walkFrames } from './segment-walk.js'
import type { Disk, DiskFile, ReadableFile } from '../disk/disk.js'
import type { SegmentHeader, Verified } from '../segment-store.js'

export interface Expectation {
  /** offset after the last expected frame */
  readonly endOffset: number
  /** for a sealed segment: hash of its seal */
  readonly lastHash?: Uint8Array
  /** returns true once the data read may legitimately differ */
  readonly stale: () => boolean
}

/** @throws {CorruptSegmentError} at the first error; {@link StorageError} if the disk failed for another reason */
export async function* verifyFile (
  disk: Disk,
  path: string,
  header: SegmentHeader,
  expected: Expectation
): AsyncGenerator<Verified, void, undefined> {
  yield* whileOpen(disk, path, expected.stale, file => verified(file, header, expected))
}

/** Runs a verification of a file, and ignores its errors once it is `stale`. */
export async function* whileOpen (
  disk: Disk,
  path: string,
  stale: () => boolean,
  verify: (file: ReadableFile) => AsyncIterable<Verified>
): AsyncGenerator<Verified, void, undefined> {
  let file: DiskFile | undefined
  try {
    // the caller may pause for hours after a chunk, which must not keep an erasure from replacing the file
    file = disk.replacesOpenFiles ? await disk.open(path, 'read') : undefined
    yield* verify(file ?? openedPerCall(disk, path))
  } catch (err) {
    if (!stale()) {
      throw diskFault(path, err)
    }
  } finally {
    await file?.close()
  }
}

/** Returns a file that is only open during each call. */
function openedPerCall (disk: Disk, path: string): ReadableFile {
  return {
    path,
    read: async (target, at) => await usingFile(disk, path, 'read', async file => await file.read(target, at)),
    size: async () => await usingFile(disk, path, 'read', async file => await file.size())
  }
}

async function* verified (
  file: ReadableFile,
  header: SegmentHeader,
  expected: Expectation
): AsyncGenerator<Verified, void, undefined> {
  const { descriptorBytes } = await readSegmentHeader(file)
  if (!bytesEqual(descriptorBytes, header.descriptorBytes)) {
    throw new CorruptSegmentError(file.path, 'the header is not what it was', 0)
  }

  const walk = walkFrames(file, startOf(header), expected.endOffset, {
    isErasable: header.descriptor.settings.erasable
  })
  let bytes = segmentHeaderBytes(descriptorBytes.length)
  let step = await walk.next()
  for (; step.done !== true; step = await walk.next()) {
    const { frames } = step.value
    for (const frame of frames) {
      bytes += frame.length
    }
    yield { end: frames.at(-1)?.end ?? header.descriptor.baseHeight, bytes }
    bytes = 0
  }

  const { offset, fault, lastHash } = step.value
  if (expected.stale()) {
    return
  }
  if (offset !== expected.endOffset) {
    throw new CorruptSegmentError(file.path, fault ?? 'frames are missing', offset)
  }
  if (expected.lastHash != null) {
    if (!bytesEqual(lastHash, expected.lastHash)) {
      throw new CorruptSegmentError(file.path, 'the last block is not the seal that it was', offset)
    }
    const size = await file.size()
    if (size !== wholePages(offset) || await usedBytesFrom(file, offset, offset + PAGE_BYTES) !== 0) {
      throw new CorruptSegmentError(file.path, 'something follows the seal', offset)
    }
  }
}
