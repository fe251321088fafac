/** Adds a run to a backup from the files of stopped nodes, for a cluster whose catalog has lost its majority. */
import { resolve } from 'node:path'
import { Cancellation } from '../../base/abort.js'
import { systemClock } from '../../base/clock.js'
import {
  ArchiveUnavailableError,
  CatenaryError,
  InvalidArgumentError,
  InvalidBackupError,
  StorageError,
  WrongDirectoryError
} from '../../base/errors.js'
import { cellsOf } from '../../base/members.js'
import { fromBase64, toText } from '../../chain/index.js'
import { CatalogStore } from '../../cluster/catalog-store.js'
import { access } from '../../cluster/state/access.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { copiers } from '../../cluster/state/copiers.js'
import { members } from '../../cluster/state/members.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import { cellFolder, cellsIn } from '../../storage/cell-folders.js'
import { CLUSTER_VALUE, isInitialised, openFileStorage } from '../../storage/index.js'
import { verifySignature } from '../../transport/signatures.js'
import { segmentsOf, verifySegment } from './sources/backed-up-frames.js'
import { BackupFolder } from './folder/backup-folder.js'
import { archivedBelowIn, hasCoordinators, streamsToBackUp } from './sources/catalog-replay.js'
import { dataSource } from './sources/data-source.js'
import { backedUpState, eraseDue, firstState } from './folder/due-erasures.js'
import { lockFolder } from './folder/folder-lock.js'
import { BACKUP_VERSION, countsOf, holesOf } from './folder/manifest.js'
import { newestStreams } from './folder/newest-streams.js'
import { salvageStream } from './copy/salvage-stream.js'
import type { StreamId } from '../../chain/index.js'
import type { ShardRecord } from '../../storage/segment-store.js'
import type { CopiedStream } from './copy/copy-stream.js'
import type { DataDirectory, DataSource } from './sources/data-source.js'
import type { BackedUpStream, BackupHole, Manifest } from './folder/manifest.js'
import type { FolderLock } from './folder/folder-lock.js'
import type { SalvageContext } from './copy/salvage-stream.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'

export interface FromDataOptions {
  /**
   * the peer ids of the new recovery keys with which the cluster was restored, like a client's `trustKeys`
   * @default none
   */
  readonly trustKeys?: readonly string[] | undefined
  readonly signal: AbortSignal
}

export interface FromDataReport {
  readonly run: number
  /**
   * The time of the newest block that this run has added, or the previous run's time if it has added none. The run may
   * lack earlier blocks that only other nodes had.
   */
  readonly newestBlockAt: Date
  readonly streams: number
  readonly groups: number
  /** bytes that were added to the backup */
  readonly bytes: number
  /** the streams that the run doesn't have, and why. Earlier runs may have them */
  readonly missing: ReadonlyArray<{ readonly name: string, readonly reason: string }>
  /** the directories of these nodes' cells that are missing or empty. They may have had any stream's newest blocks */
  readonly missingCells: readonly string[]
  /** the blocks of older segments that neither these nodes nor the backup have */
  readonly holes: readonly BackupHole[]
  /**
   * The names of the streams that have both `holes` and archived segments. A restore may be able to fill their holes
   * from the archive.
   */
  readonly archived: readonly string[]
  /**
   * true if a node had applied more blocks of the catalog than the run could get from the data directories and the
   * backup
   */
  readonly isCatalogBehind: boolean
  /** true if the cluster has used transactions, so that the run may have only some records of a transaction */
  readonly isTorn: boolean
}

/**
 * Adds a run with the newest blocks that the backup or any of the nodes has. The last blocks of a stream have no
 * receipt, so for them a restore has to trust these nodes and the recovery key. No earlier run is deleted. Opening a
 * data directory changes it in the same way as starting its node would.
 *
 * @param data - data directories of one cluster's nodes, at least one
 * @throws {DirectoryLockedError} if one of the nodes runs
 * @throws {WrongDirectoryError} if one isn't a data directory of this cluster
 * @throws {InvalidBackupError} if the nodes have another history of the catalog than the backup, or only a part of it
 */
export async function backupFromData (
  directory: string,
  data: readonly string[],
  { trustKeys, signal }: FromDataOptions
): Promise<FromDataReport> {
  const nodes: DataDirectory[] = []
  try {
    let cluster: StreamId | undefined
    for (const path of await withCells(data)) {
      nodes.push(await openData(path, cluster))
      cluster ??= toText(await nodes[0]!.storage.getValue(CLUSTER_VALUE) ?? new Uint8Array(0))
      if (cluster === '') {
        throw new WrongDirectoryError(path, 'belongs to no cluster yet')
      }
    }
    const folder = await BackupFolder.claim(directory, cluster!, trustKeys)
    const lock = await lockFolder(folder.store)
    const stop = new Cancellation(signal, lock.lost)
    try {
      return await addRun(folder.under(lock), nodes, stop.signal, lock)
    } finally {
      stop.release()
      await lock.release()
    }
  } finally {
    await Promise.all(nodes.map(async ({ storage }) => await storage.close()))
  }
}

/** Adds the directories of the nodes' further cells, unless the caller has named them too. */
async function withCells (data: readonly string[]): Promise<string[]> {
  const paths = [...data]
  for (const node of data) {
    for (const cell of await cellsIn(node)) {
      const folder = cellFolder(node, cell)
      // A cell whose creation was interrupted has no data.
      if (await isInitialised(folder) && !data.some(named => resolve(named) === resolve(folder))) {
        paths.push(folder)
      }
    }
  }

  return paths
}

async function openData (path: string, clusterId: StreamId | undefined): Promise<DataDirectory> {
  if (!await isInitialised(path)) {
    throw new WrongDirectoryError(path, "is not a node's data directory")
  }
  const storage = await openFileStorage(path, { clusterId })
  const shards = new Map<StreamId, ShardRecord[]>()
  for (const record of (await storage.shards()).filter(({ state }) => state === 'opened' || state === 'sealed')) {
    shards.set(record.stream, shards.get(record.stream) ?? []).get(record.stream)!.push(record)
  }

  return { path, storage, shards }
}

async function addRun (
  folder: BackupFolder,
  nodes: readonly DataDirectory[],
  signal: AbortSignal,
  lock: FolderLock
): Promise<FromDataReport> {
  const { cluster } = folder
  const last = (await folder.runs()).at(-1)
  const known = await newestStreams(folder)
  let momentMs = last == null ? 0 : Date.parse((await folder.manifest(last)).moment)
  let bytes = 0
  const context: SalvageContext = {
    folder,
    signal,
    onCopied: (length, timestamp) => {
      bytes += length
      momentMs = Math.max(momentMs, Math.floor(timestamp / 1000))
    }
  }
  const salvage: Salvage = async (id, genesisBytes) =>
    await salvageFrom(nodes, id, genesisBytes, known.get(id), context)

  const genesisBytes = genesisOfCatalog(cluster, known.get(cluster), nodes)
  const first = await firstState(folder, genesisBytes)
  const salvaged = await salvage(cluster, genesisBytes)
  if (salvaged.holes != null) {
    throw noCatalog(`its record at height ${salvaged.holes[0]![0]}`)
  }
  const { name, ...lists } = first.genesis.descriptor.settings
  const catalog = { name, ...salvaged, settings: { ...lists, ...salvaged.settings } }
  // All erasures are applied, from the beginning of the catalog on, because a stopped node may still have data whose
  // erasure was already due at an earlier run.
  const state = await backedUpState(folder, catalog, first, signal)
  const followed = await followedCatalog(nodes, state)

  const { streams, missing } = await salvageAll(nodes, state, followed, salvage, context)

  const manifest: Manifest = {
    version: BACKUP_VERSION,
    run: lock.runAfter(last),
    cluster,
    moment: new Date(momentMs).toISOString(),
    finished: new Date(systemClock.nowMicros() / 1000).toISOString(),
    streams,
    catalog,
    isFromData: true,
    ...missing.length === 0 ? {} : { missing: missing.map(({ name }) => name).sort() },
    ...hasCoordinators(state) ? { torn: 'it is from the files of stopped nodes' } : {}
  }
  await lock.addRun(manifest.run, async () => await folder.writeManifest(manifest))
  await eraseDue(folder, state, first)

  return {
    run: manifest.run,
    newestBlockAt: new Date(momentMs),
    ...countsOf(manifest),
    bytes,
    missing,
    missingCells: missingCellsOf(nodes, state),
    holes: holesOf(streams),
    archived: streams.filter(({ id, holes }) => holes != null && archivedBelowIn(state, id) > 0).map((
      { name }
    ) => name),
    isCatalogBehind: followed.end > state.end,
    isTorn: manifest.torn != null
  }
}

/**
 * Returns the newest state of the catalog that one of the nodes has applied, or else the salvaged one.
 *
 * @throws {InvalidBackupError} if a restore lies between a node and the salvaged catalog. The run would continue the
 *   restored history, and so would have none of that node's later blocks
 */
async function followedCatalog (nodes: readonly DataDirectory[], salvaged: CatalogState): Promise<CatalogState> {
  let newest = salvaged
  for (const { path, storage } of nodes) {
    const { state } = await CatalogStore.load(storage, salvaged.genesisBytes, verifySignature)
    if (partOf(state, members).restoredAt !== partOf(salvaged, members).restoredAt) {
      throw new InvalidBackupError(
        `no run was added, because the cluster was restored, and ${path} belongs to other nodes than the run would continue. To save the records of these nodes, back them up to a new directory`
      )
    }
    newest = state.end > newest.end ? state : newest
  }

  return newest
}

/**
 * Returns the ids of the partitions with results of a pipeline or a group that the salvaged catalog doesn't know. After
 * a restore, no erasure would find these results.
 */
function unknownTargets (salvaged: CatalogState, followed: CatalogState): Set<StreamId> {
  const known = partOf(salvaged, copiers).all
  const { all, targets } = partOf(followed, copiers)
  const unknown = new Set([...all].filter(([key]) => !known.has(key)).map(([, { target }]) => target))
  const partitions = [...targets.values()].filter(({ stream, whole }) => unknown.has(stream) || unknown.has(whole))

  return new Set(partitions.map(({ stream }) => stream))
}

/** Returns the directories of the cells that the catalog lists for these nodes, and that weren't read. */
function missingCellsOf (nodes: readonly DataDirectory[], state: CatalogState): string[] {
  const paths = new Map(nodes.map(({ path, storage }) => [storage.incarnation, path]))
  const all = [...partOf(state, members).members.values()]

  return all.filter(({ incarnation }) => paths.has(incarnation)).flatMap(node =>
    cellsOf(all, node.peerId).filter(({ incarnation }) => !paths.has(incarnation))
      .map(({ cell }) => cellFolder(paths.get(node.incarnation)!, cell!))
  )
}

type Salvage = (id: StreamId, genesisBytes: Uint8Array) => Promise<CopiedStream>

/** Adds what the nodes have of one stream to the backup. @param before - the stream in the previous run */
async function salvageFrom (
  nodes: readonly DataDirectory[],
  id: StreamId,
  genesisBytes: Uint8Array,
  before: BackedUpStream | undefined,
  context: SalvageContext
): Promise<CopiedStream> {
  const sources: DataSource[] = []
  try {
    for (const node of nodes) {
      sources.push(await dataSource(node, id))
    }
    return await salvageStream(genesisBytes, sources, before, context)
  } finally {
    await Promise.all(sources.map(async source => await source.close()))
  }
}

/**
 * Adds the streams that the salvaged catalog names to the backup. Returns the streams that were added, and the reason
 * for each stream that couldn't be added.
 */
async function salvageAll (
  nodes: readonly DataDirectory[],
  state: CatalogState,
  followed: CatalogState,
  salvage: Salvage,
  { folder, signal }: SalvageContext
): Promise<{ readonly streams: BackedUpStream[], readonly missing: FromDataReport['missing'] }> {
  const streams: BackedUpStream[] = []
  const missing: Array<FromDataReport['missing'][number]> = []
  const untraceable = unknownTargets(state, followed)
  for (const { stream: id, name, genesisBytes } of streamsToBackUp(state)) {
    if (!nodes.some(({ shards }) => shards.has(id))) {
      missing.push({ name, reason: 'these nodes have nothing of it' })
      continue
    }
    if (untraceable.has(id)) {
      const reason = "it has results of a pipeline or a group that the run's catalog lacks, so erasures would miss them"
      missing.push({ name, reason })
      continue
    }
    try {
      const stream = await salvage(id, genesisBytes)
      const { writers, readers, admins } = partOf(state, access).lists.get(id)!
      const backedUp = { name, ...stream, settings: { ...stream.settings, writers, readers, admins } }
      await verifyEnd(folder, backedUp)
      streams.push(backedUp)
    } catch (err) {
      // One damaged stream must not keep the others out of the backup.
      if (
        signal.aborted || !(err instanceof CatenaryError) || err instanceof StorageError ||
        err instanceof ArchiveUnavailableError
      ) {
        throw err
      }
      missing.push({ name, reason: err.message })
    }
  }
  return { streams, missing }
}

/** @throws {InvalidArgumentError} if neither the backup nor a node has the catalog's first segment */
function genesisOfCatalog (
  cluster: StreamId,
  before: BackedUpStream | undefined,
  nodes: readonly DataDirectory[]
): Uint8Array {
  const record = nodes.flatMap(({ shards }) => shards.get(cluster) ?? []).find(({ number }) => number === 0)
  if (before == null && record == null) {
    throw noCatalog('its segment 0')
  }

  return before == null ? decodeOpenProof(record!.openProof).genesisBytes! : fromBase64(before.genesis)
}

function noCatalog (part: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `A run needs the whole catalog, and neither the backup nor these nodes have ${part}. Add the data directory of another node`
  )
}

/**
 * Verifies that a stream's last file leads to the stream's end. An earlier run may have written that file, so it wasn't
 * checked while copying.
 *
 * @throws {InvalidBackupError}
 */
async function verifyEnd (folder: BackupFolder, stream: BackedUpStream): Promise<void> {
  const files = await folder.files(stream.id)
  for (const segment of (await segmentsOf(folder, stream)).slice(-1)) {
    await verifySegment(folder, files, segment, stream, () => {})
  }
}
