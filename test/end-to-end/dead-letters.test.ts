import { expect } from 'chai'
import { batchBytesMax } from '../../src/chain/index.js'
import { recordBytesMax } from '../../src/client/write/frame-size.js'
import { readGroup, readGroups } from '../../src/console-page/worker/groups.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamRecord } from '../../src/api/surface.js'

describe('dead letters', function () {
  this.timeout(120_000)
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  const blocksOf = async (stream: Stream): Promise<StreamRecord[]> => await stream.poll()
  const headersOf = (block: StreamRecord): Record<string, string> =>
    Object.fromEntries(block.parts().headers.map(({ name, value }) => [name, Buffer.from(value ?? []).toString()]))
  const heightsOf = async (stream: Stream): Promise<number[]> =>
    (await blocksOf(stream)).map(block => Number(headersOf(block)['catenary-height']))

  /** Fails each block that is named, and resolves once all are handled and copied. */
  const consume = async (
    source: Stream,
    target: string,
    failing: readonly string[],
    name = 'workers'
  ): Promise<void> => {
    const stop = new AbortController()
    const group = source.group(name, { from: 'start', maxDeliveries: 1, deadLetters: target })
    const working = group.consume(async ({ record: block }) => {
      const text = Buffer.from(source.settings.content === 'records' ? block.parts().value ?? [] : block.data)
        .toString()
      const name = text.startsWith('55') ? '5' : text
      if (failing.includes(name)) {
        throw new Error(`can't handle ${name}`)
      }
    }, { signal: stop.signal, onError: () => {} })
    await eventually('all is handled, and no dead letter is left in the group', async () => {
      const { floor, end, deadLetters } = await group.info().catch(() => ({ floor: 0, end: 1, deadLetters: 0 }))
      return floor === end && deadLetters === 0
    })
    stop.abort()
    await working
  }

  it('are copied to a new stream of records, with reason and origin', async () => {
    const orders = await client.createStream('orders', { replication: 1, content: 'records' })
    const tokens = []
    for (const value of ['one', 'two', 'three']) {
      tokens.push((await orders.append({ key: 'k', headers: { trace: 'abc' }, value })).token)
    }
    await orders.append({
      key: 'k',
      headers: Object.fromEntries(Array.from({ length: 64 }, (_, index) => [`h${index}`, 'x'])),
      value: 'four'
    })
    const { settings } = orders
    const largestBytes = recordBytesMax(batchBytesMax({ capacity: settings.segmentBytes, settings })) - 20
    await orders.append({ value: '5'.repeat(largestBytes) })
    await orders.append({ value: 'six' }) // shows that the handler works
    await consume(orders, 'orders.dead', ['two', 'four', '5'])

    const dead = await client.openStream('orders.dead')
    const [letter, manyHeaders, large, ...others] = await blocksOf(dead)
    expect(others).to.deep.equal([])
    expect(manyHeaders!.parts().headers.length, 'its own and seven more').to.equal(71)
    expect(headersOf(manyHeaders!)).to.include({ h0: 'x', 'catenary-height': '3' })
    expect(large!.parts().value!.length).to.equal(largestBytes)
    expect(headersOf(large!)).to.include({ 'catenary-height': '4' })
    const { key, value } = letter!.parts()
    expect([key, value].map(bytes => Buffer.from(bytes!).toString())).to.deep.equal(['k', 'two'])
    expect(headersOf(letter!)).to.deep.include({
      trace: 'abc',
      'catenary-stream': 'orders',
      'catenary-token': tokens[1],
      'catenary-height': '1',
      'catenary-group': 'workers',
      'catenary-deliveries': '1',
      'catenary-reason': "can't handle two"
    })
    expect(await dead.pipelines()).to.deep.equal(['orders.workers'])
    expect(await dead.pipeline('orders.workers').verify()).to.include({ records: 3 })
  })

  it('are copied for groups whose names look like those of internal streams, which the console lists', async () => {
    const source = await client.createStream('teams', { content: 'records' })
    await source.append({ value: 'bad' })
    await source.append({ value: 'good' })
    const groups = ['a/1', 'b/compacted', 'c/groups/d', 'e/pipelines/f', 'groups/g']
    for (const group of groups) {
      await consume(source, 'teams.dead', ['bad'], group)
    }
    const letters = await blocksOf(await client.openStream('teams.dead'))
    const names = (await client.listStreams()).map(({ name }) => name).filter(name => name.startsWith('teams'))
    const { signal } = new AbortController()

    expect(letters.map(letter => headersOf(letter)['catenary-group'])).to.deep.equal(groups)
    expect((await readGroups(client, names, signal)).rows.map(({ of, group }) => `${of} ${group}`))
      .to.deep.equal(groups.map(group => `teams ${group}`))
    for (const name of groups) {
      expect((await readGroup(client, { stream: 'teams', name }, names, signal)).deadLetterStreams)
        .to.deep.equal(['teams.dead'])
    }
  })

  it("don't exist for a stream whose groups would be taken for those of another stream", async () => {
    await client.createStream('clubs', { content: 'bytes' })
    const stream = await client.createStream('clubs/groups', { content: 'bytes' })

    expect((await failureOf(stream.group('workers').create())).message).to.contain("clubs/groups can't have groups")
  })

  it('are copied once by several members, in any order of their heights, and again after the group was moved back', async () => {
    const jobs = await client.createStream('jobs', { content: 'bytes', replication: 1 })
    for (let index = 0; index < 12; index++) {
      await jobs.append(`job ${index}`)
    }
    const failing = ['job 1', 'job 5', 'job 9']
    const group = jobs.group('workers', { from: 'start', maxDeliveries: 1 })
    await group.create()
    // the last ones first, so that the next ones come after them
    await group.reset(9)
    await Promise.all([consume(jobs, 'jobs.dead', failing), consume(jobs, 'jobs.dead', failing)])
    const dead = await client.openStream('jobs.dead')
    expect(await heightsOf(dead)).to.deep.equal([9])
    expect(Buffer.from((await blocksOf(dead))[0]!.parts().value!).toString()).to.equal('job 9')

    await group.reset('start')
    await Promise.all([
      consume(jobs, 'jobs.dead', failing),
      consume(jobs, 'jobs.dead', failing),
      consume(jobs, 'jobs.dead', failing)
    ])
    expect((await heightsOf(dead)).sort((a, b) => a - b)).to.deep.equal([1, 5, 9, 9])
  })

  it('stay in the group while they are too large for the target, and are copied once it accepts them', async () => {
    const recordBytesMax = 2 * 1024 * 1024
    const films = await client.createStream('films', { content: 'bytes', replication: 1, recordBytesMax })
    const dead = await client.createStream('films.dead', { replication: 1, content: 'records' })
    const film = '5'.repeat(1_500_000)
    await films.append(film)
    await films.append('shows that the handler works')
    const warned = new Promise<Error>(resolve => process.once('warning', resolve))
    const consuming = consume(films, 'films.dead', ['5'])

    expect((await warned).message).to.match(/height 0 has 1500\d{3} bytes, more than films.dead accepts/)
    await (await (await cluster.operator()).openStream('films.dead')).alter({ recordBytesMax })
    await consuming
    expect((await blocksOf(dead)).map(block => block.parts().value!.length)).to.deep.equal([film.length])
  })

  it('can not be copied to a stream of bytes from records, or to their own stream', async () => {
    const orders = await client.openStream('orders')
    await client.createStream('bytes', { content: 'bytes', replication: 1 })
    expect((await failureOf(orders.group('workers', { deadLetters: 'bytes' }).next())).message).to.contain(
      'bytes is a stream of bytes'
    )
    expect((await failureOf(orders.group('workers', { deadLetters: 'orders' }).next())).message).to.contain(
      'orders is the stream'
    )
  })
})
