/** Confirmed reads together with lost nodes, large and erased records, quotas, and a file that was tampered with. */
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { createHash } from 'node:crypto'
import { NotAllowedError, UnconfirmedError } from '../../src/base/errors.js'
import { fillFrame, parseFrame } from '../../src/chain/index.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { crc32c } from '../../src/base/crc32c.js'
import { takeChecksum } from '../../src/storage/segments/sealed-index.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Client, Stream } from '../../src/api/surface.js'

const KIB = 1024

describe('confirmed reads', () => {
  let cluster: LocalCluster
  let operator: Client

  before(async () => {
    cluster = await LocalCluster.start(4, { closed: true, metrics: '127.0.0.1:0' })
    operator = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  const shardsOf = async (stream: Stream): Promise<string[]> =>
    (await stream.info()).segments[0]!.shards.map(({ peerId }) => peerId)

  async function reader (name: string, bytesPerSecond?: number): Promise<Client> {
    const client = await cluster.connect(undefined, { onInvalidData: (_, err) => expect.fail(err.message) })
    await operator.access.grant({
      subject: client.peerId,
      rights: ['read'],
      streams: name,
      quota: onlyGiven({ bytesPerSecond })
    })

    return client
  }

  it('return large records of a sealed segment, which share anchors, and skip erased ones', async () => {
    const stream = await operator.createStream('large', { content: 'bytes', segmentBytes: 16 * KIB * KIB })
    for (let index = 0; index < 20; index++) {
      await stream.append(Buffer.alloc(300 * KIB, index))
    }
    await stream.lock()
    await stream.erase([3, 15], { delayMs: 0 })
    const opened = await (await reader('large')).openStream('large')
    const read = async (from: number, limit: number): Promise<number[]> =>
      (await collect(opened.stream({ from, limit }))).map(({ data }) => data[0]!)

    await eventually('the erasure is due', async () => (await read(0, 0)).length === 18)
    expect(await read(0, 1)).to.deep.equal([0])
    expect(await read(2, 2)).to.deep.equal([2, 4])
    expect(await read(14, 0)).to.deep.equal([14, 16, 17, 18, 19])
  })

  for (const state of ['open', 'sealed']) {
    it(`end for a reader that has used up its quota on every node, in a segment that is ${state}`, async () => {
      const name = `slow-${state}`
      const stream = await operator.createStream(name, { content: 'bytes', segmentBytes: 8 * KIB * KIB })
      for (let index = 0; index < 3; index++) {
        await stream.append(Buffer.alloc(900 * KIB, index), { ack: 'all' })
      }
      if (state === 'sealed') {
        await stream.lock()
      }
      // after each record, the reader has to wait at that node for longer than the test's deadline
      const opened = await (await reader(name, KIB)).openStream(name)

      expect((await collect(opened.stream({ limit: 3 }))).map(({ data }) => data[0])).to.deep.equal([0, 1, 2])
    })
  }

  it("count a node whose file was rewritten as the only sender of invalid data, in another node's metrics", async () => {
    const stream = await operator.createStream('payments', { content: 'bytes', segmentBytes: 64 * KIB })
    await stream.append('pay 10 to ada', { ack: 'all' })
    await stream.lock()
    const shards = await shardsOf(stream)
    const [liar] = shards as [string]
    const folder = join(cluster.data(cluster.indexOf(liar)), 'streams', stream.id)
    const index = await eventually(
      'the segment is sealed on disk',
      async () => (await readdir(folder)).find(name => name.endsWith('.index'))
    )
    await cluster.stopNode(cluster.indexOf(liar))
    const path = join(folder, index.replace(/index$/, 'data'))
    const file = await readFile(path)
    const frame = parseFrame(file.subarray(file.readUInt32LE(8)))
    const checksums = (): Buffer => {
      const running: number[] = []
      // the file ends with zeros
      for (let at = file.readUInt32LE(8); (file[at] ?? 0) !== 0;) {
        const { bytes } = parseFrame(file.subarray(at))
        running.push(crc32c(bytes, running.at(-1)))
        at += bytes.length
      }
      return Buffer.from(Uint32Array.from(running).buffer)
    }
    const before = checksums()
    file.write('pay 99 to eve', file.indexOf('pay 10 to ada'))
    fillFrame(frame, { height: 0, timestamp: frame.timestamp, prevHash: frame.prevHash })
    await writeFile(path, file, { flag: 'r+' })
    // otherwise the node would notice it as damage
    const entries = await readFile(join(folder, index))
    checksums().copy(entries, entries.indexOf(before))
    const at = entries.indexOf(takeChecksum(Buffer.from(entries)))
    takeChecksum(entries)
    createHash('sha256').update(entries).digest().copy(entries, at)
    await writeFile(join(folder, index), entries)
    await cluster.startNode(cluster.indexOf(liar))

    const outsider = cluster.node(cluster.file.nodes.findIndex(({ peerId }) => !shards.includes(peerId)))
    await using own = outsider.client()
    const blocks = await collect((await own.openStream('payments')).stream({ node: liar, limit: 1 }))
    const metrics = await (await fetch(`${outsider.metrics}/metrics`)).text()

    expect(blocks.map(block => block.text())).to.deep.equal(['pay 10 to ada'])
    expect(metrics.match(/^catenary_invalid_data_total.*/gm)).to.deep.equal([
      `catenary_invalid_data_total{sender="${liar}"} 1`
    ])
  })

  it('refuse a proof to a client that may only append, without retries', async () => {
    await operator.createStream('inbox', { content: 'bytes', segmentBytes: 64 * KIB })
    const client = await cluster.connect()
    await operator.access.grant({ subject: client.peerId, rights: ['append'], streams: 'inbox' })
    const stream = await client.openStream('inbox')

    expect(await failureOf(stream.prove(await stream.append('mine')))).to.be.instanceOf(NotAllowedError)
  })

  // last, because it stops nodes
  it('get sealed segments from a lone survivor, and its open segment and names only if they trust it', async () => {
    const stream = await operator.createStream('orders', { content: 'bytes', segmentBytes: 64 * KIB, replication: 4 })
    await stream.append('sealed', { ack: 'all' })
    await stream.alter({ segmentBytes: 128 * KIB })
    const { height } = await stream.append('open', { ack: 'all' })
    await using own = cluster.node(0).client()
    await eventually('the survivor has both', async () => (await (await own.openStream('orders')).poll()).length === 2)
    const [client, trusting] = await Promise.all((['majority', 'node'] as const).map(async trust => {
      const client = await cluster.connect([0], { trust, deadlineMs: 3_000 })
      await operator.access.grant({ subject: client.peerId, rights: ['read'], streams: 'orders' })
      await eventually('it is connected', async () => await client.openStream(stream.id).then(() => true, () => false))
      return client
    })) as [Client, Client]
    for (const index of [1, 2, 3]) {
      await cluster.stopNode(index)
    }

    const blocks = (await client.openStream(stream.id)).stream()
    expect((await blocks.next()).value!.text()).to.equal('sealed')
    const [error, nameError] = await Promise.all([failureOf(blocks.next()), failureOf(client.openStream('orders'))])
    expect(error).to.be.instanceOf(UnconfirmedError).that.includes({ height, copies: 4 })
    expect((error as UnconfirmedError).missing).to.have.members(cluster.file.nodes.slice(1).map(({ peerId }) => peerId))
    expect(nameError).to.be.instanceOf(UnconfirmedError).that.includes({ stream: 'orders', segment: undefined })

    const trusted = await collect((await trusting.openStream('orders')).stream({ limit: 2 }))
    expect(trusted.map(block => block.text())).to.deep.equal(['sealed', 'open'])
  })
})
