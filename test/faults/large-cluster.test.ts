/** A lookup asks at most twelve nodes before it reads the DHT, so only a larger cluster shows that the DHT works. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { TailCache } from '../../src/directory/cache.js'
import { KadDirectory } from '../../src/directory/dht.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { dialCalls } from '../../src/protocols/wire/calls.js'
import { startPeer } from '../cluster/clients.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { giveUpSignal } from '../patience.js'
import type { Clock } from '../../src/base/clock.js'
import type { Stream } from '../../src/api/surface.js'

const NODES = 16
/** the node that is asked for the streams. No client uses it before */
const ASKED = NODES - 1
/** The nodes become masters in turn, but a node that is slow to report its free space misses its turn. */
const STREAMS_MAX = 10 * NODES
/** With their usual pace, the heartbeats between so many nodes in one process would take all its time. */
const SLOWER = 8

const usual = { ...systemClock }
const slow: Partial<Clock> = {
  nowMs: () => usual.nowMs() / SLOWER,
  after: (ms, call) => usual.after(SLOWER * ms, call),
  every: (ms, call) => usual.every(SLOWER * ms, call),
  delay: async (ms, signal) => await usual.delay(SLOWER * ms, signal),
  timeout: ms => usual.timeout(SLOWER * ms)
}

describe('a cluster of 16 nodes without gossip', () => {
  let cluster: LocalCluster
  let peer: Awaited<ReturnType<typeof startPeer>>
  const getTail = Object.getOwnPropertyDescriptor(KadDirectory.prototype, 'getTail')!
  const cache = Object.getOwnPropertyDescriptors(TailCache.prototype)

  before(async () => {
    Object.assign(systemClock, slow)
    peer = await startPeer()
    cluster = await LocalCluster.start(NODES, { gossip: false })
  })

  after(async () => {
    Object.defineProperty(KadDirectory.prototype, 'getTail', getTail)
    Object.defineProperties(TailCache.prototype, cache)
    await peer.host.stop()
    await cluster.stop()
    Object.assign(systemClock, usual)
  })

  it('finds streams through the DHT that it cannot find without it', async () => {
    const asked = cluster.file.nodes[ASKED]!
    const masterOf = async ({ id }: Stream): Promise<string | Error | undefined> =>
      await dialCalls(peer.network, DIRECTORY).lookup(asked, { key: { stream: id }, limit: 1 }, giveUpSignal())
        .then(({ master }) => master?.peerId, (err: unknown) => err as Error)

    // each of the other nodes has a stream, and they are more than a lookup asks
    const client = await cluster.connect([0])
    const streams = new Map<string, Stream>()
    for (let number = 0; streams.size < NODES - 1; number++) {
      expect(number, `the streams that were created, with masters on ${streams.size} nodes`).to.be.below(STREAMS_MAX)
      const stream = await client.createStream(`single-${number}`, {
        content: 'bytes',
        replication: 1,
        segmentBytes: 64 * 1024
      })
      await stream.append(stream.name)
      streams.set((await stream.info()).master!.peerId, stream)
      streams.delete(asked.peerId)
    }

    // some nodes have looked the streams up for the client, and would tell the others
    Object.assign(TailCache.prototype, { tailOf: () => undefined, readTail: () => undefined })
    KadDirectory.prototype.getTail = async () => undefined
    const hidden = new Map<string, Stream>()
    for (const [master, stream] of streams) {
      const found = await masterOf(stream)
      if (found !== master) {
        expect(found).to.have.property('name', 'StreamUnavailableError')
        hidden.set(master, stream)
      }
    }
    expect(hidden.size, 'streams that only the DHT can find').to.be.greaterThan(0)

    Object.defineProperty(KadDirectory.prototype, 'getTail', getTail)
    const reader = await cluster.connect([ASKED])
    for (const [master, stream] of hidden) {
      // a master writes to the DHT in the background
      await eventually(`the DHT leads to ${stream.name}`, async () => await masterOf(stream) === master)
      const blocks = await (await reader.openStream(stream.id)).poll()
      expect(blocks.map(block => block.text())).to.deep.equal([stream.name])
    }
  })
})
