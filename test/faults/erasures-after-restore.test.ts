/** A restored catalog doesn't know the streams and pipelines that began after its backup, nor their copies. */
import { expect } from 'chai'
import { describePlace } from '../../src/chain/index.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/after-restore'
const ARCHIVE = '/virtual/after-restore-archive'
const SECRET = 'ada@example.com'

describe('an erasure after a restore', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmounts: Array<() => void>
  let orders: Stream
  let invoices: Stream

  const create = async (name: string): Promise<Stream> =>
    await client.createStream(name, { content: 'records', compression: 'none' })

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { hasArchive: true })
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmounts = [mountStore(BACKUP, store), mountStore(ARCHIVE, cluster.world.bucket.memory)]
    orders = await create('orders')
    invoices = await create('invoices')
    await orders.append({ key: 'ada', value: SECRET })
    await invoices.append({ value: 'first' })
  })
  afterEach(async () => {
    unmounts.forEach(unmount => unmount())
    await cluster.stop()
  })

  async function eraseAda (name = 'orders'): Promise<void> {
    orders = await client.openStream(name)
    await orders.eraseKey('ada', { delayMs: 0 })
    await erasedInCluster(orders)
  }

  async function left (): Promise<string> {
    const { places } = await erasedInCluster(orders)
    return places.filter(({ state }) => state !== 'done').map(describePlace).join()
  }

  it('lists the former nodes and the former archive for a lost stream that was created again', async () => {
    await client.cluster.archive.enable()
    await backup(client, BACKUP)
    await (await create('newer')).append({ key: 'ada', value: SECRET })
    await client.cluster.archive.flush()
    cluster = await cluster.replace(store, { hasArchive: true })
    client = await cluster.operator()
    await restore(client, BACKUP)
    await (await create('newer')).append({ key: 'ada', value: SECRET })
    await eraseAda('newer')

    expect(await left()).to.contain('the former node node-1').and.contain('the former archive').and.contain('unlisted')
  })
})
