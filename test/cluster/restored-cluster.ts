/** Replaces a virtual cluster with one that is restored from its backup. */
import { backup, restore } from '../../src/features/backup/index.js'
import { mountStore } from './memory-directory.js'
import type { VirtualCluster, VirtualOptions } from './virtual-cluster.js'

const BACKUP = '/virtual/backup'
const ARCHIVE = '/virtual/archive'

/**
 * Backs a cluster up, stops it, and returns a new cluster with the restored streams.
 *
 * @param options - the options of the new cluster
 * @param afterBackup - changes the former cluster after its backup. With it, the restore also uses the archive
 */
export async function restoredCluster (
  former: VirtualCluster,
  options: VirtualOptions = {},
  afterBackup?: () => Promise<void>
): Promise<VirtualCluster> {
  const store = former.world.bucket.newMemory()
  const unmounts = [mountStore(BACKUP, store), mountStore(ARCHIVE, former.world.bucket.memory)]
  let cluster: VirtualCluster | undefined
  try {
    await backup(await former.operator(), BACKUP)
    await afterBackup?.()
    cluster = await former.replace(store, options)
    await restore(await cluster.operator(), BACKUP, afterBackup == null ? {} : { archive: ARCHIVE })
    return cluster
  } catch (err) {
    await cluster?.stop()
    throw err
  } finally {
    unmounts.forEach(unmount => unmount())
  }
}
