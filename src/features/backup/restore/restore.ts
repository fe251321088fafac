import { checkMarker, isFormerLayout } from '../../archive/store/layout.js'
import { openStore } from '../../archive/store/open-store.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { abortSignal, callback, flag, listOf, objectWith, Options, text, whole } from '../../../base/options.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { STREAM_NAME_BYTES_MAX } from '../../../chain/index.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { backup } from '../backup.js'
import { CachingStore } from '../folder/caching-store.js'
import { absentFrom, backedUpCatalog } from '../sources/backed-up-catalog.js'
import { applyNew, awaitedRuns, currentCatalog, namedStreams } from '../sources/catalog-replay.js'
import { access } from '../../../cluster/state/access.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { restores } from '../../../cluster/state/restores.js'
import { clusterWithRights } from '../copy/check-rights.js'
import { Pace } from '../copy/pace.js'
import { checkArchived, checkNotDrill, takeOver } from './attach-archive.js'
import { whyRunIsCutOff } from './choose-run.js'
import { planRestore, tryEach } from './plan.js'
import { completeStream, recoverStage } from './recover.js'
import { Runs } from './runs.js'
import { TargetFinder } from './targets.js'
import { FORMER_BACKUP_VERSION } from '../folder/manifest.js'
import { recordFormerPlaces } from '../../../former/backup/record-former-places.js'
import { shell } from '../../../base/shell.js'
import type { OptionTable } from '../../../base/options.js'
import type { Signer } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { StagePlan } from './plan.js'
import type { Step } from './step.js'
import type { Targets } from './targets.js'
import type {
  FormerLists,
  LaterRecords,
  RestoredStream,
  RestoreOptions,
  RestorePlan,
  RestoreProgress,
  RestoreReport,
  Restoring
} from './types.js'

const LOCATION_LENGTH_MAX = 4096

const RESTORE_OPTIONS = new Options(
  'restore',
  {
    run: whole(1).notUndefined('let the restore choose the run'),
    streams: listOf(text(STREAM_NAME_BYTES_MAX)).notUndefined('restore all streams'),
    archive: text(LOCATION_LENGTH_MAX),
    checkArchive: flag.notUndefined('check the archive'),
    onArchiveCheck: callback<(segments: number) => void>(),
    takeOver: flag,
    acceptErased: flag,
    acceptLoss: flag,
    recoveryKeys: listOf(objectWith<Signer>('a signer', 'sign')),
    retention: flag.notUndefined('keep the retention'),
    skip: whole(0),
    bytesPerSecond: whole(1),
    onPlan: callback<(plan: RestorePlan) => void | Promise<void>>(),
    onProgress: callback<(progress: RestoreProgress) => void>(),
    signal: abortSignal
  } satisfies OptionTable<RestoreOptions>
)

/**
 * Restores the streams that wait for a restore, and repairs those that are damaged. They keep their ids, tokens and
 * times: a recovery key seals each stream after its last remaining record, and the stream continues after a gap in its
 * heights. A stream accepts writes once its last segment is back, and older segments follow. Finally the cluster is
 * backed up to the same location. Repeat the call to finish an interrupted restore.
 *
 * A waiting stream ends exactly where the run ends that the catalog has recorded for it. So a whole cluster gets each
 * transaction completely or not at all, with the acknowledgements that it has made for consumer groups. The plan names
 * the exceptions: see `torn` and `mayTear`. A damaged stream gets the most that the nodes, the backup and the archive
 * still have.
 *
 * A whole cluster with more than 64 partitions and internal streams is restored in up to three stages, beginning with
 * the most recently written streams. Each stage has its own plan. An error in a plan leaves earlier stages restored.
 *
 * A stream that can't be restored doesn't stop the others: see `skipped` and `missing` in the report.
 *
 * @throws {InvalidArgumentError} before anything changes, if the backup is of another cluster, it lacks a named stream,
 *   `run` is given without `streams`, a stream accepts none of the given recovery keys, or the archive requires
 *   `acceptLoss`, `acceptErased` or `takeOver`
 * @throws {InvalidBackupError} if the backup lacks a recorded run, or its newest manifest is damaged
 * @throws {NotAllowedError} unless the client's key has the right `operate`
 */
export async function restore (
  client: CoreClient,
  directory: string,
  given: RestoreOptions = {}
): Promise<RestoreReport> {
  const options = RESTORE_OPTIONS.of(given)
  const { run, streams: names, bytesPerSecond, onProgress, signal = new AbortController().signal } = options
  const archive = options.archive == null ? undefined : openStore(options.archive)
  const folder = await BackupFolder.open(new CachingStore(openStore(directory)), client.trustKeys)
  const cluster = await clusterWithRights(client, ['operate'], 'restore a backup to', signal)
  if (cluster !== folder.cluster) {
    throw new InvalidArgumentError(
      `The backup is of cluster ${folder.cluster}, and this is ${cluster}. To continue that cluster, create its nodes with: ${shell`catenary cluster init DIRECTORY --restore ${directory}`}. To copy its records to this one, use ${shell`catenary read STREAM --archive ${directory}`}`
    )
  }
  const state = await currentCatalog(client, cluster, signal)
  if (run != null && names == null) {
    throw runWithoutStreams(run, state, directory)
  }
  const finder = new TargetFinder(state, await Runs.open(folder, run), run != null)
  const targets = names == null ? await finder.all() : await finder.named(names)

  const marker = archive && await checkMarker(archive, { format: 'archive', cluster, signal })

  const pace = new Pace(bytesPerSecond)
  const catalogs = new Map<number, CatalogState>()
  const progress = { streams: 0, of: 0, bytes: 0 }
  const restoring: Restoring = {
    client,
    recoverer: client.recoverer,
    state,
    folder,
    archive,
    copiesArchive: marker != null && isFormerLayout(marker),
    options,
    signal,
    catalogOf: async manifest => {
      const catalog = catalogs.get(manifest.run) ?? await backedUpCatalog(folder, signal, manifest)
      catalogs.set(manifest.run, catalog)
      return catalog
    },
    onRead: async bytes => {
      progress.bytes += bytes
      onProgress?.({ ...progress })
      await pace.passed(bytes, signal)
    },
    damage: new Set(),
    archived: new Map()
  }
  await checkHasStreams(restoring, targets)
  const report = await carryOut(restoring, targets, progress)
  const backup = await backUpAgain(restoring, report, directory)
  if (options.checkArchive !== false) {
    await checkArchived(restoring)
  }

  return { ...report, damage: [...restoring.damage], ...onlyGiven({ backup }) }
}

/** @throws {InvalidBackupError} if the cluster lacks a stream of a restored run, and no removal explains that */
async function checkHasStreams ({ state, catalogOf }: Restoring, { targets }: Targets): Promise<void> {
  const restored = new Set(targets.filter(({ task }) => task === 'restore').map(({ runs }) => runs.chosen))
  for (const manifest of restored) {
    if (absentFrom(state, manifest.streams).length > 0) {
      await catalogOf(manifest)
    }
  }
}

function runWithoutStreams (run: number, state: CatalogState, directory: string): InvalidArgumentError {
  const awaited = [...awaitedRuns(state)]
  const recorded = awaited.length === 0
    ? 'No stream waits for a run'
    : `The streams wait for run ${awaited.join(' or ')}`

  return new InvalidArgumentError(
    `Nothing was restored, because --run needs --stream. ${recorded}. To restore the whole cluster from run ${run}, create new nodes: ${shell`catenary cluster init DIRECTORY --restore ${directory} --run ${run}`}`
  )
}

async function carryOut (
  restoring: Restoring,
  { targets, skipped }: Targets,
  progress: { streams: number, of: number, bytes: number }
): Promise<RestoreReport> {
  const { client, options, signal } = restoring
  const archive = restoring.copiesArchive ? undefined : restoring.archive
  if (archive != null && options.takeOver !== true) {
    await checkNotDrill(client, archive, signal)
  }
  const isMigration = targets.some(({ task, runs }) =>
    task !== 'repair' && runs.chosen.version === FORMER_BACKUP_VERSION
  )
  let untraced: readonly string[] = []
  const steps: Step[] = []
  const leftOut: LaterRecords[] = []
  const streams: RestoredStream[] = []
  const failed = [...skipped]
  // The older segments of one stage are uploaded while later stages are recovered.
  let completing = Promise.resolve()
  try {
    for await (const stage of planRestore(restoring, targets)) {
      if (stage.steps.length > 0) {
        await options.onPlan?.(await planOf(restoring, { ...stage, skipped: [...skipped, ...stage.skipped] }))
      }
      // The archive is taken over once, after the first plan that the caller has seen.
      const isFirst = steps.length === 0 && stage.steps.length > 0
      if (isFirst && archive != null) {
        await takeOver(client, archive, signal)
      }
      if (isFirst && isMigration) {
        untraced = await recordFormerPlaces(restoring)
      }
      steps.push(...stage.steps)
      leftOut.push(...stage.leftOut)
      progress.of = steps.length + stage.later
      options.onProgress?.({ ...progress })

      const recovered = await recoverStage(restoring, stage)
      failed.push(...stage.skipped, ...recovered.skipped)
      completing = completing.then(async () => {
        const completed = await tryEach(restoring, recovered.writable, async step => {
          streams.push(await completeStream(restoring, step))
          progress.streams++
          options.onProgress?.({ ...progress })
        })
        failed.push(...completed.skipped)
      })
      completing.catch(() => {/* it is awaited below */})
    }
  } finally {
    await Promise.allSettled([completing])
  }
  await completing

  const done = new Set(streams.map(({ stream }) => stream))
  const whole = { steps: steps.filter(({ stream }) => done.has(stream)), skipped: failed, leftOut, later: 0 }
  const { streams: planned, ...report } = await planOf(restoring, whole)

  return {
    ...report,
    moment: streams.every(({ missing }) => missing.length === 0) ? report.moment : undefined,
    maySkip: planned.filter(({ maySkip }) => maySkip).map(({ name }) => name),
    streams: streams.toSorted((a, b) => a.name < b.name ? -1 : 1),
    damage: [...restoring.damage],
    ...untraced.length === 0 ? {} : { untraced }
  }
}

/** Describes steps for the caller. */
async function planOf (
  restoring: Restoring,
  { steps, skipped, leftOut, later }: Omit<StagePlan, 'changes'>
): Promise<RestorePlan> {
  const restored = steps.filter(({ task }) => task !== 'repair')
  const [runs] = restored.map(({ runs }) => runs).sort((a, b) => b.chosen.run - a.chosen.run)
  const reason = runs?.chosen.torn
  const consistent = reason == null ? undefined : await runs?.find(run => run.torn == null && run.missing == null)

  return {
    run: runs?.chosen.run,
    moment: skipped.length === 0 ? await runs?.moment(restored.map(({ found }) => found)) : undefined,
    streams: steps.map(({ planned }) => planned),
    skipped,
    leftOut,
    formerLists: await formerListsOf(restoring, steps),
    ...reason == null ? {} : { torn: { reason, consistentRun: consistent?.run } },
    ...later === 0 ? {} : { later },
    ...restoring.copiesArchive ? { copiesArchive: true } : {}
  }
}

async function formerListsOf ({ catalogOf }: Restoring, steps: readonly Step[]): Promise<FormerLists[]> {
  const former: FormerLists[] = []
  for (const { name, stream, task, partOf: whole, found } of steps) {
    if (task === 'return' && name === whole && found != null) {
      const { writers = [], readers = [], admins = [] } = partOf(await catalogOf(found.manifest), access).lists
        .get(stream) ?? {}
      former.push({ name, writers, readers, admins })
    }
  }

  return former
}

/**
 * Backs the cluster up after its recoveries, so that a later restore starts from the recovered streams, and not from
 * their state before the recoveries. It deletes no earlier run. A call without recoveries only reports if an
 * interrupted restore has left out this backup.
 */
async function backUpAgain (
  { client, state, folder, signal }: Restoring,
  { streams }: RestoreReport,
  directory: string
): Promise<RestoreReport['backup']> {
  try {
    const newest = await folder.manifest()
    const isOfFormerNodes = newest.catalog.end <= (partOf(state, members).restoredAt ?? 0)
    if (streams.every(({ action, recovery }) => action === 'complete' && recovery == null)) {
      return isOfFormerNodes ? { omitted: `the backup's newest run, ${newest.run}, is of the former nodes` } : undefined
    }
    await applyNew(await client.openPartition(state.cluster, { signal }), state, signal)
    const waiting = namedStreams(state).find(({ stream }) => partOf(state, restores).has(stream))
    if (waiting != null) {
      return { omitted: `${waiting.name} still waits for its restore, so the run would be incomplete` }
    }
    if (isOfFormerNodes && whyRunIsCutOff(newest, state) != null) {
      const again = `cluster init --restore --run ${newest.run}`
      return {
        omitted:
          `run ${newest.run} has later records. You can start again with ${again}, until you back up this cluster`
      }
    }
    const { run } = await backup(client, directory, { keep: Number.MAX_SAFE_INTEGER, signal })
    return { run }
  } catch (err) {
    signal.throwIfAborted()
    return { omitted: (err as Error).message }
  }
}
