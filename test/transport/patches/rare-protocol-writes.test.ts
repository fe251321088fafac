import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { baseOptions } from '../../../src/transport/host.js'
import { bothEncrypters } from '../../../src/transport/encrypters.js'
import { writeProtocolsRarely } from '../../../src/transport/patches/rare-protocol-writes.js'
import { ManualClock } from '../../manual-clock.js'

describe('the record of a peer', () => {
  it('is written once a minute for the streams of a protocol', async () => {
    const [near, far] = await Promise.all([0, 1].map(async () =>
      await createLibp2p({
        ...baseOptions(undefined, await bothEncrypters()),
        addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] }
      })
    ))
    try {
      await far!.handle('/test/1', () => {})
      const connection = await near!.dial(far!.getMultiaddrs())
      const { peerStore } = near!
      const merge = peerStore.merge.bind(peerStore)
      let writes = 0
      peerStore.merge = async (peer, data, options) => {
        writes += data.protocols?.[0] === '/test/1' ? 1 : 0
        return await merge(peer, data, options)
      }
      const clock = new ManualClock()
      writeProtocolsRarely(peerStore, clock)
      const counts = []
      for (const ms of [0, 0, 59_999, 1, 0]) {
        await clock.advance(ms)
        await connection.newStream('/test/1')
        counts.push(writes)
      }

      expect(counts).to.deep.equal([1, 1, 1, 2, 2])
      expect((await peerStore.get(far!.peerId)).protocols).to.include('/test/1')
    } finally {
      await Promise.all([near!.stop(), far!.stop()])
    }
  })
})
