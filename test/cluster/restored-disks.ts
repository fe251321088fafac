/** Prepares simulated disks as `catenary cluster init --restore` prepares data directories. */
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { continueCatalog, readCatalogToRestore } from '../../src/features/backup/node/restore-cluster.js'
import { NodeState } from '../../src/storage/database/node-state.js'
import { DiskStorage } from '../../src/storage/disk-storage.js'
import { DiskOfProcess, valuesOf } from '../simulation/node/disk-of-process.js'
import type { Signer } from '../../src/chain/index.js'
import type { ObjectStore } from '../../src/features/archive/store/object-store.js'
import type { ClusterFile, ClusterNode } from '../../src/node/start/cluster-file.js'
import type { SimDisk } from '../simulation/node/sim-disk.js'
import type { SimProcess } from '../simulation/node/sim-process.js'

export interface RestoringDisks {
  readonly backup: ObjectStore
  readonly run?: number | undefined
  readonly recoveryKey: Signer
  readonly nodes: readonly ClusterNode[]
  /** the empty disk of each node */
  readonly disks: readonly SimDisk[]
  /** the process of the command */
  readonly clock: SimProcess
}

/** Stores a backup's catalog on the disks of new nodes, and returns the description of their cluster. */
export async function restoreDisks (
  { backup, run, recoveryKey, nodes, disks, clock }: RestoringDisks
): Promise<ClusterFile> {
  const { signal } = new AbortController()
  const openStorage = async (index: number): Promise<DiskStorage> => {
    const disk = new DiskOfProcess(disks[index]!, clock)
    const values = valuesOf(disk)
    await NodeState.init(values, nodes[index]!.incarnation)

    return await DiskStorage.open({ folder: `node ${index}`, disk, values }, { clock })
  }
  const catalog = await readCatalogToRestore(await BackupFolder.open(backup), run, signal)
  const { cluster } = await continueCatalog(catalog, {
    nodes,
    openStorage,
    signer: recoveryKey,
    isNewKey: false,
    signal
  })

  return cluster
}
