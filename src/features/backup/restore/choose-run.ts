/**
 * Chooses the run for a restore whose caller has named none. All restored streams should come from one run. If a stream
 * came from an earlier run than a group that writes to it, the group wouldn't repeat the work that the stream lacks.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { parentOf } from '../../../chain/index.js'
import { namedStreams } from '../sources/catalog-replay.js'
import { holesOf } from '../folder/manifest.js'
import { awaitsRestore } from './added-partitions.js'
import { predatesRestore } from './compare-with-run.js'
import { streamIn } from './runs.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Manifest } from '../folder/manifest.js'
import type { Runs } from './runs.js'

/**
 * Chooses the run for streams that keep their ids.
 *
 * @param runs - with the newest run chosen
 * @throws {InvalidArgumentError} if no run has all streams
 */
export async function runToRecover (
  runs: Runs,
  state: CatalogState,
  names: readonly string[] | undefined
): Promise<Runs> {
  if (await isOfWholeCluster(runs, state)) {
    return await runOfAll(runs)
  }

  // The intact streams of a running cluster stay in the present, so an earlier run for all streams would only lose
  // more.
  return names == null ? runs : await runOfNamed(runs, names)
}

/**
 * Returns true if the cluster was restored, and its backup has no later run with the streams that it has lost.
 *
 * @param runs - with the newest run chosen
 */
export async function isOfWholeCluster (runs: Runs, state: CatalogState): Promise<boolean> {
  if (predatesRestore(runs.chosen, state)) {
    return true
  }

  // A restore that skips some streams ends with a run of the new nodes, which lacks those streams.
  const { missing = [] } = runs.chosen
  const lacked = namedStreams(state).filter(named => missing.includes(named.name) && awaitsRestore(state, named))
  for (const { stream } of lacked) {
    // A locked stream is restored without a recovery. Only a run of the new nodes shows that they have got it.
    const found = await runs.newest(stream)
    if (found == null || predatesRestore(found.manifest, state)) {
      return true
    }
  }

  return false
}

async function runOfAll (runs: Runs): Promise<Runs> {
  const hasAllStreams = ({ missing }: Manifest): boolean => missing == null
  // A run from stopped nodes was added for this very restore, and its holes are often in the archive.
  const hasAllBlocks = ({ streams, isFromData }: Manifest): boolean =>
    isFromData === true || holesOf(streams).length === 0
  const manifest = await runs.find(one => hasAllStreams(one) && hasAllBlocks(one)) ?? await runs.find(hasAllStreams)
  if (manifest == null) {
    throw noWholeRun(runs.chosen.run, runs.chosen.missing!)
  }

  return runs.choose(manifest)
}

async function runOfNamed (runs: Runs, names: readonly string[]): Promise<Runs> {
  const found = await Promise.all(names.map(async name => await runs.named(name)))
  const wholes = found.map(({ backedUp }) => backedUp.name)
  const lackedBy = ({ missing = [] }: Manifest): string[] =>
    missing.filter(name => wholes.some(whole => isPartOf(name, whole)))
  const hasOne = (one: Manifest): boolean => found.some(({ backedUp }) => streamIn(one, backedUp.id) != null)
  const manifest = await runs.find(one => hasOne(one) && lackedBy(one).length === 0)
  if (manifest == null && found.length > 0) {
    const newest = (await runs.find(hasOne))!
    throw noWholeRun(newest.run, lackedBy(newest))
  }

  return runs.choose(manifest ?? runs.chosen)
}

/** Returns true for the name of a stream itself, of its partitions, and of their internal streams. */
function isPartOf (name: string, whole: string): boolean {
  const partition = parentOf(name) ?? name

  return name === whole || partition === whole || partition.replace(/\/[1-9]\d*$/, '') === whole
}

function noWholeRun (run: number, missing: readonly string[]): InvalidArgumentError {
  const names = missing.join(', ')

  return new InvalidArgumentError(
    `Nothing was restored, because no run of the backup has all streams: run ${run} lacks ${names}. To restore it anyway, pass --run ${run}. What it lacks then comes from an earlier run or stays empty, and groups and pipelines don't repeat the work that is lost there`
  )
}
