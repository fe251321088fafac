import { expect } from 'chai'
import { listSealPages } from '../../src/features/archive/store/layout.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const OPTIONS = { hasArchive: true, cells: () => 2 }
/** the virtual time that the nodes get for their uploads, in ms */
const UPLOAD_MS = 20_000

describe('the archive of a restored cluster', () => {
  it('gets the seal of each recovery, also from a cell that lacks the next segment', async () => {
    let cluster = await VirtualCluster.start(1, OPTIONS)
    try {
      const old = await cluster.operator()
      await old.cluster.archive.enable()
      const { partitions } = await old.createStream('orders', { content: 'bytes', partitions: 8 })
      await Promise.all(partitions.map(async partition => await partition.append('archived')))
      await old.cluster.archive.flush()
      await Promise.all(partitions.map(async partition => await partition.append('recovered')))
      cluster = await restoredCluster(cluster, OPTIONS)
      const client = await cluster.operator()
      await client.cluster.archive.enable({ takeOver: true })
      await cluster.sleep(UPLOAD_MS)

      for (const { id, name } of partitions) {
        const [recovery] = await (await client.openPartition(id)).recoveries()
        const pages = await listSealPages(cluster.world.bucket.memory, id)
        expect(pages.map(({ count }) => count), name).to.deep.equal([recovery!.number + 1])
      }
    } finally {
      await cluster.stop()
    }
  })
})
