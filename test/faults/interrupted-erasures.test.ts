/** An erasure with several requests isn't done if its client has stopped between them. */
import { expect } from 'chai'
import { CatalogClient } from '../../src/client/admin/catalog-client.js'
import { failureOf } from '../cluster/eventually.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, ErasureReport, Stream } from '../../src/api/surface.js'

const SECRET = 'ada@example.com'
const ADA = { delayMs: 0, reference: 'ada' }
const RECORDS = { content: 'records', compression: 'none' } as const
/** one more than fits into a request */
const MANY = 16_385

describe('an interrupted erasure', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream
  let tokens: string[]

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    orders = await client.createStream('orders', { ...RECORDS, partitions: 2 })
    tokens = []
    for (const partition of [0, 1]) {
      tokens.push((await orders.append({ key: 'ada', value: SECRET }, { partition })).token)
    }
  })
  afterEach(async () => {
    await cluster.stop()
  })

  /** Runs an erasure whose second request fails. */
  async function interrupt (erase: () => Promise<unknown>): Promise<void> {
    let requests = 0
    const undo = patch(
      CatalogClient.prototype,
      'command',
      command =>
        async function (this: CatalogClient, ...args: Parameters<CatalogClient['command']>) {
          const [{ erasureRequested }, , options] = args
          if (erasureRequested != null && options?.dryRun !== true && ++requests > 1) {
            throw new Error('killed')
          }
          return await command.apply(this, args)
        }
    )
    expect((await failureOf(erase()).finally(undo)).message).to.contain('killed')
  }

  async function eraseByCommand (): Promise<void> {
    const command = ['stream', 'erase', orders.id, '--record-key', 'ada', '--now', '--reference', 'ada']
    const { code, stderr } = await runCommand(cluster, command)
    if (code !== 0) {
      throw new Error(stderr)
    }
  }

  /** Returns the state of Ada's erasure after a while, and whether a node has her data. */
  async function outcome (): Promise<[string, boolean]> {
    await cluster.sleep(60_000)
    const { stdout } = await runCommand(cluster, ['stream', 'erasures', orders.id, '--reference', 'ada', '--json'])

    return [(JSON.parse(stdout) as ErasureReport).state, cluster.filesWith(SECRET).length > 0]
  }

  const WAYS: Record<string, (isRepeat: boolean) => Promise<unknown>> = {
    'the command': eraseByCommand,
    'eraseKey': async () => await orders.eraseKey('ada', ADA),
    'erase': async isRepeat => await orders.erase(tokens.slice(isRepeat ? 1 : 0), ADA)
  }
  for (const [name, erase] of Object.entries(WAYS)) {
    it(`of ${name} asks for its repeat`, async () => {
      await interrupt(async () => await erase(false))
      await orders.eraseKey('bob', { delayMs: 0, reference: 'bob' })
      expect(await outcome()).to.deep.equal(['your action', true])

      await erase(true)
      expect(await outcome()).to.deep.equal(['done', false])
    })
  }

  it('of eraseWhere asks for its repeat', async () => {
    await orders.remove({ graceMs: 0 })
    orders = await client.createStream('events', { ...RECORDS, partitions: 2, indexedHeaders: ['customer'] })
    for (const key of ['a', 'b', 'c', 'd']) {
      await orders.append({ key, value: SECRET, headers: { customer: 'ada' } })
    }
    const erase = async (): Promise<unknown> => await orders.eraseWhere({ headers: { customer: 'ada' } }, ADA)
    await interrupt(erase)
    expect(await outcome()).to.deep.equal(['your action', true])

    await erase()
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it('is only completed by a repeat that becomes due', async () => {
    await interrupt(eraseByCommand)
    const [repeat] = await orders.eraseKey('ada', { ...ADA, delayMs: 90_000 })
    await orders.erasures.cancel(repeat!.height)
    expect(await outcome()).to.deep.equal(['your action', true])

    await orders.eraseKey('ada', { ...ADA, delayMs: 90_000 })
    const { state, places } = await orders.erasures.report({ reference: 'ada' })
    expect([state, places.filter(({ state }) => state === 'action')]).to.deep.equal(['in progress', []])
    await cluster.sleep(90_000)
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it("isn't completed by an erasure with its reference in another stream", async () => {
    await interrupt(eraseByCommand)
    await (await client.createStream('other', RECORDS)).eraseKey('ada', ADA)

    expect(await outcome()).to.deep.equal(['your action', true])
  })

  it("isn't completed by an erasure with its reference in one partition", async () => {
    await interrupt(eraseByCommand)
    await orders.partitions[0]!.eraseKey('ada', ADA)

    expect(await outcome()).to.deep.equal(['your action', true])
  })

  it("without a reference is only completed by its repeat, and not by another person's erasure", async () => {
    const reportOfAll = async (): Promise<ErasureReport> => {
      await cluster.sleep(60_000)
      return await orders.erasures.report()
    }
    for (const partition of [0, 1]) {
      await orders.append({ key: 'bob', value: 'bob' }, { partition })
    }
    await interrupt(async () => await orders.eraseKey('ada', { delayMs: 0 }))
    const reference = `erasure-${(await orders.erasures.list())[0]!.height}`
    await orders.eraseKey('bob', { delayMs: 0 })
    const left = (await reportOfAll()).places.filter(({ state }) => state !== 'done')
    expect(left.map(({ detail }) => detail.split(' ').at(-1))).to.deep.equal([reference])

    await orders.eraseKey('ada', { delayMs: 0, reference })
    expect([(await reportOfAll()).state, cluster.filesWith(SECRET)]).to.deep.equal(['done', []])
    const { places } = await orders.erasures.report({ reference })
    expect(places.filter(({ state }) => state !== 'done').map(({ name, state }) => `${state}: ${name}`))
      .to.deep.equal([`action: the request ${reference.slice('erasure-'.length)}`])
  })

  const WAITS: Record<string, () => Promise<unknown>> = {
    'gone': async () => await orders.erasures.gone({ reference: 'ada' }),
    '--wait': async () => await runCommand(cluster, ['stream', 'erasures', 'orders', '--reference', 'ada', '--wait'])
  }
  for (const [name, wait] of Object.entries(WAITS)) {
    it(`is awaited by ${name} in a partition that only gets its request meanwhile`, async () => {
      await orders.partitions[1]!.eraseKey('ada', { ...ADA, delayMs: 20_000 })
      const waiting = wait()
      await cluster.sleep(10_000)
      await orders.partitions[0]!.eraseKey('ada', { ...ADA, delayMs: 40_000 })
      await waiting

      expect(cluster.filesWith(SECRET)).to.deep.equal([])
    })
  }

  it('asks for its repeat in a purged stream', async () => {
    await orders.remove({ graceMs: 0 })
    await cluster.sleep(10_000)
    await interrupt(eraseByCommand)
    expect(await outcome()).to.deep.equal(['your action', false])

    await eraseByCommand()
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it('asks for its repeat if one partition has too many records for a request', async () => {
    await orders.remove({ graceMs: 0 })
    orders = await client.createStream('long', RECORDS)
    const records = Array.from({ length: MANY }, (_, index) => ({ key: 'ada', value: index < MANY - 1 ? '' : SECRET }))
    await using writer = orders.writer()
    records.forEach(record => writer.write(record))
    await writer.flush()
    await interrupt(eraseByCommand)
    expect(await outcome()).to.deep.equal(['your action', true])

    await eraseByCommand()
    expect(await outcome()).to.deep.equal(['done', false])
  })

  it("doesn't settle a target that needs a search", async () => {
    const source = await client.createStream('source', RECORDS)
    await source.append({ key: 'ada', value: 'an order' })
    const stop = new AbortController()
    const consuming = source.group('copy', { from: 'start' }).consume(async delivery => {
      await client.transaction(transaction => {
        transaction.append(orders, { key: 'ada', value: SECRET })
        transaction.ack(delivery)
      })
    }, { signal: stop.signal })
    await cluster.sleep(5_000)
    stop.abort()
    await consuming
    await source.eraseKey('ada', ADA)
    const stateInSource = async (): Promise<string> => {
      await cluster.sleep(60_000)
      return (await source.erasures.report({ reference: 'ada' })).state
    }
    await interrupt(eraseByCommand)
    expect(await stateInSource()).to.equal('your action')

    await eraseByCommand()
    expect(await stateInSource()).to.equal('done')
  })
})
