/** A stream that has its own majority stays writable while the catalog has none, although it can't move. */
import { expect } from 'chai'
import { idToHash } from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('a stream that loses a node while the catalog has no majority', () => {
  let cluster: VirtualCluster

  afterEach(async () => await cluster.stop())

  it('accepts writes without pauses, begins new segments, and moves once the catalog is back', async () => {
    cluster = await VirtualCluster.start(5, { repairDelayMs: 2_000 })
    const client = await cluster.operator()
    const peersOf = (...nodes: number[]): string[] => nodes.map(index => cluster.file.nodes[index]!.peerId)
    const runtime = cluster.world.machines[3]!.life!.core!.runtime
    const orders = await client.createStream('orders', { content: 'bytes', segmentBytes: 64 * 1024 })
    const head = () => runtime.heads.of(orders.id)?.descriptor
    const isOn = (...nodes: number[]): boolean =>
      peersOf(...nodes).every(peer => head()?.shards.some(({ peerId }) => peerId === peer))
    const assign = async (peers: string[]) =>
      await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers } })
    await assign(peersOf(3, 4, 0))
    await eventually('the stream is placed', () => isOn(3, 4, 0))
    await assign([])
    await cluster.sleep(2_000)
    // Only node 2 is left of the catalog's three nodes. It could take the stream's third copy.
    cluster.killNode(0)
    cluster.killNode(1)
    await orders.append('first')

    const longestWait = async (count: number, bytes: number): Promise<number> => {
      let longestMs = 0
      for (let written = 0; written < count; written++) {
        const beganMs = cluster.now()
        await orders.append('x'.repeat(bytes))
        longestMs = Math.max(longestMs, cluster.now() - beganMs)
        await cluster.sleep(200)
      }
      return longestMs
    }
    expect(await longestWait(100, 1), 'within a segment').to.be.below(200)
    const { number } = head()!
    expect(await longestWait(30, 7_500), 'at the end of a segment').to.be.below(2_000)
    expect(head()!.number).to.be.at.least(number + 3)
    expect(isOn(3, 4, 0)).to.equal(true)

    await cluster.startNode(1)
    await eventually('the stream has moved', () => !isOn(0) && head()!.shards.length === 3)
    expect(await collect(orders.stream({ fresh: true }))).to.have.length(131)
  })
})
