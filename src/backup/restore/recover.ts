/** Carries out the plan of a restore: first makes every stream writable, and then serves the older segments. */
import { InvalidBackupError, StreamExistsError } from '../../base/errors.js'
import { isInternalStreamName } from '../../chain/index.js'
import { inParallel } from '../../base/in-parallel.js'
import { skippedBy, STREAMS_AT_ONCE } from './plan.js'
import type { SegmentId } from '../../chain/index.js'
import type { RecoverySource } from '../../client/admin/recovery-source.js'
import type { Step } from './plan.js'
import type { RestoredStream, RestoreReport, Restoring, SkippedStream } from './types.js'

export async function recoverStreams (
  restoring: Restoring,
  steps: readonly Step[]
): Promise<Pick<RestoreReport, 'streams' | 'skipped' | 'damage'>> {
  const { client, options: { skip }, signal, onRead, onDone } = restoring
  const { recoverer } = client
  const skipped: SkippedStream[] = []
  const damage = new Set<string>()
  /** Returns the results of the streams that didn't fail. */
  const forEach = async <T extends Step, R>(all: readonly T[], atOnce: number, work: (step: T) => Promise<R>) =>
    (await inParallel(all, atOnce, async step =>
      await work(step).then(result => [result], (err: unknown) => {
        skipped.push(skippedBy(err, step.planned.name, signal))
        return []
      }))).flat()
  onDone(0, steps.length)

  // in order, so that a stream returns before those that belong to it
  const named = await forEach(steps, 1, async step => {
    if (step.planned.action === 'return') {
      await recoverer.bringBack(step.plan, signal).catch((err: unknown) => {
        // a concurrent restore was faster
        if (!(err instanceof StreamExistsError) || err.stream !== step.planned.stream) {
          throw err
        }
      })
    }
    return step
  })

  // groups and pipelines continue as soon as their own streams are back
  const isInternal = ({ planned }: Step): number => Number(isInternalStreamName(planned.name))
  const writable = await forEach(
    named.toSorted((a, b) => isInternal(a) - isInternal(b)),
    STREAMS_AT_ONCE,
    async step => {
      const { plan, backups, settings, signer } = step
      return { ...step, ...await recoverer.carryOut(plan, backups, { signer, skip, settings }, signal) }
    }
  )

  let done = 0
  const streams = await forEach(writable, STREAMS_AT_ONCE, async step => {
    const { planned: { name, stream, action }, plan, found, backups, recovery } = step
    const { number, firstKept } = plan.cut.segment.descriptor
    const sources = backups.map(source => servedFrom(source, onRead, damage))
    const offered = { from: firstKept?.number ?? 0, to: number + Number(plan.cut.isLocked), sources }
    if (sources.length > 0 && offered.from < offered.to) {
      await recoverer.serve(plan, offered, signal)
    }
    const opened = await client.openStream(stream, { signal })
    // it waits for the new segment's master
    await opened.heightOf('end', { signal })
    const restored: RestoredStream = { name, stream, recovery, missing: await recoverer.missing(opened, signal) }
    onDone(++done, steps.length)
    if (action !== 'return') {
      return restored
    }
    const { writers, readers, admins } = found!.backedUp.settings

    return { ...restored, formerLists: { writers, readers, admins } }
  })

  return { streams, skipped, damage: [...damage] }
}

/** Returns a source that reports its bytes, and that lacks a segment once its file has turned out to be damaged. */
function servedFrom (
  source: RecoverySource,
  onRead: Restoring['onRead'],
  damage: Set<string>
): Pick<RecoverySource, 'seals' | 'segment'> {
  const damaged = new Set<SegmentId>()
  const giveUp = (segment: SegmentId, err: unknown): undefined => {
    if (!(err instanceof InvalidBackupError)) {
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
