import { expect } from 'chai'
import { StreamLockedError } from '../../src/base/errors.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

/** About one in four appends arrives while the shard is stopping. */
const STREAMS = 30

describe('an append immediately after a lock', () => {
  it('is refused with a definite answer', async () => {
    const cluster = await VirtualCluster.start(1)
    try {
      const client = await cluster.operator()
      for (let number = 0; number < STREAMS; number++) {
        const stream = await client.createStream(`orders-${number}`, { content: 'bytes' })
        await stream.lock()

        expect(await failureOf(stream.append('late'))).to.be.instanceOf(StreamLockedError)
      }
    } finally {
      await cluster.stop()
    }
  })
})
