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
} from '../../../chain/index.js'
import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { ArchiveDamagedError, CatenaryError, InvalidBackupError, UpgradeNeededError } from '../../../base/errors.js'
import { isIn } from '../../../chain/heights.js'
import { isInHole, lastBlockOf, lastSegmentOf, timelineOf } from '../folder/manifest.js'
import { readParts } from '../folder/open-parts.js'
import type { BlockCursor, CertifiedSeal, DescribedSegment, Frame, Height, HeightRange } from '../../../chain/index.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { StreamFiles } from '../folder/stream-files.js'

/** A segment of a backed-up stream, and how much of it one run (one execution of `catenary backup`) contains. */
export interface BackedUpSegment extends DescribedSegment {
  /** the next segment's first height, or the stream's end in this run */
  readonly end: Height
  /** the hash of the last block below `end` */
  readonly endHash: Uint8Array
  /** true if the run lacks this segment, so that its frames can't be read */
  readonly isLost: boolean
}

/**
 * Returns the segments that a run has of a stream. It verifies the chain of their descriptors from the genesis to the
 * receipt.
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
    for (const seal of await folder.sealsBefore(id, last.segment) ?? []) {
      if (at == null) {
        break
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
    throw err instanceof CatenaryError && !err.retryable && !(err instanceof UpgradeNeededError)
      ? new InvalidBackupError(
        `stream ${name} can't be verified: ${err.message}. If the cluster still exists, move the folder streams/${id} elsewhere and run catenary backup. Otherwise restore an earlier run`,
        { cause: err }
      )
      : err
  }
}

/** Returns the seals before a stream's last segment in a run. @throws {InvalidBackupError} if one is missing */
export async function sealsOf (folder: BackupFolder, stream: BackedUpStream): Promise<CertifiedSeal[]> {
  const last = lastSegmentOf(stream)
  const seals = last == null ? undefined : await folder.sealsBefore(stream.id, last)
  if (seals == null) {
    throw new InvalidBackupError(
      `the seals of ${stream.name} are missing or damaged in streams/${stream.id}. If the cluster still exists, run catenary backup. Otherwise restore an earlier run`
    )
  }

  return seals
}

/**
 * Yields the verified frames of a segment. Their memory isn't reused, so the caller may keep them.
 *
 * @throws {InvalidBackupError} naming the file, if it is damaged or missing
 */
export async function* framesOfSegment (
  folder: BackupFolder,
  files: StreamFiles,
  segment: BackedUpSegment,
  stream: BackedUpStream
): AsyncGenerator<Frame, void, undefined> {
  const { number } = segment.descriptor
  const keysIn = (files: StreamFiles): string[] =>
    [...files.objectsAt(number), ...files.parts.filter(part => part.number === number)].map(({ key }) => key)
  let end = 0
  for (let listed = files;;) {
    try {
      for await (const frame of framesInFiles(folder, listed, segment, stream)) {
        if (frame.end > end) {
          end = frame.end
          yield frame
        }
      }
      return
    } catch (err) {
      // A standby may have replaced files since they were listed. The read then continues in the new files.
      const current = err instanceof InvalidBackupError ? await folder.files(files.stream) : listed
      const keys = new Set(keysIn(current))
      const former = new Set(keysIn(listed))
      if ([...former].every(key => keys.has(key)) || [...keys].every(key => former.has(key))) {
        throw err
      }
      listed = current
    }
  }
}

async function* framesInFiles (
  folder: BackupFolder,
  files: StreamFiles,
  segment: BackedUpSegment,
  stream: BackedUpStream
): AsyncGenerator<Frame, void, undefined> {
  const { descriptor: { number }, end, endHash } = segment
  const parts = files.beginningOf(segment, timelineOf(stream, number)).filter(({ from }) => from < end)
  try {
    const hasParts = files.sealed(number, endHash) == null && (parts.at(-1)?.end ?? 0) >= end
    const object = hasParts ? undefined : await objectWith(folder, files, segment)
    for await (const { frames } of object?.verifiedChunks() ?? readParts(folder, parts, idToHash(segment.segment))) {
      for (const frame of frames) {
        if (frame.end >= end && !bytesEqual(frame.lastHash, endHash)) {
          const { key } = object?.object ?? parts.at(-1)!
          throw folder.damaged(key, `the last record below height ${end} isn't the one that the copies signed`)
        }
        if (hasParts && frame.kind === BlockKind.data) {
          frame.codec = stream.codec
        }
        yield frame
        if (frame.end >= end) {
          return
        }
      }
    }
  } catch (err) {
    throw asBackupError(folder, err)
  }
}

/**
 * Verifies every byte of a segment's files.
 *
 * @param onBytes - is called with the number of bytes each time that more have been verified, and may throw
 * @throws {InvalidBackupError} naming the file, if it is damaged or missing
 */
export async function verifySegment (
  folder: BackupFolder,
  files: StreamFiles,
  segment: BackedUpSegment,
  stream: BackedUpStream,
  onBytes: (bytes: number) => void
): Promise<void> {
  if (files.sealed(segment.descriptor.number, segment.endHash) == null) {
    for await (const { length } of framesOfSegment(folder, files, segment, stream)) {
      onBytes(length)
    }
    return
  }
  try {
    await (await objectWith(folder, files, segment)).verify({ pace: async bytes => onBytes(bytes) })
  } catch (err) {
    throw asBackupError(folder, err)
  }
}

/**
 * Opens the object that contains a segment's blocks as a run has them. If the segment was still open in that run, the
 * run doesn't know its seal. The right object is then the one that contains the run's last block of the stream.
 */
async function objectWith (
  folder: BackupFolder,
  files: StreamFiles,
  segment: BackedUpSegment
): Promise<ArchivedSegment> {
  const { descriptor: { number }, end, endHash } = segment
  const sealed = files.sealed(number, endHash)
  if (sealed != null) {
    return await ArchivedSegment.open(folder.store, sealed, segment, folder.verify)
  }
  for (const object of files.objectsAt(number)) {
    try {
      const opened = await ArchivedSegment.open(folder.store, object, segment, folder.verify)
      const [chunk] = await opened.readChunks(opened.chunkAt(end - 1), opened.chunkAt(end - 1) + 1)
      if (chunk!.frames.some(frame => bytesEqual(frame.lastHash, endHash))) {
        return opened
      }
    } catch (err) {
      // If this object can't be read as the segment, the next one is tried. This one may be intact, but belong to
      // another history.
      if (!(err instanceof ArchiveDamagedError)) {
        throw err
      }
    }
  }

  throw new InvalidBackupError(
    `a file of segment ${number} of ${segment.descriptor.settings.name} is missing or damaged in streams/${files.stream}. If the cluster still exists, use the version that has written this backup to run catenary backup. It copies a missing file again`
  )
}

function asBackupError (folder: BackupFolder, err: unknown): unknown {
  return err instanceof ArchiveDamagedError ? folder.damaged(err.key, err.reason) : err
}

/**
 * Yields the data blocks in these ranges that a run contains, ascending. A yielded cursor may only be used until the
 * next block is requested.
 */
export async function* blocksWithin (
  folder: BackupFolder,
  stream: BackedUpStream,
  ranges: readonly HeightRange[]
): AsyncGenerator<{ readonly segment: DescribedSegment, readonly cursor: BlockCursor }, void, undefined> {
  const files = await folder.files(stream.id)
  if (ranges.length === 0) {
    return
  }
  for (const segment of await segmentsOf(folder, stream)) {
    if (segment.isLost || rangesWithin(ranges, segment.descriptor.baseHeight, segment.end).length === 0) {
      continue
    }
    for await (const frame of framesOfSegment(folder, files, segment, stream)) {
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

/** Yields the verified frames of all segments that a run has of a stream. @throws {InvalidBackupError} */
export async function* framesOfStream (
  folder: BackupFolder,
  stream: BackedUpStream
): AsyncGenerator<Frame, void, undefined> {
  const files = await folder.files(stream.id)
  for (const segment of (await segmentsOf(folder, stream)).filter(({ isLost }) => !isLost)) {
    yield* framesOfSegment(folder, files, segment, stream)
  }
}
