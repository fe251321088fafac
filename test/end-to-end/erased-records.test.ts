/** An erased record counts nowhere, and the key of an erased person doesn't stay in a tombstone. */
import { expect } from 'chai'
import { NOTHING_FOUND } from '../../src/chain/proofs/erasure-report.js'
import { DELAY_MS } from '../../src/client/admin/erasures.js'
import { reportLines } from '../../src/chain/index.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { pipeAll } from '../cluster/pipe-all.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

const ADA = 'ada@example.com'

describe('after an erasure', () => {
  let cluster: VirtualCluster
  let client: Client

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
  })

  const keysOf = async (stream: Stream, options = {}): Promise<unknown[]> =>
    (await Array.fromAsync(stream.stream({ fresh: true, ...options }))).map(record => record.key())

  for (const [kind, settings] of [['a key index', { keyIndex: true }], ['compaction', { compact: true }]] as const) {
    for (const delayMs of [DELAY_MS, 0]) {
      it(`with a delay of ${delayMs} ms, a stream with ${kind} has the tombstone for 24 hours`, async () => {
        const people = await client.createStream('people', { ...settings, compression: 'none' })
        await people.append([{ key: ADA, value: 'registered' }, { key: 'bob', value: 'registered' }])
        const erasures = await people.eraseKey(ADA, { delayMs, reference: 'T-1' })
        expect(erasures.map(({ records }) => records)).to.deep.equal(delayMs === 0 ? [1, 1] : [2])
        if (delayMs === 0) {
          const { code, stdout } = await runCommand(cluster, ['stream', 'erasures', 'people', '--wait'])
          expect([code, await keysOf(people)]).to.deep.equal([2, ['bob', ADA]])
          expect(stdout).to.match(/kept +the request \d+: its tombstone contains the key.*, until /)
        }

        cluster.world.machines[0]!.wall.offsetMicros += DELAY_MS * 1000
        await eventually('it is done', async () => (await people.erasures.report()).state === 'done', 120_000)
        expect([await keysOf(people), cluster.filesWith(ADA)]).to.deep.equal([['bob'], []])
      })
    }
  }

  it('last and the lag of a group or a pipeline leave the erased records out', async () => {
    const orders = await client.createStream('orders', { partitions: 2 })
    const copies = await client.createStream('copies')
    const group = orders.group('billing')
    await group.create()
    const pipeline = copies.pipeline('copy')
    await orders.append({ key: 'eve', value: 'first' }, { partition: 0 })
    await pipeAll(orders, copies)
    for (const key of ['bob', ADA, 'joe', ...Array.from({ length: 300 }, () => ADA)]) {
      await orders.append({ key, value: '.'.repeat(5_000) }, { partition: 0 })
    }
    await orders.append({ key: ADA, value: 'elsewhere' }, { partition: 1 })
    await orders.eraseKey(ADA, { delayMs: 0 })

    expect(await keysOf(orders, { last: 2 })).to.deep.equal(['bob', 'joe'])
    expect(await keysOf(orders.partitions[0]!, { last: 2 })).to.deep.equal(['bob', 'joe'])
    expect(await group.info()).to.include({ lagRecords: 3 })
    expect(await pipeline.info()).to.include({ lag: 2 })
  })

  it('that has found nothing, the report begins by saying so', async () => {
    const orders = await client.createStream('orders', { partitions: 2 })
    await orders.append({ key: ADA, value: 'a book' })
    const firstLineFor = async (key: string, reference: string): Promise<string> => {
      await orders.eraseKey(key, { delayMs: 0, reference })
      await orders.erasures.gone({ reference })
      return reportLines(await orders.erasures.report({ reference }))[0]!
    }

    expect(await firstLineFor('ada@exmaple.com', 'T-1')).to.equal(NOTHING_FOUND)
    expect(await firstLineFor(ADA, 'T-2')).to.equal('erasure T-2 of orders: done')
    const { code, stdout } = await runCommand(cluster, 'stream erasures orders --reference T-1 --wait'.split(' '))
    expect([code, stdout.split('\n')[0]]).to.deep.equal([0, NOTHING_FOUND])
  })

  it("that was canceled, even in part, the report isn't done", async () => {
    const orders = await client.createStream('orders', { partitions: 2 })
    const wait = async (): ReturnType<typeof runCommand> =>
      await runCommand(cluster, 'stream erasures orders --reference T-1 --wait'.split(' '))
    await Promise.all([0, 1].map(async partition => await orders.append({ key: ADA, value: 'a book' }, { partition })))
    for (const { height } of await orders.eraseKey(ADA, { reference: 'T-1' })) {
      await orders.erasures.cancel(height)
    }
    expect(await wait()).to.include({ code: 1 }).and.have.property('stderr').that.contains('were canceled')

    const [canceled] = await orders.eraseKey(ADA, { reference: 'T-1', delayMs: 10_000 })
    await orders.erasures.cancel(canceled!.height)
    await cluster.sleep(20_000)
    expect(await wait()).to.include({ code: 1 }).and.have.property('stdout')
      .that.contains(`the request ${canceled!.height}: it was canceled`)

    await orders.eraseKey(ADA, { reference: 'T-1', delayMs: 0 })
    expect(await wait()).to.include({ code: 0 })
  })

  it('a new group only needs a start if a record is left', async () => {
    const orders = await client.createStream('orders', { partitions: 2 })
    await orders.append({ key: ADA, value: 'a book' }, { partition: 1 })
    await cluster.sleep(1)
    expect((await failureOf(orders.group('mail').create())).message).to.contain('already has records')
    await orders.group('ship', { from: 'end' }).create()
    await orders.group('ship').create()

    await orders.eraseKey(ADA, { delayMs: 0 })
    await orders.group('mail').create()
  })
})
