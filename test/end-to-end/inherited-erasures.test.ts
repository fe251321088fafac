import { expect } from 'chai'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('a node that starts from a snapshot of the catalog', () => {
  it('computes the earlier erased heights, saves them, and takes over their segments', async () => {
    const cluster = await VirtualCluster.start(3, { closed: true })
    try {
      const operator = await cluster.operator()
      const remove = async (node: string): Promise<void> => {
        await operator.cluster.drain(node, { acceptFewerCopies: true })
        await cluster.sleep(60_000)
        await operator.cluster.remove(node)
      }
      const people = await operator.createStream('people')
      await people.append(['kept', 'secret', 'kept too'].map(value => ({ value })))
      await people.erase([1], { delayMs: 0 })
      await people.erasures.gone()
      // The catalog gets a new segment when it loses a node, and so has a snapshot that includes the erasure.
      await cluster.joinNode('fourth', operator)
      await remove(cluster.node(0).peerId)
      const machine = await cluster.joinNode('fifth', operator)
      await remove(cluster.node(1).peerId)

      expect([...machine.disk.values.keys()].filter(key => key.startsWith('erased')))
        .to.have.members([`erased-index/${people.id}`, `erased/${people.id}/0`, `erased-request/${people.id}/0`])
      expect((await people.verify()).erased).to.equal(1)
    } finally {
      await cluster.stop()
    }
  })
})
