/** An erasure is done when no place that the cluster knows has the data. */
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import {
  BusyError,
  InvalidArgumentError,
  LeaseLostError,
  NotAllowedError,
  StaleCopyError
} from '../../src/base/errors.js'
import { idToHash, reportLines } from '../../src/chain/index.js'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { erasureStateOf } from '../../src/client/admin/erasure-state.js'
import { bytesFor } from '../../src/client/write/record-input.js'
import { SequenceWriter } from '../../src/client/write/sequence-writer.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { openStore } from '../../src/features/archive/store/open-store.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { DeadLetters } from '../../src/features/groups/client/dead-letters.js'
import { producerOf } from '../../src/features/pipelines/client/own-stream.js'
import { CopierService } from '../../src/features/pipelines/node/copier-service.js'
import { NodeAppendService } from '../../src/node/services/append-service.js'
import { filesWith } from '../cluster/data-files.js'
import { erasedInCluster, leftInCluster } from '../cluster/erasure-reports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { CatalogChange } from '../../src/chain/index.js'

const SECRET = 'ada@example.com'
const NOW = { delayMs: 0, reference: 'T-9' }

describe('the report of an erasure', function () {
  this.timeout(120_000)
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream
  let folder: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
    folder = join(cluster.dir, 'backup')
    orders = await create('orders')
    await orders.append({ key: 'ada', value: SECRET })
    await orders.append({ key: 'bob', value: 'bob' })
  })
  afterEach(async () => {
    await cluster.stop()
  })

  const create = async (name: string, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(name, { content: 'records', segmentBytes: 65_536, ...settings })
  const linesOf = async (stream = orders): Promise<string[]> =>
    reportLines(await stream.erasures.report()).slice(0, -1).map(line =>
      line.replaceAll(folder, 'B').replace(/ +/g, ' ')
    )
  const submit = async (node: number, change: CatalogChange): Promise<unknown> =>
    await cluster.time.within('a command', cluster.world.machines[node]!.life!.core!.client().admin[2].command(change))
  const catenary = async (line: string): ReturnType<typeof runCommand> => await runCommand(cluster, line.split(' '))

  const textsOf = async (stream: Stream): Promise<string[]> => (await stream.poll()).map(block => block.text())

  /** Copies all records of a stream, and stops the pipeline. */
  async function copy (source: Stream, target: Stream): Promise<void> {
    const { end } = await source.tail()
    const stop = new AbortController()
    const onProgress = (upTo: unknown): void => Number(upTo) >= end ? stop.abort() : undefined
    await source.pipe(target, { name: 'copy', onProgress, signal: stop.signal })
  }

  /** Copies the new records of a stream with one transaction of a group. The copies have no keys. */
  async function ship (source: Stream, target: Stream): Promise<void> {
    const group = source.group('shipping', { from: 'start' })
    const deliveries = await group.fetch(100)
    await client.transaction(tx => {
      for (const delivery of deliveries) {
        tx.append(target, { value: delivery.record.text() })
        tx.ack(delivery)
      }
    })
    await group.close()
  }

  async function trimAll (stream: Stream): Promise<void> {
    await stream.trim({ before: 'end' })
    await stream.append({ key: 'bob', value: 'later' })
  }

  it("covers a deleted pipeline's results and their copies, after a change of master, for a key that can't see them", async () => {
    const invoices = await create('invoices', { replication: 1 })
    const mails = await create('mails')
    await copy(orders, invoices)
    await copy(invoices, mails)
    await invoices.pipeline('copy').delete()
    const officer = await cluster.connect()
    await client.access.grant({ subject: officer.peerId, rights: ['admin'], streams: 'orders' })
    const { master } = await mails.info()
    const index = cluster.file.nodes.findIndex(({ peerId }) => peerId === master!.peerId)
    const seen = await officer.openStream('orders')
    await seen.eraseKey('ada', NOW)
    cluster.killNode(index)
    await cluster.sleep(15_000)
    expect((await linesOf()).join()).to.contain(`waiting node-${index + 1}: its statement is missing`)
    await cluster.startNode(index)

    expect(reportLines(await seen.erasures.gone()).join()).to.contain('a hidden stream').and.not.match(/invoices|mails/)
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
    expect(await linesOf()).to.deep.equal([
      'erasures of orders: done',
      ' done orders: 1 record, on 3 nodes',
      ' done invoices: the results of the pipeline copy',
      ' done mails: the results of the pipeline copy'
    ])
    expect((await mails.poll()).map(block => block.text())).to.deep.equal(['bob'])
  })

  it("doesn't wait for a result that is still being made, and refuses it", async () => {
    const invoices = await create('invoices')
    const stop = new AbortController()
    const mapping = Promise.withResolvers<void>()
    const piping = orders.pipe(invoices, {
      name: 'slow',
      signal: stop.signal,
      map: async block => {
        const value = block.text()
        await mapping.promise
        return { value }
      }
    })
    await cluster.sleep(2_000)
    await orders.eraseKey('ada', NOW)
    await orders.erasures.gone()
    mapping.resolve()
    await eventually('the other result is written', async () => (await invoices.poll()).length > 0)
    expect([cluster.filesWith(SECRET), await textsOf(invoices)]).to.deep.equal([[], ['bob']])
    stop.abort()
    await piping
  })

  it("erases the copies, but isn't done until the target's nodes confirm that they refuse further ones", async () => {
    const invoices = await create('invoices')
    await copy(orders, invoices)
    const undo = patch(CopierService.prototype, 'fenceCopies', () => async () => {
      throw new BusyError('The catalog is unavailable')
    })
    await orders.eraseKey('ada', NOW)
    await cluster.sleep(40_000)
    undo()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
    expect(leftInCluster(await orders.erasures.report())).to.deep.equal(['invoices: two nodes have to find the copies'])

    await orders.erasures.gone()
  })

  it('lets one node neither destroy a record nor hide a copy', async () => {
    const invoices = await create('invoices')
    await copy(orders, invoices)
    const runs = encodeRuns([{ from: 1, to: 2 }])
    const report = { target: invoices.id, since: 0, below: 0, end: 2, untraced: [], kept: [], keptEnd: 0 }
    const request = { streamId: idToHash(invoices.id), runs, delayMs: 0, reference: '', lastHash: new Uint8Array(0) }
    await submit(0, { copiesSearched: { ...report, found: runs } })
    const confirmation = { erasureRequested: { ...request, copiesSince: 0 } }
    expect(await failureOf(submit(0, confirmation))).to.be.instanceOf(InvalidArgumentError)
    expect(await failureOf(client.admin[2].command(confirmation))).to.be.instanceOf(NotAllowedError)

    const [{ height } = { height: 0 }] = await orders.eraseKey('ada', NOW)
    await submit(0, { copiesSearched: { ...report, found: new Uint8Array(0), below: height + 1 } })
    await orders.erasures.gone()
    expect([cluster.filesWith(SECRET), (await invoices.poll()).map(block => block.text())]).to.deep.equal([[], ['bob']])
  })

  it("doesn't record one node's claim that a target had records which it couldn't search", async () => {
    const mails = await create('mails')
    await copy(orders, mails)
    await copy(mails, await create('letters'))
    const [{ height } = { height: 0 }] = await orders.eraseKey('ada', NOW)
    const lie = { target: mails.id, found: new Uint8Array(0), since: 0, end: 2, untraced: [], kept: [], keptEnd: 0 }
    await submit(0, { copiesSearched: { ...lie, below: height + 1, searchedFrom: 1_000_000 } })

    expect((await erasedInCluster(orders)).state).to.equal('done')
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it('searches again if two nodes disagree on what they could see', async () => {
    const mails = await create('mails', { replication: 1 })
    await copy(orders, mails)
    await orders.eraseKey('bob', NOW)
    await orders.erasures.gone()
    const [{ height } = { height: 0 }] = await orders.eraseKey('nobody', NOW)
    const report = { target: mails.id, found: new Uint8Array(0), since: 0, end: 2, untraced: [], kept: [], keptEnd: 0 }
    // as if there had been a trim between these reports
    for (const node of [0, 1, 2]) {
      await submit(node, { copiesSearched: { ...report, below: height + 1, searchedFrom: node + 1 } })
    }
    expect(leftInCluster(await orders.erasures.report())).to.contain('mails: two nodes have to find the copies')

    await orders.erasures.gone()
  })

  describe('with a copier that is frozen until the erasure is done', () => {
    let frozen: Client
    let invoices: Stream
    let stop: AbortController

    beforeEach(async () => {
      invoices = await create('invoices')
      frozen = await cluster.connect()
      stop = new AbortController()
      await client.access.grant({ subject: frozen.peerId, rights: ['admin', 'create'], streams: '*' })
    })

    const cutOff = (): void =>
      cluster.file.nodes.forEach(({ peerId }) => cluster.world.network.cut(frozen.peerId, peerId))

    /** Lets a pipeline read a stream, and only write its results after `erase`. Returns its end. */
    async function pipeAround (source: Stream, erase: () => Promise<unknown>): Promise<{ piping: Promise<unknown> }> {
      const mapping = Promise.withResolvers<void>()
      const piping = (await frozen.openStream(source.name)).pipe(await frozen.openStream('invoices'), {
        name: 'slow',
        signal: stop.signal,
        map: async block => {
          const value = block.text()
          await mapping.promise
          return { value }
        }
      })
      await cluster.sleep(2_000)
      cutOff()
      mapping.resolve()
      await erase()
      await source.erasures.gone()
      cluster.world.network.healAll()

      return { piping }
    }

    async function expectOnlyBob (piping: Promise<unknown>): Promise<void> {
      await eventually('the other result is written', async () => (await textsOf(invoices)).includes('bob'))
      stop.abort()
      await piping
      expect([cluster.filesWith(SECRET), await textsOf(invoices)]).to.deep.equal([[], ['bob']])
      expect(await invoices.erasures.list()).to.deep.equal([])
    }

    it("refuses a pipeline's copy, and lets the pipeline continue", async () => {
      const { piping } = await pipeAround(orders, async () => await orders.eraseKey('ada', NOW))

      await expectOnlyBob(piping)
    })

    it("refuses the copy of a record that a compaction has hidden from the search, but not a survivor's", async () => {
      const people = await create('people', { compact: true })
      await people.append({ key: 'ada', value: SECRET })
      await people.append({ key: 'bob', value: 'bob' })
      const { piping } = await pipeAround(people, async () => {
        await people.append({ key: 'ada', value: 'moved' })
        await people.compact()
        await people.eraseKey('ada', { ...NOW, tombstone: false })
        await orders.eraseKey('ada', NOW)
        await orders.erasures.gone()
      })
      await expectOnlyBob(piping)

      const stale = new SequenceWriter(invoices.parts.first, producerOf('slow', people.id), { follows: 0 })
      stale.write(bytesFor('records')({ value: SECRET }), 1)
      expect(await failureOf(stale.drained())).to.be.instanceOf(StaleCopyError).and.include({ height: 0 })
      stale.close()
    })

    it('erases the copy if a malicious master accepts it', async () => {
      let isAppending = false
      const undo = [
        patch(NodeAppendService.prototype, 'append', right =>
          async function (this: NodeAppendService, ...request) {
            isAppending = true
            const appending = right.apply(this, request)
            isAppending = false
            return await appending
          }),
        patch(CatalogActor.prototype, 'erasedIn', right =>
          function (this: CatalogActor, ...question) {
            return isAppending ? [] : right.apply(this, question)
          })
      ]
      try {
        const { piping } = await pipeAround(orders, async () => await orders.erase([0], NOW))
        await eventually('the late copy is erased', async () => (await invoices.erasures.list()).length > 0)
        await orders.erasures.gone()
        expect([cluster.filesWith(SECRET), await textsOf(invoices)]).to.deep.equal([[], ['bob']])
        stop.abort()
        await piping
      } finally {
        undo.forEach(restore => restore())
      }
    })

    for (const isTrimmed of [false, true]) {
      it(`refuses the dead letter of a record that is ${isTrimmed ? 'trimmed' : 'erased'}`, async () => {
        const source = (await frozen.openStream('orders')).parts.first
        const letter = { height: 0, token: '', deliveries: 1, reason: 'failed', timestamp: 0, isUncertain: false }
        let letters = [letter]
        let erasing: Promise<void> | undefined
        const erase = async (): Promise<void> => {
          if (isTrimmed) {
            await trimAll(orders)
          }
          await orders.eraseKey('ada', NOW)
          await orders.erasures.gone()
        }
        const copier = await DeadLetters.open({
          group: 'mail',
          source,
          target: 'invoices',
          streams: source.context.streams,
          context: source.context,
          list: async () => letters,
          settle: async () => {
            letters = []
          },
          admit: async () => {
            erasing ??= erase()
            await erasing
          }
        }, stop.signal)
        await copier.copyAll(stop.signal)

        expect([cluster.filesWith(SECRET), letters]).to.deep.equal([[], []])
        // Of a trimmed record, the dead letter only has the origin.
        expect(await textsOf(invoices)).to.deep.equal(isTrimmed ? [''] : [])
      })
    }
  })

  it('waits for a removed target until it is purged, and asks for an erasure in its own targets', async () => {
    const invoices = await create('invoices')
    const mails = await create('mails')
    await copy(orders, invoices)
    await copy(invoices, mails)
    await client.removeStream('invoices', { graceMs: 60_000 })
    await orders.eraseKey('ada', NOW)
    await cluster.sleep(30_000)
    expect(leftInCluster(await orders.erasures.report()).join()).to.contain("it is removed, and can't be searched")

    expect(leftInCluster(await erasedInCluster(orders))).to.deep.equal([
      'mails: it has results of records that are gone. Find them, and run catenary stream erase mails with the same reference (if it has none: erasure-NUMBER). Without a key or a header, add --searched'
    ])
    await mails.eraseKey('ada', NOW)
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("doesn't let a member deliver a failing record again from its memory", async () => {
    const stop = new AbortController()
    const seen: string[] = []
    const consuming = orders.group('billing', { from: 'start' }).consume(({ record }) => {
      seen.push(record.text())
      if (record.text() === SECRET) {
        throw new Error('no such account')
      }
    }, { signal: stop.signal, onError: () => {} })
    await cluster.sleep(2_000)
    await orders.eraseKey('ada', NOW)
    await orders.erasures.gone()
    const before = seen.splice(0)
    await cluster.sleep(60_000)
    const { floor } = await orders.group('billing').info()
    stop.abort()
    await consuming

    expect(before).to.contain(SECRET)
    expect([seen, floor]).to.deep.equal([[], (await orders.tail()).end])
  })

  for (const loss of ['erased', 'trimmed', 'compacted']) {
    it(`refuses the transaction of a member that has held a record which is ${loss}, and continues`, async () => {
      const shipments = await create('shipments')
      const stop = new AbortController()
      const frozen = Promise.withResolvers<void>()
      const errors: unknown[] = []
      const consuming = orders.group('shipping', { from: 'start' }).consumeBatch(async deliveries => {
        await frozen.promise
        await client.transaction(tx => {
          for (const delivery of deliveries) {
            tx.append(shipments, { value: delivery.record.text() })
            tx.ack(delivery)
          }
        })
      }, { signal: stop.signal, onError: err => errors.push(err) })
      await cluster.sleep(2_000)
      if (loss === 'trimmed') {
        await orders.trim({ before: 'end' })
      } else if (loss === 'compacted') {
        await orders.alter({ compact: true })
        await orders.append({ key: 'ada', value: 'moved' })
        await orders.compact()
      }
      await orders.eraseKey('ada', { ...NOW, tombstone: false })
      await orders.erasures.gone()
      await orders.append({ key: 'bob', value: 'later' })
      frozen.resolve()
      await cluster.sleep(20_000)
      const { floor } = await orders.group('shipping').info()
      stop.abort()
      await consuming

      expect((await textsOf(shipments)).sort()).to.deep.equal(loss === 'trimmed' ? ['later'] : ['bob', 'later'])
      expect(errors[0]).to.be.instanceOf(LeaseLostError)
      expect([floor, cluster.filesWith(SECRET)]).to.deep.equal([(await orders.tail()).end, []])
    })
  }

  describe("with the results of a group's transactions", () => {
    beforeEach(async () => {
      const shipments = await create('shipments')
      const stop = new AbortController()
      await orders.group('shipping', { from: 'start' }).consumeBatch(async deliveries => {
        await client.transaction(tx => {
          for (const delivery of deliveries) {
            tx.append(shipments, { key: delivery.record.parts().key!, value: delivery.record.text() })
            tx.ack(delivery)
          }
        })
        stop.abort()
      }, { signal: stop.signal })
    })

    it('waits for the backups of the target if that is purged', async () => {
      await backup(client, folder)
      await client.removeStream('shipments', { graceMs: 0 })
      await orders.eraseKey('ada', NOW)
      await erasedInCluster(orders)
      await backup(client, folder)
      expect((await linesOf()).join()).to.contain('waiting the backup B: older runs may have records')

      await backup(client, folder, { keep: 1 })
      await orders.erasures.gone()
      expect([cluster.filesWith(SECRET), await filesWith(folder, SECRET)]).to.deep.equal([[], []])
    })

    it("isn't settled by an erasure in the target while that is removed, and can't be searched", async () => {
      await client.removeStream('shipments', { graceMs: 3_600_000 })
      await orders.eraseKey('ada', NOW)
      expect((await catenary('stream erase shipments --record-key ada --now --reference T-9')).code).to.equal(0)
      await cluster.sleep(40_000)
      expect(leftInCluster(await orders.erasures.report()).join()).to.contain('shipments: it is removed')

      await catenary('stream undelete shipments')
      expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('shipments: records have returned')
      await (await client.openStream('shipments')).eraseKey('ada', NOW)
      await orders.erasures.gone()
      expect(cluster.filesWith(SECRET)).to.deep.equal([])
    })
  })

  it("isn't settled by a search in the target from before the erasure was due", async () => {
    const shipments = await create('shipments')
    await orders.eraseKey('ada', { ...NOW, delayMs: 30_000 })
    await shipments.eraseKey('ada', { ...NOW, delayMs: 30_000 })
    await ship(orders, shipments)
    expect((await erasedInCluster(orders)).state).to.equal('your action')

    await shipments.erase([0], NOW)
    await shipments.eraseKey('ada', NOW)
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("isn't settled by a search in the target's own target from before the target's erasure was due", async () => {
    const shipments = await create('shipments')
    const labels = await create('labels')
    await ship(orders, shipments)
    await orders.eraseKey('ada', NOW)
    await shipments.erase([0], { ...NOW, delayMs: 30_000 })
    await shipments.eraseKey('ada', NOW)
    await labels.eraseKey('ada', NOW)
    await ship(shipments, labels)
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('catenary stream erase labels')

    await labels.erase([0], NOW)
    await labels.eraseKey('ada', NOW)
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it('becomes done among streams whose transactions write to each other', async () => {
    const shipments = await create('shipments')
    const returns = await create('returns')
    await orders.erase([0], { delayMs: 0 })
    await ship(orders, shipments)
    await ship(shipments, returns)
    await returns.append({ value: 'returned' })
    await ship(returns, shipments)
    await shipments.append({ value: 'shipped' })
    await ship(shipments, orders)
    for (const stream of [orders, shipments, returns, orders]) {
      await stream.eraseKey('ada', NOW)
    }

    await orders.erasures.gone({ reference: 'T-9' })
  })

  it("isn't settled by heights alone, because they don't cover the target's trimmed records", async () => {
    const shipments = await create('shipments')
    await ship(orders, shipments)
    await shipments.trim({ before: 'end' })
    await orders.append({ key: 'ada', value: 'second order' })
    await ship(orders, shipments)
    await orders.eraseKey('ada', NOW)
    const { height } = (await shipments.poll())[0]!
    await shipments.erase([height], NOW)
    expect((await erasedInCluster(orders)).state).to.equal('your action')

    expect((await catenary(`stream erase shipments ${height} --searched --now --reference T-9`)).code).to.equal(0)
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it('becomes done if a person finds nothing in a target of bytes', async () => {
    const totals = await create('totals', { content: 'bytes' })
    const stop = new AbortController()
    const piping = orders.pipe(totals, { name: 'sum', map: () => '1', signal: stop.signal })
    await eventually('both results are written', async () => (await totals.poll()).length === 2)
    stop.abort()
    await piping
    await trimAll(orders)
    await orders.eraseKey('carl', NOW)
    expect((await erasedInCluster(orders)).state).to.equal('your action')

    expect((await catenary('stream erase totals --searched --now')).code).to.equal(2)
    expect((await catenary('stream erase totals --searched --now --reference T-9')).code).to.equal(0)
    await orders.erasures.gone()
    expect(await textsOf(totals)).to.have.length(2)
  })

  it("isn't done while the trimmed files of a target that isn't erasable have the copies", async () => {
    const invoices = await create('invoices', { erasable: false })
    await copy(orders, invoices)
    await orders.eraseKey('ada', NOW)
    expect((await erasedInCluster(orders)).state).to.equal('kept')
    await trimAll(invoices)
    expect((await erasedInCluster(orders)).state).to.equal('your action')

    await invoices.eraseKey('ada', NOW)
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("isn't settled by a search in a target that isn't erasable, if the copies were trimmed after it", async () => {
    const invoices = await create('invoices', { erasable: false })
    await copy(orders, invoices)
    await orders.eraseKey('ada', NOW)
    await erasedInCluster(orders)
    await invoices.eraseKey('invoice of ada', NOW)
    await trimAll(invoices)
    expect((await erasedInCluster(orders)).state).to.equal('your action')

    await invoices.eraseKey('ada', { ...NOW, delayMs: 30_000 })
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("deletes the archive's trimmed objects and their versions without the usual delay", async () => {
    await cluster.stop()
    cluster = await VirtualCluster.start(3, { hasArchive: true })
    client = await cluster.operator()
    const { bucket } = cluster.world
    bucket.memory.versioning = {}
    await client.cluster.archive.enable()
    orders = await create('orders', { compression: 'none' })
    await orders.append({ key: 'ada', value: SECRET })
    await client.cluster.archive.flush({ stream: orders.id })
    await trimAll(orders)
    await cluster.sleep(30_000)
    expect(bucket.keysWith(SECRET)).to.have.length(1)

    await orders.eraseKey('ada', NOW)
    await orders.erasures.gone()
    expect([cluster.filesWith(SECRET), bucket.keysWith(SECRET)]).to.deep.equal([[], []])
  })

  it('says until when a lock keeps the objects that a restore has cut off, once they are discarded', async () => {
    await cluster.stop()
    cluster = await VirtualCluster.start(3, { hasArchive: true })
    const { memory } = cluster.world.bucket
    memory.versioning = { lockMs: 3_600_000 }
    client = await cluster.operator()
    await client.cluster.archive.enable()
    const { id } = await create('orders', { partitions: 2 })
    cluster = await restoredCluster(cluster, { hasArchive: true }, async () => {
      for (const partition of (await client.openStream('orders')).partitions) {
        await partition.append({ key: 'ada', value: SECRET })
      }
      await client.cluster.archive.flush({ stream: id })
    })
    client = await cluster.operator()
    await client.cluster.archive.enable({ takeOver: true })
    orders = await client.openStream('orders')
    await orders.eraseKey('ada', NOW)
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('catenary archive discard')

    expect((await failureOf(client.cluster.archive.discard(id))).message).to.contain('it keeps a version')
    const { places } = await erasedInCluster(orders)
    const ofArchive = places.filter(({ kind }) => kind === 'archive').map(({ state, until }) => [state, until != null])
    expect(ofArchive).to.deep.include(['kept', true]).and.not.deep.include(['action', false])
  })

  it('asks an operator to enable a disabled archive that has the data', async () => {
    await cluster.stop()
    cluster = await VirtualCluster.start(1, { closed: true, hasArchive: true })
    client = await cluster.operator()
    await client.cluster.archive.enable()
    orders = await create('orders')
    await orders.append({ key: 'ada', value: SECRET })
    await client.cluster.archive.flush()
    await client.cluster.archive.disable()
    await orders.eraseKey('ada', NOW)
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('catenary archive enable')

    await client.cluster.archive.enable()
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("isn't done for a reference that no erasure has", async () => {
    const [{ height } = { height: 0 }] = await orders.eraseKey('ada', { reference: 'T-8' })
    await orders.erasures.cancel(height)

    for (const reference of ['T-8', 'mistyped']) {
      for (const call of ['gone', 'report'] as const) {
        expect((await failureOf(orders.erasures[call]({ reference }))).message).to.contain('has no erasure with the')
      }
    }
  })

  it('waits for each backup, keeps an earlier erasure done, and forgets a deleted backup', async () => {
    await backup(client, folder)
    await orders.eraseKey('ada', NOW)
    expect((await erasedInCluster(orders)).state).to.equal('in progress')
    await backup(client, folder)
    expect([(await orders.erasures.gone()).state, await filesWith(folder, SECRET)]).to.deep.equal(['done', []])

    await orders.eraseKey('bob', { delayMs: 0 })
    const report = await orders.erasures.report()
    expect((await orders.erasures.list()).map(one => erasureStateOf(one, report))).to.deep.equal([
      'done',
      'in progress'
    ])
    expect((await orders.erasures.report({ reference: 'T-9' })).state).to.equal('done')
    expect(await failureOf((await cluster.connect()).cluster.forgetBackup(folder))).to.be.instanceOf(NotAllowedError)
    expect((await catenary('backup forget backup')).code).to.equal(0)
    await orders.erasures.gone()
  })

  it('waits for both a backup and its copy, once each has had a run', async () => {
    const second = join(cluster.dir, 'second')
    await backup(client, folder)
    await cp(folder, second, { recursive: true })
    await backup(client, second)
    await orders.eraseKey('ada', NOW)
    await erasedInCluster(orders)
    await backup(client, second)
    expect((await linesOf()).join()).to.contain('waiting the backup B: its next run')

    await backup(client, folder)
    await orders.erasures.gone()
    expect([await filesWith(folder, SECRET), await filesWith(second, SECRET)]).to.deep.equal([[], []])
  })

  it('deletes trimmed files, waits for older runs, and names the results of trimmed records', async () => {
    const invoices = await create('invoices')
    await copy(orders, invoices)
    await backup(client, folder)
    await trimAll(orders)
    expect((await orders.eraseKey('ada', NOW)).map(({ records: blocks }) => blocks)).to.deep.equal([0])
    await erasedInCluster(orders)
    await backup(client, folder)
    expect((await linesOf()).slice(3)).to.deep.equal([
      " waiting the backup B: older runs may have records that the search couldn't see. They expire, or a lower --keep deletes them",
      ' your action invoices: it has results of records that are gone. Find them, and run catenary stream erase invoices with the same reference (if it has none: erasure-NUMBER). Without a key or a header, add --searched'
    ])
    await backup(client, folder, { keep: 1 })
    expect((await catenary('stream erasures orders --wait')).code).to.equal(1)

    await invoices.eraseKey('ada', NOW)
    expect((await erasedInCluster(orders)).state).to.equal('in progress')
    await backup(client, folder)
    await orders.erasures.gone()
    expect([cluster.filesWith(SECRET), await filesWith(folder, SECRET)]).to.deep.equal([[], []])
  })

  it("isn't settled by an erasure about another person if neither has a reference", async () => {
    const invoices = await create('invoices')
    await copy(orders, invoices)
    await trimAll(orders)
    const [{ height } = { height: 0 }] = await orders.eraseKey('ada', { delayMs: 0 })
    await invoices.eraseKey('bob', { delayMs: 0 })
    await erasedInCluster(invoices)
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('catenary stream erase invoices')

    await invoices.eraseKey('ada', { delayMs: 0, reference: `erasure-${height}` })
    await orders.erasures.gone()
    expect(cluster.filesWith(SECRET)).to.deep.equal([])
  })

  it("deletes a target's trimmed files, and lists copies that aren't erasable as kept", async () => {
    const mails = await create('mails')
    await copy(orders, mails)
    await trimAll(mails)
    const invoices = await create('invoices', { erasable: false })
    await copy(orders, invoices)
    await orders.eraseKey('ada', NOW)
    const waited = await catenary('stream erasures orders --wait --statement t9.json')
    const verified = await catenary(`verify-proof t9.json --erasures --stream ${orders.id}`)

    expect([waited.code, verified.code]).to.deep.equal([2, 2])
    expect(verified.stdout).to.contain("kept         invoices: its copies aren't erasable")
    expect(cluster.filesWith(SECRET).filter(path => path.includes(mails.id))).to.deep.equal([])
  })

  it('names the backups of a removed stream, and asks for a repeat once the stream is back', async () => {
    await backup(client, folder)
    await orders.remove()
    expect((await catenary('stream erase orders --record-key ada --now --reference T-9')).code).to.equal(0)
    await backup(client, folder)
    expect((await catenary('stream erasures orders')).stdout).to.contain('it is removed').and.contain('older runs')

    await catenary('stream undelete orders')
    orders = await client.openStream('orders')
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('Repeat the erasure')
    await orders.eraseKey('ada', NOW)
    await erasedInCluster(orders)
    await backup(client, folder)
    await orders.erasures.gone()
  })

  it("names a removed stream with the same name, which the erasure doesn't cover", async () => {
    await orders.remove()
    await create('orders')
    const { stderr } = await catenary('stream erase orders --record-key ada --now')

    expect(stderr).to.contain(`catenary stream erase ${orders.id}`)
    expect((await catenary(`stream erase ${orders.id} --record-key ada --now`)).code).to.equal(0)
    expect((await catenary(`stream erasures ${orders.id}`)).stdout).to.contain('it is removed')
  })

  it('knows its copiers, backups and former nodes after a restore, and asks for those that are newer', async () => {
    await copy(orders, await create('invoices'))
    folder = join(await mkdtemp(join(tmpdir(), 'catenary-report-')), 'backup')
    try {
      await backup(client, folder)
      const newer = join(dirname(folder), 'newer')
      await backup(client, newer)
      const former = cluster.file.nodes.map(({ peerId }) => peerId)
      cluster = await cluster.replace(openStore(folder), { closed: true })
      client = await cluster.operator()
      await restore(client, folder)
      orders = await client.openStream('orders')
      await orders.eraseKey('ada', NOW)
      await erasedInCluster(orders)
      await backup(client, folder, { keep: 1 })
      expect((await orders.erasures.report()).state).to.equal('your action')
      for (const peerId of former) {
        await client.cluster.forget(peerId)
      }
      expect((await linesOf()).filter(line => !line.startsWith(' done'))).to.deep.equal([
        'erasures of orders: your action',
        " your action the former nodes, backups and archives that are newer than the restored backup: the cluster can't list them. An operator has to wipe or delete any, and run catenary node forget unlisted"
      ])
      expect(await filesWith(newer, SECRET)).to.have.length(2)
      const later = await create('later')
      await later.erase([await later.append({ value: 'newer than the restore' })], NOW)
      expect((await linesOf(later)).join()).to.contain('unlisted')
      expect(await failureOf((await cluster.connect()).cluster.forget('unlisted'))).to.be.instanceOf(NotAllowedError)
      expect((await failureOf(backup(client, newer))).message).to.contain('the cluster has lost records of the catalog')

      await rm(newer, { recursive: true })
      expect((await catenary('node forget unlisted')).code).to.equal(0)
      expect(await failureOf(client.cluster.forget('unlisted'))).to.be.instanceOf(InvalidArgumentError)
      await orders.erasures.gone()
      expect([cluster.filesWith(SECRET), await filesWith(folder, SECRET)]).to.deep.equal([[], []])
    } finally {
      await rm(dirname(folder), { recursive: true })
    }
  })
})
