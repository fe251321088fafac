/** Verifies single files of a backup, without a run's manifest. */
import { readMarker } from '../../archive/store/layout.js'
import { ArchiveUnavailableError, CatenaryError, UpgradeNeededError } from '../../../base/errors.js'
import { openByHeader } from '../folder/open-by-header.js'
import { readParts } from '../folder/open-parts.js'
import type { ListedObject } from '../../archive/store/object-store.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { StreamFiles } from '../folder/stream-files.js'

/**
 * Reads a file of a stream, and returns true if it is damaged or can't be read. It returns false for a file that the
 * stream doesn't have, and for pages of seals, which each run reads anyway.
 *
 * @throws {ArchiveUnavailableError} if the whole store is unavailable
 */
export async function isDamaged (
  folder: BackupFolder,
  files: StreamFiles,
  key: string,
  signal: AbortSignal
): Promise<boolean> {
  const isIt = (file: ListedObject): boolean => file.key === key
  const object = files.objects.find(isIt)
  const part = files.parts.find(isIt)
  const proof = files.openProofs.find(isIt)
  if ((object ?? part ?? proof)?.isCold === true) {
    return true
  }
  try {
    if (object != null) {
      await (await openByHeader(folder, object)).verify({ signal })
    } else if (part != null) {
      for (const pieces = readParts(folder, [part]); (await pieces.next()).done !== true;) {
        signal.throwIfAborted()
      }
    } else if (proof != null) {
      await folder.openProof(files.stream, proof)
    }
    return false
  } catch (err) {
    signal.throwIfAborted()
    if (!(err instanceof CatenaryError) || err instanceof UpgradeNeededError) {
      throw err
    }
    if (err instanceof ArchiveUnavailableError) {
      await readMarker(folder.store, { signal }) // This throws if the failure isn't about this file alone.
    }
    return true
  }
}

/** Returns the keys of the other files that have all blocks of a damaged file. */
export function replacementsOf (files: StreamFiles, key: string): string[] {
  const object = files.objects.find(file => file.key === key)
  const part = files.parts.find(file => file.key === key)
  const others = part == null
    ? files.objects.filter(({ number, seal }) => number === object?.number && seal === object.seal)
    : [
      ...files.objectsAt(part.number),
      ...files.partsAt(part).filter(({ from, end }) => from <= part.from && end >= part.end)
    ]

  return others.map(file => file.key).filter(other => other !== key)
}
