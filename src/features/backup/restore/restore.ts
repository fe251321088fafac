import { checkMarker } from '../../archive/store/layout.js'
import { openStore } from '../../archive/store/open-store.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { abortSignal, callback, flag, listOf, objectWith, Options, text, whole } from '../../../base/options.js'
import { STREAM_NAME_BYTES_MAX } from '../../../chain/index.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { backup } from '../backup.js'
import { CachingStore } from '../folder/caching-store.js'
import { currentCatalog } from '../sources/catalog-replay.js'
import { clusterWithRights } from '../copy/check-rights.js'
import { holesOf, lackedBy, timelineOf } from '../folder/manifest.js'
import { Pace } from '../copy/pace.js'
import { checkNotDrill, takeOver } from './attach-archive.js'
import { isOfWholeCluster, runToRecover } from './choose-run.js'
import { predatesRestore } from './compare-with-run.js'
import { checkContinued, planRestore } from './plan.js'
import { StageRecoverer } from './recover.js'
import { Runs } from './runs.js'
import type { OptionTable } from '../../../base/options.js'
import type { Signer } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Manifest } from '../folder/manifest.js'
import type { StagePlan } from './plan.js'
import type { Found } from './runs.js'
import type { RestoreOptions, RestorePlan, RestoreProgress, RestoreReport, Restoring } from './types.js'

const LOCATION_LENGTH_MAX = 4096

const RESTORE_OPTIONS = new Options(
  'restore',
  {
    run: whole(1).notUndefined('let the restore choose the run'),
    streams: listOf(text(STREAM_NAME_BYTES_MAX)).notUndefined('restore all streams'),
    archive: text(LOCATION_LENGTH_MAX),
    takeOver: flag,
    acceptErased: flag,
    acceptTorn: listOf(text(STREAM_NAME_BYTES_MAX)),
    recoveryKeys: listOf(objectWith<Signer>('a signer', 'sign')),
    keepAll: flag,
    skip: whole(0),
    bytesPerSecond: whole(1),
    onPlan: callback<(plan: RestorePlan) => void | Promise<void>>(),
    onProgress: callback<(progress: RestoreProgress) => void>(),
    signal: abortSignal
  } satisfies OptionTable<RestoreOptions>
)

/**
 * Restores the streams of a cluster from its backup. They keep their ids, tokens and times: a recovery key seals each
 * stream after its last remaining block, and the stream continues after a gap in its heights. A stream accepts writes
 * once its last segment is back, and older segments follow. Finally the cluster is backed up to the same location.
 * Repeat the call to finish an interrupted restore.
 *
 * All streams come from one run: by default the newest one that has all of them. The plan names a newer run that was
 * passed over (`newer`), and the streams whose groups and pipelines may skip work (`maySkip`).
 *
 * If a whole cluster is restored, it gets each transaction either completely or not at all. That includes the
 * acknowledgements that the transaction has made for consumer groups. The plan names the exceptions: see `torn` and
 * `mayTear`.
 *
 * A whole cluster with more than 64 partitions and internal streams is restored in up to three stages, beginning with
 * the most recently written streams. Each stage has its own plan. An error in a plan leaves earlier stages restored.
 *
 * A stream that can't be restored doesn't stop the others: see `skipped` and `missing` in the report.
 *
 * @throws {InvalidArgumentError} before anything changes, if the backup is of another cluster,
 *   it lacks a named stream, a stream accepts none of the given recovery keys, the archive
 *   lacks erased data without `acceptErased`, or a test of the restore would take the archive over without `takeOver`
 * @throws {InvalidArgumentError} without `run`, if no run has all streams, an interrupted restore has used another
 *   run or archive, or the former nodes were backed up after the catalog was restored
 * @throws {InvalidBackupError} if the manifest, or a file that is to be copied, is damaged
 * @throws {NotAllowedError} unless the client's key has the right `operate`
 */
export async function restore (
  client: CoreClient,
  directory: string,
  given: RestoreOptions = {}
): Promise<RestoreReport> {
  const options = RESTORE_OPTIONS.of(given)
  const { run: chosen, bytesPerSecond, onProgress, signal = new AbortController().signal } = options
  const archive = options.archive == null ? undefined : openStore(options.archive)
  const store = new CachingStore(openStore(directory))
  const opened = await Runs.open(await BackupFolder.open(store, client.trustKeys), chosen)
  const cluster = await clusterWithRights(client, ['operate'], 'restore a backup to', signal)

  const pace = new Pace(bytesPerSecond)
  let progress: RestoreProgress = { streams: 0, of: 0, bytes: 0 }
  const restoring: Omit<Restoring, 'runs'> = {
    client,
    surveyor: client.recoverer,
    archive,
    options,
    signal,
    onRead: async bytes => {
      progress = { ...progress, bytes: progress.bytes + bytes }
      onProgress?.(progress)
      await pace.passed(bytes, signal)
    },
    onDone: (streams, of) => {
      progress = { ...progress, streams, of }
      onProgress?.(progress)
    }
  }
  if (cluster !== opened.folder.cluster) {
    throw new InvalidArgumentError(
      `The backup is of cluster ${opened.folder.cluster}, and this is ${cluster}. To continue that cluster, create its nodes with: catenary cluster init DIRECTORY --restore ${directory}`
    )
  }
  if (chosen == null) {
    await checkNotOvertaken({ ...restoring, runs: opened })
  }
  const state = await currentCatalog(client, cluster, signal)
  const runs = chosen == null ? await runToRecover(opened, state, options.streams) : opened
  if (chosen == null && predatesRestore(runs.chosen, state) && await isOfWholeCluster(opened, state)) {
    await checkContinued({ ...restoring, runs }, state)
  }
  const known = await describeRun(runs, opened.chosen)

  return withTrueMoment(await restoreInPlace({ ...restoring, runs }, state, known, directory))
}

type RunDescription = Pick<RestorePlan, 'run' | 'torn' | 'newer'>

/** Describes the chosen run. @param newest - the run that the caller has named, or else the newest one */
async function describeRun (runs: Runs, newest: Manifest): Promise<RunDescription> {
  const { run, torn: reason } = runs.chosen
  const lacks = run === newest.run ? [] : lackedBy({ ...newest, holes: holesOf(newest.streams) })
  const consistent = reason == null ? undefined : await runs.find(one => one.torn == null && one.missing == null)

  return {
    run,
    ...reason == null ? {} : { torn: { reason, consistentRun: consistent?.run } },
    ...lacks.length === 0 ? {} : { newer: { run: newest.run, lacks } }
  }
}

/** Removes the moment from the report of a restore that lacks something. */
function withTrueMoment (report: RestoreReport): RestoreReport {
  const isComplete = report.skipped.length === 0 && report.streams.every(({ missing }) => missing.length === 0)

  return isComplete ? report : { ...report, moment: undefined }
}

/**
 * Refuses a run that the former nodes have added after the catalog was restored. The catalog lacks the run's new
 * streams and erasures, and an interrupted restore has taken other streams from an earlier run.
 */
async function checkNotOvertaken ({ client, runs: { folder, chosen }, signal }: Restoring): Promise<void> {
  const catalog = await client.openPartition(folder.cluster, { signal })
  const recoveries = await catalog.recoveries({ signal })
  const last = recoveries.at(-1)
  // The backups of the real cluster are meant to continue during a drill.
  if (last == null || client.trustKeys?.includes(last.key) === true) {
    return
  }
  if (timelineOf(chosen.catalog) === recoveries.at(-2)?.id && chosen.catalog.end > last.cut) {
    throw new InvalidArgumentError(
      `Nothing was restored, because run ${chosen.run} was made of the former nodes after these nodes were created. Stop the former nodes and their standby, and start again with cluster init --restore. If applications have already written to these nodes, choose a run with --run instead. Streams that were created meanwhile are then missing, and transactions may be incomplete`
    )
  }
}

/** Restores the streams of the backup's own cluster, with their ids. @param known - describes the chosen run */
async function restoreInPlace (
  restoring: Restoring,
  state: CatalogState,
  known: RunDescription,
  directory: string
): Promise<RestoreReport> {
  const { client, runs, archive, options, signal } = restoring
  const { cluster } = runs.folder
  const { onPlan } = options

  if (archive != null) {
    await checkMarker(archive, { format: 'archive', cluster, signal })
    if (options.takeOver !== true) {
      await checkNotDrill(client, archive, signal)
    }
  }
  const recoverer = new StageRecoverer(restoring)
  const stages: StagePlan[] = []
  try {
    for await (const stage of planRestore(restoring, state)) {
      const { steps, skipped, added, unknown, later } = stage
      if (steps.length > 0) {
        await onPlan?.({
          ...known,
          moment: skipped.length === 0 ? await runs.moment(sourcesOf([...stages, stage])) : undefined,
          streams: steps.map(({ planned }) => planned),
          skipped,
          unknown: unknown.map(({ name, stream }) => ({ name, stream })),
          ...later === 0 ? {} : { later }
        })
      }
      // The archive is taken over once, after the first plan that the caller has seen.
      const isFirstChange = stages.every(({ steps }) => steps.length === 0) && (steps.length > 0 || later === 0)
      if (archive != null && isFirstChange) {
        await takeOver(client, archive, signal)
      }
      stages.push(stage)
      // Added partitions enter the catalog before any recovery, because the recoveries' seals state the new number of
      // partitions.
      for (const partition of added) {
        await client.recoverer.bringBack(partition, undefined, signal)
      }
      await recoverer.recover(stage)
    }
  } catch (err) {
    await recoverer.completed().catch(() => {/* the first error is reported */})
    throw err
  }
  const done = await recoverer.completed()
  const purged = new Set(stages.flatMap(stage => [...stage.purged]))
  const report = {
    ...known,
    moment: await runs.moment(sourcesOf(stages)),
    maySkip: stages.flatMap(({ steps }) => steps).filter(step => step.planned.maySkip).map(step => step.planned.name),
    streams: [...done.streams, ...stages.flatMap(({ repeated }) => repeated)].sort((a, b) => a.name < b.name ? -1 : 1),
    skipped: [...stages, done].flatMap(({ skipped }) => skipped),
    damage: done.damage
  }

  if (report.streams.every(({ recovery }) => recovery == null)) {
    return report
  }
  // The cluster isn't backed up again yet. The new run would lack the streams that are still purged, and a repeated
  // restore looks for them in the newest run.
  if (report.skipped.some(({ name }) => purged.has(name))) {
    return { ...report, backup: { omitted: 'first repeat the restore, because purged streams were skipped' } }
  }

  return { ...report, backup: await backUpAgain(restoring, directory) }
}

function sourcesOf (stages: readonly StagePlan[]): Array<Found | undefined> {
  return stages.flatMap(({ steps }) => steps.map(({ found }) => found))
}

/**
 * Backs the cluster up after its recoveries, so that a later restore starts from the recovered streams, and not from
 * their state before the recoveries. It deletes no earlier run.
 */
async function backUpAgain (
  { client, signal }: Restoring,
  directory: string
): Promise<NonNullable<RestoreReport['backup']>> {
  try {
    const { run } = await backup(client, directory, { keep: Number.MAX_SAFE_INTEGER, signal })
    return { run }
  } catch (err) {
    signal.throwIfAborted()
    return { omitted: (err as Error).message }
  }
}
