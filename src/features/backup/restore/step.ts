/** Finds out what a restore has to do for one stream, and from which sources. It changes nothing. */
import { mayTrimBefore } from '../../../actors/sealed/retention.js'
import { InvalidArgumentError, InvalidBackupError, StreamUnavailableError } from '../../../base/errors.js'
import { fromBase64, kindOf, namedBySeal, partitionCountOf, recoveryOf, totalsAfter } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { partitionCount } from '../../../cluster/state/partitions.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { streams } from '../../../cluster/state/streams.js'
import { segmentsOf, verifySegment } from '../sources/backed-up-frames.js'
import { backupSource } from '../sources/backup-source.js'
import { hasCoordinators } from '../sources/catalog-replay.js'
import { archivedPartOf, describeLacked, erasedSince, openInArchive } from './attach-archive.js'
import { whyCutOff } from './choose-run.js'
import { shell } from '../../../base/shell.js'
import type { Height, Settings, Signer } from '../../../chain/index.js'
import type { RecoveryPlan } from '../../../client/admin/recover.js'
import type { RecoverySource } from '../../../client/admin/stream-source.js'
import type { ArchiveStep } from './attach-archive.js'
import type { Found } from './runs.js'
import type { Target } from './targets.js'
import type { PlannedStream, Restoring } from './types.js'

export interface Step extends Target {
  readonly planned: PlannedStream
  readonly plan: RecoveryPlan
  readonly found: Found | undefined
  /** the height at which the stream ends in that run */
  readonly runEnd: Height
  /** the stream in a newer run that a recovery has cut off. That run may still have old segments that no node has */
  readonly cutOff: Found | undefined
  /** the sources of the stream's segments: one for the backup and one for the archive, if they have the stream */
  readonly backups: readonly RecoverySource[]
  /** the stream's segments in the archive; undefined unless the restore uses an archive for this stream */
  readonly archive: ArchiveStep | undefined
  /** the settings with which the stream continues */
  readonly settings: Settings
  /** the key that signs the recovery; undefined for the client's key */
  readonly signer: Signer | undefined
}

/** Returns undefined if the stream is intact. @throws {CatenaryError} with the reason why it can't be restored */
export async function stepOf (restoring: Restoring, target: Target): Promise<Step | undefined> {
  const { recoverer, options: { acceptLoss, recoveryKeys = [] }, signal } = restoring
  const { name, stream, partOf, task, change } = target
  const { found, cutOff } = await findInRuns(restoring, target)
  const genesisBytes = change === 'return' ? fromBase64(found!.backedUp.genesis) : undefined
  const survey = await recoverer.survey(stream, signal, genesisBytes)
  const backup = found && await openInBackup(target, found)
  // The archive isn't used for a purged stream, because its objects are being deleted.
  const archive = task === 'return' ? undefined : await openInArchive(restoring, target, survey, found, backup)
  const backups = [backup, archive?.source].filter(source => source != null)
  const plan = await recoverer.plan(survey, backups, signal)
  const sealFrame = backup?.newest?.sealFrame
  const lastSegment = sealFrame && namedBySeal(stream, sealFrame)
  const runEnd = Math.max(found?.backedUp.end ?? 0, lastSegment?.descriptor.baseHeight ?? 0)
  if (task !== 'repair') {
    checkEndsWithRun(plan, runEnd)
    if (found == null && plan.cut.height === 0 && acceptLoss !== true) {
      checkIsNewerThanRun(restoring, target)
    }
  } else if (acceptLoss !== true) {
    checkKeepsRecovered(plan)
    if (archive == null) {
      checkKeepsArchived(plan)
    }
  }
  const lacked = archive && await describeLacked(plan, archive.source)
  if (lacked != null) {
    restoring.damage.add(lacked)
  }

  const archived = archive == null || restoring.copiesArchive ? undefined : await archivedPartOf(plan, archive)
  if (archive != null && archived != null) {
    const { below, segments } = archived
    restoring.archived.set(stream, { name, source: archive.source, from: below - segments, below })
  }

  const repair = plan.needs === 'nothing' ? 'complete' : 'recover'
  const action = task === 'repair' ? repair : task
  const isResumed = task === 'repair' && isRecoveredAt(plan, runEnd)
  const settings = nextSettings(restoring, plan)
  if (isResumed) {
    reportKeptRetention(restoring, target, settings)
  }
  const erased = archive == null ? [] : await erasedSince(plan, archive.source)
  if (action === 'complete' && erased.length === 0 && !await lacksSegments(restoring, plan)) {
    return undefined
  }
  const begun: Target = continuesRestore(restoring, plan, runEnd) ? { ...target, task: 'restore' } : target
  const planned: PlannedStream = {
    name,
    stream,
    partOf,
    action,
    ...isResumed ? { isResumed } : {},
    run: (found ?? cutOff)?.manifest.run,
    cut: plan.cut.height,
    trimmedBytes: found == null ? 0 : await trimmedOf(restoring, found, settings),
    archived: archived?.segments ?? 0,
    erased,
    ...action === 'complete' ? { mayTear: false, maySkip: false } : risksOf(restoring, begun, found)
  }
  const named = plan.cut.segment.descriptor.recoveryKeys ?? []
  const signer = recoveryKeys.find(({ peerId }) => named.includes(peerId)) ?? recoveryKeys[0]

  return { ...target, planned, plan, found, runEnd, cutOff, backups, archive, settings, signer }
}

/**
 * Finds a stream in its run, or else in the newest earlier run that has it. A repair passes over the runs that a
 * recovery has cut off.
 *
 * @throws {InvalidArgumentError} if the stream has another history in the run than in the catalog
 */
async function findInRuns (
  { state, options }: Restoring,
  { name, stream, task, runs }: Target
): Promise<Pick<Step, 'found' | 'cutOff'>> {
  // The search for a stream that backups omit would read the manifests of all runs.
  if (kindOf(name).backup === 'omit') {
    return { found: undefined, cutOff: undefined }
  }
  const listed = partOf(state, recoveries).get(stream)?.all ?? []
  let cutOff: Found | undefined
  for await (const found of runs.with(stream)) {
    const unlisted = found.backedUp.recoveries?.find(({ id }) => listed.every(other => other.id !== id))
    const reason = whyCutOff(found, state) ??
      (unlisted &&
        `the catalog doesn't list its recovery ${unlisted.id}. Choose an earlier run with --stream and --run`)
    if (reason == null) {
      return { found, cutOff }
    }
    if (task !== 'repair' || options.run != null) {
      throw new InvalidArgumentError(reason)
    }
    cutOff ??= found
  }

  return { found: undefined, cutOff }
}

/** @throws {InvalidArgumentError} if the stream's last files are damaged, naming the newest run where they aren't */
async function openInBackup ({ name, stream, runs }: Target, { manifest, backedUp }: Found): Promise<RecoverySource> {
  try {
    return await backupSource(runs.folder, backedUp)
  } catch (err) {
    if (!(err instanceof InvalidBackupError)) {
      throw err
    }
    let advice = 'No earlier run of it is intact'
    for await (const earlier of runs.with(stream)) {
      const { run } = earlier.manifest
      if (run < manifest.run && await backupSource(runs.folder, earlier.backedUp).then(() => true, () => false)) {
        advice = `Its newest intact run is ${run}: pass ${shell`--stream ${name} --run ${run}`}`
        break
      }
    }
    throw new InvalidArgumentError(`${err.message}. ${advice}`, { cause: err })
  }
}

/**
 * A stream that no run has continues empty. That loses nothing if it was created after its run had begun.
 *
 * @throws {InvalidArgumentError} if the run has left it out, because it was removed at that time
 */
function checkIsNewerThanRun ({ state }: Restoring, { name, stream, partOf: whole, runs }: Target): void {
  const { run, begunAt, catalog, missing = [] } = runs.chosen
  const createdAt = partOf(state, streams).byId.get(stream)?.height ?? Infinity
  const isListed = runs.chosen.streams.some(other => other.name === whole) || missing.includes(whole)
  if (createdAt < (begunAt ?? catalog.end) && !isListed && kindOf(name).backup !== 'omit') {
    throw new InvalidArgumentError(
      `no run has its records, because it was removed when run ${run} was made. If the old nodes still exist, undelete it there, and back up again. To continue it without its records, pass --accept-loss`
    )
  }
}

/** @throws {StreamUnavailableError} if nodes have more of a waiting stream than its run */
function checkEndsWithRun ({ name, needs, cut }: RecoveryPlan, runEnd: Height): void {
  if ((needs === 'signing' || cut.isLocked) && cut.height > runEnd) {
    throw new StreamUnavailableError(
      name,
      [],
      ['nodes have later records than its run, which they are still deleting after a purge, or have got from a later run']
    )
  }
}

/**
 * A stream stops waiting for its run when its recovery is recorded, which is before any node has its records. So an
 * interrupted restore that is repeated with another backup would replace that recovery.
 *
 * @throws {InvalidArgumentError} if the recovery would cut off records that the stream's last recovery has kept
 */
function checkKeepsRecovered ({ needs, cut, listed }: RecoveryPlan): void {
  const last = listed && recoveryOf(listed)
  if (needs === 'signing' && last != null && cut.height < last.cut) {
    throw new InvalidArgumentError(
      `its last recovery has kept the records below height ${last.cut}, but this backup and the nodes only have those below ${cut.height}. If a restore was interrupted, repeat it with the same backup. To cut these records off permanently, pass --accept-loss`
    )
  }
}

/** @throws {InvalidArgumentError} if the recovery would cut off segments that the catalog lists as archived */
function checkKeepsArchived ({ needs, cut, archivedBelow }: RecoveryPlan): void {
  if (needs === 'signing' && cut.segment.descriptor.number < archivedBelow) {
    throw new InvalidArgumentError(
      'the archive has later segments of it than the backup and the nodes. To keep them, pass --archive. To cut them off permanently, pass --accept-loss'
    )
  }
}

async function lacksSegments (restoring: Restoring, plan: RecoveryPlan): Promise<boolean> {
  const { client, recoverer, signal } = restoring
  const { stream, cut } = plan
  if (cut.isLocked && plan.members.every(member => cut.copies.get(member)?.certificate == null)) {
    return true
  }

  return (await recoverer.missing(await client.openPartition(stream, { signal }), signal)).length > 0
}

/** Only a recovery's seal removes a retention, so the option comes too late for a stream that is already recovered. */
function reportKeptRetention ({ options, damage }: Restoring, { name, partOf }: Target, { retention }: Settings): void {
  if (options.retention === false && retention != null && kindOf(name).backup === 'copy') {
    damage.add(
      `${partOf} keeps its retention, because an earlier attempt has restored it without --no-retention. Keep the backup, which has the records that are trimmed meanwhile, and run: ${shell`catenary stream alter ${partOf} --retention all`}`
    )
  }
}

/** Returns the settings with which a stream continues. */
function nextSettings ({ state, options }: Restoring, plan: RecoveryPlan): Settings {
  const { name, stream, needs, cut } = plan
  if (plan.needs === 'serving') {
    return namedBySeal(stream, plan.signed.seal.frameBytes)!.descriptor.settings
  }
  let { settings } = cut.segment.descriptor
  if (options.retention === false && needs === 'signing' && kindOf(name).backup === 'copy') {
    const { retention: _, ...others } = settings
    settings = others
  }
  const part = partOf(state, streams)
  const named = part.byId.get(stream)
  const partitions = named == null ? 1 : partitionCount(part, named)
  if (partitions <= partitionCountOf(settings)) {
    return settings
  }
  // Partitions were added after the run, so the recovery's seal becomes their fence. A stream with a key index can't
  // get more partitions, so an admin must have turned off the index, and the settings that need it.
  const { keyIndex: _, placedKeys: __, compact: ___, indexedHeaders: ____, ...plain } = settings

  return { ...plain, partitions }
}

/**
 * Returns true if an earlier restore has recovered a stream at the end of its run, and no backup has followed. A stream
 * that backups omit has no run.
 */
function isRecoveredAt ({ name, needs, listed }: RecoveryPlan, runEnd: Height): boolean {
  if (needs === 'signing' || listed == null) {
    return false
  }

  return kindOf(name).backup === 'omit' ? needs === 'serving' : recoveryOf(listed)?.cut === runEnd
}

/**
 * Returns true if an interrupted restore of the whole cluster has recorded a stream's recovery at the end of its run.
 * The stream then no longer waits, so it is finished like a repair, but it ends at the same moment as the others.
 */
function continuesRestore ({ state }: Restoring, plan: RecoveryPlan, runEnd: Height): boolean {
  const { restoredAt = 0 } = partOf(state, members)
  const named = partOf(state, streams).byId.get(plan.stream)
  if (plan.needs !== 'serving' || named == null || named.height >= restoredAt) {
    return false
  }
  const listed = partOf(state, recoveries).get(plan.stream)?.all ?? []
  const sinceRestore = listed.filter(({ height }) => height >= restoredAt)

  return sinceRestore.length === 1 && plan.signed.recovery.cut === runEnd
}

/** Returns what can go wrong because a stream continues from another moment than the other streams. */
function risksOf (
  { state }: Restoring,
  { name, task, change, runs: { chosen } }: Target,
  found: Found | undefined
): Pick<PlannedStream, 'mayTear' | 'maySkip'> {
  const isOfOtherRun = chosen.missing?.includes(name) === true || (found != null && found.manifest.run !== chosen.run)
  const isOfOtherMoment = task !== 'restore' || change != null || isOfOtherRun

  return {
    mayTear: isOfOtherMoment && hasCoordinators(state),
    maySkip: kindOf(name).holds === 'data' && (isOfOtherMoment || chosen.isFromData === true)
  }
}

/** Returns the size of the segments that the stream's retention will trim immediately, in bytes. */
async function trimmedOf (restoring: Restoring, { backedUp }: Found, { retention }: Settings): Promise<number> {
  const { recoverer, folder } = restoring
  const segments = retention == null ? [] : await segmentsOf(folder, backedUp)
  const last = segments.at(-1)
  if (retention == null || last == null) {
    return 0
  }
  let lastBytes = 0
  if (!last.isLost) {
    await verifySegment(folder, await folder.files(backedUp.id), last, backedUp, bytes => {
      lastBytes += bytes
    })
  }
  const starts = segments.map(({ descriptor: { baseBytes = 0, baseFull = 0, baseTimestamp } }) => ({
    baseBytes,
    baseFull,
    baseTimestamp
  }))
  // The last segment is sealed by the restore, so it ends at the present time.
  const now = recoverer.nowMicros
  const end = { ...totalsAfter(last.descriptor, lastBytes, false), baseTimestamp: now }
  const kept = [...starts, end].findLast(start => mayTrimBefore(start, end, retention, now))

  return kept == null ? 0 : kept.baseBytes - starts[0]!.baseBytes
}
