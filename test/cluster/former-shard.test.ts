/** A node that only has a stream's earlier segments doesn't see the seal that trims them. */
import { expect } from 'chai'
import { eventually } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

describe('a node from which a stream has moved away, in a cluster that loses all gossip', () => {
  let cluster: VirtualCluster
  let orders: Stream
  let formerShard: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(4, { gossipLoss: 1, repairDelayMs: 3_600_000 })
    const client = await cluster.operator()
    orders = await client.createStream('orders', { replication: 3 })
    await orders.append('old', { ack: 'all' })
    const shardsNow = async (): Promise<string[]> => (await orders.info()).segments.at(-1)!.shards.map(s => s.peerId)
    formerShard = (await shardsNow())[2]!
    await client.cluster.drain(formerShard)
    await eventually('the stream has moved', async () => !(await shardsNow()).includes(formerShard))
    await client.cluster.resume(formerShard)
  })

  afterEach(async () => {
    await cluster.stop()
  })

  /** Returns the texts that a new reader gets if it asks the former shard first. */
  async function readFromStart (): Promise<string[]> {
    const reader = await (await cluster.connect()).openStream('orders')
    const texts: string[] = []
    for await (const block of reader.stream({ node: formerShard, follow: false })) {
      texts.push(block.text())
    }

    return texts
  }

  it('serves no trimmed record to a reader that begins at the start', async () => {
    expect(await readFromStart()).to.deep.equal(['old'])
    await orders.trim({ before: 'end' })
    await orders.append('new')

    expect(await readFromStart()).to.deep.equal(['new'])
  })
})
