/** The erasure of a key must find every record of that key, also while the key is written or its master is down. */
import { expect } from 'chai'
import { collect } from '../client/support.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

describe('the erasure of a key', () => {
  let cluster: VirtualCluster
  let client: Client

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
  })

  /** Appends to the key until its tombstone is in the way, as the writer of a small stream does. */
  async function writeUntilDeleted (stream: Stream, first: number): Promise<void> {
    for (let ifHeight: number | undefined = first; ifHeight != null;) {
      const appending: Promise<{ height: number }> = stream.append({ key: 'ada', value: 'secret' }, { ifHeight })
      ifHeight = await appending.then(({ height }) => height, () => undefined)
    }
  }

  const ways: Record<string, (stream: Stream) => Promise<unknown>> = {
    library: async stream => await stream.eraseKey('ada', { delayMs: 0 }),
    'command line': async ({ name }) =>
      await runCommand(cluster, ['stream', 'erase', name, '--record-key', 'ada', '--now', '--yes'])
  }
  for (const [way, erase] of Object.entries(ways)) {
    it(`includes all records before its tombstone, with the ${way}`, async () => {
      const stream = await client.createStream('chats', { keyIndex: true })
      const { height } = await stream.append({ key: 'ada', value: 'secret' })
      const writing = writeUntilDeleted(await (await cluster.operator()).openStream('chats'), height)
      await erase(stream)
      await writing
      await erasedInCluster(stream)

      expect((await collect(stream.stream({ key: 'ada' }))).map(record => record.text())).to.deep.equal([''])
      expect(cluster.filesWith('secret')).to.deep.equal([])
    })
  }

  it("doesn't believe the search of a node that is behind", async () => {
    const trusting = await cluster.operator({ trust: 'node' })
    const stream = await trusting.createStream('events', { keyIndex: true })
    await stream.append({ key: 'bob', value: 'other' })
    await cluster.sleep(1_000)
    const master = cluster.indexOf((await stream.info()).master!.peerId)
    const behind = (master + 1) % 3
    const current = [master, (master + 2) % 3]
    for (const node of current) {
      cluster.world.network.cut(cluster.node(node).peerId, cluster.node(behind).peerId)
    }
    await stream.append({ key: 'ada', value: 'secret' })
    current.forEach(node => cluster.killNode(node))
    const erasing = stream.eraseKey('ada', { delayMs: 0 })
    await cluster.sleep(10_000)
    cluster.world.network.healAll()
    for (const node of current) {
      await cluster.startNode(node)
    }

    // The second erasure is that of the tombstone.
    expect((await erasing).map(({ records }) => records)).to.deep.equal([1, 1])
  })
})
