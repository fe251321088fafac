/** An undeletion or a restore can bring records back that the search of an erasure couldn't see. */
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/returned'
const SECRET = 'ada@example.com'
const ADA = { delayMs: 0, reference: 'ada' }

describe("an erasure whose search couldn't see records that have returned", () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void
  let orders: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    orders = await client.createStream('orders', { content: 'records', compression: 'none' })
    await orders.append({ key: 'ada', value: SECRET })
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  /** Returns whether the report asks for a repeat, and the number of the backup's files that have Ada's data. */
  async function outcome (): Promise<[boolean, number]> {
    const { places } = await erasedInCluster(orders)
    const files = [...store.objects.values()].filter(({ data }) => Buffer.from(data).includes(SECRET))

    return [places.some(({ state, detail }) => state === 'action' && detail.includes('Repeat')), files.length]
  }

  async function erase (): Promise<void> {
    await orders.eraseKey('ada', ADA)
    await erasedInCluster(orders)
  }

  async function purge (): Promise<void> {
    await client.removeStream('orders', { graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
  }

  async function purgeAndRestore (): Promise<void> {
    await purge()
    const { skipped } = await restore(client, BACKUP, { streams: ['orders'] })
    expect(skipped).to.deep.equal([])
    orders = await client.openStream('orders')
  }

  async function expectDoneAfterRepeat (): Promise<void> {
    await erase()
    await backup(client, BACKUP, { keep: 1 })

    expect(await outcome()).to.deep.equal([false, 0])
    expect((await orders.erasures.report()).state).to.equal('done')
  }

  it('has to be repeated although the records were trimmed again', async () => {
    await orders.trim({ before: 'end' })
    await erase()
    await purgeAndRestore()
    await backup(client, BACKUP, { keep: 1 })
    await orders.trim({ before: 'end' })
    await cluster.sleep(10_000)

    expect(await outcome()).to.deep.equal([true, 1])
    await expectDoneAfterRepeat()
  })

  it("needn't be repeated after a restore of records that the search has seen", async () => {
    await purgeAndRestore()
    await erase()
    await purgeAndRestore()
    await backup(client, BACKUP, { keep: 1 })

    expect(await outcome()).to.deep.equal([false, 0])
  })

  it('has to be repeated if its stream was undeleted, and is purged later', async () => {
    await orders.remove()
    expect((await runCommand(cluster, ['stream', 'erase', 'orders', '--record-key', 'ada', '--now'])).code).to.equal(0)
    await backup(client, BACKUP, { keep: 1 })
    await client.undeleteStream('orders')
    await backup(client, BACKUP)
    await purge()

    expect(await outcome()).to.deep.equal([true, 1])
  })

  it('is settled in every partition by a repeat that finds the person in only one', async () => {
    orders = await client.createStream('wide', { content: 'records', partitions: 2 })
    await orders.append({ key: 'ada', value: 'wide' }, { partition: 0 })
    await orders.remove()
    const command = ['stream', 'erase', 'wide', '--record-key', 'ada', '--now', '--reference', ADA.reference]
    expect((await runCommand(cluster, command)).code).to.equal(0)
    await client.undeleteStream('wide')
    orders = await client.openStream('wide')
    expect((await outcome())[0]).to.equal(true)

    expect((await runCommand(cluster, command)).code).to.equal(0)
    expect((await outcome())[0]).to.equal(false)
  })
})
