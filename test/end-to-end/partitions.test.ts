import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { PartitionsChangedError } from '../../src/base/errors.js'
import { decodeGenesis, FrameBuilder, producerIdOf } from '../../src/chain/index.js'
import { CatalogCommand } from '../../src/chain/pb/catalog.pb.js'
import { resolveSettings } from '../../src/client/stream-settings.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { dialAppend } from '../../src/protocols/append/dialer.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { GROUP } from '../../src/features/groups/protocol/calls.js'
import { dialCalls } from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import { appendOf } from '../cluster/clients.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { StreamId } from '../../src/chain/index.js'
import type { Client, Group, Stream } from '../../src/api/surface.js'
import type { StreamSettings } from '../../src/client/stream-settings.js'
import type { AdminDialer } from '../../src/protocols/admin/calls.js'
import type { DirectoryDialer } from '../../src/protocols/directory/calls.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { SimHost } from '../simulation/node/sim-network.js'
import type { DialerOf } from '../../src/protocols/wire/calls.js'

const MIB = 1024 * 1024
const SMALL = { segmentBytes: 64 * 1024 }

describe('partitions on nodes', () => {
  let cluster: VirtualCluster
  let client: Client
  let peer: SimHost
  let node: PeerAddresses
  let calls: AdminDialer & DirectoryDialer & DialerOf<typeof GROUP>

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    await client.createStream('first', { content: 'bytes', ...SMALL })
    peer = cluster.newPeer()
    node = cluster.file.nodes[0]!
    calls = {
      ...dialCalls(peer, ADMIN),
      ...dialCalls(peer, DIRECTORY),
      ...dialCalls(peer, GROUP)
    }
  })
  after(async () => {
    await cluster.stop()
  })

  async function create (name: string, partitions: number, more: StreamSettings = {}): Promise<readonly StreamId[]> {
    const settings = { ...resolveSettings(name, { ...SMALL, ...more }, client.peerId), partitions }
    const { stream } = await calls.createStream(
      node,
      { settings, nonce: systemClock.randomHex(16) },
      giveUpSignal()
    )

    return await calls.confirmName(node, { name, stream }, giveUpSignal())
  }

  async function grow (name: string, partitions: number): Promise<StreamId[]> {
    const stream = await client.openStream(name)
    await stream.alter({ partitions })

    return stream.partitions.map(({ id }) => id)
  }

  /** Returns the number of entries with new streams that the catalog gets during the work. */
  async function entriesOf (work: () => Promise<unknown>): Promise<number> {
    const catalog = await client.openStream(cluster.file.cluster)
    const count = async (): Promise<number> =>
      (await catalog.poll({ fresh: true })).filter(({ data }) => CatalogCommand.decode(data).streamsNamed != null)
        .length
    const before = await count()
    await work()

    return await count() - before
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

  it('have their masters in turn, as streams do that are created concurrently', async () => {
    const mastersOf = async (names: readonly string[]): Promise<number[]> => {
      const masters = await Promise.all(names.map(async name => {
        const { genesisBytes } = await calls.lookup(node, { key: { name }, limit: 1 }, giveUpSignal())
        return decodeGenesis(genesisBytes).descriptor.shards[0]!.peerId
      }))
      return cluster.file.nodes.map(({ peerId }) => masters.filter(master => master === peerId).length)
    }
    await create('even', 4) // evens out the streams so far
    await create('spread', 6)
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    await Promise.all(names.map(async name => await create(name, 1)))

    expect(await mastersOf([0, 1, 2, 3, 4, 5].map(partition => `spread/${partition}`))).to.deep.equal([2, 2, 2])
    expect(await mastersOf(names)).to.deep.equal([2, 2, 2])
  })

  it('get a group with one entry, which begins at the start of those that are added later', async () => {
    const ids = await create('billed', 2)
    await (await client.openStream(ids[1]!)).append('before the group')
    const request = { name: 'billing', sessionTimeoutMs: 5_000, maxDeliveries: 3 }
    expect(await entriesOf(async () => await calls.createGroup(node, { ...request, source: ids[0]! }, giveUpSignal())))
      .to.equal(1)
    await (await client.openStream(ids[1]!)).append('after the group')
    await (await client.openStream('billed')).group('billing').pause('for a deployment')
    const [, , added] = await grow('billed', 3)
    await (await client.openStream(added!)).append('before its group')

    const reports = await Promise.all(
      [ids[1]!, added!].map(async source =>
        await calls.createGroup(node, { ...request, source, maxDeliveries: 9 }, giveUpSignal())
      )
    )
    expect(reports.map(({ floor, maxDeliveries }) => [floor, maxDeliveries])).to.deep.equal([[1, 3], [0, 3]])
    expect(await (await client.openStream(added!)).group('billing').info()).to.include({ paused: 'for a deployment' })
  })

  it('are sealed with the new count, and then reject new frames that were routed by the old one', async () => {
    const [first, second] = await create('fenced', 2, { content: 'bytes' })
    const append = async (sequence: number, partitions?: number): Promise<unknown> => {
      const builder = new FrameBuilder({ producer: producerIdOf(peer.peerId, 'writer'), sequence })
      builder.add(Buffer.from('data'))
      const { master } = await calls.lookup(node, { key: { stream: second! }, limit: 1 }, giveUpSignal())
      const session = await dialAppend(peer, master!, giveUpSignal())
      const request = { ...appendOf(second!, Buffer.from('')), producerName: 'writer', partitions }

      const result = await session.append({ ...request, frame: builder.finish(), follows: sequence - 1 })
        .then(({ isRepeat }) => isRepeat === true ? 'repeat' : 'written', (err: Error) => err.message)
      await session.close()

      return result
    }
    expect(await append(1, 2)).to.equal('written')
    expect(await append(2, 3)).to.equal('A batch for fenced/1 was routed by 3 partitions, but the stream has 2')

    await grow('fenced', 3)
    for (const id of [first!, second!]) {
      await eventually(
        'it is sealed',
        async () => (await (await client.openStream(id)).info()).settings.partitions === 3
      )
    }

    const changed = new PartitionsChangedError('fenced', 3).message
    expect([await append(1, 2), await append(2, 2), await append(3, 2), await append(2, 3), await append(3)])
      .to.deep.equal(['repeat', changed, changed, 'written', 'written'])
  })

  it('deliver nothing after a fence to an ordered group until it is done with what is before the others', async () => {
    const [first, second] = await create('ordered', 2, { content: 'records' })
    const open = async (id: StreamId): Promise<Stream> => (await client.openStream(id)).partitions[0]!
    await calls.createGroup(node, {
      source: first!,
      name: 'g',
      order: 'key',
      sessionTimeoutMs: 5_000,
      maxDeliveries: 0
    }, giveUpSignal())
    await (await open(second!)).append({ key: 'ada', value: 'old' })
    const [, , added] = await grow('ordered', 3)
    await eventually('it is sealed', async () => (await (await open(first!)).info()).settings.partitions === 3)
    await (await open(first!)).append({ key: 'ada', value: 'new' })
    await (await open(added!)).append({ key: 'bob', value: 'new' })

    const handled: string[] = []
    const stop = new AbortController()
    const groups = await Promise.all(
      [first!, added!, second!].map(async id => (await open(id)).group('g', { order: 'key' }))
    )
    const consume = async (group: Group): Promise<unknown> =>
      await group.consume(({ record: block }) => {
        handled.push(block.text())
      }, { signal: stop.signal }).catch((err: unknown) => err)
    const members = groups.slice(0, 2).map(consume)
    for (const name of ['ordered/groups/g', 'ordered/2/groups/g']) {
      const barrier = await eventually(`${name} waits`, async () => {
        const { stream, master } = await calls.lookup(node, { key: { name }, limit: 1 }, giveUpSignal())
        // a call without a client isn't repeated while the group is being created
        return (await calls.groupInfo(master!, stream, giveUpSignal()).catch(() => undefined))?.barrier
      })
      expect(barrier).to.equal(
        'it waits until ordered/1 is done with the records from before the stream got 3 partitions'
      )
    }
    expect(handled).to.deep.equal([])

    members.push(consume(groups[2]!))
    await eventually('all are handled', () => handled.length === 3)
    stop.abort()
    await Promise.all(members)
    expect(handled).to.deep.equal(['old', 'new', 'new'])
  })

  it('begin with small segments, which a removed stream gives back until it is restored', async () => {
    const ids = await create('scratch', 2, { segmentBytes: 64 * MIB })
    const sizes = (): number[] =>
      ids.map(id => {
        const path = cluster.pathsOf(0, id, '.data').at(-1)
        return path == null ? 0 : cluster.files(0).get(path)!.length / MIB
      })
    const haveSizes = async (...expected: number[]): Promise<void> => {
      await eventually(
        `the open segments have ${expected.join()} MiB`,
        () => `${sizes()}` === `${expected}`
      )
    }
    const second = await client.openStream(ids[1]!)
    await second.append('kept')
    await haveSizes(8, 8)

    await (await client.openStream('scratch')).remove()
    await haveSizes(4 / 1024, 264 / 1024) // a header; and a frame with zeros after it
    await client.undeleteStream(ids[0]!)
    await haveSizes(8, 8)

    await second.alter({ erasable: false })
    await haveSizes(8, 8)
    for (let block = 0; block < 9; block++) {
      await second.append(new Uint8Array(MIB - 1024))
    }
    await haveSizes(8, 64)
    expect((await second.poll({ limit: 1 }))[0]!.text()).to.equal('kept')
  })

  it('can be written and read as soon as they are created, though most are still being opened', async () => {
    const { partitions } = await client.createStream('wide', { content: 'bytes', ...SMALL, partitions: 40 })
    const last = partitions.at(-1)!
    const [read, appended] = await Promise.all([partitions.at(-2)!.poll(), last.append('first')])

    expect([read, appended.height, (await last.poll({ fresh: true })).map(block => block.text())]).to.deep.equal([
      [],
      0,
      ['first']
    ])
  })
})
