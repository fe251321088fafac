/**
 * Hides the gaps of recoveries from the lag of groups. A recovery makes a partition's offsets jump by billions.
 * Monitors subtract a group's offset from the end of its partition, so they would report that gap as lag. OffsetFetch
 * therefore reports an offset after the gap, provided that no consumer can miss a record as a result.
 */
import { withTimeout } from '../../../base/deadline.js'
import { inParallel } from '../../../base/in-parallel.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Height, Recovery, StreamId } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'

/** how many partitions are looked up concurrently */
const CONCURRENCY = 16
/** the time limit for the lookups of all partitions of one request together, in ms */
const LOOKUP_MS = 2_000

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'client' | 'clock'>

/** Returns a function that maps each of these committed offsets to the offset that OffsetFetch reports. */
export async function offsetsAfterGaps (
  { access, catalog, client, clock }: Runtime,
  committed: ReadonlyMap<StreamId, { readonly offset: number }>,
  session: Session
): Promise<(stream: StreamId, offset: number) => number> {
  const moved = new Map<string, number>()
  const early = [...committed].filter(([stream, { offset }]) =>
    offset >= 0 && offset < (catalog.lastRecoveryOf(stream)?.recovery.resumeAt ?? 0)
  )
  await withTimeout(
    clock,
    LOOKUP_MS,
    session.signal,
    async signal =>
      await inParallel(early, CONCURRENCY, async ([stream, { offset }]) => {
        try {
          const partition = await client.openPartition(stream, { signal })
          const recoveries = await partition.recoveries({ signal })
          const mayRead = access.may(session, 'read', { stream })
          const last = mayRead ? undefined : (await partition.tail({ signal })).height
          for await (const { height } of partition.stream({ from: offset, limit: 1, horizon: ANY_HORIZON, signal })) {
            moved.set(`${stream} ${offset}`, reportedOffset(recoveries, { offset, next: height, last }))
          }
        } catch {
          // If the lookup fails, the committed offset is reported unchanged, which is correct for consumers.
        }
      })
  )

  return (stream, offset) => moved.get(`${stream} ${offset}`) ?? offset
}

/**
 * Returns the offset to report for the committed `offset`. A recovery leaves a gap of unused offsets. If such a gap
 * lies between `offset` and the next record, the result is that record's offset, `next`. Otherwise it is `offset`.
 *
 * @param last - the height of the partition's last record. It is only given for a client that may not read the
 * partition, such as a monitor. The sizes of all later gaps up to that record are then added to the result, so that the
 * lag counts no gap. A consumer must not get such a result, because it would skip records
 */
export function reportedOffset (
  recoveries: ReadonlyArray<Pick<Recovery, 'cut' | 'resumeAt'>>,
  { offset, next, last = next }: { readonly offset: Height, readonly next: Height, readonly last?: Height | undefined }
): Height {
  return recoveries.filter(({ cut, resumeAt }) => next < cut && resumeAt <= last).reduce(
    (reported, { cut, resumeAt }) => reported + resumeAt - cut,
    recoveries.some(({ resumeAt }) => offset < resumeAt && resumeAt <= next) ? next : offset
  )
}
