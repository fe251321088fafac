import { InvalidBackupError } from '../../../base/errors.js'
import { BackupFolder } from './backup-folder.js'
import { countsOf, holesOf, isComplete } from './manifest.js'
import type { BackupHole } from './manifest.js'

/** A completed run of a backup. If its manifest is damaged, it has only a number and an `error`. */
export type BackupRun =
  | {
    readonly run: number,
    /**
     * A restore of the run has everything that was acknowledged before this time. If the run lacks streams, or is from
     * stopped nodes, it is the time of an earlier run. It is undefined if no such time is known, as after a hole.
     */
    readonly moment: Date | undefined,
    readonly streams: number,
    readonly groups: number,
    /** names of the streams that were unavailable, and aren't in this run */
    readonly missing: readonly string[],
    /** the records that the run lacks, because no node had them */
    readonly holes: readonly BackupHole[],
    /** why the run may have only some records of a transaction; absent if it has each one completely or not at all */
    readonly torn?: string
  }
  | { readonly run: number, readonly error: string }

/**
 * Lists the runs that can be restored from a directory, oldest first. It needs no cluster, and verifies no data.
 *
 * @throws {InvalidBackupError} if the directory isn't a backup
 */
export async function listBackupRuns (directory: string): Promise<BackupRun[]> {
  const folder = await BackupFolder.open(directory)
  const runs: BackupRun[] = []
  let moment: Date | undefined
  for (const run of await folder.runs()) {
    try {
      const manifest = await folder.manifestIfKept(run)
      if (manifest == null) {
        continue
      }
      const { missing = [], torn } = manifest
      const holes = holesOf(manifest.streams)
      if (isComplete(manifest)) {
        moment = new Date(manifest.moment)
      } else if (holes.length > 0) {
        moment = undefined
      }
      runs.push({ run, moment, ...countsOf(manifest), missing, holes, ...torn == null ? {} : { torn } })
    } catch (err) {
      if (!(err instanceof InvalidBackupError)) {
        throw err
      }
      runs.push({ run, error: err.message })
    }
  }

  return runs
}
