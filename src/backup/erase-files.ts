import { rm } from 'node:fs/promises'
import { InvalidBackupError } from '../base/errors.js'
import { eraseInPlace } from '../chain/index.js'
import { joined, without } from '../groups/heights.js'
import { framesIn } from './frame-file.js'
import type { Frame, StreamId } from '../chain/index.js'
import type { Run } from '../groups/heights.js'
import type { BackupFolder, SegmentFile } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'

const WRITE_BYTES = 4 * 1024 * 1024

type ErasedRanges = BackedUpStream['erased']

/**
 * Destroys the data of erased blocks in the files of a stream, which all runs share, so no run can bring it back.
 *
 * @param due - the heights of all blocks whose data must not exist any longer
 * @param done - those that an earlier run has erased already
 */
export async function eraseInFiles (
  folder: BackupFolder,
  stream: StreamId,
  due: ErasedRanges,
  done: ErasedRanges
): Promise<void> {
  const added = without(runsIn(due), runsIn(done))
  let from = 0
  for (const file of added.length === 0 ? [] : await folder.segments(stream)) {
    if (added.some(run => from < run.to && run.from < file.end)) {
      await rewrite(folder, stream, file, added)
    }
    from = file.end
  }
}

/**
 * Destroys the data of erased blocks in the files of a stream that no run will copy again. Also deletes what an
 * interrupted run has left, and a file that is too damaged to be rewritten.
 */
export async function eraseInRemoved (folder: BackupFolder, stream: StreamId, runs: readonly Run[]): Promise<void> {
  if (runs.length === 0) {
    return
  }
  await folder.removeUnfinished(stream)
  const files = await folder.segments(stream)
  for (const [index, file] of files.entries()) {
    // the last file may continue beyond its end
    const [from, to] = [files[index - 1]?.end ?? 0, index === files.length - 1 ? Infinity : file.end]
    if (runs.some(run => from < run.to && run.from < to)) {
      await rewrite(folder, stream, file, runs).catch(async (err: unknown) => {
        if (!(err instanceof InvalidBackupError)) {
          throw err
        }
        await rm(file.path)
      })
    }
  }
}

function runsIn (ranges: ErasedRanges): Run[] {
  return joined(ranges.map(([from, to]) => ({ from, to })))
}

/** Replaces a file by a copy without the data. */
async function rewrite (
  folder: BackupFolder,
  stream: StreamId,
  file: SegmentFile,
  ranges: readonly Run[]
): Promise<void> {
  const writer = await folder.writeSegment(stream, file.number)
  let frames: Frame[] = []
  let bytes = 0
  try {
    for await (const frame of framesIn(file.path, file.end)) {
      eraseInPlace(frame, ranges)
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
