import { expect } from 'chai'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { dialCalls } from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import { startPeer } from '../cluster/clients.js'
import { eventually } from '../cluster/eventually.js'
import { numberOf, writeLines } from '../cluster/lines.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Stream } from '../../src/api/surface.js'

const LINES = 3000

/** A stream of many segments, and the index of the one node that has no shard of it. */
async function longStream (cluster: LocalCluster, name = 'long'): Promise<{ stream: Stream, outside: number }> {
  const stream = await (await cluster.connect()).createStream(name, {
    content: 'bytes',
    replication: 3,
    segmentBytes: 64 * 1024
  })
  await using writer = stream.writer()
  await writeLines(writer, 0, LINES)
  await writer.flush()
  const { segments } = await stream.info()
  const shards = new Set(segments.flatMap(segment => segment.shards.map(({ peerId }) => peerId)))
  const outside = cluster.file.nodes.findIndex(({ peerId }) => !shards.has(peerId))

  // a node that was slow to reserve a segment has been replaced by the fourth one
  return outside === -1 ? await longStream(cluster, `${name}-again`) : { stream, outside }
}

describe('finding a stream', () => {
  let cluster: LocalCluster

  afterEach(async () => {
    await cluster.stop()
  })

  it('succeeds without DHT and gossip from one node and an old segment', async () => {
    cluster = await LocalCluster.start(4, { dht: false, gossip: false })
    const { stream, outside } = await longStream(cluster)
    const [old] = await stream.poll({ limit: 1 })
    const client = await cluster.connect([outside])

    expect(numberOf(await client.fetch(old!.token))).to.equal(0)
    const found = await client.openStream(old!.segment)
    expect(await found.tail()).to.deep.equal(await stream.tail())
    expect((await found.append(Buffer.from('line next'))).height).to.be.greaterThan(LINES)
  })

  it('succeeds at any node: one without a shard knows the stream from its announcement', async () => {
    cluster = await LocalCluster.start(4)
    const { stream, outside } = await longStream(cluster)
    const { host, network } = await startPeer()

    try {
      const { segments } = await stream.info()
      const answer = await eventually('the node names the master', async () => {
        const answer = await dialCalls(network, DIRECTORY).lookup(cluster.file.nodes[outside]!, {
          key: { stream: stream.id },
          limit: 1
        }, giveUpSignal())
        return answer.master == null || answer.tail.segment !== segments.at(-1)!.segment ? undefined : answer
      })
      expect(segments.at(-1)!.shards.map(({ peerId }) => peerId)).to.include(answer.master!.peerId)
    } finally {
      await host.stop()
    }
  })
})
