/**
 * Creates the nodes of a cluster that continues a backup's catalog, and so keeps the cluster's id. This is the recovery
 * of the catalog, which needs no running node. The other streams follow with `restore`.
 */
import { join } from 'node:path'
import { multiaddr } from '@multiformats/multiaddr'
import { backedUpCatalog } from '../sources/backed-up-catalog.js'
import { backupSource } from '../sources/backup-source.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { CachingStore } from '../folder/caching-store.js'
import { checkUnlocked } from '../folder/folder-lock.js'
import { holesOf, lackedBy, recordedRunOf } from '../folder/manifest.js'
import { runOfCluster } from '../restore/choose-run.js'
import { Runs } from '../restore/runs.js'
import { openStore } from '../../archive/store/open-store.js'
import { systemClock } from '../../../base/clock.js'
import { TimeLimit } from '../../../base/deadline.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { firstSegment, namedBySeal } from '../../../chain/index.js'
import { chooseCut, logOf } from '../../../client/admin/choose-cut.js'
import { recoveredSource } from '../../../client/admin/recover.js'
import { CatalogStore } from '../../../cluster/catalog-store.js'
import { archive } from '../../../cluster/state/archive.js'
import { applySeal, levelOf, partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { recoveryKeys } from '../../../cluster/state/recovery-keys.js'
import { encodeOpenProof } from '../../../protocols/open/codec.js'
import { checkSigner, sealByRecovery } from '../../../chain/log/seal-by-recovery.js'
import { openFileStorage } from '../../../storage/index.js'
import { createClientHost } from '../../../transport/client-host.js'
import { makeKey, OPERATOR_KEY_FILE, signerOf } from '../../../transport/keys.js'
import { CATALOG_SHARDS_MAX, initNodes, nodeFolder } from '../../../node/start/cluster-file.js'
import { BUILD } from '../../../base/level.js'
import { nodesOf } from '../../../base/members.js'
import { isFormerCatalog } from '../../../former/cluster/former-catalog.js'
import type { CertifiedSeal, Recovery, Signer } from '../../../chain/index.js'
import type { Cut } from '../../../client/admin/choose-cut.js'
import type { StreamSource } from '../../../client/admin/stream-source.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { MemberRecord } from '../../../cluster/state/members-state.js'
import type { Storage } from '../../../storage/segment-store.js'
import type { ClusterFile, ClusterNode, NodeLayout } from '../../../node/start/cluster-file.js'
import type { Manifest } from '../folder/manifest.js'

/**
 * how long to wait for a node of the original cluster to answer, in ms, when checking that none of them is still
 * running
 */
const ANSWER_TIMEOUT_MS = 5_000

export interface RestoreClusterOptions extends NodeLayout {
  /** directory or URL of the backup */
  readonly backup: string
  /**
   * The number of the run from which `restore` has to take the streams. The catalog always comes from the newest run,
   * so that no erasure or revocation is undone. @default the newest run that lacks nothing
   */
  readonly run?: number | undefined
  /**
   * One of the catalog's recovery keys, which also becomes an operator. With `new`, a new key is created in
   * `operator.key`. Only the new nodes trust that key, so the former nodes may still be running. Use `new` for a drill
   * (a test of the restore), or if all recovery keys are lost.
   */
  readonly recoveryKey: Signer | 'new'
  /**
   * The peer id of the key that is derived from a join secret. Further nodes that know this secret may join the
   * cluster. @default new nodes can only join with a ticket
   */
  readonly joinKey?: string | undefined
  /**
   * The peer ids of the keys that earlier restores of this cluster have created with `recoveryKey: 'new'`. They are
   * needed to verify the recoveries that these keys have signed. @default none
   */
  readonly trustKeys?: readonly string[] | undefined
  readonly signal?: AbortSignal | undefined
}

export interface RestoredCluster {
  readonly cluster: ClusterFile
  /** the recovery of the catalog */
  readonly recovery: Recovery
  /** the number of the run for which the streams wait */
  readonly run: number
  /** the time up to which that run has everything, together with earlier runs; undefined if none is known */
  readonly moment: Date | undefined
  /** the newest run, whose catalog was restored: its number, and descriptions of what it lacks */
  readonly newest: { readonly run: number, readonly lacks: readonly string[] }
  /** the nodes of the original cluster, which count as removed from now on */
  readonly former: ReadonlyArray<Pick<MemberRecord, 'peerId' | 'name'>>
  /** true if the cluster has used an archive, which the restored cluster can take over unless it is migrated */
  readonly hadArchive: boolean
  /** true if 0.4.0 has written the backup. The restored cluster needs new locations for its backups and its archive */
  readonly isMigrated: boolean
  /** the backup's level, and the new cluster's. They differ if this build runs no nodes at the backup's level */
  readonly levels: { readonly backedUp: number, readonly restored: number }
}

/**
 * Creates the nodes of a cluster like `initCluster`, but they start with the catalog in a backup. The first node gets
 * the catalog's segments, and is the only shard of the catalog's next segment until the others have started.
 *
 * @throws {InvalidArgumentError} if the key isn't a recovery key, a former node answers, a process is writing to the
 *   backup, the clock is before the catalog's last block, a recovery has cut off the given run, or no run has all
 *   streams
 * @throws {InvalidBackupError} naming a damaged file. It also throws the errors of `initCluster`
 */
export async function restoreCluster (dir: string, options: RestoreClusterOptions): Promise<RestoredCluster> {
  const { backup, run, recoveryKey, joinKey, trustKeys = [], signal = new AbortController().signal, ...layout } =
    options
  const folder = await BackupFolder.open(new CachingStore(openStore(backup)), trustKeys)
  await checkUnlocked(folder.store)
  const catalog = await readCatalogToRestore(folder, run, signal)
  const { manifest, chosen, state, cut } = catalog
  const moment = await (await Runs.open(folder, chosen.run)).moment()
  const lacks = lackedBy({ ...manifest, holes: holesOf(manifest.streams) })
  if (manifest.torn != null) {
    lacks.push('any guarantee that its transactions are whole')
  }
  const former = nodesOf(partOf(state, members).members.values())
  // This is read before the recovery, because the recovery's seal removes the archive's claims from the catalog's
  // state.
  const hadArchive = partOf(state, archive).claims.length > 0
  const backedUpLevel = levelOf(state)
  const isMigrated = isFormerCatalog(state)
  const isNewKey = recoveryKey === 'new'
  if (!isNewKey) {
    checkSigner({ segment: cut.segment, signer: recoveryKey })
    await checkSilent(former, signal)
  }

  let recovery: Recovery | undefined
  const cluster = await initNodes(dir, { ...layout, hasOperatorKey: isNewKey }, async nodes => {
    const signer = isNewKey ? signerOf(await makeKey(join(dir, OPERATOR_KEY_FILE))) : recoveryKey
    const openStorage = async (index: number): Promise<Storage> => await openFileStorage(nodeFolder(dir, index))
    const continued = await continueCatalog(catalog, { nodes, openStorage, signer, isNewKey, joinKey, signal })
    recovery = continued.recovery
    const trusted = [...trustKeys, ...isNewKey ? [signer.peerId] : []]

    return { ...continued.cluster, ...trusted.length === 0 ? {} : { trustKeys: trusted } }
  })

  return {
    cluster,
    recovery: recovery!,
    run: chosen.run,
    moment,
    newest: { run: manifest.run, lacks },
    former: former.map(({ peerId, name }) => ({ peerId, name })),
    hadArchive,
    isMigrated,
    levels: { backedUp: backedUpLevel, restored: levelOf(state) }
  }
}

/** The catalog of a backup's newest run. */
export interface CatalogToRestore {
  readonly manifest: Manifest
  /** the run from which the streams will be restored */
  readonly chosen: Manifest
  readonly state: CatalogState
  readonly source: StreamSource
  /** where the recovery cuts the catalog */
  readonly cut: Cut
}

/** @throws {InvalidBackupError} naming a damaged file; {@link InvalidArgumentError} if the run can't be restored */
export async function readCatalogToRestore (
  folder: BackupFolder,
  run: number | undefined,
  signal: AbortSignal
): Promise<CatalogToRestore> {
  const runs = await Runs.open(folder)
  const manifest = runs.chosen
  const state = await backedUpCatalog(folder, signal, manifest)
  const chosen = await runOfCluster(runs, state, run)
  const { genesisBytes } = state
  const source = await backupSource(folder, manifest.catalog)
  const cut = await chooseCut({ genesisBytes, sources: [source], verify: folder.verify, clock: systemClock }, signal)

  return { manifest, chosen, state, source, cut }
}

export interface ContinueCatalogOptions {
  /** the new nodes, whose data directories are empty */
  readonly nodes: readonly ClusterNode[]
  /** opens the data directory of a node */
  readonly openStorage: (index: number) => Promise<Storage>
  readonly signer: Signer
  /** true if the signer isn't one of the catalog's recovery keys, and replaces those keys */
  readonly isNewKey: boolean
  readonly joinKey?: string | undefined
  readonly signal: AbortSignal
}

/**
 * Signs the recovery of a catalog, applies it to the catalog's state, and stores the recovered catalog and its state on
 * the new nodes.
 */
export async function continueCatalog (
  { chosen, state, source, cut }: CatalogToRestore,
  { nodes, openStorage, signer, isNewKey, joinKey, signal }: ContinueCatalogOptions
): Promise<Pick<RestoredCluster, 'cluster' | 'recovery'>> {
  const { genesis, genesisBytes } = state
  const { settings } = cut.segment.descriptor
  const signed = await sealByRecovery({
    ...logOf(cut, signal),
    createdAt: genesis.createdAt,
    receipt: cut.receipt,
    successor: {
      shards: nodes.slice(0, 1).map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
      master: 0,
      capacity: settings.segmentBytes,
      settings: {
        ...settings,
        replication: Math.max(settings.replication, Math.min(nodes.length, CATALOG_SHARDS_MAX)),
        writers: nodes.map(({ peerId }) => peerId)
      },
      recoveryKeys: isNewKey ? [signer.peerId] : partOf(state, recoveryKeys).current
    },
    joinKey,
    run: recordedRunOf(chosen),
    // Builds with a lower maximum can't read this field, so a lower level wouldn't let them run the cluster either.
    level: levelOf(state) < BUILD.levelMin || isFormerCatalog(state) ? BUILD.levelMax : undefined,
    now: systemClock.nowMicros(),
    signer,
    isNewKey
  })
  const { recovery } = signed
  applySeal(state, signed.frames.at(-1)!)
  const seals = [...await source.seals(0, recovery.number, signal), signed.seal]
  for (const index of nodes.keys()) {
    const storage = await openStorage(index)
    try {
      await CatalogStore.install(storage, state)
      if (index === 0) {
        await storeCatalog(storage, state, seals, [recoveredSource(cut, signed), source], signal)
      }
    } finally {
      await storage.close()
    }
  }
  const cluster: ClusterFile = {
    cluster: state.cluster,
    genesisBytes,
    genesis,
    nodes,
    isJoined: true,
    checkpoint: { number: recovery.number + 1, segment: recovery.next },
    ...joinKey == null ? {} : { joinKey }
  }

  return { cluster, recovery }
}

/** @throws {InvalidArgumentError} if one of the nodes accepts a connection, and proves that it has its key */
async function checkSilent (nodes: readonly MemberRecord[], signal: AbortSignal): Promise<void> {
  const host = await createClientHost({})
  await host.start()
  const limit = new TimeLimit(systemClock, ANSWER_TIMEOUT_MS, signal)
  try {
    const answering = (await Promise.all(nodes.map(async ({ peerId, name, addresses }) => {
      const connection = await host.libp2p.dial(addresses.map(address => multiaddr(address)), { signal: limit.signal })
        .catch(() => undefined)
      return connection?.remotePeer.toString() === peerId ? [`${name} (${peerId})`] : []
    }))).flat()
    signal.throwIfAborted()
    if (answering.length > 0) {
      throw new InvalidArgumentError(
        `The cluster can't be restored while its former nodes answer: ${
          answering.join(', ')
        }. Stop them permanently. If the cluster still has a majority, restore its streams with catenary restore instead, and for a drill pass --new-key`
      )
    }
  } finally {
    limit.release()
    await host.stop()
  }
}

/**
 * Stores the catalog's sealed segments on a node, in the same way as a node stores the segments that it copies during a
 * repair. The node opens the next segment when it starts.
 */
async function storeCatalog (
  storage: Storage,
  { cluster: stream, genesisBytes }: CatalogState,
  seals: readonly CertifiedSeal[],
  [recovered, backedUp]: readonly [StreamSource, StreamSource],
  signal: AbortSignal
): Promise<void> {
  for (const [number, { certificate }] of seals.entries()) {
    const header = number === 0 ? firstSegment(genesisBytes) : namedBySeal(stream, seals[number - 1]!.frameBytes)!
    const { segment, descriptor, descriptorBytes } = header
    const copy = await recovered.segment(segment, signal) ?? await backedUp.segment(segment, signal)
    const store = await storage.create(header)
    for await (const frame of copy!.frames(descriptor.baseHeight, signal)) {
      store.append(frame)
    }
    await store.sync()
    await store.seal()
    await store.close()
    await storage.putSegmentEntries([{ stream, segment, number, descriptorBytes }])
    await storage.putShard({
      stream,
      segment,
      number,
      hardState: { epoch: certificate.epoch, logEpoch: certificate.epoch },
      state: 'sealed',
      openProof: encodeOpenProof(copy!.openProof),
      certificate
    })
  }
  await storage.keepSeals(stream, 0, seals)
}
