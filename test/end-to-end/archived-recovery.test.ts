import { expect } from 'chai'
import { listSealPages } from '../../src/features/archive/store/layout.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const BACKUP = '/virtual/backup'
const OPTIONS = { hasArchive: true, cells: () => 2 }
/** the virtual time that the nodes get for their uploads, in ms */
const UPLOAD_MS = 20_000

describe('the archive of a restored cluster', () => {
  it('gets the seal of each recovery, also from a cell that lacks the next segment', async () => {
    let cluster = await VirtualCluster.start(1, OPTIONS)
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(BACKUP, store)
    try {
      const old = await cluster.operator()
      await old.cluster.archive.enable()
      const { partitions } = await old.createStream('orders', { partitions: 8 })
      await Promise.all(partitions.map(async partition => await partition.append('archived')))
      await old.cluster.archive.flush()
      await Promise.all(partitions.map(async partition => await partition.append('recovered')))
      await backup(old, BACKUP)
      cluster = await cluster.replace(store, OPTIONS)
      const client = await cluster.operator()
      await restore(client, BACKUP)
      await client.cluster.archive.enable({ takeOver: true })
      await cluster.sleep(UPLOAD_MS)

      for (const { id, name } of partitions) {
        const [recovery] = await (await client.openPartition(id)).recoveries()
        const pages = await listSealPages(cluster.world.bucket.memory, id)
        expect(pages.map(({ count }) => count), name).to.deep.equal([recovery!.number + 1])
      }
    } finally {
      unmount()
      await cluster.stop()
    }
  })
})
