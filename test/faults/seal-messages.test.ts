/** What a seal costs a node must not grow with the cluster, although every node learns of it. */
import { expect } from 'chai'
import { messagesDuring } from '../cluster/message-counts.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const SEALS = 10
/** so long that no two seals share their claims, in virtual ms */
const PAUSE_MS = 600

/** Returns how many messages the busiest node sends and receives for a seal, without those of the appends. */
async function messagesPerSeal (nodes: number): Promise<number> {
  const cluster = await VirtualCluster.start(nodes)
  try {
    const client = await cluster.operator()
    const stream = await client.createStream('orders', { content: 'bytes', replication: 3, segmentBytes: 64 * 1024 })
    const fill = async (bytes: number): Promise<void> => {
      for (let seal = 0; seal < SEALS; seal++) {
        for (let record = 0; record < 7; record++) {
          await stream.append(new Uint8Array(bytes))
        }
        await cluster.sleep(PAUSE_MS)
      }
    }
    const newest = async (): Promise<number> => (await stream.info()).segments.at(-1)!.number
    await stream.append('first')
    await cluster.sleep(3_000)
    const before = await newest()
    const small = await messagesDuring(async () => await fill(1))
    const large = await messagesDuring(async () => await fill(7_500))
    const seals = await newest() - before
    const countOf = (messages: typeof large, peer: string): number =>
      messages.filter(({ from, to }) => from === peer || to === peer).length

    return Math.max(...cluster.file.nodes.map(({ peerId }) => countOf(large, peerId) - countOf(small, peerId))) / seals
  } finally {
    await cluster.stop()
  }
}

describe('the messages that a node handles for a seal', () => {
  it('are at most one and a half times as many with 48 nodes as with six', async () => {
    const [few, many] = [await messagesPerSeal(6), await messagesPerSeal(48)]
    expect(many / few, `${many} messages to ${few}`).to.be.at.most(1.5)
  })
})
