import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { BusyError, NotAllowedError, NotErasableError } from '../../src/base/errors.js'
import { toText } from '../../src/chain/index.js'
import { commonStart, DELAY_MS } from '../../src/client/admin/erasures.js'
import { ErasureForwarder } from '../../src/features/pipelines/client/erasure-forwarder.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { HeightRange } from '../../src/chain/index.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { ForwardedErasures } from '../../src/features/pipelines/client/erasure-forwarder.js'

const NAMES = ['ada', 'alan', 'grace']
const { signal } = new AbortController()

describe('an erasure in the source of a pipeline', function () {
  this.timeout(120_000)
  let near: VirtualCluster
  let far: VirtualCluster
  let client: Client
  let farClient: Client
  let source: Stream
  let target: Stream
  let heights: number[]
  let count = 0

  before(async () => {
    ;[near, far] = await Promise.all([VirtualCluster.start(1), VirtualCluster.start(1)])
    ;[client, farClient] = await Promise.all([near.connect(), far.connect()])
  })
  after(async () => {
    await Promise.all([near.stop(), far.stop()])
  })
  beforeEach(async () => {
    source = await client.createStream(`people-${++count}`, { replication: 1, content: 'records' })
    target = await farClient.createStream(`copies-${count}`, { replication: 1, content: 'records' })
    await target.append({ value: 'of another writer' })
    heights = []
    for (const value of NAMES) {
      heights.push((await source.append({ value })).height)
    }
  })

  const valuesOf = async (stream: Stream): Promise<string[]> =>
    (await stream.poll()).map(block => toText(block.parts().value!))

  /** Copies the source, and ends the pipeline. */
  async function copy (): Promise<void> {
    await source.lock()
    await source.pipe(target, { name: 'copy' })
  }

  function forwarder (to = target, unwritten: HeightRange[] = [], state?: ForwardedErasures): ErasureForwarder {
    return new ErasureForwarder(
      {
        source: source.parts.first,
        targets: [to.parts.first],
        name: 'copy',
        unwritten: () => unwritten,
        clock: systemClock
      },
      state
    )
  }

  it('reaches the copies that a running pipeline wrote to another cluster, and those of dead letters', async () => {
    const stop = new AbortController()
    const working = Promise.all([
      source.pipe(target, { name: 'copy', signal: stop.signal }),
      source.group('workers', { from: 'start', maxDeliveries: 1, deadLetters: 'people.dead' }).consume(
        ({ record: block }) => {
          if (block.height === heights[1]) {
            throw new Error('not this one')
          }
        },
        { signal: stop.signal, onError: () => {} }
      )
    ])
    try {
      const dead = await eventually('the copies are written', async () => {
        const dead = await client.openStream('people.dead').catch(() => undefined)
        return dead != null && (await valuesOf(dead)).length === 1 && (await valuesOf(target)).length === 4 && dead
      })
      await source.erase([heights[1]!], { delayMs: 0 })

      await eventually(
        'the copies are erased',
        async () => (await valuesOf(dead)).length === 0 && (await valuesOf(target)).length === 3,
        60_000
      )
      expect(await valuesOf(target)).to.deep.equal(['of another writer', 'ada', 'grace'])
    } finally {
      stop.abort()
      await working
    }
    expect(await target.pipeline('copy').info()).to.include({ openErasures: 0 })
  })

  it('keeps the last block as the tail, so that conditional appends continue', async () => {
    const before = await source.tail()
    await source.erase([heights[2]!], { delayMs: 0 })
    await eventually('the record is hidden', async () => (await valuesOf(source)).length === 2)
    const { token, height } = await source.tail()

    expect({ token, height }).to.deep.equal({ token: before.token, height: heights[2] })
    await source.append({ value: 'edsger' }, { expectTail: token! })
  })

  it('is completed by a group without a delivery', async () => {
    await source.erase([heights[0]!, heights[2]!], { delayMs: 0 })
    const group = source.group('readers', { from: 'start' })
    const deliveries = await group.fetch(NAMES.length)
    expect(deliveries.map(({ record: block }) => toText(block.parts().value!))).to.deep.equal(['alan'])
    await deliveries[0]!.ack()

    await eventually('the group has done all blocks', async () => Number((await group.info()).floor) > heights[2]!)
    await group.close()
  })

  it('is forwarded only once it is due, once all its copies are written, and once', async () => {
    await copy()
    await source.erase([heights[0]!])
    const { height } = (await source.erase([heights[2]!], { delayMs: 0 }))[0]!
    const unwritten = [{ from: heights[2]!, to: Infinity }]
    const first = forwarder(target, unwritten)
    await first.forward(signal)
    expect(first.state).to.deep.equal({ erasedTo: 0, openErasures: 1 })
    expect(await target.erasures.list()).to.deep.equal([])

    unwritten.pop()
    await first.forward(signal)
    await forwarder().forward(signal)
    expect(first.state).to.deep.equal({ erasedTo: height + 1, openErasures: 0 })
    expect(await target.erasures.list()).to.have.length(1)
    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'ada', 'alan'])
  })

  it('stays open without the permission, and has the usual delay with `erase` alone', async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    const other = await far.connect()
    const stranger = forwarder(await other.openStream(target.name))
    expect(await failureOf(stranger.forward(signal))).to.be.instanceOf(NotAllowedError)
    expect(stranger.state).to.deep.equal({ erasedTo: 0, openErasures: 1 })

    await (await far.operator()).access.grant({ subject: other.peerId, rights: ['erase'], streams: target.name })
    await stranger.forward(signal)
    const [erasure] = await target.erasures.list()
    expect(erasure!.dueAt - erasure!.requestedAt).to.equal(DELAY_MS * 1000)
    expect(erasure).to.include({ by: other.peerId, records: 1 })
  })

  it('is forwarded by a pipeline that ends immediately, because its source is locked and copied', async () => {
    await copy()
    await source.erase([heights[1]!], { delayMs: 0 })
    await source.pipe(target, { name: 'copy' })

    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'ada', 'grace'])
  })

  it("isn't requested again after it was canceled in the target", async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    const other = await far.connect()
    await (await far.operator()).access.grant({ subject: other.peerId, rights: ['erase'], streams: target.name })
    await forwarder(await other.openStream(target.name)).forward(signal)
    await target.erasures.cancel((await target.erasures.list())[0]!.height)
    await forwarder().forward(signal)

    expect(await target.erasures.list()).to.have.length(1)
    expect(await valuesOf(target)).to.have.length(4)
  })

  it('is forwarded although an earlier one is refused, which stays open', async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    await source.erase([heights[1]!], { delayMs: 0 })
    const refusal = new NotErasableError(1, 'its segment is not erasable')
    const copies = target.parts.first.erasures
    const erase = copies.requestPart.bind(copies)
    copies.requestPart = async () => {
      copies.requestPart = erase
      throw refusal
    }
    const first = forwarder()

    expect(await failureOf(first.forward(signal))).to.equal(refusal)
    expect(first.state).to.deep.equal({ erasedTo: 0, openErasures: 1 })
    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'ada', 'grace'])
  })

  it('is tried again if it fails after another one that became due together with it', async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    await source.erase([heights[1]!], { delayMs: 0 })
    const together = (await source.erasures.list()).map(erasure => ({ ...erasure, due: 999 }))
    const { erasures } = source.parts.first
    erasures.summary = erasures.confirmedDue = async () => together
    const copies = target.parts.first.erasures
    const erase = copies.requestPart.bind(copies)
    let calls = 0
    copies.requestPart = async (...given) =>
      ++calls === 2 ? await Promise.reject(new BusyError('not now')) : erase(...given)
    const first = forwarder()

    expect(await failureOf(first.forward(signal))).to.be.instanceOf(BusyError)
    await first.forward(signal)
    expect(first.state).to.deep.equal({ erasedTo: 1_000, openErasures: 0 })
    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'grace'])
  })

  it("isn't reported as done because one node leaves it out", async () => {
    await source.erase([heights[0]!])
    source.erasures.list = async () => []

    expect(await failureOf(source.erasures.gone({ signal: systemClock.timeout(1_000) }))).to.have.property(
      'name',
      'TimeoutError'
    )
  })

  it("isn't taken from a single node that invents, changes or hides one", async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    const [real] = await source.erasures.list()
    const invented = { ...real!, height: 999, due: 999, ranges: [{ from: heights[1]!, to: heights[1]! + 1 }] }
    expect(commonStart([[real!, invented], [real!], [real!]], 2)).to.deep.equal([real])
    expect(commonStart([[{ ...real!, dueAt: 0 }], [real!], []], 2)).to.deep.equal([])
    expect(commonStart([[invented], [real!, invented], []], 2)).to.deep.equal([])

    source.erasures.list = async () => [real!, invented]
    await forwarder().forward(signal)
    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'alan', 'grace'])
  })

  it("is forwarded although the source's catalog has been rolled back to before the pipeline's checkpoint", async () => {
    await copy()
    await source.erase([heights[0]!], { delayMs: 0 })
    await forwarder(target, [], { erasedTo: 1_000_000, openErasures: 0 }).forward(signal)

    expect(await valuesOf(target)).to.deep.equal(['of another writer', 'alan', 'grace'])
  })
})
