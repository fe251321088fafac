/** A restored catalog doesn't know the streams and pipelines that began after its backup, nor their copies. */
import { expect } from 'chai'
import { describePlace } from '../../src/chain/index.js'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, ErasureReport, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/after-restore'
const ARCHIVE = '/virtual/after-restore-archive'
const WITH_ARCHIVE = { archive: ARCHIVE, acceptLoss: true }
const SECRET = 'ada@example.com'
const LOCK_MS = 600_000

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

  async function copyTo (target: Stream): Promise<void> {
    const stop = new AbortController()
    const onProgress = (upTo: unknown): void => Number(upTo) > 0 ? stop.abort() : undefined
    await orders.pipe(target, { name: 'copy', onProgress, signal: stop.signal })
  }

  /** Replaces the cluster, and confirms that the former nodes are wiped. */
  async function replace (): Promise<void> {
    const former = cluster.file.nodes.map(({ peerId }) => peerId)
    cluster = await cluster.replace(store, { hasArchive: true })
    client = await cluster.operator()
    for (const peerId of [...former, 'unlisted']) {
      await client.cluster.forget(peerId)
    }
  }

  async function purge (name: string): Promise<void> {
    await client.removeStream(name, { graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
  }

  async function eraseAda (name = 'orders'): Promise<void> {
    orders = await client.openStream(name)
    await orders.eraseKey('ada', { delayMs: 0 })
    await erasedInCluster(orders)
  }

  async function left (): Promise<string> {
    const { places } = await erasedInCluster(orders)
    return places.filter(({ state }) => state !== 'done').map(describePlace).join()
  }

  async function expectGone (): Promise<void> {
    await orders.erasures.gone()
    const inBackup = [...store.objects.values(), ...store.versions]
      .filter(({ data }) => Buffer.from(data).includes(SECRET))
    expect([cluster.filesWith(SECRET), inBackup.length]).to.deep.equal([[], 0])
  }

  it("waits for the archive's versions of a purged stream's later partition", async () => {
    const archive = cluster.world.bucket.memory
    const hasEve = (): boolean => archive.versions.some(({ data }) => Buffer.from(data).includes('eve@example.com'))
    const stateOfEve = async (): Promise<string> =>
      (JSON.parse((await runCommand(cluster, ['stream', 'erasures', orders.id, '--json'])).stdout) as ErasureReport)
        .state
    await orders.alter({ partitions: 2 })
    await client.cluster.archive.enable()
    await client.cluster.archive.flush()
    archive.versioning = { lockMs: LOCK_MS }
    orders = await client.openStream('orders')
    await orders.append({ key: 'eve', value: 'eve@example.com' }, { partition: 1 })
    await client.cluster.archive.flush()
    await purge('orders')
    await eventually('the object is deleted', hasEve)
    await runCommand(cluster, ['stream', 'erase', orders.id, '--record-key', 'eve', '--now'])
    await cluster.sleep(60_000)
    expect([await stateOfEve(), hasEve()]).to.deep.equal(['kept', true])

    await cluster.sleep(LOCK_MS + 60_000)
    expect([await stateOfEve(), hasEve()]).to.deep.equal(['done', false])
  })

  for (const when of ['after a restore', 'without a restore']) {
    it(`doesn't wait for the daily sweep if an object of a purged stream has arrived late, ${when}`, async () => {
      const { memory } = cluster.world.bucket
      await client.cluster.archive.enable()
      if (when === 'after a restore') {
        await backup(client, BACKUP)
        await replace()
        await restore(client, BACKUP, WITH_ARCHIVE)
        invoices = await client.openStream('invoices')
      } else {
        await copyTo(invoices)
      }
      await client.cluster.archive.flush()
      const isOfInvoices = (key: string): boolean => key.includes(invoices.id) && key.endsWith('.segment')
      const [key, object] = [...memory.objects].find(([key]) => isOfInvoices(key))!
      await purge('invoices')
      await eventually('its objects are deleted', () => !memory.objects.has(key))
      memory.objects.set(key, object)
      await eraseAda()
      await backup(client, BACKUP, { keep: 1 })

      await expectGone()
      expect(memory.objects.has(key)).to.equal(false)
    })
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

  describe("with a newer pipeline's copies in the archive", () => {
    beforeEach(async () => {
      cluster.world.bucket.memory.versioning = { lockMs: LOCK_MS }
      await client.cluster.archive.enable()
      await client.cluster.archive.configureStream(orders.id, { archive: false })
      await backup(client, BACKUP)
      await copyTo(invoices)
      await client.cluster.archive.flush()
      await replace()
    })

    it("isn't done while their stream waits for its restore", async () => {
      await restore(client, BACKUP, { ...WITH_ARCHIVE, streams: ['orders'] })
      await eraseAda()
      expect(await left()).to.contain('An operator has to finish catenary restore')

      await restore(client, BACKUP, WITH_ARCHIVE)
      expect(await left()).to.contain('catenary archive discard invoices')
    })

    for (const streams of [['orders'], ['orders', 'invoices']]) {
      it(`waits for their lock if their stream is purged after a restore of ${streams.join(' and ')}`, async () => {
        await restore(client, BACKUP, { ...WITH_ARCHIVE, streams })
        await eraseAda()
        await purge('invoices')
        await backup(client, BACKUP, { keep: 1 })
        expect(await left()).to.match(/^the archive.*object lock retains the data/)

        await cluster.sleep(LOCK_MS)
        await expectGone()
      })
    }
  })

  describe("with a newer pipeline's copies in an interrupted run of the backup", () => {
    async function interrupt (): Promise<void> {
      const undo = patch(BackupFolder.prototype, 'writeManifest', () => async () => {
        throw new Error('killed')
      })
      await failureOf(backup(client, BACKUP)).finally(undo)
    }

    for (const target of ['purged', 'sealed']) {
      it(`waits for the runs from before the restore, if the target is ${target}`, async () => {
        await backup(client, BACKUP)
        await copyTo(invoices)
        if (target === 'sealed') {
          await invoices.lock()
        }
        await interrupt()
        await replace()
        if (target === 'purged') {
          await purge('invoices')
        }
        await restore(client, BACKUP)
        await eraseAda()
        await backup(client, BACKUP)
        expect(await left()).to.contain('older runs are from before a restore')

        await backup(client, BACKUP, { keep: 1 })
        await expectGone()
      })
    }

    it('waits for the lock of the deleted files', async () => {
      await backup(client, BACKUP)
      store.versioning = { lockMs: LOCK_MS }
      await copyTo(await create('newer'))
      await interrupt()
      store.versioning = {}
      await replace()
      await restore(client, BACKUP)
      await eraseAda()
      await backup(client, BACKUP, { keep: 1 })
      expect(await left()).to.contain("the bucket's object lock retains the data")

      await cluster.sleep(LOCK_MS)
      await backup(client, BACKUP)
      await expectGone()
    })
  })
})
