import { expect } from 'chai'
import { decodeSealFrame, parseFrame, SealReason } from '../../src/chain/index.js'
import { VirtualCluster } from './virtual-cluster.js'

describe('the seal that has locked a stream', () => {
  it('is served with the other seals, also after a restart', async () => {
    const cluster = await VirtualCluster.start(1)
    try {
      const client = await cluster.connect()
      const stream = await client.createStream('orders')
      await stream.alter({ segmentBytes: 32 << 20 })
      await stream.lock()
      await cluster.stopNode(0)
      const node = await cluster.startNode(0)
      const seals = await client.context.connector.seals(
        node,
        { stream: stream.id, from: 0, limit: 10 },
        new AbortController().signal
      )
      const reasons = seals.map(({ frameBytes }) => SealReason[decodeSealFrame(parseFrame(frameBytes)).reason])

      expect(reasons).to.deep.equal(['settings', 'locked'])
    } finally {
      await cluster.stop()
    }
  })
})
