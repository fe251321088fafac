/** Answers requests about erasures, and checks new ones against the stream. */
import { digestOfErasures, hashToId } from '../../chain/index.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import { ERASURES_PAGE } from '../../chain/pb/options.pb.js'
import { RESTORE_REFERENCE } from '../../protocols/admin/restore-reference.js'
import { checkErasable } from './erasable.js'
import type { ErasureState } from '../../actors/maintenance/eraser.js'
import type { Clock } from '../../base/clock.js'
import type { ErasureStatement, HeightRange, StreamId } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'
import type { ErasureRequested } from '../../chain/pb/catalog.pb.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { Erasure, ListErasuresRequest } from '../../protocols/admin/service.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { FeatureList } from '../feature-list.js'

const STREAM_TIMEOUT_MS = 10_000
/** most bytes of heights in an answer; the first erasure is always complete */
const RUNS_BYTES_MAX = 8 * 1024 * 1024

/** Returns the first erasures that the request selects, with their heights in the requested range. */
export function listedErasures (
  { stream, after = 0, heights }: ListErasuresRequest,
  catalog: Pick<CatalogActor, 'erasuresOf'>
): Erasure[] {
  const listed: Erasure[] = []
  let bytes = 0
  for (const { runs, height, ...erasure } of catalog.erasuresOf(stream)) {
    const ranges = heights == null ? runs : clipped(runs, heights)
    if (height <= after || (heights != null && ranges.length === 0)) {
      continue
    }
    bytes += encodeRuns(ranges).length
    if (listed.length === ERASURES_PAGE || (listed.length > 0 && bytes > RUNS_BYTES_MAX)) {
      break
    }
    listed.push({ ...withoutStream(erasure), height, ranges })
  }

  return listed
}

/** Returns the part of what a node has destroyed that concerns one stream, including the survivors in its companion. */
export function statedOf (
  stream: StreamId,
  { asOf, left }: ErasureState,
  catalog: Pick<CatalogActor, 'erasuresOf' | 'byStream'>
): Pick<ErasureStatement, 'stream' | 'asOf' | 'left' | 'erasuresDigest'> {
  const due = catalog.erasuresOf(stream).filter(({ due }) => due != null && due < asOf)
  // an entry that doesn't begin with a stream's id counts for all streams
  const isOfStream = (entry: string): boolean => {
    const [id = stream] = /^b[a-z2-7]{52}(?=\/)/.exec(entry) ?? []
    return id === stream || catalog.byStream(id)?.genesis.companionOf === stream
  }

  return {
    stream,
    asOf,
    left: left.filter(isOfStream),
    erasuresDigest: digestOfErasures(due.map(erasure => ({ ...erasure, ranges: erasure.runs })))
  }
}

function withoutStream<T extends { readonly stream: unknown }> ({ stream: _, ...rest }: T): Omit<T, 'stream'> {
  return rest
}

function clipped (runs: readonly HeightRange[], { from, to }: HeightRange): HeightRange[] {
  return runs.filter(run => run.from < to && from < run.to).map(run => ({
    from: Math.max(run.from, from),
    to: Math.min(run.to, to)
  }))
}

interface ErasureRequestOptions {
  readonly client: CoreClient
  readonly clock: Clock
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  readonly features: Pick<FeatureList, 'beforeRemoval'>
}

/**
 * Checks a request against the stream before it is recorded: otherwise other blocks could be destroyed.
 *
 * @throws {NotErasableError} naming the first block that can't be erased
 */
export async function checkErasureRequest (
  { streamId, runs, lastHash, delayMs, reference }: ErasureRequested,
  { client, clock, catalogStream, features }: ErasureRequestOptions
): Promise<void> {
  const signal = clock.timeout(STREAM_TIMEOUT_MS)
  const stream = await client.openPartition(hashToId(streamId), { signal })
  await checkErasable({ ranges: decodeRuns(runs), lastHash }, stream, signal)
  // Features can't save anything of data that is already gone, and can't read its segment until the erasure is due.
  const isRepeatedByRestore = reference === RESTORE_REFERENCE && delayMs === 0 && lastHash.length === 0
  if (stream.settings.content === 'records' && !isRepeatedByRestore) {
    await catalogStream.catchUp() // A feature may only just have begun to keep state for this stream.
    await features.beforeRemoval(stream.id, signal)
  }
}
