import { rm, stat } from 'node:fs/promises'
import { InvalidBackupError } from '../base/errors.js'
import { eraseInPlace, hasDataIn, rangesWithin } from '../chain/index.js'
import { startOf } from './backup-folder.js'
import { framesIn } from './frame-file.js'
import type { Frame, Height, StreamId } from '../chain/index.js'
import type { Run } from '../chain/heights.js'
import type { BackupFolder, SegmentFile } from './backup-folder.js'

const WRITE_BYTES = 4 * 1024 * 1024

/**
 * Destroys the data of erased blocks in the files of a stream, which all runs share, so no run can bring it back. This
 * includes what an interrupted run has left: unfinished files, and frames after the height in a file's name.
 *
 * @param damaged - what happens to a file that is too damaged to be rewritten: deleting it is the only remedy if no run
 *   will copy the stream again
 * @param isCompanion - the runs are heights of its stream
 * @throws {InvalidBackupError} naming a damaged file
 */
export async function eraseInFiles (
  folder: BackupFolder,
  stream: StreamId,
  runs: readonly Run[],
  damaged: 'report' | 'delete',
  isCompanion = false
): Promise<void> {
  if (runs.length === 0) {
    return
  }
  await folder.removeUnfinished(stream)
  const files = await folder.segments(stream)
  for (const [index, file] of files.entries()) {
    const [before, next] = [files[index - 1], files[index + 1]].map(other =>
      other?.timeline === file.timeline ? other : undefined
    )
    if (await (isCompanion ? hasSurvivorIn(file, runs) : mayContain(runs, before?.end ?? 0, next))) {
      await rewrite(folder, stream, file, runs, isCompanion).catch(async (err: unknown) => {
        if (damaged === 'report' || !(err instanceof InvalidBackupError)) {
          throw err
        }
        await rm(file.path)
      })
    }
  }
}

/** Returns true if any of the heights is between `from` and the beginning of the next file. */
async function mayContain (runs: readonly Run[], from: Height, next: SegmentFile | undefined): Promise<boolean> {
  const isBelow = (to: Height): boolean => rangesWithin(runs, from, to).length > 0

  return next == null ? isBelow(Infinity) : isBelow(next.end) && isBelow(await startOf(next).catch(() => next.end))
}

/** Returns true unless a companion's file is known to lack data of these heights. */
async function hasSurvivorIn (file: SegmentFile, runs: readonly Run[]): Promise<boolean> {
  let bytes = 0
  try {
    for await (const frame of framesIn(file.path, file.end)) {
      if (hasDataIn(frame, runs, true)) {
        return true
      }
      bytes += frame.length
    }
    return bytes < (await stat(file.path)).size
  } catch {
    return true // rewriting it reports the damage
  }
}

/** Replaces a file by a copy without the data. */
async function rewrite (
  folder: BackupFolder,
  stream: StreamId,
  file: SegmentFile,
  ranges: readonly Run[],
  isCompanion: boolean
): Promise<void> {
  const writer = await folder.writeSegment(stream, file)
  let frames: Frame[] = []
  let bytes = 0
  try {
    for await (const frame of framesIn(file.path, file.end)) {
      eraseInPlace(frame, ranges, isCompanion)
      frames.push(frame)
      bytes += frame.length
      if (bytes >= WRITE_BYTES) {
        await writer.write(frames)
        frames = []
        bytes = 0
      }
    }
    await writer.write(frames)
  } catch (err) {
    await writer.abandon()
    throw err
  }
  await writer.finish(file.end)
}
