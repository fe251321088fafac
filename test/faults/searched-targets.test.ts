/** A person's search only settles a target if no record can have been copied there since, and no request is missing. */
import { expect } from 'chai'
import { PRODUCERS_AHEAD } from '../../src/chain/producer.js'
import { CatalogClient } from '../../src/client/admin/catalog-client.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { TargetSearch } from '../../src/features/pipelines/node/target-search.js'
import { TargetWriter } from '../../src/features/transactions/node/target-writer.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/searched-targets'
const SECRET = 'ada@example.com'
const DELAY_MS = 30_000
const ADA = { delayMs: 0, reference: 'ada' }
const ADA_LATER = { ...ADA, delayMs: DELAY_MS }
const RECORDS = { content: 'records', compression: 'none' } as const
const WORK_MS = 5_000
const LETTER_MS = 2_500

describe("a person's search in a target", () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void
  let orders: Stream
  let shipments: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    orders = await client.createStream('orders', RECORDS)
    shipments = await client.createStream('shipments', RECORDS)
    await orders.append({ key: 'bob', value: 'bob' })
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  async function runForAWhile (program: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    const stop = new AbortController()
    const running = program(stop.signal)
    await cluster.sleep(WORK_MS)
    stop.abort()
    await running
  }

  async function pipe (source: Stream, target: Stream): Promise<void> {
    await runForAWhile(async signal => await source.pipe(target, { name: 'copy', signal }))
  }

  /** Copies the new records in a group's transactions. `keyOf` returns undefined for a record that isn't copied. */
  async function transact (
    source: Stream,
    target: Stream,
    { keyOf = (key: string): string | undefined => key, partition = 0 } = {}
  ): Promise<void> {
    const group = source.group(`to-${target.name}`, { from: 'start' })
    await runForAWhile(async signal =>
      await group.consume(async delivery => {
        const key = keyOf(delivery.record.key()!)
        await client.transaction(transaction => {
          if (key != null) {
            transaction.append(target, { key, value: delivery.record.bytes() }, { partition })
          }
          transaction.ack(delivery)
        })
      }, { signal })
    )
  }

  /** Returns the state of Ada's erasure after a while, and whether a node has her data. */
  async function outcome (afterMs = 20_000): Promise<[string, boolean]> {
    await cluster.sleep(afterMs)
    const { state } = await orders.erasures.report({ reference: 'ada' })

    return [state, cluster.filesWith(SECRET).length > 0]
  }

  async function createTrimmedTarget (erasable: boolean): Promise<Stream> {
    const target = await client.createStream('wide', { ...RECORDS, partitions: 2, erasable })
    await target.append({ key: 'eve', value: 'eve' }, { partition: 0 })
    await target.partitions[0]!.trim({ before: 'end' })
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, target, { partition: 1 })
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(20_000)

    return target
  }

  it("doesn't count before the nodes have erased the copy in its source", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    await pipe(orders, invoices)
    await transact(invoices, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, invoices)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    await transact(invoices, shipments)
    expect(await outcome()).to.deep.equal(['your action', true])

    await shipments.eraseKey('ada', ADA)
    expect(await outcome()).to.deep.equal(['done', false])
  })

  const SEARCHES: Record<string, () => Promise<unknown>> = {
    'eraseKey': async () => await shipments.eraseKey('ada', ADA),
    'the command': async () =>
      await runCommand(cluster, ['stream', 'erase', 'shipments', '--record-key', 'ada', '--reference', 'ada', '--now'])
  }
  for (const [name, search] of Object.entries(SEARCHES)) {
    it(`by ${name} doesn't count if it began before the erasure was due, and is confirmed afterwards`, async () => {
      await transact(orders, shipments)
      await orders.append({ key: 'ada', value: SECRET })
      const confirmed = Promise.withResolvers<void>()
      const undo = patch(
        CatalogClient.prototype,
        'command',
        command =>
          async function (this: CatalogClient, ...args: Parameters<CatalogClient['command']>) {
            if (args[0].erasureRequested != null && args[2]?.dryRun !== true) {
              await confirmed.promise
            }
            return await command.apply(this, args)
          }
      )
      const searching = search()
      await cluster.sleep(WORK_MS)
      undo()
      await transact(orders, shipments)
      await orders.eraseKey('ada', ADA)
      confirmed.resolve()
      await searching
      expect(await outcome()).to.deep.equal(['your action', true])

      await search()
      expect(await outcome()).to.deep.equal(['done', false])
    })
  }

  it("still counts after the nodes have erased other people's copies in its source", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    const mails = await client.createStream('mails', RECORDS)
    await orders.append({ key: 'ada', value: SECRET })
    await orders.append({ key: 'eve', value: 'eve' })
    await pipe(orders, invoices)
    await pipe(invoices, mails)
    await transact(mails, shipments)
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(20_000)
    await shipments.eraseKey('ada', ADA)
    for (const key of ['bob', 'eve']) {
      await orders.eraseKey(key, { delayMs: 0, reference: key })
      expect(await outcome()).to.deep.equal(['done', false])
    }
  })

  it('still counts after the nodes have erased copies from an unrelated stream in its source', async () => {
    const web = await client.createStream('web', RECORDS)
    const invoices = await client.createStream('invoices', RECORDS)
    await web.append({ key: 'eve', value: 'eve' })
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(web, invoices)
    await transact(orders, invoices)
    await transact(invoices, shipments)
    for (const stream of [orders, invoices, shipments]) {
      await stream.eraseKey('ada', ADA)
    }
    await web.eraseKey('eve', { delayMs: 0, reference: 'eve' })

    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it("doesn't count once its purged source is back with a copy", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    await pipe(orders, invoices)
    await transact(invoices, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, invoices)
    await backup(client, BACKUP)
    await purge(invoices)
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(20_000)
    await shipments.eraseKey('ada', ADA)
    await restore(client, BACKUP, { streams: ['invoices'] })
    await transact(await client.openStream('invoices'), shipments)
    await cluster.sleep(20_000)
    await backup(client, BACKUP, { keep: 1 })

    expect(await outcome()).to.deep.equal(['your action', true])
  })

  it('has to follow the erasures in a cycle, which end with a search that finds nothing', async () => {
    const retries = { keyOf: (key: string) => ({ 'ada': 'retry-1', 'retry-1': 'retry-2' })[key] }
    await transact(orders, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, orders, retries)
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(10_000)
    await orders.eraseKey('retry-1', ADA_LATER)
    await shipments.eraseKey('retry-1', ADA)
    await transact(orders, shipments)
    expect(await outcome(0)).to.deep.equal(['in progress', true])
    expect(await outcome(DELAY_MS + 20_000)).to.deep.equal(['your action', true])

    await orders.eraseKey('retry-2', ADA)
    await orders.eraseKey('retry-3', ADA)
    expect(await outcome()).to.deep.equal(['your action', true])
    await shipments.eraseKey('retry-1', ADA)
    await shipments.eraseKey('retry-2', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it('is asked for behind another target, even if a shorter route leads there too', async () => {
    const audit = await client.createStream('audit', RECORDS)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, audit)
    await transact(orders, shipments)
    await transact(shipments, audit)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['your action', true])

    await audit.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  const EARLIER: Record<string, (invoices: Stream) => Promise<unknown>> = {
    'the same reference': async invoices => await invoices.eraseKey('ada', ADA),
    'no reference': async invoices => await invoices.eraseKey('ada', { delayMs: 0 }),
    'the nodes, for another request': async () => await orders.erase([1], { delayMs: 0, reference: 'earlier' })
  }
  for (const [name, eraseEarlier] of Object.entries(EARLIER)) {
    async function eraseAfterCopy (copyOn: (invoices: Stream) => Promise<void>): Promise<void> {
      const invoices = await client.createStream('invoices', RECORDS)
      await orders.append({ key: 'ada', value: SECRET })
      await pipe(orders, invoices)
      await copyOn(invoices)
      await orders.eraseKey('ada', ADA_LATER)
      await eraseEarlier(invoices)
      await cluster.sleep(DELAY_MS)
    }

    it(`is asked for behind a copy that was erased earlier, with ${name}`, async () => {
      await eraseAfterCopy(async invoices => await transact(invoices, shipments))
      expect(await outcome()).to.deep.equal(['your action', true])

      await shipments.eraseKey('ada', ADA)
      expect(await outcome()).to.deep.equal(['done', false])
    })

    it(`waits for a kept copy of a copy that was erased earlier, with ${name}`, async () => {
      const ledger = await client.createStream('ledger', { ...RECORDS, erasable: false })
      await eraseAfterCopy(async invoices => await pipe(invoices, ledger))
      expect(await outcome()).to.deep.equal(['kept', true])

      await ledger.trim({ before: 'end' })
      await ledger.eraseKey('ada', ADA)
      expect(await outcome(60_000)).to.deep.equal(['done', false])
    })
  }

  it('waits for a kept copy of an erased copy whose original is trimmed', async () => {
    const ledger = await client.createStream('ledger', { ...RECORDS, erasable: false })
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, shipments)
    await pipe(shipments, ledger)
    await orders.trim({ before: 'end' })
    await shipments.eraseKey('ada', { delayMs: 0, reference: 'earlier' })
    await cluster.sleep(20_000)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)

    expect(await outcome()).to.deep.equal(['kept', true])
  })

  it("also answers the nodes' erasure of the copy in between", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    const mails = await client.createStream('mails', RECORDS)
    const statesInBetween = async (): Promise<string[]> => {
      await cluster.sleep(60_000)
      return await Promise.all([invoices, mails].map(async ({ erasures }) => (await erasures.report()).state))
    }
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, invoices)
    await pipe(invoices, mails)
    await transact(mails, shipments)
    await orders.eraseKey('ada', ADA)
    expect(await statesInBetween()).to.deep.equal(['your action', 'your action'])

    await shipments.eraseKey('ada', ADA)
    expect(await statesInBetween()).to.deep.equal(['done', 'done'])
  })

  it("isn't needed for a dead letter of a late producer whose predecessors are trimmed", async () => {
    const dead = await client.createStream('dead', RECORDS)
    const others = Array.from({ length: PRODUCERS_AHEAD }, () => ({ value: '' }))
    await orders.append([{ key: 'ada', value: SECRET }, ...others])
    const count = others.length + 2
    // Each dead letter needs another producer, because the letters' heights descend.
    const stop = new AbortController()
    const consuming = orders.group('reject', { from: 'start', deadLetters: 'dead' }).consume(async delivery => {
      await cluster.sleep((count - delivery.record.height) * LETTER_MS)
      if (delivery.record.key() === 'ada') {
        await dead.trim({ before: 'end' })
      }
      await delivery.term('rejected')
    }, { signal: stop.signal, concurrency: count, maxHandleMs: 2 * count * LETTER_MS })
    await cluster.sleep((count + 2) * LETTER_MS)
    stop.abort()
    await consuming
    await orders.eraseKey('ada', ADA)

    expect(await outcome(60_000)).to.deep.equal(['done', false])
    expect((await dead.erasures.list()).map(({ records }) => records)).to.deep.equal([1])
  })

  it('waits for a kept copy of a result that an earlier search has erased', async () => {
    const ledger = await client.createStream('ledger', { ...RECORDS, erasable: false })
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, shipments)
    await pipe(shipments, ledger)
    await shipments.eraseKey('ada', ADA)
    await cluster.sleep(20_000)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)

    expect(await outcome()).to.deep.equal(['kept', true])
  })

  it("isn't done behind a kept copy", async () => {
    const ledger = await client.createStream('ledger', { ...RECORDS, erasable: false })
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, ledger)
    await pipe(ledger, shipments)
    await orders.eraseKey('ada', ADA)
    await cluster.sleep(20_000)

    expect((await orders.erasures.report()).places.map(({ name, state }) => `${state}: ${name}`))
      .to.deep.equal(['done: orders', 'kept: ledger', 'kept: shipments'])
  })

  it('waits for a committed transaction that is still being written', async () => {
    await transact(orders, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    let isCut = true
    const undo = patch(
      TargetWriter.prototype,
      'write',
      write =>
        async function (this: TargetWriter, ...args: Parameters<TargetWriter['write']>) {
          while (isCut) {
            await cluster.sleep(1_000)
          }
          return await write.apply(this, args)
        }
    )
    const consuming = transact(orders, shipments).catch(() => {})
    await cluster.sleep(WORK_MS)
    undo()
    await orders.eraseKey('ada', ADA)
    const early = await shipments.eraseKey('ada', ADA).then(() => 'searched', (err: Error) => err.message)
    const { state } = await orders.erasures.report({ reference: 'ada' })
    isCut = false
    await consuming
    expect(early).to.contain("can't be searched while committed transactions may still be written")
    expect([state, await outcome()]).to.deep.equal(['in progress', ['your action', true]])

    await shipments.eraseKey('ada', ADA)
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it("doesn't count before the nodes have searched a source that has lost the copy", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    await pipe(orders, invoices)
    await transact(invoices, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, invoices)
    const searched = Promise.withResolvers<void>()
    const stop = new AbortController()
    const consuming = invoices.group('to-shipments').consume(async delivery => {
      await searched.promise
      await client.transaction(transaction => {
        transaction.append(shipments, { key: 'ada', value: delivery.record.bytes() })
        transaction.ack(delivery)
      })
    }, { signal: stop.signal })
    await cluster.sleep(WORK_MS)
    await invoices.trim({ before: 'end' })
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    searched.resolve()
    expect(await outcome(60_000)).to.deep.equal(['your action', true])
    stop.abort()
    await consuming

    await shipments.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it('is asked for behind a trimmed cycle, also for a second person', async () => {
    const work = await client.createStream('work', RECORDS)
    const failed = await client.createStream('failed', RECORDS)
    await runForAWhile(async signal => await failed.pipe(work, { name: 'retry', map: () => undefined, signal }))
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, work)
    await pipe(work, failed)
    await pipe(failed, shipments)
    await Promise.all([work, failed].map(async stream => await stream.trim({ before: 'end' })))
    await orders.eraseKey('bob', { delayMs: 0, reference: 'bob' })
    await cluster.sleep(60_000)
    await orders.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['your action', true])

    await shipments.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  async function purge (stream: Stream): Promise<void> {
    await stream.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
  }

  it("doesn't count before the purge of a source that was never searched", async () => {
    const staging = await client.createStream('staging', RECORDS)
    await transact(orders, staging)
    await transact(staging, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, staging)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    await transact(staging, shipments)
    await purge(staging)
    expect(await outcome(60_000)).to.deep.equal(['your action', true])

    await shipments.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it("isn't needed in a purged cycle", async () => {
    const work = await client.createStream('work', RECORDS)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, work)
    await pipe(work, shipments)
    await transact(shipments, work, { keyOf: key => key === 'bob' ? 'retry' : undefined })
    await purge(work)
    await purge(shipments)
    await orders.eraseKey('ada', ADA)

    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it('still counts after the purge of a source that was searched', async () => {
    const staging = await client.createStream('staging', { ...RECORDS, partitions: 2 })
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, staging)
    await staging.append({ key: 'eve', value: 'eve' }, { partition: 1 })
    await transact(staging, shipments)
    for (const stream of [orders, staging, shipments]) {
      await stream.eraseKey('ada', ADA)
    }
    await purge(staging)

    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it("doesn't count before a removed source has returned, and lost its copy", async () => {
    const invoices = await client.createStream('invoices', RECORDS)
    await pipe(orders, invoices)
    await transact(invoices, shipments)
    await orders.append({ key: 'ada', value: SECRET })
    await pipe(orders, invoices)
    await invoices.remove()
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    const undo = patch(TargetSearch.prototype, 'hasWork', () => () => false)
    try {
      const returned = await client.undeleteStream('invoices')
      await transact(returned, shipments)
      await returned.trim({ before: 'end' })
    } finally {
      undo()
    }
    expect(await outcome(60_000)).to.deep.equal(['your action', true])

    await shipments.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  it("doesn't end a cycle if it finds nothing because of a trim", async () => {
    const work = await client.createStream('work', RECORDS)
    await transact(orders, work)
    await transact(work, shipments)
    await transact(shipments, work, { keyOf: key => key === 'bob' ? 'retry' : undefined })
    await orders.append({ key: 'ada', value: SECRET })
    await transact(orders, work)
    await orders.eraseKey('ada', ADA)
    await shipments.eraseKey('ada', ADA)
    await transact(work, shipments)
    await work.trim({ before: 'end' })
    await work.eraseKey('ada', ADA)
    await work.eraseKey('ada', ADA)
    expect(await outcome(60_000)).to.deep.equal(['your action', true])

    for (const stream of [shipments, work, shipments]) {
      await stream.eraseKey('ada', ADA)
    }
    expect(await outcome(60_000)).to.deep.equal(['done', false])
  })

  for (const [state, erasable] of [['your action', true], ['kept', false]] as const) {
    it(`ends as ${state} behind a partition in which another erasure has named the result`, async () => {
      const seats = await client.createStream('seats', { ...RECORDS, partitions: 2 })
      const mails = await client.createStream('mails', { ...RECORDS, erasable })
      await orders.append({ key: 'ada', value: SECRET })
      await transact(orders, seats, { partition: 1 })
      if (erasable) {
        await transact(seats, mails)
      } else {
        await pipe(seats.partitions[1]!, mails)
      }
      await seats.eraseKey('ada', { delayMs: 0, reference: 'another' })
      await cluster.sleep(20_000)
      await orders.eraseKey('ada', ADA)
      await seats.eraseKey('ada', ADA)

      expect(await outcome(60_000)).to.deep.equal([state, true])
    })
  }

  it('makes no request if one partition refuses', async () => {
    const target = await createTrimmedTarget(false)
    const command = ['stream', 'erase', 'wide', '--record-key', 'ada', '--reference', 'ada', '--now']
    expect((await runCommand(cluster, command)).code).to.equal(1)
    expect(await target.erasures.list()).to.deep.equal([])
    expect(await outcome()).to.deep.equal(['your action', true])
    const { places } = await orders.erasures.report({ reference: 'ada' })
    expect(places.find(({ state }) => state === 'action')?.detail).to.contain('trim them first')

    await target.trim({ before: 'end' })
    expect((await runCommand(cluster, command)).code).to.equal(0)
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it('in single partitions only counts once each has had one', async () => {
    const target = await createTrimmedTarget(true)
    const command = ['stream', 'erase', 'wide/0', '--searched', '--reference', 'ada', '--now']
    expect((await runCommand(cluster, command)).code).to.equal(0)
    expect(await outcome()).to.deep.equal(['your action', true])
    await target.partitions[0]!.eraseKey('ada', ADA)
    expect(await outcome()).to.deep.equal(['your action', true])

    await target.partitions[1]!.eraseKey('ada', ADA)
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it("doesn't count if its request in one partition is canceled", async () => {
    const target = await createTrimmedTarget(true)
    const requests = await target.eraseKey('ada', ADA_LATER)
    await target.erasures.cancel(requests.find(({ partition }) => partition === 1)!.height)
    expect(await outcome(DELAY_MS + 20_000)).to.deep.equal(['your action', true])

    await target.eraseKey('ada', ADA)
    expect(await outcome()).to.deep.equal(['done', false])
  })
})
