/** Carries out a plan: first makes every stream writable, and then gives the nodes the older segments. */
import { ArchiveDamagedError, InvalidBackupError } from '../../../base/errors.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { fromBase64, kindOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { RUNS_MAX } from '../../../cluster/state/erasures.js'
import { overtaken } from '../../../cluster/state/recoveries.js'
import { recordOf, streams } from '../../../cluster/state/streams.js'
import { backupSource } from '../sources/backup-source.js'
import { archivedPartOf } from './attach-archive.js'
import { tryEach } from './plan.js'
import type { HeightRange, SegmentId } from '../../../chain/index.js'
import type { StreamSource } from '../../../client/admin/stream-source.js'
import type { ArchiveSource } from '../sources/archive-source.js'
import type { StagePlan } from './plan.js'
import type { Step } from './step.js'
import type { Target } from './targets.js'
import type { RestoredStream, Restoring, SkippedStream } from './types.js'

interface WritableStep extends Step {
  /** the heights of the segments that neither the archive nor the backup has */
  readonly lost: readonly HeightRange[]
  readonly recovery: RestoredStream['recovery']
}

/** Makes the streams of a stage writable. Returns them in the order in which they should get their older segments. */
export async function recoverStage (
  restoring: Restoring,
  { steps, changes }: StagePlan
): Promise<{ readonly writable: WritableStep[], readonly skipped: SkippedStream[] }> {
  const wholes = [...Map.groupBy(changes, ({ partOf }) => partOf)].map(([name, parts]) => ({ name, parts }))
  const { skipped: unrecorded } = await tryEach(restoring, wholes, async ({ parts }) => {
    await recordChanges(restoring, parts)
  })
  // After such a failure, no part is recovered. So the stream keeps waiting, and a repeat finds its missing parts.
  const recorded = steps.filter(({ partOf }) => unrecorded.every(({ name }) => name !== partOf))

  // The streams of groups and pipelines are recovered last, because a group or a pipeline continues to read as soon as
  // its own stream is recovered. The streams that it reads should be recovered by then.
  const isInternal = ({ name }: Step): number => Number(kindOf(name).backup !== 'copy')
  recorded.sort((a, b) => isInternal(a) - isInternal(b))
  const { results, skipped } = await tryEach(restoring, recorded, async step => await recoverStream(restoring, step))
  // Internal streams get their older segments first, because groups, tables and ids need them to load their state.
  results.sort((a, b) => isInternal(b) - isInternal(a))

  return { writable: results, skipped: [...unrecorded, ...skipped] }
}

/** @throws {InvalidArgumentError} if a concurrent restore has chosen another run for the stream */
async function recoverStream (restoring: Restoring, step: Step): Promise<WritableStep> {
  const { recoverer, options: { skip }, signal } = restoring
  const { name, task, runs, runEnd, backups, settings, signer } = step
  const lost = await leaveInArchive(restoring, step)
  const run = task === 'repair' ? undefined : runs.recorded().hash
  const signing = { signer, skip, settings, run }
  const { plan, recovery, isNew } = await recoverer.carryOut(step.plan, backups, signing, signal)
  if (run != null && !isNew && !plan.cut.isLocked && recovery?.cut !== runEnd) {
    throw overtaken(name)
  }

  return { ...step, plan, lost, recovery }
}

/** Records the run of one stream's parts in the catalog, and names those that are purged again. */
async function recordChanges ({ recoverer, catalogOf, signal }: Restoring, parts: readonly Target[]): Promise<void> {
  const { runs } = parts[0]!
  const run = runs.recorded()
  const waiting = parts.filter(({ change }) => change === 'run').map(({ stream }) => stream)
  if (waiting.length > 0) {
    await recoverer.chooseRun(waiting, run, signal)
  }
  // In the order of their names, a stream returns before its partitions, groups and pipelines.
  for (const { stream } of parts.filter(({ change }) => change === 'return')) {
    const { manifest, backedUp } = await runs.named(stream)
    const named = partOf(await catalogOf(manifest), streams).byId.get(stream)
    const record = named && { ...recordOf(named), genesis: new Uint8Array(0) }
    await recoverer.bringBack({ genesis: fromBase64(backedUp.genesis), record, run }, signal)
  }
}

/**
 * Gives the nodes the older segments of a stream that is writable again. It also trims the stream and erases blocks
 * again, if the restored stream lacks a trim or erasures that the original had.
 */
export async function completeStream (restoring: Restoring, step: WritableStep): Promise<RestoredStream> {
  const { client, recoverer, folder, damage, signal } = restoring
  const { name, stream, partOf, planned, plan, found, cutOff, backups, archive, recovery } = step
  const { action, isResumed, erased } = planned
  const { number, firstKept } = plan.cut.segment.descriptor
  const sources = backups.map(source =>
    servedFrom(restoring, source === archive?.source ? withoutErased(archive.source, damage) : source)
  )
  if (cutOff != null) {
    // Nodes ask for segments by their ids, so they get none of the other history. They must not get its seals either.
    const source = servedFrom(restoring, await backupSource(folder, cutOff.backedUp))
    sources.push({ ...source, seals: async () => [] })
  }
  const offered = { from: firstKept?.number ?? 0, to: number + Number(plan.cut.isLocked), sources }
  if (sources.length > 0 && offered.from < offered.to) {
    await recoverer.serve(plan, offered, signal)
  }
  if (plan.cut.isLocked && step.task !== 'repair') {
    await recoverer.recordRestored(plan, step.runs.recorded().hash, signal)
  }
  const opened = await client.openPartition(stream, { signal })
  // This call waits until the new segment has a master.
  await opened.heightOf('end', { signal })
  const { from = 0 } = found?.backedUp ?? {}
  if (recovery != null && !plan.cut.isLocked && from > (firstKept?.height ?? 0)) {
    // The stream was trimmed while the backup copied it. The seal that records this trim is above the height at which
    // the stream ends in the backup. The restored stream therefore lacks that seal, and is trimmed again here.
    await opened.trim({ before: from, signal })
  }
  for (let at = 0; at < erased.length; at += RUNS_MAX) {
    await opened.erasures.repeat(erased.slice(at, at + RUNS_MAX), signal)
  }
  const missing = [...step.lost, ...await recoverer.missing(opened, signal)]

  return { name, stream, partOf, action, ...onlyGiven({ isResumed }), recovery, missing }
}

/**
 * Records in the catalog which segments stay in the archive. That has to happen before any node begins to copy these
 * segments. Returns the heights of the segments that neither the archive nor the backup has.
 */
async function leaveInArchive (restoring: Restoring, { plan, archive }: Step): Promise<HeightRange[]> {
  const { recoverer, copiesArchive, signal } = restoring
  if (archive == null || copiesArchive) {
    return []
  }
  // The archive's objects are listed again, because the original cluster's nodes may have deleted some of them before
  // the archive was taken over.
  await archive.source.list()
  const { below, segments, missing } = await archivedPartOf(plan, archive)
  if (segments > 0 && below > plan.archivedBelow) {
    await recoverer.recordArchived(plan, below, signal)
  }

  return missing
}

/**
 * Returns the archive as a source of segments. It leaves out each segment in which a block lacks its data although no
 * erasure of that block is due yet, because the nodes would reject such a segment.
 */
function withoutErased (source: ArchiveSource, damage: Set<string>): StreamSource {
  return {
    seals: async (from, limit) => await source.seals(from, limit),
    segment: async segment => {
      const number = source.numberOf(segment)
      if (number == null || (await source.notDue(number)).length === 0) {
        return await source.segment(segment)
      }
      damage.add(
        `segment ${segment} lacks erased data in the archive. Run the restore again, which can then provide it`
      )
      return undefined
    }
  }
}

/**
 * Wraps a source, so that it reports the bytes that it serves. Once a segment's file turns out to be damaged, the
 * source no longer offers that segment.
 */
function servedFrom ({ onRead, damage }: Restoring, source: StreamSource): StreamSource {
  const damaged = new Set<SegmentId>()
  const giveUp = (segment: SegmentId, err: unknown): undefined => {
    if (!(err instanceof InvalidBackupError || err instanceof ArchiveDamagedError)) {
      throw err
    }
    damaged.add(segment)
    damage.add(err.message)
  }

  return {
    seals: async (from, limit, signal) => await source.seals(from, limit, signal),
    segment: async (segment, signal) => {
      const copy = damaged.has(segment)
        ? undefined
        : await source.segment(segment, signal).catch((err: unknown) => giveUp(segment, err))

      return copy == null ? undefined : {
        ...copy,
        async *frames (from, signal) {
          try {
            for await (const frame of copy.frames(from, signal)) {
              await onRead(frame.length)
              yield frame
            }
          } catch (err) {
            giveUp(segment, err)
          }
        }
      }
    }
  }
}
