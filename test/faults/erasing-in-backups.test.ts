/** What `stream erase --backup` finds in the runs of a backup, and what stays in its files. */
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { textsInRun } from '../cluster/run-contents.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/erasing'
const ERASE = ['stream', 'erase', 'shop', '--header', 'customer=ada', '--now']

describe('an erasure by header in a backup', () => {
  let cluster: VirtualCluster
  let client: Client
  let shop: Stream
  let store: MemoryStore
  let unmount: () => void

  async function write (customer: string, value: string): Promise<void> {
    await shop.append({ key: value, headers: { customer }, value })
  }

  async function restoreRun (run: number): Promise<void> {
    cluster = await cluster.replace(store, { run })
    client = await cluster.operator()
    await restore(client, BACKUP)
    await backup(client, BACKUP) // The restore makes no backup if that would cut off a newer run.
    shop = await client.openStream('shop')
  }

  function filesWith (text: string): string[] {
    return [...store.objects].filter(([, { data }]) => Buffer.from(data).includes(text)).map(([key]) => key)
  }

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { closed: true })
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    shop = await client.createStream('shop', { indexedHeaders: ['customer'], segmentBytes: 64 * 1024 })
    await write('ada', 'first')
    await write('bob', 'other')
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  it('finds trimmed records that a run has, although an earlier run begins after them', async () => {
    await shop.trim({ before: 'end' })
    await write('bob', 'later')
    await backup(client, BACKUP)
    await restoreRun(1)
    store.objects.delete('runs/000001.json')
    await write('ada', 'second')
    await shop.trim({ before: 'end' })
    await write('ada', 'third')
    const { code, stderr } = await runCommand(cluster, [...ERASE, '--backup', BACKUP])

    expect(code, stderr).to.equal(0)
    await backup(client, BACKUP)
    expect(await textsInRun(BACKUP, 'shop', 3)).to.deep.equal(['other'])
  })

  it('fails while runs have records that the restore has cut off, and erases the others', async () => {
    await write('ada', 'lost')
    await write('bob', 'lost too')
    await backup(client, BACKUP)
    await restoreRun(1)
    const { code, stderr } = await runCommand(cluster, [...ERASE, '--backup', BACKUP])

    expect(code).to.equal(1)
    expect(stderr).to.include('The backup has 1 such record of shop that a restore or a recovery has cut off')
    await backup(client, BACKUP)
    expect(await textsInRun(BACKUP, 'shop', 2)).to.deep.equal(['other', 'lost', 'lost too'])

    await write('ada', 'second')
    expect((await runCommand(cluster, ERASE)).stderr).to.include('Backups may still have records that were cut off')

    await write('ada', 'third')
    await backup(client, BACKUP, { keep: 1 })
    expect((await runCommand(cluster, [...ERASE, '--backup', BACKUP])).code).to.equal(0)
    expect([...store.objects.keys()].filter(key => key.includes(shop.id) && key.includes('0000000000-open')))
      .to.deep.equal([])
  })

  for (const isWritten of [false, true]) {
    it(`leaves no segment that was cut off, if the stream is ${isWritten ? 'written again' : 'idle'}`, async () => {
      for (let count = 0; count < 24; count++) {
        await shop.append({ key: 'ada', value: 'lost'.padEnd(7_500) })
      }
      await backup(client, BACKUP)
      await restoreRun(1)
      if (isWritten) {
        await write('bob', 'later')
      }
      expect(filesWith('lost ')).to.not.deep.equal([])
      const { run } = await backup(client, BACKUP, { keep: 1 })

      expect(filesWith('lost ')).to.deep.equal([])
      expect(await textsInRun(BACKUP, 'shop', run)).to.deep.equal(['first', 'other', ...isWritten ? ['later'] : []])
    })
  }

  it('leaves no segment that was cut off, if a kept run ends in a new segment with its number', async () => {
    for (let count = 0; count < 24; count++) {
      await shop.append({ key: 'ada', value: 'lost'.padEnd(7_500) })
    }
    await backup(client, BACKUP)
    await restoreRun(1)
    await write('bob', 'later')
    const { run } = await backup(client, BACKUP)
    await shop.alter({ segmentBytes: 128 * 1024 })
    await backup(client, BACKUP, { keep: 2 })

    expect(filesWith('lost ')).to.deep.equal([])
    expect(await textsInRun(BACKUP, 'shop', run)).to.deep.equal(['first', 'other', 'later'])
  })

  it('fails while runs have records in partitions that a purged stream has returned without', async () => {
    const plain = await client.createStream('plain', { content: 'records' })
    await plain.append({ key: 'ada', value: 'first' })
    await backup(client, BACKUP)
    await plain.alter({ partitions: 2 })
    await plain.partitions[1]!.append({ key: 'ada', value: 'lost partition' })
    await backup(client, BACKUP)
    await plain.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    await restore(client, BACKUP, { streams: ['plain'], run: 2 })
    const erase = ['stream', 'erase', 'plain', '--record-key', 'ada', '--now', '--backup', BACKUP]
    const { code, stderr } = await runCommand(cluster, erase)

    expect(code).to.equal(1)
    expect(stderr).to.include('The backup has 1 such record of plain that a restore or a recovery has cut off')
    await backup(client, BACKUP, { keep: 1 })
    expect(filesWith('lost partition')).to.deep.equal([])
  })
})
