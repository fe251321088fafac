import { randomBytes } from 'node:crypto'
import { expect } from 'chai'
import { resolveSettings } from '../../src/client/options.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { GROUP } from '../../src/protocols/group/calls.js'
import { dialCalls } from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import { startPeer } from './clients.js'
import { LocalCluster } from './local-cluster.js'
import type { StreamId } from '../../src/chain/index.js'
import type { Client } from '../../src/client/index.js'
import type { StreamSettings } from '../../src/client/options.js'
import type { AdminDialer } from '../../src/protocols/admin/calls.js'
import type { DirectoryDialer } from '../../src/protocols/directory/calls.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { GroupDialer } from '../../src/protocols/group/calls.js'
import type { Host } from '../../src/transport/host.js'

const SMALL = { segmentBytes: 64 * 1024 }

describe('partitions on nodes', () => {
  let cluster: LocalCluster
  let client: Client
  let host: Host
  let node: PeerAddresses
  let calls: AdminDialer & DirectoryDialer & GroupDialer

  before(async () => {
    cluster = await LocalCluster.start(3)
    client = await cluster.connect()
    await client.createStream('first', SMALL)
    const peer = await startPeer()
    host = peer.host
    node = cluster.file.nodes[0]!
    calls = {
      ...dialCalls(peer.network, ADMIN),
      ...dialCalls(peer.network, DIRECTORY),
      ...dialCalls(peer.network, GROUP)
    }
  })
  after(async () => {
    await host.stop()
    await cluster.stop()
  })

  async function create (name: string, partitions: number, more: StreamSettings = {}): Promise<readonly StreamId[]> {
    const settings = { ...resolveSettings(name, { ...SMALL, ...more }, client.peerId), partitions }
    const { stream } = await calls.createStream(
      node,
      { settings, nonce: randomBytes(16).toString('hex') },
      giveUpSignal()
    )

    return await calls.confirmName(node, { name, stream }, giveUpSignal())
  }

  /** Returns the number of entries that the catalog gets during the work. */
  async function entriesOf (work: () => Promise<unknown>): Promise<number> {
    const before = (await calls.status(node, giveUpSignal())).catalogEnd!
    await work()

    return (await calls.status(node, giveUpSignal())).catalogEnd! - before
  }

  it('are created with one entry, and found by the name of their stream', async () => {
    let ids: readonly StreamId[] = []
    expect(await entriesOf(async () => (ids = await create('orders', 6)))).to.equal(1)

    const found = async (name: string): Promise<unknown[]> => {
      const answer = await calls.lookup(node, { key: { name }, limit: 1 }, giveUpSignal())
      return [answer.name, answer.stream, answer.partitions, answer.lists?.admins]
    }
    expect(new Set(ids).size).to.equal(6)
    expect(await found('orders')).to.deep.equal(['orders', ids[0], ids, [client.peerId]])
    expect(await found('orders/0')).to.deep.equal(['orders', ids[0], undefined, [client.peerId]])
    expect(await found('orders/5')).to.deep.equal(['orders/5', ids[5], undefined, [client.peerId]])
    const listed = (await calls.listStreams(node, {}, giveUpSignal())).filter(({ stream }) => ids.includes(stream))
    expect(listed.map(({ name, partitions, partitionOf }) => [name, partitions, partitionOf])).to.have.deep.members([
      ['orders', 6, undefined],
      ...[1, 2, 3, 4, 5].map(partition => [`orders/${partition}`, undefined, ids[0]])
    ])
  })

  it('get a group with one entry, which begins at the start of those that are added later', async () => {
    const ids = await create('billed', 2)
    await (await client.openStream(ids[1]!)).append('before the group')
    const request = { name: 'billing', sessionTimeoutMs: 5_000, maxDeliveries: 3 }
    expect(await entriesOf(async () => await calls.createGroup(node, { ...request, source: ids[0]! }, giveUpSignal())))
      .to.equal(1)
    await (await client.openStream(ids[1]!)).append('after the group')
    const [, , added] = await calls.addPartitions(node, { stream: ids[0]!, partitions: 3 }, giveUpSignal())
    await (await client.openStream(added!)).append('before its group')

    const reports = await Promise.all(
      [ids[1]!, added!].map(async source =>
        await calls.createGroup(node, { ...request, source, maxDeliveries: 9 }, giveUpSignal())
      )
    )
    expect(reports.map(({ floor, maxDeliveries }) => [floor, maxDeliveries])).to.deep.equal([[1, 3], [0, 3]])
  })
})
