import { expect } from 'chai'
import { NotAllowedError, StreamLockedError } from '../../../src/base/errors.js'
import { failureOf } from '../../cluster/eventually.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR, peerIdOf } from './keys.js'
import type { Stream } from '../../../src/api/surface.js'

const PARTITIONS = 5

describe('the lock of a stream with partitions', () => {
  let cluster: CalmCluster
  let stream: Stream

  beforeEach(async () => {
    cluster = new CalmCluster(1, 5, { moves: false, catalogReplication: 5 })
    const settings = { content: 'records', partitions: PARTITIONS, replication: 3 } as const
    stream = await cluster.until(cluster.operator.createStream('orders', settings))
    await cluster.until(stream.append({ key: 'ada', value: 'first' }))
  })

  afterEach(() => {
    cluster.end()
  })

  async function locked (): Promise<boolean[]> {
    const results = await cluster.until(Promise.all(stream.parts.all.map(async partition => await partition.verify())))

    return results.map(result => result.locked)
  }

  it('is completed after an outage, although the client has died', async () => {
    const { segments } = (await cluster.until(stream.info())).partitions[1]!
    const shards = segments[0]!.shards.slice(0, 2).map(({ peerId }) => peerId)
    const absent = cluster.machines.filter(({ peerId }) => shards.includes(peerId))
    absent.forEach(machine => machine.die(true))
    await cluster.pass(3_000)
    const admin = cluster.start(OPERATOR)
    void admin.client.openStream('orders').then(async opened => await opened.lock()).catch(() => {})
    await cluster.pass(10_000)
    admin.process.kill()
    absent.forEach(machine => machine.start(cluster.cluster))
    await cluster.pass(60_000)

    expect(await locked()).to.deep.equal(Array(PARTITIONS).fill(true))
  })

  it("can't be escaped by adding partitions, even before any of them is locked", async () => {
    await cluster.until(stream.parts.first.orderLock())

    expect(await cluster.until(failureOf(stream.alter({ partitions: 6 })))).to.be.instanceOf(StreamLockedError)
    await cluster.pass(20_000)
    expect(await locked()).to.deep.equal(Array(PARTITIONS).fill(true))
  })

  it('is reported to a new client right after the creation, also by nodes without a shard', async () => {
    await cluster.until(stream.lock())
    await cluster.pass(500)

    for (const { life } of cluster.machines) {
      const { partitions } = await cluster.until(
        life!.core!.client().openStream('orders').then(async own => await own.info())
      )
      expect(partitions.map(partition => partition.locked)).to.deep.equal(Array(PARTITIONS).fill(true))
    }
  })

  it('leaves the others open if one partition is locked alone, or if the caller is no admin', async () => {
    const first = await cluster.until(cluster.operator.openStream('orders/0'))
    await cluster.until(first.lock())
    const strangers = await cluster.until(cluster.client(peerIdOf(20)).openStream('orders'))
    expect(await cluster.until(failureOf(strangers.lock()))).to.be.instanceOf(NotAllowedError)
    await cluster.pass(20_000)

    expect(await locked()).to.deep.equal([true, false, false, false, false])
  })
})
