/** The permissions that the documents name for ordinary streams are enough for streams with partitions. */
import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { GrantedRight } from '../../src/access/rules.js'
import type { Client, Stream } from '../../src/api/surface.js'

const SETTINGS = { content: 'records', replication: 1, segmentBytes: 1 << 20, partitions: 2 } as const

describe('partitions in a closed cluster', () => {
  let cluster: VirtualCluster
  let operator: Client

  before(async () => {
    cluster = await VirtualCluster.start(1, { closed: true })
    operator = await cluster.operator()
    const orders = await operator.createStream('orders', SETTINGS)
    await orders.group('billing', { from: 'start', order: 'key' }).create()
    await orders.append({ key: 'ada', value: 'old' }, { partition: 1 })
    await orders.alter({ partitions: 3 })
    await orders.append({ key: 'ada', value: 'new' }, { partition: 2 })
    await orders.lock()
  })
  after(async () => {
    await cluster.stop()
  })

  async function clientWith (grants: Record<string, GrantedRight[]>): Promise<Client> {
    const client = await cluster.connect()
    for (const [streams, rights] of Object.entries(grants)) {
      await operator.access.grant({ subject: client.peerId, rights, streams })
    }

    return client
  }

  async function valuesOf (stream: Stream): Promise<string[]> {
    const values = []
    for await (const block of stream.stream()) {
      values.push(block.text())
    }

    return values
  }

  it('are piped with the grants for one pipeline, and not under another name', async () => {
    await operator.createStream('copies', SETTINGS)
    const client = await clientWith({
      orders: ['read'],
      copies: ['append', 'read'],
      'copies/pipelines/copy': ['create', 'append', 'read']
    })
    const [source, target] = [await client.openStream('orders'), await client.openStream('copies')]
    await source.pipe(target, { name: 'copy' })

    expect(await valuesOf(target)).to.deep.equal(['old', 'new'])
    expect(await target.pipeline('copy').verify()).to.include({ records: 2 })
    expect(await failureOf(source.pipe(target, { name: 'other' }))).to.be.instanceOf(NotAllowedError)
  })

  it('are consumed with the grants for a group with dead letters, also those that were added', async () => {
    const client = await clientWith({
      orders: ['consume'],
      dead: ['create', 'append'],
      'dead/pipelines/*': ['create', 'append', 'read']
    })
    await operator.createStream('dead', { content: 'records', replication: 1 })
    const handled: string[] = []
    await (await client.openStream('orders')).group('billing', { deadLetters: 'dead' }).consume(({ record: block }) => {
      handled.push(block.text())
    })

    expect(handled).to.deep.equal(['old', 'new'])
  })
})
