import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { resolveSettings } from '../../src/client/stream-settings.js'
import { InvalidDescriptorError, StreamExistsError } from '../../src/base/errors.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { dialCalls } from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('names of streams', () => {
  let cluster: VirtualCluster

  before(async () => {
    cluster = await VirtualCluster.start(3)
  })
  after(async () => {
    await cluster.stop()
  })

  it('are taken once when clients of different nodes create the same one concurrently', async () => {
    const clients = await Promise.all([0, 1, 2].map(async index => await cluster.connect([index])))
    const results = await Promise.allSettled(
      clients.map(async client => await client.createStream('wanted', { content: 'bytes' }))
    )

    const made = results.flatMap(result => result.status === 'fulfilled' ? [result.value] : [])
    const refused = results.flatMap(result => result.status === 'rejected' ? [result.reason as Error] : [])
    expect(made).to.have.length(1)
    for (const err of refused) {
      expect(err).to.be.instanceOf(StreamExistsError)
      expect((err as StreamExistsError).stream).to.equal(made[0]!.id)
    }
    for (const client of clients) {
      expect((await client.openStream('wanted')).id).to.equal(made[0]!.id)
    }
  })

  it('can be requested by any number of concurrent calls over a connection that has just opened', async () => {
    const { id } = await (await cluster.connect()).createStream('popular', { content: 'bytes' })
    // one node, asked by a client that isn't connected to it
    const client = await cluster.connect([0])
    const streams = await Promise.all(Array.from({ length: 500 }, async () => await client.openStream('popular')))

    expect(new Set(streams.map(stream => stream.id))).to.deep.equal(new Set([id]))
  })

  it('are returned again to the same call of the same client only', async () => {
    const network = cluster.newPeer()
    const request = {
      settings: resolveSettings('again', {}, cluster.file.nodes[0]!.peerId),
      nonce: systemClock.randomHex(16)
    }
    const create = async (index: number, nonce = request.nonce): Promise<string> => {
      const { stream } = await dialCalls(network, ADMIN).createStream(cluster.file.nodes[index]!, {
        ...request,
        nonce
      }, giveUpSignal())
      return stream
    }

    const stream = await create(0)
    expect(await create(1)).to.equal(stream)
    const err = await create(2, systemClock.randomHex(16)).catch((err: unknown) => err)
    expect(err).to.be.instanceOf(StreamExistsError)

    const asId = {
      settings: resolveSettings(stream, {}, cluster.file.nodes[0]!.peerId),
      nonce: systemClock.randomHex(16)
    }
    const refused = await dialCalls(network, ADMIN).createStream(cluster.file.nodes[0]!, asId, giveUpSignal()).catch((
      err: unknown
    ) => err)
    expect(refused, 'a name that is the id of another').to.be.instanceOf(InvalidDescriptorError)
  })
})
