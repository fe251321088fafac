/**
 * Carries out the plan of a restore: first makes every stream writable, and then gives the nodes the older segments.
 */
import { ArchiveDamagedError, InvalidBackupError } from '../../../base/errors.js'
import { groupBy } from '../../../base/group-by.js'
import { fromBase64, kindOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { recordOf, streams } from '../../../cluster/state/streams.js'
import { recordedRunOf } from '../folder/manifest.js'
import { backupSource } from '../sources/backup-source.js'
import { inParallel } from '../../../base/in-parallel.js'
import { archivedPartOf, eraseAgain } from './attach-archive.js'
import { skippedBy, STREAMS_AT_ONCE } from './plan.js'
import type { HeightRange, SegmentId } from '../../../chain/index.js'
import type { StreamSource } from '../../../client/admin/stream-source.js'
import type { ArchiveSource } from '../sources/archive-source.js'
import type { StagePlan } from './plan.js'
import type { Step } from './step.js'
import type { Target } from './targets.js'
import type { RestoredStream, RestoreReport, Restoring, SkippedStream } from './types.js'

type WritableStep = Step & { readonly lost: readonly HeightRange[], readonly recovery: RestoredStream['recovery'] }

/** Recovers the stages of a restore. The older segments of one stage are uploaded while later stages are recovered. */
export class StageRecoverer {
  readonly #restoring: Restoring
  readonly #streams: RestoredStream[] = []
  readonly #skipped: SkippedStream[] = []
  readonly #damage = new Set<string>()
  /** the uploads of older segments, one stage after the other */
  #completing: Promise<unknown> = Promise.resolve()
  #planned = 0
  #later = 0

  constructor (restoring: Restoring) {
    this.#restoring = restoring
  }

  /** Resolves when the streams of a stage accept writes. */
  async recover ({ steps, changes, later }: StagePlan): Promise<void> {
    const restoring = this.#restoring
    const { client: { recoverer }, options: { skip }, signal } = restoring
    this.#planned += steps.length
    this.#later = later
    this.#reportProgress()

    const unrecorded = new Set<string>()
    for (const [whole, parts] of groupBy(changes, ({ partOf }) => partOf)) {
      try {
        await recordChanges(restoring, parts)
      } catch (err) {
        // No part is recovered, so that the stream keeps waiting, and the next attempt finds its missing parts.
        this.#skipped.push(skippedBy(err, whole, signal))
        unrecorded.add(whole)
      }
    }
    const named = steps.filter(({ target }) => !unrecorded.has(target.partOf))

    // The streams of groups and pipelines are recovered last, because a group or a pipeline continues to read as soon
    // as its own stream is recovered. The streams that it reads should be recovered by then.
    const isInternal = ({ planned }: Step): number => Number(kindOf(planned.name).backup !== 'copy')
    named.sort((a, b) => isInternal(a) - isInternal(b))
    const writable = await this.#forEach(named, STREAMS_AT_ONCE, async step => {
      const { plan, backups, settings, signer } = step
      const lost = await leaveInArchive(restoring, step)
      const recovered = await recoverer.carryOut(plan, backups, { signer, skip, settings }, signal)
      return { ...step, lost, ...recovered }
    })

    // Internal streams get their older segments first, because groups, tables and ids need them to load their state.
    writable.sort((a, b) => isInternal(b) - isInternal(a))
    this.#completing = this.#completing.then(async () => await this.#complete(writable))
    this.#completing.catch(() => {/* `completed` throws the error */})
  }

  /** Resolves when the recovered streams have their older segments. */
  async completed (): Promise<Pick<RestoreReport, 'streams' | 'skipped' | 'damage'>> {
    await this.#completing

    return { streams: this.#streams, skipped: this.#skipped, damage: [...this.#damage] }
  }

  async #complete (steps: readonly WritableStep[]): Promise<void> {
    await this.#forEach(steps, STREAMS_AT_ONCE, async step => {
      this.#streams.push(await completeStream(this.#restoring, step, this.#damage))
      this.#reportProgress()
    })
  }

  #reportProgress (): void {
    this.#restoring.onDone(this.#streams.length, this.#planned + this.#later)
  }

  /** Runs `work` for each stream's step, and returns the results for those streams for which it didn't fail. */
  async #forEach<T extends Step, R> (all: readonly T[], atOnce: number, work: (step: T) => Promise<R>): Promise<R[]> {
    const results = await inParallel(all, atOnce, async step => {
      try {
        return [await work(step)]
      } catch (err) {
        this.#skipped.push(skippedBy(err, step.planned.name, this.#restoring.signal))
        return []
      }
    })

    return results.flat()
  }
}

/** Records the run of one stream's parts in the catalog, and names those that are purged again. */
async function recordChanges (
  { client: { recoverer }, catalogOf, signal }: Restoring,
  parts: readonly Target[]
): Promise<void> {
  const { runs } = parts[0]!
  const run = recordedRunOf(runs.chosen)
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
 *
 * @param damage - collects the reasons why files could not be used
 */
async function completeStream (
  { client, surveyor, folder, signal, onRead }: Restoring,
  step: WritableStep,
  damage: Set<string>
): Promise<RestoredStream> {
  const { recoverer } = client
  const { planned: { name, stream, partOf, action, erased }, plan, found, cutOff, backups, archive, lost, recovery } =
    step
  const { number, firstKept } = plan.cut.segment.descriptor
  const sources = backups.map(source =>
    servedFrom(source === archive?.source ? withoutErased(archive.source, damage) : source, onRead, damage)
  )
  if (cutOff != null) {
    // Nodes ask for segments by their ids, so they get none of the other history. They must not get its seals either.
    const source = servedFrom(await backupSource(folder, cutOff.backedUp), onRead, damage)
    sources.push({ ...source, seals: async () => [] })
  }
  const offered = { from: firstKept?.number ?? 0, to: number + Number(plan.cut.isLocked), sources }
  if (sources.length > 0 && offered.from < offered.to) {
    await recoverer.serve(plan, offered, signal)
  }
  if (plan.cut.isLocked && step.target.task !== 'repair') {
    await recoverer.recordRestored(stream, signal)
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
  await eraseAgain(opened, erased, signal)
  const missing = [...lost, ...await surveyor.missing(opened, signal)]

  return { name, stream, partOf, action, recovery, missing }
}

/**
 * Records in the catalog which segments stay in the archive. That has to happen before any node begins to copy these
 * segments. Returns the heights of the segments that neither the archive nor the backup has.
 */
async function leaveInArchive (
  { client, signal }: Restoring,
  { plan, archive }: Step
): Promise<readonly HeightRange[]> {
  if (archive == null) {
    return []
  }
  // The archive's objects are listed again, because the original cluster's nodes may have deleted some of them before
  // the archive was taken over.
  await archive.source.list()
  const { below, segments, missing } = await archivedPartOf(plan, archive)
  if (segments > 0 && below > plan.archivedBelow) {
    await client.recoverer.recordArchived(plan, below, signal)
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
function servedFrom (
  source: StreamSource,
  onRead: Restoring['onRead'],
  damage: Set<string>
): StreamSource {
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
