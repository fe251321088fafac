/** A purge, a removal or a restore must not take a partition or its results out of the report of an erasure. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { StreamUnavailableError } from '../../src/base/errors.js'
import { idToHash } from '../../src/chain/index.js'
import { lackingPartitions, readErasureFile } from '../../src/chain/proofs/erasure-file.js'
import { Recoverer } from '../../src/client/admin/recover.js'
import { RunCopier } from '../../src/features/backup/copy/run-copier.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { TargetSearch } from '../../src/features/pipelines/node/target-search.js'
import { NOTHING_SEARCHED } from '../../src/protocols/admin/nothing-searched.js'
import { verifySignature } from '../../src/transport/signatures.js'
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

/** A run's copier, with a method that is protected. */
interface OpenCopier {
  readonly unlessMissing: (name: string, id: string, work: () => Promise<unknown>) => Promise<unknown[]>
}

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

  /** Ends the restore of a purged stream after its first partition has returned. */
  async function interruptRestore (name: string, run: number): Promise<void> {
    const undo = patch(
      Recoverer.prototype,
      'bringBack',
      bringBack =>
        async function (this: Recoverer, ...args: Parameters<Recoverer['bringBack']>) {
          await bringBack.apply(this, args)
          throw new Error('killed')
        }
    )
    await failureOf(restore(client, BACKUP, { run, streams: [name] })).finally(undo)
  }

  /** Makes a run that lacks one partition. */
  async function backUpWithout (lacked: string): Promise<void> {
    const fail = async (): Promise<never> => {
      throw new StreamUnavailableError(lacked, [], ['its nodes are down'])
    }
    const undo = patch(
      RunCopier.prototype as unknown as OpenCopier,
      'unlessMissing',
      unlessMissing =>
        async function (this: OpenCopier, name, id, work) {
          return await unlessMissing.call(this, name, id, name === lacked ? fail : work)
        }
    )
    const failure = await failureOf(backup(client, BACKUP)).finally(undo)
    expect(failure.message).to.contain(`has all streams except ${lacked}.`)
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

  /** Requests Ada's erasure as the command does in a removed stream, but with any delay. */
  async function requestWithoutSearch (delayMs: number): Promise<void> {
    const [, , catalog] = client.admin
    const nothing = { runs: new Uint8Array(0), lastHash: new Uint8Array(0), searchedFrom: NOTHING_SEARCHED }
    await catalog.command({ erasureRequested: { ...nothing, ...ADA, streamId: idToHash(orders.id), delayMs } })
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
      const ids = orders.parts.all.map(({ id }) => id)
      for (const id of ids) {
        expect((await statementOf(id)).code).to.equal(0)
        const stated = await readErasureFile(await readFile(join(cwd, 'ada.json')), verifySignature)
        expect(stated.map(({ statements }) => statements[0]!.stream)).to.deep.equal(ids)
      }
    } finally {
      await rm(cwd, { recursive: true })
    }
  })

  for (const graceMs of [0, 70_000]) {
    it(`reaches all partitions of a removed stream by the id of a later one: grace ${graceMs}`, async () => {
      await createWide()
      await orders.remove({ graceMs })
      await cluster.sleep(5_000)
      const command = ['stream', 'erase', orders.parts.all[1]!.id, '--record-key', 'ada', '--now', '--json']

      expect(JSON.parse((await runCommand(cluster, command)).stdout)).to.have.property('erasures').with.length(2)
    })
  }

  it("can't lose a partition, because a restore without it is refused", async () => {
    await appendToNewPartition()
    const { run } = await backup(client, BACKUP)
    await purge('orders')
    const refusal = async (): Promise<string | undefined> =>
      (await restore(client, BACKUP, { run: 1, streams: ['orders'] })).skipped[0]?.reason
    expect(await refusal()).to.contain("orders can't return without all partitions")
    expect((await client.listStreams()).map(({ name }) => name)).to.deep.equal(['catalog'])

    await interruptRestore('orders', run)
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

  for (const graceMs of [0, 70_000]) {
    it(`waits for the backup although an earlier search becomes due after the removal: grace ${graceMs}`, async () => {
      await orders.append({ key: 'ada', value: SECRET })
      await backup(client, BACKUP)
      await orders.eraseKey('bob', { delayMs: 60_000 })
      await orders.remove({ graceMs })
      await cluster.sleep(5_000)
      await eraseById('ada')
      await cluster.sleep(90_000)
      await backup(client, BACKUP)

      expect(await outcome()).to.deep.equal(['in progress', 1])
      expect(await afterLastRun()).to.deep.equal(['done', 0])
    })
  }

  it('waits for the backup of a purged target, although an earlier search in it becomes due', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    const invoices = await pipeToInvoices()
    await backup(client, BACKUP)
    await invoices.eraseKey('bob', { delayMs: 60_000 })
    await purge('invoices')
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(90_000)
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['in progress', 1])
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('ends if its stream is undeleted, and it is repeated while the first request is pending', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    await backup(client, BACKUP)
    await orders.remove()
    await requestWithoutSearch(60_000)
    expect((await runCommand(cluster, ['stream', 'undelete', 'orders'])).code).to.equal(0)
    await eraseById('ada')

    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('is refused without a search if its stream is in use', async () => {
    expect((await failureOf(requestWithoutSearch(0))).message)
      .to.equal(`Stream ${orders.id} isn't removed, so its erasure needs a search. Repeat the erasure`)
  })

  it('has to be repeated if records have returned while it was pending, also after another purge', async () => {
    await orders.append({ key: 'ada', value: SECRET })
    const { run } = await backup(client, BACKUP)
    await orders.trim({ before: 'end' })
    await orders.eraseKey('ada', { ...ADA, delayMs: 60_000 })
    await purge('orders')
    await restoreRun('orders', run)
    await (await client.openStream('orders')).lock()
    const locked = await backup(client, BACKUP)
    await purge('orders')
    await restoreRun('orders', locked.run)
    expect(await afterLastRun()).to.deep.equal(['your action', 1])

    await eraseById('ada')
    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it('is refused while a restore has only brought back some partitions', async () => {
    await createWide()
    const invoices = await pipeToInvoices()
    const { run } = await backup(client, BACKUP)
    await purge('wide')
    await interruptRestore('wide', run)
    expect((await runCommand(cluster, ['stream', 'list', '--json'])).stdout).to.contain(orders.id)
    expect((await runCommand(cluster, ['stream', 'remove', orders.id, '--grace', '30s'])).code).to.equal(0)
    const refused = await runCommand(cluster, ['stream', 'erase', orders.id, '--record-key', 'ada', '--now'])
    expect(refused.code).to.equal(1)
    expect(refused.stderr).to.contain('a restore has only brought back some partitions of wide')

    await cluster.sleep(40_000)
    await eraseById('ada')
    await expectAsksToSearch(invoices)
  })

  it('reaches a stream that has returned from a run without its first partition', async () => {
    await appendToNewPartition()
    await backUpWithout('orders')
    await purge('orders')
    await restoreRun('orders', 2)
    expect((await client.openStream('orders')).partitions).to.have.length(2)
    await eraseById('ada')

    expect(await afterLastRun()).to.deep.equal(['done', 0])
  })

  it("isn't held up by a restore that would mix two streams with one name", async () => {
    await purge('orders')
    orders = await client.createStream('orders', { ...RECORDS, partitions: 2 })
    await backUpWithout('orders')
    await purge('orders')
    const { skipped } = await restore(client, BACKUP, { run: 2, streams: ['orders'] })

    expect(skipped[0]?.reason).to.contain("run 2 has partitions that the cluster doesn't know")
    expect((await client.listStreams()).map(({ name }) => name)).to.deep.equal(['catalog'])
  })

  it("has statements in which a removed stream's partition can't stand in for that of a namesake", async () => {
    for (let count = 0; count < 2; count++) {
      await createWide()
      await orders.remove()
    }
    await runCommand(cluster, ['stream', 'erase', 'wide', '--record-key', 'ada', '--now'])
    const cwd = await mkdtemp(join(tmpdir(), 'catenary-statement-'))
    try {
      await runCommand(cluster, ['stream', 'erasures', 'wide', '--statement', 'ada.json'], { cwd })
      const all = await readErasureFile(await readFile(join(cwd, 'ada.json')), verifySignature)

      expect(lackingPartitions(all)).to.equal(0)
      expect(lackingPartitions([all[0]!, all[2]!])).to.equal(2)
    } finally {
      await rm(cwd, { recursive: true })
    }
  })
})
