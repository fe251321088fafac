import { expect } from 'chai'
import { decodeSeal, parseFrame } from '../../src/chain/index.js'
import { signer } from '../chain/examples.js'
import { giveUpSignal } from '../patience.js'
import { eventually } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

describe('recovery keys', () => {
  let cluster: VirtualCluster

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
  })
  after(async () => {
    await cluster.stop()
  })

  async function keysAfterSeals (stream: Stream): Promise<Array<readonly string[] | undefined>> {
    return (await stream.parts.first.seals(0, undefined, giveUpSignal())).map(({ frameBytes }) =>
      decodeSeal([...parseFrame(frameBytes).data()][0]!).successor?.recoveryKeys
    )
  }

  it('are the founding operators at first, and a new list reaches idle streams and the catalog', async () => {
    const operator = await cluster.operator()
    const keys = [signer(3).peerId, signer(4).peerId]
    const stream = await operator.createStream('orders', { segmentBytes: 64 * 1024 })
    expect(await operator.cluster.recoveryKeys()).to.deep.equal([operator.peerId])

    await operator.cluster.setRecoveryKeys(keys)
    for (const each of [stream, await operator.openStream('catalog')]) {
      await eventually('the segment is sealed', async () => (await keysAfterSeals(each)).length > 0)
      expect(await keysAfterSeals(each)).to.deep.equal([keys])
    }
    expect(await operator.cluster.recoveryKeys()).to.deep.equal(keys)
    await stream.append('after')
    await (await operator.createStream('later', { segmentBytes: 64 * 1024 })).append('first')
  })
})
