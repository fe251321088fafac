/** Finds out where a partition ends, and whether an offset belongs to its present history. */
import { checkNotLost } from '../../../client/read/resumed-read.js'
import { formatOffset } from '../format/offset.js'
import { HttpError } from '../problem.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Offset } from '../format/offset.js'
import type { ResponseHeaders } from '../problem.js'
import type { HttpRuntime } from '../runtime.js'

/** The end of a partition, after every record that was acknowledged before it was asked for. */
export interface PartitionEnd extends Offset {
  /** the height after the last block, which may be a seal. The offset's own height is that after the last record */
  readonly blocksEnd: Height
  /** the token of the last record that isn't trimmed or compacted */
  readonly token: string | undefined
  /** true if the partition is locked */
  readonly isClosed: boolean
}

export async function endOf (
  { heads }: Pick<HttpRuntime, 'heads'>,
  partition: Partition,
  signal?: AbortSignal
): Promise<PartitionEnd> {
  let tail = await partition.tail({ signal })
  let isClosed = false
  // Only a partition that ends with a seal can be locked.
  if (tail.end > (tail.height ?? -1) + 1) {
    isClosed = (await partition.info({ last: 1, signal })).locked
  }
  if (isClosed) {
    tail = await partition.tail({ signal }) // Further records may have come before the lock.
  }
  const head = heads.of(partition.id)?.descriptor
  const isCompacted = (head?.compacted ?? head?.settings.compact ?? partition.settings.compact) != null
  const compaction = isCompacted ? await partition.compaction({ signal }) : undefined
  const horizon = compaction?.horizon ?? 0
  let height = Math.max((tail.height ?? -1) + 1, Math.min(horizon, tail.end))
  if (height === 0 && tail.end > 0) {
    height = Math.min(await partition.heightOf('start', { signal }), tail.end) // All records may be trimmed.
  }

  return { height, horizon, blocksEnd: tail.end, token: tail.token, isClosed }
}

/** Returns the headers that report a position, and whether the partition is locked there. */
export function positionHeaders (
  { id }: Pick<Partition, 'id'>,
  position: Offset & { readonly isClosed?: boolean }
): ResponseHeaders {
  return {
    'stream-next-offset': formatOffset(id, position),
    ...position.isClosed === true ? { 'stream-closed': 'true' } : {}
  }
}

/** @throws {LostRecordsError} {@link HttpError} if the partition doesn't have the records before an offset */
export async function checkOffset (
  partition: Partition,
  { height, horizon }: Offset,
  end: PartitionEnd,
  signal: AbortSignal
): Promise<void> {
  if (height > end.blocksEnd) {
    throw new HttpError(410, 'The offset is beyond the end of the stream. Begin again with the offset -1')
  }
  await checkNotLost(partition, height, end.blocksEnd, signal)
  if (horizon > height) {
    // The reader has skipped the records that later ones had replaced, and a recovery may have lost those later ones.
    await checkNotLost(partition, horizon, end.blocksEnd, signal)
  }
}
