/** Reads older requests for erasures from the catalog's blocks, because its state only has their heights. */
import { firstIndexIn } from '../../base/first-index.js'
import { readCommand } from '../../chain/index.js'
import { countOf } from '../../chain/heights.js'
import { ERASURES_PAGE } from '../../chain/pb/options.pb.js'
import { decodeRuns } from '../../chain/run-codec.js'
import { dueAtOf } from '../../cluster/state/erasures.js'
import { requestAt } from '../../cluster/state/merged-erasures.js'
import { LISTED_BYTES_MAX } from './erasures.js'
import type { Clock } from '../../base/clock.js'
import type { Block, Height, StreamId, VerifySignature } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { SettledRequest } from '../../cluster/state/merged-erasures.js'
import type { Erasure, ListErasuresRequest } from '../../protocols/admin/service.js'

/** A page ends after this time, in ms, so that its client doesn't time out. */
const PAGE_MS = 1_000
const READ_TIMEOUT_MS = 10_000
/** One read covers requests that are at most this many blocks apart. */
const GAP_BLOCKS_MAX = 64

export interface MergedRequestsOptions {
  readonly cluster: StreamId
  readonly catalog: Pick<CatalogActor, 'mergedErasuresOf'>
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly verify: VerifySignature
  readonly clock: Clock
}

/** Returns the first of a stream's merged requests after a height in the catalog. */
export async function listMergedRequests (
  { stream, after = 0 }: ListErasuresRequest,
  options: MergedRequestsOptions
): Promise<Erasure[]> {
  const { cluster, catalog, client, clock } = options
  const merged = catalog.mergedErasuresOf(stream)
  if (merged == null) {
    return []
  }
  const first = firstIndexIn(merged.requests, height => height > after)
  const heights = merged.requests.slice(first, first + ERASURES_PAGE)
  const untilMs = clock.nowMs() + PAGE_MS
  const signal = clock.timeout(READ_TIMEOUT_MS)
  const blocks = await client.openPartition(cluster, { signal })
  const listed: Erasure[] = []
  let bytes = 0
  for (const { from, to } of readsFor(heights)) {
    for await (const block of blocks.stream({ from, until: to, signal })) {
      if (block.height !== heights[listed.length]) {
        continue
      }
      listed.push(await erasureIn(block, requestAt(merged, first + listed.length), options))
      bytes += block.data.length
      if (bytes > LISTED_BYTES_MAX || clock.nowMs() >= untilMs) {
        return listed
      }
    }
  }

  return listed
}

function readsFor (heights: readonly Height[]): Array<{ from: Height, to: Height }> {
  const reads: Array<{ from: Height, to: Height }> = []
  for (const height of heights) {
    const last = reads.at(-1)
    if (last != null && height - last.to <= GAP_BLOCKS_MAX) {
      last.to = height + 1
    } else {
      reads.push({ from: height, to: height + 1 })
    }
  }

  return reads
}

async function erasureIn (
  { data, timestamp }: Pick<Block, 'data' | 'timestamp'>,
  request: SettledRequest,
  { cluster, verify }: MergedRequestsOptions
): Promise<Erasure> {
  const { change, signed, takenAt: requestedAt = timestamp } = await readCommand(data, cluster, verify)
  const { runs, delayMs = 0, reference } = change.erasureRequested!
  const ranges = decodeRuns(runs)

  return {
    ...request,
    ranges: request.canceled == null ? ranges : [],
    blocks: countOf(ranges),
    by: signed!.author,
    reference,
    requestedAt,
    dueAt: dueAtOf(requestedAt, delayMs)
  }
}
