import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { Directory } from '../../src/directory/directory.js'
import { StreamNotFoundError } from '../../src/base/errors.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { eventually } from '../cluster/eventually.js'
import { giveUpSignal } from '../patience.js'
import { startCluster } from './hosts.js'
import { firstTail, nextTail } from './world.js'
import type { LiveCluster } from './hosts.js'
import type { LookupAnswer } from '../../src/protocols/directory/service.js'

describe('directories of three nodes', () => {
  let live: LiveCluster
  let directories: Directory[]
  let deaf: Set<number>

  before(async () => {
    live = await startCluster(3)
  })

  after(async () => {
    await live.stop()
  })

  beforeEach(() => {
    deaf = new Set()
    directories = live.nodes.map(({ host, node }, index) => new Directory({
      signer: node,
      verify: verifySignature,
      clock: systemClock,
      dialer: {
        // as if it had just been started: its lookups have the DHT only
        connected: () => index === 2 ? [] : host.connected(),
        areAllUp: () => index !== 2,
        remember: async peer => {
          await host.remember(peer)
        },
        ask: async (peer, request) => answerOf(live.nodes.findIndex(other => other.host.peerId === peer), request.key)
      },
      catalog: {
        isMember: peer => !deaf.has(index) && live.nodes.some(other => other.host.peerId === peer),
        streamOf: () => undefined,
        nameOf: () => undefined,
        genesisOf: () => undefined
      },
      news: host.news,
      content: host.content
    }))
    directories.forEach(directory => {
      directory.start()
    })
  })

  afterEach(async () => {
    await Promise.all(directories.map(async directory => {
      await directory.stop()
    }))
  })

  /** A shard answers with what it knows; other nodes return nothing. */
  function answerOf (index: number, key: object): LookupAnswer {
    const answer = directories[index]?.local({ key: key as never, limit: 1 })
    if (answer == null || !answer.tail.shards.some(shard => shard.peerId === live.nodes[index]?.host.peerId)) {
      throw new StreamNotFoundError('it')
    }

    return answer
  }

  it('learn of a new master by gossip, and of the next segment too', async () => {
    const [first, second] = live.nodes.map(({ node }) => node)
    const tail = firstTail([first as never, second as never])
    await eventually('the first master', async () => {
      await directories[0]?.announce(tail)
      return directories[2]?.masterOf(tail.stream)?.peerId === first?.peerId
    })

    const next = await nextTail(tail, [first as never, second as never], [second as never])
    // the second node may not know yet that the third one listens
    await eventually('the second master', async () => {
      await directories[1]?.announce(next)
      return directories[2]?.masterOf(tail.stream)?.peerId === second?.peerId
    })
    expect(directories[2]?.addressesOf(second?.peerId ?? '')).to.deep.equal(live.nodes[1]?.host.addresses())
  })

  it('find a master in the DHT that was never announced to them', async () => {
    const [first, second] = live.nodes.map(({ node }) => node)
    const tail = firstTail([first as never, second as never])
    deaf.add(2)
    await directories[0]?.announce(tail)
    await directories[0]?.flush()
    expect(directories[2]?.masterOf(tail.stream)).to.equal(undefined)
    deaf.clear()

    const found = await directories[2]?.lookup({ key: { stream: tail.stream }, limit: 1 }, { signal: giveUpSignal() })
    expect(found?.master?.peerId).to.equal(first?.peerId)
  })
})
