import { expect } from 'chai'
import { VirtualCluster } from './virtual-cluster.js'

describe('a node that is stopped', () => {
  it('does not wait for a lost majority, though it has an entry for the catalog', async () => {
    const cluster = await VirtualCluster.start(3)
    try {
      await cluster.node(0).client().createStream('orders')
      await Promise.all([0, 1, 2].map(async index => {
        await cluster.stopNode(index)
      }))
      // the node begins to append its new name to the catalog, which could take a minute to fail
      await cluster.startNode(0, { name: 'renamed' })
      await cluster.sleep(1_000)
      const beganAt = cluster.now()
      await cluster.stopNode(0)

      expect(cluster.now() - beganAt).to.be.below(1_000)
    } finally {
      await cluster.stop()
    }
  })
})
