/** A pending erasure also destroys the records in backups, so it can be canceled while its stream can't be opened. */
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { collect } from '../cluster/keyed-records.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/canceled-erasures'
const DELAY_MS = 60_000

describe('a pending erasure', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void
  let erasure: number

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    const orders = await client.createStream('orders', { content: 'records', partitions: 2 })
    await orders.append({ key: 'bob', value: 'a pen' }, { partition: 1 })
    erasure = (await orders.eraseKey('bob', { delayMs: DELAY_MS }))[0]!.height
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  async function cancel (): Promise<void> {
    const { code, stderr } = await runCommand(cluster, ['stream', 'erase', 'orders', '--cancel', `${erasure}`])
    expect(code, stderr).to.equal(0)
  }

  async function keysAfterDelay (): Promise<unknown[]> {
    await cluster.sleep(DELAY_MS)
    const records = await collect((await client.openStream('orders')).stream())

    return records.map(record => record.key())
  }

  it('can be canceled while its stream is removed', async () => {
    await client.removeStream('orders')
    await cancel()
    await runCommand(cluster, ['stream', 'undelete', 'orders'])

    expect(await keysAfterDelay()).to.deep.equal(['bob'])
  })

  it('can be canceled while its stream waits for a restore', async () => {
    await backup(client, BACKUP)
    cluster = await cluster.replace(store)
    client = await cluster.operator()
    await cancel()
    await restore(client, BACKUP)

    expect(await keysAfterDelay()).to.deep.equal(['bob'])
  })
})
