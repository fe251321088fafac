/** A purge, a removal or a restore must not take a partition or its results out of the report of an erasure. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { Recoverer } from '../../src/client/admin/recover.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { TargetSearch } from '../../src/features/pipelines/node/target-search.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, ErasureReport, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/purged-sources'
const SECRET = 'ada@example.com'
const ADA = { delayMs: 0, reference: 'ada' }
const RECORDS = { content: 'records', compression: 'none' } as const

describe('an erasure among streams that were purged', () => {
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
    orders = await client.createStream('orders', RECORDS)
    await orders.append({ key: 'bob', value: 'bob' })
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  async function purge (name: string): Promise<void> {
    await client.removeStream(name, { graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
  }

  async function restoreRun (name: string, run: number): Promise<void> {
    expect((await restore(client, BACKUP, { run, streams: [name] })).skipped).to.deep.equal([])
  }

  async function setBackToFirstRun (): Promise<void> {
    await purge('orders')
    await restoreRun('orders', 1)
    orders = await client.openStream('orders')
  }

  async function appendToNewPartition (): Promise<void> {
    await orders.alter({ partitions: 2 })
    orders = await client.openStream('orders')
    await orders.append({ key: 'ada', value: SECRET }, { partition: 1 })
  }

  async function createWide (): Promise<void> {
    orders = await client.createStream('wide', { ...RECORDS, partitions: 2 })
    await orders.append({ key: 'ada', value: SECRET }, { partition: 1 })
  }

  async function eraseById (key: string): Promise<void> {
    const command = ['stream', 'erase', orders.id, '--record-key', key, '--now', '--reference', key]
    expect((await runCommand(cluster, command)).code).to.equal(0)
  }

  async function pipeToInvoices (): Promise<Stream> {
    return await pipeTo(await client.createStream('invoices', RECORDS))
  }

  async function pipeTo (invoices: Stream): Promise<Stream> {
    const stop = new AbortController()
    const piping = orders.pipe(invoices, { name: 'copy', signal: stop.signal })
    await cluster.sleep(10_000)
    stop.abort()
    await piping

    return invoices
  }

  /** Returns the state of Ada's erasure, and the number of the backup's files that have her data. */
  async function outcome (): Promise<[string, number]> {
    await cluster.sleep(30_000)
    const { stdout } = await runCommand(cluster, ['stream', 'erasures', orders.id, '--reference', 'ada', '--json'])
    const files = [...store.objects.values()].filter(({ data }) => Buffer.from(data).includes(SECRET))

    return [(JSON.parse(stdout) as ErasureReport).state, files.length]
  }

  async function afterLastRun (): Promise<[string, number]> {
    await cluster.sleep(90_000)
    await backup(client, BACKUP, { keep: 1 })

    return await outcome()
  }

  async function expectAsksToSearch (invoices: Stream): Promise<void> {
    expect(await afterLastRun()).to.deep.equal(['your action', 1])
    await invoices.eraseKey('ada', ADA)
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  }

  it('keeps waiting for the trimmed records of a later partition', async () => {
    await appendToNewPartition()
    await backup(client, BACKUP)
    await orders.parts.all[1]!.trim({ before: 'end' })
    await orders.append({ key: 'ada', value: SECRET }, { partition: 0 })
    await orders.eraseKey('ada', ADA)
    await purge('orders')
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['in progress', 1])
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it("asks about the results of a purged stream's later partition", async () => {
    await createWide()
    const invoices = await pipeToInvoices()
    await purge('wide')
    await eraseById('ada')

    await expectAsksToSearch(invoices)
  })

  it('has a statement for all partitions of a purged stream', async () => {
    await createWide()
    await purge('wide')
    await eraseById('ada')
    await afterLastRun()
    const cwd = await mkdtemp(join(tmpdir(), 'catenary-statement-'))
    const statementOf = async (id: string) =>
      await runCommand(cluster, ['stream', 'erasures', id, '--statement', 'ada.json'], { cwd })
    try {
      expect((await statementOf(orders.parts.all[1]!.id)).stderr).to.contain('other partitions have such erasures too')
      expect((await statementOf(orders.id)).code).to.equal(0)
    } finally {
      await rm(cwd, { recursive: true })
    }
  })

  it("can't lose a partition, because a restore without it is refused", async () => {
    await appendToNewPartition()
    const { run } = await backup(client, BACKUP)
    await purge('orders')
    const refusal = async (): Promise<string | undefined> =>
      (await restore(client, BACKUP, { run: 1, streams: ['orders'] })).skipped[0]?.reason
    expect(await refusal()).to.contain("orders can't return without all partitions")
    expect((await client.listStreams()).map(({ name }) => name)).to.deep.equal(['catalog'])

    const undo = patch(
      Recoverer.prototype,
      'bringBack',
      bringBack =>
        async function (this: Recoverer, ...args: Parameters<Recoverer['bringBack']>) {
          await bringBack.apply(this, args)
          throw new Error('killed')
        }
    )
    await failureOf(restore(client, BACKUP, { run, streams: ['orders'] })).finally(undo)
    expect(await refusal()).to.contain("orders can't return without all partitions")

    await restoreRun('orders', run)
    expect((await client.openStream('orders')).partitions).to.have.length(2)
  })

  it('has to be repeated in each partition that returns', async () => {
    await createWide()
    const { run } = await backup(client, BACKUP)
    await purge('wide')
    await eraseById('ada')
    await restoreRun('wide', run)
    await runCommand(cluster, ['stream', 'erase', 'wide/0', '--record-key', 'ada', '--now', '--reference', 'ada'])
    expect(await afterLastRun()).to.deep.equal(['your action', 1])

    await eraseById('ada')
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it("isn't settled by another person's erasure after a target's kept copies were trimmed", async () => {
    const invoices = await client.createStream('invoices', { ...RECORDS, erasable: false })
    await orders.append({ key: 'ada', value: SECRET })
    await pipeTo(invoices)
    await orders.eraseKey('ada', ADA)
    await invoices.eraseKey('nobody', ADA)
    expect(await afterLastRun()).to.deep.equal(['kept', 1])
    await invoices.trim({ before: 'end' })
    await orders.eraseKey('carl', { delayMs: 0, reference: 'carl' })
    await cluster.sleep(30_000)
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['your action', 1])
    await invoices.eraseKey('ada', ADA)
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('keeps asking for the repeat that a later partition needs', async () => {
    await createWide()
    await orders.append({ key: 'ada', value: 'first' }, { partition: 0 })
    const { run } = await backup(client, BACKUP)
    await orders.parts.all[1]!.trim({ before: 'end' })
    await orders.eraseKey('ada', ADA)
    await purge('wide')
    await restoreRun('wide', run)
    await backup(client, BACKUP, { keep: 1 })
    await purge('wide')
    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['your action', 1])

    await eraseById('ada')
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it("keeps asking about a later partition's results if the first partition's request came later", async () => {
    await createWide()
    const { token } = await orders.append({ key: 'bob', value: 'a gift for Ada' }, { partition: 0 })
    const invoices = await pipeToInvoices()
    await orders.parts.all[1]!.trim({ before: 'end' })
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(10_000)
    await orders.erase([token], ADA)
    await purge('wide')

    await expectAsksToSearch(invoices)
  })

  it("stays done while another person's erasure in the purged partitions is in progress", async () => {
    await createWide()
    await orders.append({ key: 'ada', value: 'first' }, { partition: 0 })
    await orders.append({ key: 'bob', value: 'bob' }, { partition: 1 })
    await pipeToInvoices()
    await orders.eraseKey('ada', ADA)
    await afterLastRun()
    await orders.remove({ graceMs: 10_000 })
    await eraseById('bob')

    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('asks about the results of cut-off records, although their stream is removed by then', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    const invoices = await pipeToInvoices()
    await setBackToFirstRun()
    await orders.eraseKey('ada', { ...ADA, delayMs: 20_000 })
    await orders.remove()

    await expectAsksToSearch(invoices)
  })

  it('searches a locked target again after its restore', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    await (await pipeToInvoices()).lock()
    const { run } = await backup(client, BACKUP)
    await purge('invoices')
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(30_000)
    await restoreRun('invoices', run)

    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('waits for a backup of a locked target that was restored, and purged again before its search', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    await (await pipeToInvoices()).lock()
    const unmountFirst = mountStore(`${BACKUP}-first`, cluster.world.bucket.newMemory())
    let isSearchLate = false
    const undo = patch(TargetSearch.prototype, 'hasWork', hasWork =>
      function (this: TargetSearch) {
        return !isSearchLate && hasWork.call(this)
      })
    try {
      await backup(client, `${BACKUP}-first`)
      await purge('invoices')
      await orders.eraseKey('ada', ADA)
      await afterLastRun()
      isSearchLate = true
      await restore(client, `${BACKUP}-first`, { streams: ['invoices'] })
      await backup(client, BACKUP)
      await purge('invoices')
      await backup(client, `${BACKUP}-first`, { keep: 1 })
      isSearchLate = false
      await cluster.sleep(30_000)
      await backup(client, `${BACKUP}-first`, { keep: 1 })
    } finally {
      undo()
      unmountFirst()
    }
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['in progress', 1])
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })
})
