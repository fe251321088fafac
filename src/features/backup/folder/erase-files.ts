import { sealNameOf } from '../../archive/store/layout.js'
import { writeSegmentObject } from '../../archive/store/write-segment-object.js'
import { systemClock } from '../../../base/clock.js'
import { ArchiveDamagedError, CorruptSegmentError, InvalidBackupError } from '../../../base/errors.js'
import { hasDataIn, withoutData } from '../../../chain/index.js'
import { ALL_HEIGHTS } from '../../../chain/heights.js'
import { openByHeader } from './open-by-header.js'
import { readParts, writePart } from './open-parts.js'
import type { SegmentObject } from '../../archive/store/layout.js'
import type { ListedObject } from '../../archive/store/object-store.js'
import type { Run } from '../../../chain/heights.js'
import type { StreamId } from '../../../chain/index.js'
import type { BackupFolder } from './backup-folder.js'
import type { FramePiece } from './open-parts.js'
import type { OpenPart } from './stream-files.js'

/**
 * Destroys the data of erased blocks in the files of a stream, which all runs share, so that restoring an earlier run
 * can't bring the data back. This includes the files that an interrupted run has left.
 *
 * @param erasedIn - returns the heights within a range whose data is destroyed
 * @param damaged - whether a file that is too damaged to be rewritten is reported or deleted. If no run will copy the
 *   stream again, deleting the file is the only remedy
 * @param isCompanion - true if the files are those of a companion, which has the survivors of another stream's
 *   compaction. The heights are then those in that compacted stream
 * @throws {InvalidBackupError} naming a damaged file
 */
export async function eraseInFiles (
  folder: BackupFolder,
  stream: StreamId,
  erasedIn: (range: Run) => readonly Run[],
  damaged: 'report' | 'delete',
  isCompanion = false
): Promise<void> {
  const { objects, parts, unfinished } = await folder.files(stream)
  await folder.remove(unfinished)
  const seals = await folder.seals(stream)
  const heights = new Map(seals.all.map(({ certificate: { segment, hash, end } }) => [
    sealNameOf(hash),
    { from: seals.naming(segment)?.certificate.end ?? 0, end }
  ]))
  const dueIn = ({ from, end } = { from: 0, end: Infinity }): readonly Run[] =>
    erasedIn(isCompanion ? ALL_HEIGHTS : { from, to: end })
  const replace = async (file: ListedObject, copying: Promise<boolean>): Promise<void> => {
    const isReplaced = await copying.catch((err: unknown) => {
      const isOfObject = err instanceof ArchiveDamagedError || err instanceof CorruptSegmentError
      const reported = isOfObject ? folder.damaged(file.key, err.reason) : err
      if (damaged === 'report' || !(reported instanceof InvalidBackupError)) {
        throw reported
      }
      return true
    })
    await folder.remove(isReplaced ? [file] : [])
  }

  for (const object of objects) {
    const due = dueIn(heights.get(object.seal))
    if (due.length > 0) {
      await replace(object, copyObject(folder, object, due, isCompanion))
    }
  }
  for (const part of parts) {
    const due = dueIn(part)
    if (due.length > 0) {
      await replace(part, copyPart(folder, stream, part, due, isCompanion))
    }
  }
}

/**
 * Writes a copy of an object without the erased data. Returns false, and writes nothing, if the object has no such
 * data.
 */
async function copyObject (
  folder: BackupFolder,
  object: SegmentObject,
  due: readonly Run[],
  isCompanion: boolean
): Promise<boolean> {
  const { store } = folder
  const old = await openByHeader(folder, object)
  if (isCompanion ? !await hasData(old.verifiedChunks(), due, true) : old.notErased(due).length === 0) {
    return false
  }
  const { segment, genesisBytes, seal: { certificate } } = old
  await folder.retrying(async () =>
    await writeSegmentObject(store, {
      segment,
      genesisBytes,
      certificate,
      frames: () => old.frames(),
      due,
      clock: systemClock
    })
  )

  return true
}

/**
 * Writes a copy of a part (a file of an open segment) without the erased data. Returns false, and writes nothing, if
 * the part has no such data.
 */
async function copyPart (
  folder: BackupFolder,
  stream: StreamId,
  part: OpenPart,
  due: readonly Run[],
  isCompanion: boolean
): Promise<boolean> {
  if (!await hasData(readParts(folder, [part]), due, isCompanion)) {
    return false
  }
  await writePart(folder, stream, part, 'frames', async function* () {
    for await (const { bytes } of readParts(folder, [part])) {
      yield withoutData(bytes, due, isCompanion)
    }
  })

  return true
}

async function hasData (
  pieces: AsyncIterable<FramePiece>,
  due: readonly Run[],
  isCompanion: boolean
): Promise<boolean> {
  for await (const { frames } of pieces) {
    if (frames.some(frame => hasDataIn(frame, due, isCompanion))) {
      return true
    }
  }

  return false
}
