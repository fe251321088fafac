/** Reads by key, compare-and-set and views on compacted streams. */
import { expect } from 'chai'
import { KeyConflictError, MissedDeletesError } from '../../src/base/errors.js'
import { Client } from '../../src/api/surface.js'
import { collect } from '../client/support.js'
import { countUnderFaults } from '../cluster/contended-counter.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { untilReady } from '../features/tables/until-ready.js'
import { patienceMs } from '../patience.js'
import { changedCalls } from '../client/changed-connector.js'
import { FIND } from '../../src/protocols/find/calls.js'
import type { Stream, StreamOptions, StreamSettings } from '../../src/api/surface.js'
import type { CallsByName } from '../client/changed-connector.js'

describe('a compacted table', () => {
  let cluster: VirtualCluster
  let client: Client
  let count = 0

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  const create = async (settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(`table-${count++}`, { compact: { tombstoneMs: 0 }, segmentBytes: 64 * 1024, ...settings })
  const valuesOf = async (stream: Stream, options: StreamOptions): Promise<string[]> =>
    (await collect(stream.stream(options))).map(block => block.text())
  const connectWith = (changes: Partial<CallsByName>): Client =>
    new Client(
      { ...client.context.connector, close: async () => {}, ...changedCalls(changes, client.context.connector) },
      { peers: cluster.file.nodes, deadlineMs: patienceMs() }
    )

  it('finds survivors with their tokens, and compares with their heights', async () => {
    const stream = await create()
    const table = stream.table()
    await table.put('a', 'old')
    const a = await table.put('a', 'new')
    await table.put('gone', 'x')
    await table.delete('gone')
    await table.put('last', 'x')

    // the second compaction drops the tombstone
    for (const tombstones of [[''], []]) {
      await stream.compact()
      expect(await table.get('a')).to.include({ token: a.token, height: a.height })
      expect([await table.get('gone'), await valuesOf(stream, { key: 'gone' })]).to.deep.equal([undefined, tombstones])
      expect(await failureOf(table.put('a', 'x', { ifAbsent: true }))).to.be.instanceOf(KeyConflictError)
        .that.includes({ height: a.height })
    }
    await table.put('gone', 'back', { ifAbsent: true })
    await table.put('a', 'newer', { ifHeight: a.height })

    expect(await valuesOf(stream, { key: 'a' })).to.deep.equal(['new', 'newer'])
    expect(await valuesOf(stream, { key: 'a', last: 2, limit: 1 })).to.deep.equal(['new'])
    expect(await valuesOf(stream, { key: 'a', until: a.height })).to.deep.equal([])
    expect(await failureOf(valuesOf(stream, { key: 'gone', from: a.height }))).to.be.instanceOf(MissedDeletesError)
  })

  it('finds survivors while the companion follows a raised replication', async () => {
    const stream = await create({ replication: 1 })
    const { token } = await stream.table().put('a', '1')
    await stream.compact()
    // the companion still has a single copy at first, while two of the stream's three shards must agree
    await stream.alter({ replication: 3 })

    expect((await stream.table().get('a'))?.token).to.equal(token)
    const companion = await client.openStream(`${stream.name}/compacted`)
    await eventually(
      'the companion has three replicas',
      async () => (await companion.info()).settings.replication === 3
    )
    expect((await stream.table().get('a'))?.token).to.equal(token)
  })

  it("doesn't take a key for absent because a compaction has replaced its record during the search", async () => {
    const stream = await create()
    await stream.table().put('a', 'old')
    let replacing: Promise<unknown> | undefined
    await using other = connectWith({
      find: async (peer, request, signal) => {
        if (request.to != null) {
          await (replacing ??= stream.table().put('a', 'new').then(async () => await stream.compact()))
        }
        const answer = await client.context.connector.dialer(FIND).find(peer, request, signal)
        // until then, the followers lag
        return request.fresh || replacing != null ? answer : { ...answer, records: [], hasMore: false, end: 0 }
      }
    })

    expect((await (await other.openStream(stream.id)).table().get('a'))?.text()).to.be.oneOf(['old', 'new'])
    expect(replacing).not.to.equal(undefined)
  })

  it('resets a watch that has missed a delete, and no other', async () => {
    const stream = await create()
    const table = stream.table()
    await table.put('a', '1')
    let resumed = Promise.resolve()
    await using slow = connectWith({
      async *read (peer, request, signal) {
        for await (const event of client.context.connector.read(peer, request, signal)) {
          await resumed
          yield event
        }
      }
    })
    const watches = [table.watch(), (await slow.openStream(stream.id)).table().watch()]
    const take = async (index: number, count: number): Promise<string[]> => {
      const changes: string[] = []
      while (changes.length < count) {
        const change = (await watches[index]!.next()).value!
        changes.push('key' in change ? `${change.type} ${String(change.key)}` : change.type)
      }
      return changes
    }
    expect([await take(0, 2), await take(1, 2)]).to.deep.equal([['put a', 'ready'], ['put a', 'ready']])

    const gate = Promise.withResolvers<void>()
    resumed = gate.promise
    await table.put('b', '1')
    await stream.compact() // the slow watch can't read beyond this seal
    await table.delete('a')
    await table.put('c', '1')
    expect(await take(0, 3)).to.deep.equal(['put b', 'delete a', 'put c'])
    await stream.compact()
    await stream.compact()
    await table.put('d', '1')
    gate.resolve()

    expect(await take(0, 1)).to.deep.equal(['put d'])
    while ((await take(1, 1))[0] !== 'reset') {
      // it may have got b before
    }
    expect(await take(1, 4)).to.deep.equal(['put b', 'put c', 'put d', 'ready'])
    await Promise.all(watches.map(async watch => watch.return()))
  })

  it('resumes a watch among the survivors and after a compaction, and resets it if it has missed a delete', async () => {
    const stream = await create()
    const table = stream.table()
    await Promise.all([table.put('a', '1'), table.put('gone', '1'), table.delete('gone'), table.put('b', '1')])
    await stream.compact()
    await stream.compact()
    const begun = table.watch()
    await begun.next()
    await begun.return()
    const rest = await untilReady(table, { from: begun.position })
    expect(rest.changes).to.deep.equal(['put b'])

    await table.put('c', '1')
    await stream.compact()
    const later = await untilReady(table, { from: rest.position })
    expect(later.changes).to.deep.equal(['put c'])

    await table.delete('a')
    await table.put('c', '2')
    await stream.compact()
    await stream.compact()
    expect((await untilReady(table, { from: later.position })).changes).to.deep.equal(['reset', 'put b', 'put c'])
    expect(await table.keys()).to.deep.equal(['b', 'c'])
  })

  it("erases a key's survivor, and removes it from views", async () => {
    const stream = await create()
    const table = stream.table()
    await table.put('ada', 'old')
    await stream.compact()
    await table.put('ada', 'new')
    const view = await table.view()

    const { code } = await runCommand(cluster, ['stream', 'erase', stream.name, '--record-key', 'ada', '--now'])
    await eventually('only the tombstone is left', async () => (await valuesOf(stream, { key: 'ada' })).length === 1)
    await eventually('the view has dropped it', () => !view.has('ada'))
    expect([code, await table.get('ada')]).to.deep.equal([0, undefined])
    await view.close()
  })
})

describe('a table that was recovered', () => {
  it('resets a resumed watch that has records which were lost', async () => {
    const cluster = await VirtualCluster.start(3)
    try {
      const operator = await cluster.operator()
      const stream = await operator.createStream('prices', { keyIndex: true, replication: 1 })
      await stream.table().put('lost', '1')
      const { position } = await untilReady(stream.table(), {})
      const { peerId } = (await stream.info()).master!
      await cluster.stopNode(cluster.indexOf(peerId))
      await operator.cluster.remove(peerId, { force: true, acceptLoss: true })
      await operator.recoverStream('prices', { acceptLoss: true })
      const table = (await (await cluster.operator()).openStream('prices')).table()
      await table.put('new', '1')

      const resumed = await untilReady(table, { from: position })
      expect(resumed.changes).to.deep.equal(['reset', 'put new'])
      expect((await untilReady(table, { from: resumed.position })).changes).to.deep.equal([])
    } finally {
      await cluster.stop()
    }
  })
})

describe('a counter in a compacted stream', () => {
  it('loses no increment and repeats none, while masters are killed and compactions run', async function () {
    this.timeout(patienceMs(120_000))
    const cluster = await ProcessCluster.start(3)
    try {
      const options = { clients: 4, increments: 25, kills: 2, compactions: 2, stepMs: 60_000 }

      expect(await countUnderFaults(cluster, options)).to.include({ value: 100, viewed: 100 })
        .and.to.have.property('kills').above(0)
    } finally {
      await cluster.stop()
    }
  })
})
