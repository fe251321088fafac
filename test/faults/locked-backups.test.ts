/** A bucket's lock keeps a backup's deleted files, also those with records that an erasure's search couldn't see. */
import { expect } from 'chai'
import { ArchiveUnavailableError } from '../../src/base/errors.js'
import { RunCopier } from '../../src/features/backup/copy/run-copier.js'
import { backup } from '../../src/features/backup/index.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore, StoredObject } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/locked'
const SECRET = 'ada@example.com'
const LOCK_MS = 100_000
const ADA = { delayMs: 0, reference: 'ada' }
/** A tombstone would keep the report open for a day. */
const IN_TABLE = { ...ADA, tombstone: false }

describe('an erasure with a backup under an object lock', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void
  let orders: Stream
  let secret: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    store.versioning = { lockMs: LOCK_MS }
    unmount = mountStore(BACKUP, store)
    secret = SECRET
    orders = await create('orders')
    await orders.append({ key: 'ada', value: SECRET })
    await orders.append({ key: 'bob', value: 'bob' })
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  async function create (name: string): Promise<Stream> {
    return await client.createStream(name, { content: 'records', compression: 'none' })
  }

  function filesWithSecret (): StoredObject[] {
    return [...store.objects.values(), ...store.versions].filter(({ data }) => Buffer.from(data).includes(secret))
  }

  /** Returns the state of Ada's erasure, and the number of files that still have her data. */
  async function outcome (): Promise<[string, number]> {
    const { state } = await orders.erasures.report({ reference: ADA.reference })

    return [state, filesWithSecret().length]
  }

  /** Deletes the older runs, and returns the outcome. */
  async function afterLastRun (): Promise<[string, number]> {
    await backup(client, BACKUP, { keep: 1 })

    return await outcome()
  }

  async function expectKeptUntilLockEnds (): Promise<void> {
    expect(await afterLastRun()).to.deep.equal(['kept', 1])
    await cluster.sleep(LOCK_MS)
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  }

  it('waits for a file with trimmed records that another erasure has rewritten', async () => {
    const [, bob] = await orders.poll()
    await orders.erase([bob!.token], { delayMs: 2 * LOCK_MS })
    await orders.trim({ before: 'end' })
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(10_000)
    await backup(client, BACKUP)
    await cluster.sleep(LOCK_MS)
    await cluster.sleep(LOCK_MS)
    await backup(client, BACKUP)

    await expectKeptUntilLockEnds()
  })

  it("waits for the files of a purged stream with a pipeline's results, in which nothing could be erased", async () => {
    await cluster.sleep(LOCK_MS)
    const stop = new AbortController()
    const onProgress = (upTo: unknown): void => Number(upTo) > 0 ? stop.abort() : undefined
    await orders.pipe(await create('invoices'), { name: 'copy', onProgress, signal: stop.signal })
    await backup(client, BACKUP)
    await client.removeStream('invoices', { graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    await orders.eraseKey('ada', ADA)
    await erasedInCluster(orders)

    await expectKeptUntilLockEnds()
  })

  it('ends although later searches keep waiting for older runs', async () => {
    await orders.trim({ before: 'end' })
    await orders.eraseKey('ada', ADA)
    for (let round = 0; round < 8; round++) {
      await orders.trim({ before: 'end' })
      await orders.eraseKey(`person ${round}`, { delayMs: 0, reference: `person-${round}` })
      await orders.append({ key: 'bob', value: 'bob' })
      await cluster.sleep(LOCK_MS / 4)
      await backup(client, BACKUP, { keep: 2 })
    }

    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it('waits for a run that had copied the stream before it was trimmed and searched', async () => {
    await orders.append({ key: 'bob', value: 'bob' })
    store.before = async (operation, key) => {
      if (operation === 'put' && key.startsWith(`streams/${orders.id}/`)) {
        store.before = () => {}
        await orders.trim({ before: 'end' })
        await orders.eraseKey('ada', ADA)
        await erasedInCluster(orders)
      }
    }
    expect(await afterLastRun()).to.deep.equal(['in progress', 1])

    await expectKeptUntilLockEnds()
  })

  it("names the end of the longest lock after the bucket's default has become shorter", async () => {
    for (const lockMs of [10 * LOCK_MS, 10 * LOCK_MS, LOCK_MS]) {
      store.versioning = { lockMs }
      await orders.append({ key: 'ada', value: SECRET })
      await backup(client, BACKUP)
    }
    await orders.eraseKey('ada', ADA)
    await erasedInCluster(orders)
    expect(await afterLastRun()).to.deep.equal(['kept', 4])

    const { places } = await orders.erasures.report({ reference: ADA.reference })
    const lastMs = Math.max(...filesWithSecret().map(({ lock }) => lock!.untilMs))
    expect(places.find(({ state }) => state === 'kept')!.until).to.equal(lastMs * 1000)
  })

  describe("and a compaction's former survivors", () => {
    /** Creates a table whose only record is a survivor, so that a run has it in no file of the table itself. */
    async function createTable (): Promise<void> {
      store.versioning = undefined
      orders = await client.createStream('people', { content: 'records', compression: 'none', compact: true })
      secret = 'eve@example.com'
      await orders.append({ key: 'eve', value: secret })
      await orders.compact()
    }

    async function supersedeAndErase (): Promise<void> {
      await orders.append({ key: 'eve', value: 'moved' })
      await orders.compact()
      await orders.eraseKey('eve', IN_TABLE)
      await erasedInCluster(orders)
    }

    it('deletes those that a standby has failed to delete with their run', async () => {
      await createTable()
      store.versioning = { lockMs: LOCK_MS }
      const standby = new RunningStandby(client, BACKUP, { keep: 1, fullEveryMs: 200_000 })
      try {
        await standby.next()
        await supersedeAndErase()
        store.before = (operation, key) => {
          if (operation === 'remove' && filesWithSecret().includes(store.objects.get(key)!)) {
            store.before = () => {}
            throw new ArchiveUnavailableError(store.location, 'the test refuses it')
          }
        }
        await cluster.sleep(100_000)
        await standby.next(({ error }) => error)
        await cluster.sleep(80_000)

        expect(await outcome()).to.deep.equal(['done', 0])
      } finally {
        await standby.abort()
      }
    })

    it('deletes those that a killed run has left, even if the next run is incomplete', async () => {
      const other = await create('other')
      await createTable()
      await backup(client, BACKUP)
      await supersedeAndErase()
      store.before = (operation, key) => {
        if (operation === 'remove' && filesWithSecret().includes(store.objects.get(key)!)) {
          throw new Error('killed')
        }
      }
      expect((await failureOf(backup(client, BACKUP, { keep: 1 }))).message).to.equal('killed')
      store.before = () => {}
      const undo = patch(RunCopier.prototype, 'copyAll', copyAll =>
        async function (this: RunCopier) {
          const copied = await copyAll.call(this)
          this.unavailable.set(other.name, new Error('its nodes are down'))
          return copied
        })
      expect((await failureOf(backup(client, BACKUP)).finally(undo)).message).to.contain('all streams except other')

      expect(await outcome()).to.deep.equal(['done', 0])
    })
  })
})
