/** After partitions were added, a repeat may reach another partition than its first write. This finds such writes. */
import { withTimeout } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { concat, idWindowMsOf, partitionCountOf } from '../../../chain/index.js'
import { partitionOfId } from '../../../chain/records/partitioner.js'
import { intendedCount } from '../../../cluster/state/partitions.js'
import { IDS } from '../protocol/calls.js'
import type { Settings } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { IdsRequest } from '../../../node/stream-rules.js'
import type { FindIdsResponse } from '../protocol/ids.pb.js'
import type { FrameId } from './id-index.js'

/** how long after the creation of new partitions records may still be routed by the former number, in ms */
const GROWTH_MS_MAX = 3_600_000
const ASK_TIMEOUT_MS = 4_000
/** how many partitions are asked concurrently */
const ASKED_MAX = 16
const NOTHING_FOUND: FindIdsResponse = { found: [], isContended: false }

export type FormerPartitionsOptions = Pick<Core, 'catalog' | 'client' | 'clock'>

/** A record with an id that is about to be appended. */
export interface NewId extends FrameId {
  readonly data: Uint8Array
  /** all records that are appended with it, among which it has the place `index` */
  readonly batch: readonly Uint8Array[]
}

/** Returns the records with these ids in other partitions, if the stream has grown within its window. */
export async function findInFormerPartitions (
  { catalog, client, clock }: FormerPartitionsOptions,
  request: IdsRequest,
  settings: Settings,
  ids: readonly NewId[]
): Promise<FindIdsResponse> {
  const partitions = Math.max(partitionCountOf(settings), request.partitions ?? 0)
  const whole = catalog.byStream(catalog.byStream(request.stream)?.genesis.partitionOf ?? request.stream)
  if (whole == null || partitions <= intendedCount(whole)) {
    return NOTHING_FOUND
  }
  const all = catalog.partitionsOf(whole.stream).slice(0, partitions)
  if (all.length < partitions) {
    throw new BusyError(`this node doesn't know all ${partitions} partitions`)
  }
  const since = clock.nowMicros() - 1000 * (idWindowMsOf(settings) + GROWTH_MS_MAX)
  // The stream has stopped having `count` partitions when the partition with that number was created.
  const counts = [...new Set(all.map(intendedCount))].filter(count =>
    (all[count]?.genesis.createdAt ?? -Infinity) >= since
  )
  if (counts.length === 0) {
    return NOTHING_FOUND
  }

  // Kafka's clients have several ways to choose a partition, so their records may have gone to any.
  const asked: Map<number, readonly NewId[]> = request.client == null
    ? byFormerPartition(ids, counts)
    : new Map(all.map((_, partition) => [partition, ids]))
  const { partition: askedBy = 0, indexedHeaders = [] } = settings
  asked.delete(askedBy)
  const calls = client.context.connector.dialer(IDS)
  const answers = await withTimeout(
    clock,
    ASK_TIMEOUT_MS,
    undefined,
    async signal =>
      await inParallel([...asked], ASKED_MAX, async ([number, some]) => {
        const partition = await client.openPartition(all[number]!.stream, { signal })
        const digests = concat(some.map(({ digest }) => digest))
        const query = { stream: partition.id, partitions, digests, indexedHeaders, askedBy }
        const { found, isContended } = await partition.callMaster(
          signal,
          async (master, signal) => await calls.findIds(master, query, signal)
        )
        const valid = found.filter(({ index }) => index < some.length)
        return { found: valid.map(one => ({ ...one, index: some[one.index]!.index })), isContended }
      })
  )

  return { found: answers.flatMap(({ found }) => found), isContended: answers.some(({ isContended }) => isContended) }
}

/** Groups records by the partitions to which the native client has routed them among these numbers of partitions. */
function byFormerPartition (ids: readonly NewId[], counts: readonly number[]): Map<number, NewId[]> {
  const groups = new Map<number, NewId[]>()
  for (const id of ids) {
    for (const partition of new Set(counts.map(count => partitionOfId(id.data, count)))) {
      const group = groups.get(partition) ?? []
      group.push(id)
      groups.set(partition, group)
    }
  }

  return groups
}
