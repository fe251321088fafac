/** Replaces a virtual cluster with one that is restored from its backup. */
import { backup, restore } from '../../src/features/backup/index.js'
import { mountStore } from './memory-directory.js'
import type { VirtualCluster, VirtualOptions } from './virtual-cluster.js'

const BACKUP = '/virtual/backup'

/**
 * Backs a cluster up, stops it, and returns a new cluster with the restored streams.
 *
 * @param options - the options of the new cluster
 * @param afterBackup - changes the former cluster between the restored run and a later one, which supplies the catalog
 */
export async function restoredCluster (
  former: VirtualCluster,
  options: VirtualOptions = {},
  afterBackup?: () => Promise<unknown>
): Promise<VirtualCluster> {
  const store = former.world.bucket.newMemory()
  const unmount = mountStore(BACKUP, store)
  let cluster: VirtualCluster | undefined
  try {
    await backup(await former.operator(), BACKUP)
    if (afterBackup != null) {
      await afterBackup()
      await backup(await former.operator(), BACKUP)
    }
    cluster = await former.replace(store, { ...options, run: 1 })
    await restore(await cluster.operator(), BACKUP)
    return cluster
  } catch (err) {
    await cluster?.stop()
    throw err
  } finally {
    unmount()
  }
}
