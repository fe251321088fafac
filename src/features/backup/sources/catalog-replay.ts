/** Computes the catalog's state, from a running cluster or from a backup. */
import { StreamNotFoundError, StreamRemovedError, StreamUnavailableError } from '../../../base/errors.js'
import { kindOf } from '../../../chain/index.js'
import { applyFrame } from '../../../cluster/catalog-store.js'
import { decodeState, encodeState, foundCatalog, partOf } from '../../../cluster/state/catalog-state.js'
import { erasures } from '../../../cluster/state/erasures.js'
import { restores } from '../../../cluster/state/restores.js'
import { streams } from '../../../cluster/state/streams.js'
import { verifySignature } from '../../../transport/signatures.js'
import { TRANSACTION_STREAMS } from '../../transactions/rules/coordinator-streams.js'
import { framesOfSegment, segmentsOf } from './backed-up-frames.js'
import { formatCount } from '../../../base/format-count.js'
import type { StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'
import type { ReplayObserver } from '../../../cluster/catalog-store.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream } from '../folder/manifest.js'

/**
 * Brings `state` up to the end of a backed-up catalog, by applying the blocks that `state` doesn't include yet.
 *
 * @throws {InvalidBackupError} naming a damaged file
 */
export async function replayCatalog (
  folder: BackupFolder,
  catalog: BackedUpStream,
  state: CatalogState,
  signal: AbortSignal,
  observer?: ReplayObserver
): Promise<void> {
  const files = await folder.files(catalog.id)
  for (const segment of await segmentsOf(folder, catalog)) {
    if (segment.end <= state.end) {
      continue
    }
    for await (const frame of framesOfSegment(folder, files, segment, catalog)) {
      signal.throwIfAborted()
      await applyFrame(state, frame, verifySignature, observer)
    }
  }
}

/**
 * Brings `state` up to the end of a running cluster's catalog, by applying the blocks that `state` doesn't include yet.
 *
 * @throws {StreamUnavailableError} if the node that serves the read stops before the end of the catalog that a majority
 *   of the shards reports
 */
export async function applyNew (
  catalog: Partition,
  state: CatalogState,
  signal: AbortSignal,
  observer?: ReplayObserver
): Promise<void> {
  const witnessed = await catalog.witnessedEnd(signal)
  let end = state.end
  for await (const batch of catalog.frames({ from: end, fresh: true, signal })) {
    for (const frame of batch.frames) {
      await applyFrame(state, frame, verifySignature, observer)
    }
    end = batch.to
  }
  if (end < witnessed) {
    throw new StreamUnavailableError(
      catalog.id,
      [],
      [`a node ended the catalog at height ${end}, but most of its copies have ${formatCount(witnessed, 'record')}`]
    )
  }
}

/** Returns the present state of a running cluster's catalog. */
export async function currentCatalog (
  client: CoreClient,
  cluster: StreamId,
  signal: AbortSignal
): Promise<CatalogState> {
  const catalog = await client.openPartition(cluster, { signal })
  const state = foundCatalog(catalog.genesis!)
  await applyNew(catalog, state, signal)

  return state
}

/**
 * Returns true if the catalog shows that a stream was removed. It checks the catalog's state `since`, and the catalog's
 * later blocks. It isn't enough that a node reports the stream as removed: a malicious node could otherwise keep a
 * stream out of the backup while the stream's own nodes are down.
 */
export async function wasRemoved (
  catalog: Partition,
  since: CatalogState,
  stream: StreamId,
  signal: AbortSignal
): Promise<boolean> {
  const state = copyOf(since)
  let isRemoved = false
  const look = (): void => {
    const named = partOf(state, streams).byId.get(stream)
    isRemoved ||= named == null || named.purgeAt != null
  }
  look()
  await applyNew(catalog, state, signal, { applied: look })

  return isRemoved
}

export function copyOf (state: CatalogState): CatalogState {
  const copy = decodeState(encodeState(state))
  partOf(copy, erasures).heights.copyFrom(partOf(state, erasures).heights)

  return copy
}

/** Returns the streams that exist, without the catalog. */
export function namedStreams (state: CatalogState): NamedStream[] {
  return [...partOf(state, streams).byName.values()].filter(({ stream }) => stream !== state.cluster)
}

/** Returns the segment number below which all of a stream's segments are archived. */
export function archivedBelowIn (state: CatalogState, stream: StreamId): number {
  return partOf(state, streams).byId.get(stream)?.archiving?.archivedBelow ?? 0
}

/** Returns the numbers of the runs from which streams still have to be restored. */
export function awaitedRuns (state: CatalogState): Set<number> {
  return new Set([...partOf(state, restores).values()].map(({ number }) => number))
}

/** Returns the streams that a backup copies. */
export function streamsToBackUp (state: CatalogState): NamedStream[] {
  return namedStreams(state).filter(({ name }) => kindOf(name).backup !== 'omit')
}

/**
 * Returns true if the catalog has a stream of a transaction coordinator, which means that a client has asked for a
 * transaction at some time.
 */
export function hasCoordinators (state: CatalogState): boolean {
  return TRANSACTION_STREAMS.some(name => partOf(state, streams).byName.has(name))
}

/** Returns true for the errors of a stream that was removed meanwhile. */
export function isGone (err: unknown): boolean {
  return err instanceof StreamRemovedError || err instanceof StreamNotFoundError
}
