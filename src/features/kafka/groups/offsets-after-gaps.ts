/**
 * Monitors subtract a group's offset from the end of its partition, so the gap of a recovery would count as a lag of
 * billions. OffsetFetch therefore reports an offset after the gap, wherever no consumer can miss a record by that.
 */
import { withTimeout } from '../../../base/deadline.js'
import { inParallel } from '../../../base/in-parallel.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Height, Recovery, StreamId } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'

/** how many partitions are looked at concurrently, and how long all of them may take, in ms */
const CONCURRENCY = 16
const LOOKUP_MS = 2_000

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'client' | 'clock'>

/** Returns a function that turns each of these committed offsets into the one to report. */
export async function offsetsAfterGaps (
  { access, catalog, client, clock }: Runtime,
  committed: ReadonlyMap<StreamId, { readonly offset: number }>,
  { peer, signal }: Session
): Promise<(stream: StreamId, offset: number) => number> {
  const moved = new Map<string, number>()
  const early = [...committed].filter(([stream, { offset }]) =>
    offset >= 0 && offset < (catalog.lastRecoveryOf(stream)?.recovery.resumeAt ?? 0)
  )
  await withTimeout(
    clock,
    LOOKUP_MS,
    signal,
    async signal =>
      await inParallel(early, CONCURRENCY, async ([stream, { offset }]) => {
        try {
          const partition = await client.openPartition(stream, { signal })
          const recoveries = await partition.recoveries({ signal })
          const mayRead = access.may(peer, 'read', { stream })
          const last = mayRead ? undefined : (await partition.tail({ signal })).height
          for await (const { height } of partition.stream({ from: offset, limit: 1, horizon: ANY_HORIZON, signal })) {
            moved.set(`${stream} ${offset}`, reportedOffset(recoveries, { offset, next: height, last }))
          }
        } catch {
          // the committed offset is correct for consumers
        }
      })
  )

  return (stream, offset) => moved.get(`${stream} ${offset}`) ?? offset
}

/**
 * Returns the offset of the next record if a gap lies before it.
 *
 * @param last - the partition's last record, for a client that can't consume. Its offset also skips the gaps between
 * the unread records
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
