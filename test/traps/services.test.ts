/** What DHT and gossip of the locked libp2p do by default where one might expect something else. */
import { nextEvent, rejection, startNode, until } from './nodes.js'
import { gossipsub } from '@libp2p/gossipsub'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { expect } from 'chai'
import type { BasicServices } from './nodes.js'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Libp2p, ServiceMap } from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'

describe('traps: the DHT', () => {
  interface Tables extends ServiceMap {
    readonly byDefault: KadDHT
    readonly strict: KadDHT
    readonly open: KadDHT
  }
  let nodes: Libp2p<BasicServices & Tables>[]

  beforeEach(async () => {
    const start = async (): Promise<Libp2p<BasicServices & Tables>> => startNode<Tables>({
      byDefault: kadDHT({
        protocol: '/catenary-traps/default/1',
        logPrefix: 'default',
        datastorePrefix: '/default',
        metricsPrefix: 'default'
      }),
      strict: kadDHT({
        protocol: '/catenary-traps/strict/1',
        clientMode: false,
        logPrefix: 'strict',
        datastorePrefix: '/strict',
        metricsPrefix: 'strict'
      }),
      open: kadDHT({
        protocol: '/catenary-traps/open/1',
        clientMode: false,
        peerInfoMapper: passthroughMapper,
        logPrefix: 'open',
        datastorePrefix: '/open',
        metricsPrefix: 'open'
      })
    })
    nodes = [await start(), await start()]
  })

  afterEach(async () => {
    await Promise.all(nodes.map(async node => {
      await node.stop()
    }))
  })

  it('is a client by default', () => {
    expect(nodes[0]?.services.byDefault.getMode()).to.equal('client')
    expect(nodes[0]?.services.strict.getMode()).to.equal('server')
  })

  it('takes no peer with private addresses by default', async () => {
    const [first, second] = nodes as [typeof nodes[0] & object, typeof nodes[0] & object]
    await Promise.all([first.dial(second.getMultiaddrs()), nextEvent(first, 'peer:identify')])
    const size = (dht: KadDHT): number => (dht as unknown as { routingTable: { size: number } }).routingTable.size
    await until(() => size(first.services.open) === 1)

    expect(size(first.services.strict)).to.equal(0)
  })
})

describe('traps: gossip', () => {
  it('publishing without subscribers is a plain Error, known by its message alone', async () => {
    const node = await startNode<{ pubsub: GossipSub }>({ pubsub: gossipsub() })
    const err = await rejection(node.services.pubsub.publish('news', Uint8Array.of(1)))
    await node.stop()

    expect(err.constructor).to.equal(Error)
    expect(err.name).to.equal('Error')
    expect(err.message).to.equal('PublishError.NoPeersSubscribedToTopic')
  })

  it('publishing the same twice is a plain Error, known by its message alone', async () => {
    const node = await startNode<{ pubsub: GossipSub }>({
      pubsub: gossipsub({
        allowPublishToZeroTopicPeers: true,
        globalSignaturePolicy: 'StrictNoSign',
        msgIdFn: () => Uint8Array.of(1)
      })
    })
    await node.services.pubsub.publish('news', Uint8Array.of(1))
    const err = await rejection(node.services.pubsub.publish('news', Uint8Array.of(1)))
    await node.stop()

    expect(err.constructor).to.equal(Error)
    expect(err.message).to.equal('PublishError.Duplicate')
  })
})
