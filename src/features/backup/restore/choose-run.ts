/**
 * Chooses the run of a restore. All restored streams should come from one run. If a stream came from an earlier run
 * than a group that writes to it, the group wouldn't repeat the work that the stream lacks.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { streams } from '../../../cluster/state/streams.js'
import { isComplete } from '../folder/manifest.js'
import { shell } from '../../../base/shell.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Manifest } from '../folder/manifest.js'
import type { Found, Runs } from './runs.js'

/**
 * Returns the run from which a whole cluster is restored: the given one, or else the newest one that lacks nothing.
 *
 * @param runs - with the newest run chosen
 * @throws {InvalidArgumentError} if a recovery has cut the given run off, or if no run has all streams
 */
export async function runOfCluster (runs: Runs, state: CatalogState, given: number | undefined): Promise<Manifest> {
  if (given != null) {
    const manifest = await runs.folder.manifest(given)
    const reason = whyRunIsCutOff(manifest, state)
    if (reason != null) {
      throw new InvalidArgumentError(reason)
    }
    return manifest
  }

  const hasAllStreams = (run: Manifest): boolean => run.missing == null && whyRunIsCutOff(run, state) == null
  // A run from stopped nodes was added for this very restore, and its holes are often in the archive.
  const isWhole = (run: Manifest): boolean => run.isFromData === true || (run.torn == null && isComplete(run))
  const manifest = await runs.find(run => isWhole(run) && hasAllStreams(run)) ?? await runs.find(hasAllStreams)
  if (manifest == null) {
    const { run, missing = [] } = runs.chosen
    throw new InvalidArgumentError(whyRunIsCutOff(runs.chosen, state) ?? describeIncomplete(run, missing))
  }

  return manifest
}

/** Explains that no run has all streams, and how to restore the newest run anyway. */
export function describeIncomplete (run: number, missing: readonly string[]): string {
  const names = missing.join(', ')

  return `No run of the backup has all streams: run ${run} lacks ${names}. To restore it anyway, pass --run ${run}. What it lacks then comes from an earlier run or stays empty, and groups and pipelines don't repeat the work that is lost there`
}

/** Like `whyCutOff`, for all streams of a run that the catalog names. */
export function whyRunIsCutOff (manifest: Manifest, state: CatalogState): string | undefined {
  return manifest.streams.filter(({ id }) => partOf(state, streams).byId.has(id))
    .map(backedUp => whyCutOff({ manifest, backedUp }, state)).find(reason => reason != null)
}

/** Returns why a stream can't return to a run if a recovery has cut off some of its blocks; otherwise undefined. */
export function whyCutOff ({ manifest: { run }, backedUp }: Found, state: CatalogState): string | undefined {
  const { name, id, end, recoveries: inRun = [] } = backedUp
  const later = partOf(state, recoveries).get(id)?.all.find(listed => inRun.every(({ id }) => id !== listed.id))
  if (later == null || later.cut >= end) {
    return undefined
  }

  return `Run ${run} can't be restored, because the recovery ${later.id} has cut off its records of ${name} from height ${later.cut} on. To read them: ${shell`catenary read ${id} --archive BACKUP --run ${run}`}`
}
