import { awaitedRuns, namedStreams } from '../sources/catalog-replay.js'
import { countsAsKept } from './manifest.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from './backup-folder.js'
import type { Manifest } from './manifest.js'

/**
 * Deletes what a backup no longer needs after a run. If that run doesn't count among the kept ones, all earlier runs
 * stay, because they may have what it lacks. The files of existing streams that no run has yet stay too, so that the
 * next run can continue their copies.
 *
 * @param state - of the catalog in that run
 * @param keep - the number of full and complete runs to keep
 */
export async function pruneAfterRun (
  folder: BackupFolder,
  run: Manifest,
  state: CatalogState,
  keep: number
): Promise<void> {
  if (countsAsKept(run)) {
    await folder.prune(keep, awaitedRuns(state))
  } else {
    await folder.prune(Infinity, awaitedRuns(state), new Set(namedStreams(state).map(({ stream }) => stream)))
  }
}
