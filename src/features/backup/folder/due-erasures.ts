/**
 * Destroys erased data in a backup, but only data whose erasure is due in the backup's own catalog. The reason is that,
 * after a restore, the nodes would reject a segment that lacks any other data.
 */
import { without } from '../../../chain/heights.js'
import { decodeState, encodeState, foundCatalog, partOf } from '../../../cluster/state/catalog-state.js'
import { erasures } from '../../../cluster/state/erasures.js'
import { copyOf, namedStreams, replayCatalog } from '../sources/catalog-replay.js'
import { eraseInFiles } from './erase-files.js'
import { newestStreams } from './newest-streams.js'
import { companionOf } from '../sources/backed-up-survivors.js'
import { streams } from '../../../cluster/state/streams.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'

export interface DueErasures {
  /** the state at the end of the backed-up catalog */
  readonly state: CatalogState
  /**
   * the heights whose erasure is due, by stream. It includes the streams that were purged after the catalog's state
   * that the previous run saved in the backup
   */
  readonly due: ReadonlyMap<StreamId, readonly HeightRange[]>
}

/**
 * Returns the catalog's state that an earlier run saved in the backup. The erasures that are due in this state have
 * already been applied to the backup's files, so a run only has to read the catalog's newer blocks. If no usable state
 * is saved, it returns the catalog's initial state.
 *
 * @param end - the end of the backed-up catalog
 */
export async function savedState (folder: BackupFolder, genesisBytes: Uint8Array, end: Height): Promise<CatalogState> {
  const bytes = await folder.catalog()
  try {
    const state = bytes == null ? undefined : decodeState(bytes)
    if (state?.cluster === folder.cluster && state.end <= end) {
      return state
    }
  } catch {
    // The saved state is unusable, so the catalog is read from its beginning.
  }

  return foundCatalog(genesisBytes)
}

/** Returns the erasures that are due in a backed-up catalog. */
export async function dueErasures (
  folder: BackupFolder,
  catalog: BackedUpStream,
  saved: CatalogState,
  signal: AbortSignal
): Promise<DueErasures> {
  const state = copyOf(saved)
  const part = partOf(state, erasures)
  // The erasures of purged streams are collected during the replay, because the catalog's state may forget them.
  const ofPurged = new Map<StreamId, readonly HeightRange[]>()
  const collect = (): void => {
    const { byId } = partOf(state, streams)
    for (const stream of [...part.lastDue.keys()].filter(stream => !byId.has(stream))) {
      ofPurged.set(stream, part.due.get(stream)!)
    }
  }
  collect()
  await replayCatalog(folder, catalog, state, signal, {
    applied ({ change }) {
      if (change.streamPurged != null || change.erasuresDue != null) {
        collect()
      }
    }
  })

  return { state, due: new Map([...ofPurged, ...part.due]) }
}

/**
 * Destroys the data whose erasure became due after the catalog's state `saved`, even in streams that only earlier runs
 * have. It then saves the catalog's newer state in the backup.
 *
 * @throws {InvalidBackupError} naming a damaged file of a stream that exists
 */
export async function eraseDue (folder: BackupFolder, { state, due }: DueErasures, saved: CatalogState): Promise<void> {
  const done = partOf(saved, erasures).due
  const existing = new Set(namedStreams(state).map(({ stream }) => stream))
  const fresh = new Map([...due].map(([stream, runs]) => [stream, without(runs, done.get(stream) ?? [])]))
  const companions = new Map(
    [...fresh.values()].every(({ length }) => length === 0) ? [] : [
      ...[...(await newestStreams(folder)).values()].map(stream => [stream.id, companionOf(stream)] as const),
      ...[...partOf(state, streams).byId.values()].map(({ stream, genesis }) => [stream, genesis.companionOf] as const)
    ]
  )
  for (const [source, runs] of fresh) {
    for (const stream of [source, ...[...companions].flatMap(([id, of]) => of === source ? id : [])]) {
      await eraseInFiles(folder, stream, runs, existing.has(stream) ? 'report' : 'delete', stream !== source)
    }
  }
  await folder.writeCatalog(encodeState(state))
}
