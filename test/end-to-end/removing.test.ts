/** A stream that is removed: refused immediately, restored as it was, deleted from all disks once the grace is over. */
import { expect } from 'chai'
import { NotAllowedError, StreamExistsError, StreamNotFoundError, StreamRemovedError } from '../../src/base/errors.js'
import { collect } from '../client/support.js'
import { eventually, failureOf, refusalOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client } from '../../src/api/surface.js'

const texts = (blocks: ReadonlyArray<{ readonly data: Uint8Array }>): string[] =>
  blocks.map(({ data }) => Buffer.from(data).toString())

describe('a removed stream', () => {
  let cluster: VirtualCluster
  let operator: Client
  let alice: Client

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    operator = await cluster.operator()
    alice = await cluster.connect()
    await operator.access.grant({ subject: alice.peerId, rights: ['create'], streams: '*' })
  })

  after(async () => {
    await cluster.stop()
  })

  const filesOf = (stream: string): string[] => [0, 1, 2].flatMap(index => cluster.pathsOf(index, stream))

  it('rejects readers and writers, is not listed, and can be restored unchanged with its groups', async () => {
    const orders = await alice.createStream('orders', { content: 'bytes' })
    await orders.append('first')
    await orders.group('billing', { from: 'start' }).create()
    const following = failureOf(collect(orders.stream({ follow: true })))

    expect(await failureOf((await operator.openStream('orders')).remove({ graceMs: -1 }))).to.have.property('message')
      .that.includes('graceMs')
    await orders.remove({ graceMs: 3_600_000 })

    const master = refusalOf(async () => await orders.poll({ fresh: true }))
    const ended = await Promise.all([
      following,
      master.then(async () => await failureOf(orders.append('second'))),
      refusalOf(async () => await alice.openStream(orders.id))
    ])
    expect(ended.map(({ name }) => name)).to.deep.equal(Array(3).fill('StreamRemovedError'))
    expect(String(ended[1])).to.match(/Stream orders was removed, and can be restored until 20/)
    expect(await refusalOf(async () => await alice.openStream('orders'))).to.be.instanceOf(StreamNotFoundError)
    expect(await failureOf(orders.remove())).to.be.instanceOf(StreamNotFoundError)
    await eventually(
      'the stream is no longer listed',
      async () => (await alice.listStreams()).every(({ name }) => !name.startsWith('orders'))
    )
    expect((await alice.listRemoved()).map(({ name }) => name)).to.include('orders')
    expect(await (await cluster.connect()).listRemoved().catch((err: unknown) => err)).to.be.instanceOf(NotAllowedError)

    const again = await alice.undeleteStream('orders')
    expect(again.id).to.equal(orders.id)
    await again.append('second')
    expect(texts(await again.poll({ fresh: true }))).to.deep.equal(['first', 'second'])
    expect(await again.group('billing').info()).to.include({ source: orders.id, next: 0 })
  })

  it('leaves its name to a new one, which is never mistaken for it', async () => {
    const before = await alice.createStream('reused', { content: 'bytes' })
    await before.append('old')
    await before.remove()
    const after = await alice.createStream('reused', { content: 'bytes' })
    await after.append('new')

    expect(after.id).to.not.equal(before.id)
    expect(texts(await (await operator.openStream('reused')).poll({ fresh: true }))).to.deep.equal(['new'])
    expect(await refusalOf(async () => await before.poll({ fresh: true }))).to.be.instanceOf(StreamRemovedError)
    expect(await failureOf(alice.undeleteStream('reused'))).to.be.instanceOf(StreamExistsError)
    await after.remove()
    expect(await failureOf(alice.undeleteStream('reused'))).to.have.property('message').that.includes('by its id')
    expect(texts(await (await alice.undeleteStream(before.id)).poll({ fresh: true }))).to.deep.equal(['old'])
  })

  it('is deleted on all nodes after its grace period, also on one that was away', async () => {
    const gone = await alice.createStream('gone', { content: 'bytes', segmentBytes: 64 * 1024, batchBytesMax: 4096 })
    const writer = gone.writer()
    for (let block = 0; block < 150; block++) {
      writer.write(Buffer.alloc(1024))
    }
    await writer.close()
    expect(filesOf(gone.id)).to.have.length.at.least(3)

    await cluster.stopNode(2)
    await gone.remove({ graceMs: 0 })
    await eventually(
      'the catalog records the stream as purged',
      async () => (await refusalOf(async () => await gone.append('late')) as StreamRemovedError).until === 0
    )
    await cluster.startNode(2)
    await eventually('no node has files of it', () => filesOf(gone.id).length === 0)

    expect(await failureOf(alice.undeleteStream(gone.id))).to.be.instanceOf(StreamNotFoundError)
    expect(
      (await alice.status()).flatMap(({ status }) => status?.shards ?? []).filter(({ stream }) => stream === gone.id)
    ).to.deep.equal([])
  })
})
