/** Reads a stream from a backup, and verifies it from its genesis to the signatures for its end. */
import {
  BlockKind,
  bytesEqual,
  decodeCertificate,
  firstSegment,
  fromBase64,
  hashToId,
  idToHash,
  rangesWithin,
  verifyCertificate,
  verifySeal
} from '../chain/index.js'
import { CatenaryError, InvalidBackupError } from '../base/errors.js'
import { isIn } from '../chain/heights.js'
import { damaged, framesIn } from './frame-file.js'
import { isInHole, lastBlockOf, timelineOf } from './manifest.js'
import type { BlockCursor, DescribedSegment, Frame, Height, HeightRange } from '../chain/index.js'
import type { BackupFolder, SegmentFile } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'

/** A segment of a backed-up stream, with the part that the run contains. */
export interface BackedUpSegment extends DescribedSegment {
  /** the next segment's first height, or the stream's end in this run */
  readonly end: Height
  /** hash of the last block below `end` */
  readonly endHash: Uint8Array
  /** true if it is in one of the run's holes, so that its frames can't be read */
  readonly isLost: boolean
}

/**
 * Returns the segments that a run contains, whose descriptors lead from the genesis to the receipt.
 *
 * @throws {InvalidBackupError} if a seal or the receipt isn't signed by a majority of its segment's shards
 */
export async function segmentsOf (folder: BackupFolder, stream: BackedUpStream): Promise<BackedUpSegment[]> {
  const { name, id, end } = stream
  try {
    const last = lastBlockOf(stream)
    if (last == null) {
      return []
    }
    let at: DescribedSegment | undefined = firstSegment(fromBase64(stream.genesis))
    const receipt = stream.receipt == null ? undefined : decodeCertificate(fromBase64(stream.receipt))
    const isOwn = receipt == null ||
      (receipt.stream === id && receipt.segment === last.segment && (receipt.end === end || stream.unsigned != null))
    if (at.stream !== id || !isOwn) {
      throw new InvalidBackupError('its genesis or its receipt belongs to another stream')
    }
    const segments: BackedUpSegment[] = []
    for (const seal of await folder.seals(id, timelineOf(stream))) {
      if (at == null || at.segment === last.segment) {
        break // later seals belong to later runs
      }
      const { end, hash } = seal.certificate
      segments.push({ ...at, end, endHash: hash, isLost: isInHole(stream, at.descriptor.baseHeight) })
      at = await verifySeal(at, seal, folder.verify)
    }
    if (at?.segment !== last.segment) {
      throw new InvalidBackupError(`its seals don't lead to segment ${last.segment}`)
    }
    if (receipt != null) {
      await verifyCertificate(receipt, at.descriptor, folder.verify)
    }
    segments.push({ ...at, end, endHash: last.hash, isLost: isInHole(stream, at.descriptor.baseHeight) })

    return segments.slice(stream.firstSegment)
  } catch (err) {
    throw err instanceof CatenaryError
      ? new InvalidBackupError(
        `stream ${name} can't be verified: ${err.message}. If the cluster still exists, move the folder streams/${id} elsewhere and run catenary backup. Otherwise restore an earlier run`,
        { cause: err }
      )
      : err
  }
}

/** Returns the file of a segment in a stream's timeline. */
export function fileOf (
  files: readonly SegmentFile[],
  number: number,
  stream: BackedUpStream
): SegmentFile | undefined {
  return files.find(file => file.number === number && file.timeline === timelineOf(stream, number))
}

/**
 * Yields the verified frames of a segment. @throws {InvalidBackupError} naming the file, if it is damaged or missing
 */
export async function* framesOfSegment (
  files: readonly SegmentFile[],
  { segment, descriptor, end, endHash }: BackedUpSegment,
  stream: BackedUpStream
): AsyncGenerator<Frame, void, undefined> {
  const file = fileOf(files, descriptor.number, stream)
  if (file == null) {
    throw new InvalidBackupError(
      `the file of segment ${descriptor.number} is missing in streams/${stream.id}. If the cluster still exists, run catenary backup, which copies it again`
    )
  }
  let last: Frame | undefined
  for await (
    const frame of framesIn(file.path, end, { end: descriptor.baseHeight, hash: idToHash(segment) })
  ) {
    last = frame
    if (frame.end >= end && !bytesEqual(frame.lastHash, endHash)) {
      throw damaged(file.path, `the last block below height ${end} isn't the one that the shards signed`)
    }
    yield frame
  }
  if (last?.end !== end) {
    throw damaged(file.path, `it has no frame that ends at height ${end}`)
  }
}

/** Yields the data blocks in these ranges that a run contains, ascending. Each cursor is valid until the next one. */
export async function* blocksWithin (
  folder: BackupFolder,
  stream: BackedUpStream,
  ranges: readonly HeightRange[]
): AsyncGenerator<{ readonly segment: DescribedSegment, readonly cursor: BlockCursor }, void, undefined> {
  const files = await folder.segments(stream.id)
  for (const segment of ranges.length === 0 ? [] : await segmentsOf(folder, stream)) {
    if (segment.isLost || rangesWithin(ranges, segment.descriptor.baseHeight, segment.end).length === 0) {
      continue
    }
    for await (const frame of framesOfSegment(files, segment, stream)) {
      const within = frame.kind === BlockKind.data ? rangesWithin(ranges, frame.height, frame.end) : []
      for (const cursor = frame.cursor(); within.length > 0 && cursor.next();) {
        if (isIn(within, cursor.height)) {
          yield { segment, cursor }
        }
      }
    }
  }
}

/** Returns the token of a block that `blocksWithin` has yielded. */
export function tokenOf ({ segment }: DescribedSegment, { frame, index }: BlockCursor): string {
  return `${segment}.${hashToId(frame.hashOf(index))}`
}
