import { expect } from 'chai'
import { GossipNews } from '../../src/directory/gossip.js'
import { NEWS_BYTES_MAX } from '../../src/directory/ports.js'
import { eventually } from '../cluster/eventually.js'
import { startCluster } from './hosts.js'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Verdict } from '../../src/directory/ports.js'
import type { LiveCluster } from './hosts.js'

describe('gossip over three nodes', () => {
  let live: LiveCluster

  before(async () => {
    live = await startCluster(3, { dht: false })
    const topic = `/catenary/${live.cluster}/tails`
    await eventually(
      'subscriptions',
      () => live.nodes.every(({ host }) => pubsubOf(host.libp2p.services).getSubscribers(topic).length === 2)
    )
  })

  after(async () => {
    await live.stop()
  })

  function listen (verdictOf: (index: number, text: string) => Verdict = () => 'accept'): string[][] {
    const heard: string[][] = live.nodes.map(() => [])
    live.nodes.forEach(({ host }, index) => {
      host.news?.onRecord(record => {
        const text = Buffer.from(record).toString()
        heard[index]?.push(text)
        return verdictOf(index, text)
      })
    })

    return heard
  }

  it('reaches every other node', async () => {
    const heard = listen()
    await live.nodes[0]?.host.news?.publish(Buffer.from('one'))
    await eventually('the news', () => heard[1]?.length === 1 && heard[2]?.length === 1)

    expect(heard).to.deep.equal([[], ['one'], ['one']])
  })

  it('continues after messages that were ignored or rejected, or could not be judged', async () => {
    const heard = listen((index, text) => {
      if (text === 'fails') {
        throw new Error('no verdict')
      }
      return text === 'good' ? 'accept' : index === 1 ? 'ignore' : 'reject'
    })
    for (const text of ['fails', 'bad', 'good']) {
      await live.nodes[0]?.host.news?.publish(Buffer.from(text))
    }
    await eventually('the good news', () => heard[1]?.includes('good') === true && heard[2]?.includes('good') === true)

    expect(heard[1]).to.have.members(['fails', 'bad', 'good'])
  })

  it('rejects a message above the maximum size', async () => {
    const err = await live.nodes[0]?.host.news?.publish(new Uint8Array(NEWS_BYTES_MAX + 1)).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'TooLargeError')
  })

  it('continues after messages of the maximum size', async () => {
    const heard = listen()
    for (const text of ['x'.repeat(NEWS_BYTES_MAX), 'and more']) {
      await live.nodes[0]?.host.news?.publish(Buffer.from(text))
      await eventually(
        `news of ${text.length} bytes`,
        () => heard[1]?.includes(text) === true && heard[2]?.includes(text) === true
      )
    }
  })

  it('separates topics', async () => {
    const heard = listen()
    const other: string[] = []
    const rooms = live.nodes.map(({ host }) => host.newsOn('/catenary/rooms') as GossipNews)
    rooms.forEach(news => {
      news.start()
    })
    rooms[1]?.onRecord(record => {
      other.push(Buffer.from(record).toString())
      return 'accept'
    })
    await eventually(
      'subscriptions',
      () => pubsubOf(live.nodes[0]?.host.libp2p.services).getSubscribers('/catenary/rooms').length === 2
    )
    await rooms[0]?.publish(Buffer.from('room'))
    await eventually('the news', () => other.length === 1)
    rooms.forEach(news => {
      news.stop()
    })

    expect(heard).to.deep.equal([[], [], []])
  })
})

describe("gossipsub's errors", () => {
  function failing (message: string): GossipNews {
    const pubsub = {
      publish: async () => {
        throw new Error(message)
      }
    } as unknown as GossipSub

    return new GossipNews({ pubsub, topic: 'any' })
  }

  it('are ignored if no node is subscribed, or all have the message already', async () => {
    await failing('PublishError.NoPeersSubscribedToTopic').publish(new Uint8Array(1))
    await failing('PublishError.Duplicate').publish(new Uint8Array(1))
  })

  it('are converted to our own', async () => {
    const closed = await failing('PublishError.Uninitialized').publish(new Uint8Array(1)).catch((err: unknown) => err)
    const unknown = await failing('something else').publish(new Uint8Array(1)).catch((err: unknown) => err)

    expect(closed).to.have.property('name', 'ClosedError')
    expect(unknown).to.have.property('name', 'InternalError')
  })
})

function pubsubOf (services: unknown): GossipSub {
  return (services as { pubsub: GossipSub }).pubsub
}
