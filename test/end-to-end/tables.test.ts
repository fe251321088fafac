/** Reads by key, compare-and-set and tables, against real nodes. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import {
  BusyError,
  ClosedError,
  InvalidArgumentError,
  InvalidDescriptorError,
  KeyConflictError,
  NotAllowedError,
  NotErasableError,
  QuotaError,
  SettingsMismatchError,
  TooLargeError,
  TrimmedError,
  UnconfirmedError
} from '../../src/base/errors.js'
import { fromText, verifyProof } from '../../src/chain/index.js'
import { indexHashOf } from '../../src/storage/segments/key-pairs.js'
import { keyTerm } from '../../src/chain/records/selector.js'
import { Client, json, partitionOfKey, StreamRecord } from '../../src/api/surface.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { collect } from '../client/support.js'
import { eventually, failureOf, refusalOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import { untilReady } from '../features/tables/until-ready.js'
import { patienceMs } from '../patience.js'
import { changedCalls } from '../client/changed-connector.js'
import { FIND } from '../../src/protocols/find/calls.js'
import type { ClientOptions, Stream, StreamOptions, StreamSettings, TableChange } from '../../src/api/surface.js'
import type { FindAnswer } from '../../src/protocols/find/service.js'
import type { CallsByName } from '../client/changed-connector.js'

const SEGMENT_BYTES = 64 * 1024
const SMALL = { keyIndex: true, segmentBytes: SEGMENT_BYTES }
/** two keys with the same hash in an index */
const TWINS = ['1ab40add089745', '1a9652bdbc5fa9'] as const

describe('keys', () => {
  let cluster: VirtualCluster
  let client: Client
  let count = 0
  const others: Client[] = []

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })
  afterEach(async () => {
    await Promise.all(others.splice(0).map(async other => other.close()))
  })

  const create = async (settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(`keys-${count++}`, { ...SMALL, ...settings })
  const valuesOf = async (stream: Stream, options: StreamOptions): Promise<string[]> =>
    (await collect(stream.stream(options))).map(block => block.text())
  /** Seals the open segment. */
  const roll = async (stream: Stream): Promise<void> => {
    await stream.alter({ segmentBytes: stream.settings.segmentBytes + 4096 })
  }
  const findAt = async (peerId: string, { id }: Stream, key: string, to: number): Promise<FindAnswer> =>
    await client.context.connector.dialer(FIND).find(
      client.context.metadata.peer(peerId),
      {
        stream: id,
        selector: [[keyTerm(fromText(key))]],
        from: 0,
        to,
        limit: 9,
        newestFirst: false,
        fresh: false,
        isForwarded: false
      },
      systemClock.timeout(patienceMs())
    )

  /** Returns a client whose connector is changed, and the nodes that it has blamed. */
  function connectWith (
    changes: Partial<CallsByName>,
    options: Partial<ClientOptions> = {}
  ): { readonly other: Client, readonly blamed: string[] } {
    const blamed: string[] = []
    const other = new Client(
      { ...client.context.connector, close: async () => {}, ...changedCalls(changes, client.context.connector) },
      {
        peers: cluster.file.nodes,
        deadlineMs: patienceMs(),
        backoff: { firstMs: 1, maxMs: 20 },
        onInvalidData: peerId => blamed.push(peerId),
        ...options
      }
    )

    others.push(other)

    return { other, blamed }
  }

  describe('a read by key', () => {
    let stream: Stream
    const acks: Array<{ height: number, token: string }> = []

    before(async () => {
      stream = await create()
      for (let index = 0; index < 6; index++) {
        const [, ack] = await Promise.all([
          stream.append({ key: TWINS[1], value: `twin ${index}` }),
          stream.append({ key: TWINS[0], value: `v${index}`, headers: { index: String(index) } }),
          stream.append({ value: 'without a key' })
        ])
        acks.push(ack)
        if (index % 2 === 0) {
          await roll(stream)
        }
      }
    })

    it('returns the blocks that a scan returns, from sealed and open segments, and no other key with the same hash', async () => {
      expect(new Set(TWINS.map(key => indexHashOf(keyTerm(fromText(key)).digest))).size).to.equal(1)
      const scanned = (await collect(stream.stream())).filter(block => block.text().startsWith('v'))
      const found = await collect(stream.stream({ key: TWINS[0] }))

      expect(found.map(block => block.toJSON())).to.have.length(6).and.deep.equal(scanned.map(block => block.toJSON()))
      expect(await valuesOf(stream, { key: 'other' })).to.deep.equal([])
      expect(await valuesOf(stream, { key: '' })).to.deep.equal([])
    })

    it('takes the positions and limits of any read', async () => {
      const key = TWINS[0]
      expect(await valuesOf(stream, { key, from: acks[2]!.height, until: acks[4]!.token })).to.deep.equal(['v2', 'v3'])
      expect(await valuesOf(stream, { key, after: acks[2]!.token, limit: 2 })).to.deep.equal(['v3', 'v4'])
      expect(await valuesOf(stream, { key, last: 2 })).to.deep.equal(['v4', 'v5'])
      expect(await valuesOf(stream, { key, last: 9, until: acks[2]!.height })).to.deep.equal(['v0', 'v1'])
      expect(await valuesOf(stream, { key, from: 'end' })).to.deep.equal([])
      expect(await valuesOf(stream, { key, limit: 1, fresh: false, trust: 'node' })).to.deep.equal(['v0'])
    })

    it('rebuilds index files that are damaged, and keeps the others across a restart', async () => {
      const { end } = await stream.tail()
      const { peerId } = cluster.file.nodes[0]!
      const heightsAt = async (): Promise<number[]> =>
        await eventually(
          'the node answers',
          async () => (await findAt(peerId, stream, TWINS[0], end).catch(() => undefined))?.records.map(r => r.height)
        )
      const files = await eventually('the node has its files', async () => {
        await heightsAt()
        const own = cluster.pathsOf(0, stream.id, '.keys')
        return own.length === 3 && own
      })
      const read = (): Buffer[] => files.map(file => Buffer.from(cluster.files(0).get(file)!))
      const intact = read()
      await cluster.stopNode(0)
      // The file ends with its times, which a search by key doesn't read.
      cluster.writeFile(0, files[0]!, Buffer.from(intact[0]!).fill(0, intact[0]!.length >> 1))
      cluster.writeFile(0, files[1]!, intact[2]!)
      await cluster.startNode(0)

      expect(await heightsAt()).to.deep.equal(acks.map(({ height }) => height))
      expect(read()).to.deep.equal(intact)
    })

    it('continues beyond the limits of one answer, and follows', async () => {
      const long = await create({ segmentBytes: 16 * 1024 * 1024 })
      const values = Array.from({ length: 2100 }, (_, index) => String(index).padEnd(index < 4 ? 700_000 : 0))
      await Promise.all(values.map(async value => await long.append({ key: 'a', value })))
      const following = long.stream({ key: 'a', follow: true, limit: values.length + 1 })
      const first = await following.next()
      await long.append({ key: 'b', value: 'other' })
      await long.append({ key: 'a', value: 'new' })

      expect([first.value!, ...await collect(following)].map(block => block.text())).to.deep.equal([...values, 'new'])
    })

    it('begins at the start of a trimmed stream, and fails for a position before it', async () => {
      const trimmed = await create()
      await trimmed.append({ key: 'a', value: 'old' })
      await trimmed.trim({ before: 'end' })
      await trimmed.append({ key: 'a', value: 'new' })
      await trimmed.lock()

      expect(await valuesOf(trimmed, { key: 'a' })).to.deep.equal(['new'])
      expect(await failureOf(valuesOf(trimmed, { key: 'a', from: 0 }))).to.be.instanceOf(TrimmedError)
      expect((await trimmed.table().get('a'))?.text()).to.equal('new')
    })

    it('finds records from before the setting, also in segments that only other nodes have', async () => {
      const late = await create({ keyIndex: false, content: 'records', replication: 1 })
      await late.append({ key: 'a', value: 'one' })
      await roll(late)
      const { height } = await late.append({ key: 'a', value: 'two' })
      const refusal = `catenary stream alter ${late.name} --key-index`
      expect(() => late.table()).to.throw(InvalidArgumentError, refusal)
      expect((await failureOf(valuesOf(late, { key: 'a' }))).message).to.contain(refusal)
      expect((await failureOf(late.append({ key: 'a' }, { ifAbsent: true }))).message).to.contain(refusal)

      await late.alter({ keyIndex: true, replication: 3 })
      const { height: last } = await late.append({ key: 'b', value: 'x' }, { ack: 'all' })
      for (const { peerId } of cluster.file.nodes) {
        expect((await findAt(peerId, late, 'a', last + 1)).records.map(record => record.height)).to.deep.equal([
          0,
          height
        ])
      }
      expect(await valuesOf(late, { key: 'a' })).to.deep.equal(['one', 'two'])
    })
  })

  describe('a table', () => {
    it('gets, puts and deletes, with a proof on request', async () => {
      const stream = await create()
      const table = stream.table()
      expect(await table.get('apple')).to.equal(undefined)
      await table.put('apple', json(3))
      const { token } = await table.put('apple', json(4), { headers: { by: 'ada' } })
      await table.put('', '')

      const apple = await table.get('apple', { proof: true })
      expect(apple!.toJSON()).to.deep.include({ token, json: 4, headers: [['by', 'ada']] })
      expect((await verifyProof(apple!.proof, verifySignature)).records.map(block => block.token)).to.deep.equal([
        token
      ])
      expect((await table.get(''))?.text()).to.equal('')
      await table.delete('apple')
      expect(await table.get('apple')).to.equal(undefined)
    })

    for (const where of ['the open segment', 'a sealed segment']) {
      it(`compares and sets a key whose latest record is in ${where}`, async () => {
        const stream = await create()
        const table = stream.table()
        const then = async <T>(written: Promise<T>): Promise<T> => {
          const result = await written
          await table.put(TWINS[1], 'its twin')
          if (where === 'a sealed segment') {
            await roll(stream)
          }
          return result
        }
        const conflictOf = async (write: Promise<unknown>): Promise<number | undefined> => {
          const err = await failureOf(write)
          expect(err).to.be.instanceOf(KeyConflictError)
          return (err as KeyConflictError).height
        }
        const [key] = TWINS

        expect(await conflictOf(table.put(key, 'x', { ifHeight: 0 }))).to.equal(undefined)
        const first = await then(table.put(key, '1', { ifAbsent: true }))
        expect(await conflictOf(table.put(key, 'x', { ifAbsent: true }))).to.equal(first.height)
        const second = await then(stream.append({ key, value: '2' }, { ifHeight: first.height }))
        expect(await conflictOf(table.delete(key, { ifHeight: first.height }))).to.equal(second.height)
        await then(table.delete(key, { ifHeight: second.height }))
        expect(await conflictOf(table.put(key, 'x', { ifHeight: second.height }))).to.equal(undefined)
        await table.put(key, '3', { ifAbsent: true })
        expect(await valuesOf(stream, { key })).to.deep.equal(['1', '2', '', '3'])
      })
    }

    it('lets exactly one of several concurrent writers create a key, and loses no update while segments roll', async () => {
      const { name } = await create()
      const writers = Array.from({ length: 4 }, () => connectWith({}).other)
      const tables = await Promise.all(writers.map(async other => (await other.openStream(name)).table()))
      const created = await Promise.allSettled(tables.map(async table => table.put('n', json(0), { ifAbsent: true })))
      await Promise.all(tables.map(async table => {
        for (let times = 0; times < 15; times++) {
          await table.update('n', old => json(old!.json<number>()! + 1).padEnd(4000))
        }
      }))

      expect(created.filter(({ status }) => status === 'fulfilled')).to.have.length(1)
      expect((await tables[0]!.get('n'))!.json()).to.equal(60)
      expect((await (await client.openStream(name)).info()).segments).to.have.length.above(3)
    })

    it('acknowledges a conditional write whose first answer was lost, instead of reporting a conflict with itself', async () => {
      const { name } = await create()
      let sent = 0
      const { other } = connectWith({
        appendSession: async (peer, signal) => {
          const session = await client.context.connector.appendSession(peer, signal)
          const append = session.append.bind(session)
          session.append = async (...given) => {
            const ack = await append(...given)
            if (++sent === 1) {
              throw new ClosedError('the answer was lost')
            }
            return ack
          }
          return session
        }
      })

      expect(await (await other.openStream(name)).table().put('a', '1', { ifAbsent: true })).to.include({ height: 0 })
      expect(sent).to.equal(2)
    })

    it('rejects invalid calls, and writes nothing', async () => {
      const stream = await create()
      const table = stream.table()
      const calls: Record<string, () => Promise<unknown>> = {
        'put: the value is undefined': async () => table.put('a', undefined as never),
        'put: the value is null': async () => table.put('a', null as never),
        "ifHeight and ifAbsent can't be combined": async () => table.put('a', '1', { ifAbsent: true, ifHeight: 1 }),
        'ifHeight must not be undefined': async () => table.put('a', '1', { ifHeight: undefined }),
        'get: key is 7': async () => table.get(7 as never),
        'put: key is': async () => table.put(undefined as never, '1'),
        'change returned undefined': async () => table.update('a', () => undefined as never),
        'ifHeight and ifAbsent need a key': async () => stream.append({ value: '1' }, { ifAbsent: true }),
        'keyIndex needs content records': async () => create({ content: 'bytes' })
      }
      for (const [words, call] of Object.entries(calls)) {
        expect(await failureOf(call()), words).to.be.instanceOf(InvalidArgumentError).with.property('message').contain(
          words
        )
      }
      expect(await failureOf((await create({ content: 'bytes', keyIndex: false })).alter({ keyIndex: true })))
        .to.be.instanceOf(InvalidDescriptorError)
      expect((await stream.tail()).end).to.equal(0)
    })

    it('watches: the content, ready, later changes, and a reset when records are trimmed', async () => {
      const stream = await create()
      const table = stream.table()
      await table.put('a', '1')
      await stream.append({ value: 'without a key' })
      await table.delete('b')
      const watching = table.watch()
      const take = async (count: number): Promise<string[]> => {
        const changes: TableChange[] = []
        while (changes.length < count) {
          changes.push((await watching.next()).value!)
        }
        return changes.map(change => 'key' in change ? `${change.type} ${String(change.key)}` : change.type)
      }

      expect(await take(3)).to.deep.equal(['put a', 'delete b', 'ready'])
      await roll(stream)
      const { height } = await table.put(Uint8Array.of(255), '2')
      expect(await take(1)).to.deep.equal(['put 255'])
      await stream.trim({ before: height })
      expect(await take(3)).to.deep.equal(['reset', 'put 255', 'ready'])
      await stream.lock()
      expect(await watching.next()).to.include({ done: true })
    })

    it('spans partitions, in a view too, and keeps their number fixed', async () => {
      const stream = await client.createStream('spread', { ...SMALL, partitions: 3 })
      const table = stream.table()
      const keys = ['a', 'b', 'c', 'd', 'e', 'f']
      await Promise.all(keys.map(async key => table.put(key, key.toUpperCase())))
      const view = await table.view()
      expect([...view].map(([key, block]) => `${String(key)}=${block.text()}`).sort())
        .to.deep.equal(keys.map(key => `${key}=${key.toUpperCase()}`))
      expect(new Set([...view.values()].map(({ partition }) => partition)).size).to.be.above(1)

      for (const key of keys) {
        const { height, token, partition } = view.get(key)!
        expect(await table.get(key)).to.include({ token, partition })
        expect(await stream.append({ key }, { ifHeight: height })).to.include({ partition })
        expect((await collect(stream.stream({ key }))).map(block => block.text())).to.deep.equal([
          key.toUpperCase(),
          ''
        ])
      }
      await eventually('the view is empty', () => view.size === 0)
      await view.close()
      expect(() => view.get('a')).to.throw(ClosedError)
      expect(() => stream.partitions[1]!.table()).to.throw(InvalidArgumentError, 'Name the whole stream, spread')
      expect((await failureOf(stream.alter({ partitions: 4 }))).message).to.contain('because it has a key index')

      const grown = await client.createStream('grown', { ...SMALL, keyIndex: false, content: 'records', partitions: 1 })
      await grown.alter({ partitions: 2 })
      expect((await failureOf(grown.alter({ keyIndex: true }))).message).to.contain('because partitions were added')
    })

    it('applies calls that are not awaited in their order, also after some have failed', async () => {
      const stream = await create({ partitions: 2 })
      const table = stream.table()
      const outcome = async (call: Promise<unknown>): Promise<unknown> =>
        await call.then(result => result instanceof StreamRecord ? result.text() : result, (err: Error) => err.name)
      const written = async (call: Promise<unknown>): Promise<unknown> => await outcome(call.then(() => 'written'))
      const value = fromText('1')
      const calls: Array<readonly [Promise<unknown>, unknown]> = [
        [outcome(table.get('a')), undefined],
        [written(table.put('a', value)), 'written'],
        [outcome(stream.table().get('a')), '1'],
        [written(table.put('a', 'x', { ifAbsent: true })), KeyConflictError.name],
        [written(table.update('a', async old => `${old!.text()}2`)), 'written'],
        [written(table.put('b', 'x'.repeat(SEGMENT_BYTES))), TooLargeError.name],
        [written(table.put('b', 'x', { signal: AbortSignal.abort() })), 'AbortError'],
        [written(table.put('c', '3', { ack: 'none' })), 'written'],
        [table.getMany(['c', 'b', 'a']).then(blocks => blocks.map(block => block?.text())), ['3', undefined, '12']],
        [table.keys(), ['a', 'c']],
        [written(table.delete('a')), 'written'],
        [outcome(table.get('a')), undefined],
        [written(table.put('a', '4', { ifAbsent: true })), 'written'],
        [written(table.put('d', '5')), 'written']
      ]
      value.fill(0)
      expect(await Promise.all(calls.map(async ([call]) => await call))).to.deep.equal(
        calls.map(([, result]) => result)
      )

      const keys = Array.from({ length: 100 }, (_, index) => `key ${index}`)
      await Promise.all(keys.map(async (key, index) => await table.put(key, '', { ifAbsent: index % 10 === 0 })))
      for (const [index, partition] of stream.partitions.entries()) {
        const all = (await collect(partition.stream())).map(block => Buffer.from(block.parts().key!).toString())
        expect(all.filter(key => keys.includes(key)))
          .to.deep.equal(keys.filter(key => partitionOfKey(fromText(key), 2) === index))
      }
    })

    it('has a limited number of searches in flight', async () => {
      const { name } = await create()
      let [inFlight, most] = [0, 0]
      const { other } = connectWith({
        find: async (peer, request, signal) => {
          inFlight += Number(request.fresh) // each search asks the master once
          most = Math.max(most, inFlight)
          return await client.context.connector.dialer(FIND).find(peer, request, signal).finally(() => {
            inFlight -= Number(request.fresh)
          })
        }
      })
      const stream = await other.openStream(name)
      await Promise.all(Array.from({ length: 200 }, async (_, index) => await stream.table().get(`${index}`)))

      expect(most).to.be.within(2, 64)
    })

    it('writes what is queued when the client is closed', async () => {
      const stream = await create()
      const { other } = connectWith({})
      const table = (await other.openStream(stream.name)).table()
      const read = failureOf(table.get('a'))
      const writes = Promise.all([table.put('a', '1'), table.put('b', '2', { ifAbsent: true }), table.put('a', '3')])
      await other.close({ timeoutMs: patienceMs() })

      expect(await valuesOf(stream, {})).to.deep.equal(['1', '2', '3'])
      expect(await writes).to.have.length(3)
      expect(await read).to.be.instanceOf(ClosedError)
    })

    it('lists, views and watches the keys with a prefix', async () => {
      const table = (await create({ partitions: 3 })).table()
      await Promise.all(['user/é', 'user/b', 'use', 'user/a', 'user/z', 'item/a'].map(async key => table.put(key, '')))
      await table.delete('user/b')
      const view = await table.view({ prefix: 'user/' })

      expect(await table.keys({ prefix: 'user/' })).to.deep.equal(['user/a', 'user/z', 'user/é'])
      expect([...view.keys()]).to.have.members(['user/a', 'user/z', 'user/é'])
      expect((await untilReady(table, { prefix: fromText('it') })).changes).to.deep.equal(['put item/a'])
      await view.close()
    })

    for (const partitions of [1, 3]) {
      it(`resumes a watch of ${partitions} partitions, and resets it only after a trim that it hasn't seen`, async () => {
        const stream = await create({ partitions })
        const table = stream.table()
        await Promise.all(['a', 'b', 'c'].map(async key => table.put(key, '1')))
        const begun = table.watch()
        const { key: seen } = (await begun.next()).value as { key: string }
        await begun.return()
        const rest = await untilReady(table, { from: begun.position })
        expect([`put ${seen}`, ...rest.changes]).to.have.members(['put a', 'put b', 'put c'])

        await table.delete('a')
        const later = await untilReady(table, { from: rest.position })
        expect(later.changes).to.deep.equal(['delete a'])
        expect((await untilReady(table, { from: 'end' })).changes).to.deep.equal([])

        await stream.trim({ before: 'end' })
        expect((await untilReady(table, { from: later.position })).changes).to.deep.equal(['reset'])
        await Promise.all(['a', 'b', 'c'].map(async key => table.put(key, '2')))
        const { changes, position } = await untilReady(table, { from: later.position })
        expect(changes.slice(changes.lastIndexOf('reset'))).to.have.members(['reset', 'put a', 'put b', 'put c'])
        await roll(stream)
        await table.put('b', '3')
        expect((await untilReady(table, { from: position })).changes).to.deep.equal(['put b'])
        expect(await failureOf(table.watch({ from: '0:999' }).next())).to.be.instanceOf(InvalidArgumentError)
      })
    }

    it('erases a key, and deletes it only if the erasure is accepted', async () => {
      const stream = await create({ partitions: 2 })
      const table = stream.table()
      await Promise.all([table.put('ada', '1'), table.put('alan', '2'), table.put('ada', '3')])
      await stream.alter({ erasable: false })
      await table.put('alan', '4')
      expect(await failureOf(stream.eraseKey('alan'))).to.be.instanceOf(NotErasableError)
      expect((await stream.eraseKey('grace')).map(({ records: blocks }) => blocks)).to.deep.equal([0])
      expect((await failureOf(stream.eraseKey('ada'))).message).to.contain('would keep the key permanently')
      expect(await table.keys()).to.have.members(['ada', 'alan'])

      await stream.alter({ erasable: true })
      expect((await stream.eraseKey('ada', { delayMs: 0 })).map(({ records: blocks }) => blocks)).to.deep.equal([2, 1])
      expect(await table.keys()).to.deep.equal(['alan'])
      await eventually(
        'only the tombstone is left',
        async () => (await valuesOf(stream, { key: 'ada' })).join('|') === ''
      )
    })

    it('erases what the calls before have written to a key, and not what later ones write', async () => {
      const stream = await create({ partitions: 2 })
      const table = stream.table()
      const [, erasures] = await Promise.all([
        table.put('ada', 'old'),
        stream.eraseKey('ada', { delayMs: 0 }),
        table.put('ada', 'new')
      ])

      expect(erasures.map(({ records: blocks }) => blocks)).to.deep.equal([1, 1])
      expect((await table.get('ada'))?.text()).to.equal('new')
    })

    it('erases a key in each partition of a stream that has grown', async () => {
      const stream = await create({ keyIndex: false, content: 'records' })
      const key = ['a', 'b', 'c', 'd'].find(key => partitionOfKey(fromText(key), 2) === 1)!
      await stream.append({ key, value: '1' })
      await stream.alter({ partitions: 2 })
      await stream.append({ key, value: '2' })

      expect((await stream.eraseKey(key)).map(({ partition, records: blocks }) => [partition, blocks])).to.deep.equal([
        [0, 1],
        [1, 1]
      ])
      expect(await valuesOf(stream, {})).to.deep.equal(['1', '2'])
    })

    it('is opened with ifExists only if it has the given settings, whatever others an operator has changed', async () => {
      const stream = await client.createStream('reopened', { content: 'records' })
      await stream.alter({ partitions: 2, retention: { segments: 3 } })
      const reopen = async (settings: StreamSettings): Promise<Stream> =>
        await connectWith({}).other.createStream('reopened', settings, { ifExists: 'open' })

      expect((await reopen({ content: 'records' })).partitions).to.have.length(2)
      expect(
        (await reopen({ content: 'records', partitions: 2, retention: { segments: 3 }, admins: [client.peerId] })).id
      )
        .to.equal(stream.id)
      expect(await failureOf(reopen({ compact: true, partitions: 4 }))).to.be.instanceOf(SettingsMismatchError)
        .with.deep.property('differences', ['partitions is 2, not 4', 'compact is false, not true'])
    })

    it("refuses to erase a key's latest value alone, and ignores an erased earlier one", async () => {
      const stream = await create()
      const table = stream.table()
      const first = await table.put('a', 'first')
      const second = await table.put('a', 'second')
      expect(await failureOf(stream.erase([second], { delayMs: 0 }))).to.include({ name: 'InvalidArgumentError' })
      await stream.erase([first], { delayMs: 0 })
      await Promise.all(
        cluster.file.nodes.map(async ({ peerId }) =>
          await eventually('it is due', async () => (await findAt(peerId, stream, 'a', 2)).records.length === 1)
        )
      )

      expect((await table.get('a'))?.token).to.equal(second.token)
      await table.put('a', 'third', { ifHeight: second.height })
    })

    it('needs the permission to read, also for a conditional write, and counts against its quota', async () => {
      const { name } = await create()
      await using alice = await cluster.connect(undefined, { deadlineMs: patienceMs(2_000) })
      await client.access.grant({ subject: alice.peerId, rights: ['append'], streams: name })
      const stream = await eventually('she finds it', async () => await alice.openStream(name).catch(() => undefined))
      const table = stream.table()
      await table.put('a', 'x'.repeat(7000))
      expect(await failureOf(table.get('a'))).to.be.instanceOf(NotAllowedError)
      expect(await failureOf(table.put('a', '1', { ifAbsent: true }))).to.be.instanceOf(NotAllowedError)

      await client.access.grant({
        subject: alice.peerId,
        rights: ['read'],
        streams: name,
        quota: { bytesPerSecond: 100 }
      })
      const request = {
        stream: stream.id,
        selector: [[keyTerm(fromText('a'))]],
        from: 0,
        limit: 1,
        newestFirst: true,
        fresh: false
      }
      const ask = async (isForwarded: boolean): Promise<unknown> =>
        await alice.context.connector.dialer(FIND).find(
          cluster.file.nodes[0]!,
          { ...request, isForwarded },
          systemClock.timeout(60_000)
        )
      await eventually(
        'her quota is used up',
        async () => await refusalOf(async () => ask(false)) instanceof QuotaError
      )
      expect((await failureOf(ask(true))).message).to.contain("can't forward a search")
    })
  })

  describe('a node that lies about a key', () => {
    let stream: Stream
    let master: string
    let old: FindAnswer
    let other: FindAnswer
    let token: string

    before(async () => {
      stream = await create()
      master = (await stream.info()).master!.peerId
      await stream.append({ key: 'a', value: 'old' })
      old = await findAt(master, stream, 'a', 1)
      await stream.append({ key: 'b', value: 'other' })
      other = await findAt(master, stream, 'b', 2)
      ;({ token } = await stream.append({ key: 'a', value: 'new' }))
      await Promise.all(cluster.file.nodes.map(async ({ peerId }) => await findAt(peerId, stream, 'a', 3)))
    })

    /** what a liar makes of its answer, and whether that proves it wrong */
    const LIES: Record<string, [(answer: FindAnswer) => FindAnswer, boolean]> = {
      'that it is absent': [answer => ({ ...answer, records: [], hasMore: false }), true],
      'with an older record': [answer => ({ ...answer, records: old.records }), true],
      'with the record of another key': [answer => ({ ...answer, records: other.records }), false],
      'with a changed value': [
        answer => ({
          ...answer,
          records: answer.records.map(({ height, survivor }) => ({ height, survivor: survivor.with(-1, 33) }))
        }),
        true
      ],
      'with an earlier end': [answer => ({ ...answer, records: old.records, end: 1 }), false],
      'with an end far ahead': [answer => ({ ...answer, records: [], hasMore: false, end: 1e9 }), false]
    }
    for (const [words, [lie, isProven]] of Object.entries(LIES)) {
      it(`${words} never changes the result`, async () => {
        for (const { peerId: liar } of cluster.file.nodes) {
          let isAsked = false
          const { other: reader, blamed } = connectWith(
            {
              find: async (peer, request, signal) => {
                const answer = await client.context.connector.dialer(FIND).find(peer, request, signal)
                isAsked ||= peer.peerId === liar
                return peer.peerId === liar ? lie(answer) : answer
              }
            },
            { deadlineMs: liar === master && !isProven ? 500 : patienceMs() }
          )
          const result = await (await reader.openStream(stream.id)).table().get('a').then(
            block => block?.token,
            (err: unknown) => liar === master && !isProven ? token : err // a master can always refuse its service
          )

          expect(result).to.equal(token)
          expect(blamed.filter(peerId => peerId !== liar)).to.deep.equal([])
          if (isProven && liar === master) {
            expect({ isAsked, blamed }).to.deep.equal({ isAsked: true, blamed: [liar] })
          }
        }
      })
    }

    it("isn't believed alone, unless the caller asks for that", async () => {
      const { other: reader } = connectWith(
        {
          find: async (peer, request, signal) => {
            if (peer.peerId !== master) {
              throw new BusyError('away')
            }
            return await client.context.connector.dialer(FIND).find(peer, request, signal)
          }
        },
        { deadlineMs: patienceMs(1_000) }
      )
      const table = (await reader.openStream(stream.id)).table()

      expect(await failureOf(table.get('a'))).to.be.instanceOf(UnconfirmedError)
      expect((await table.get('a', { fresh: false }))?.token).to.equal(token)
    })
  })

  describe('the command line', () => {
    const catenary = async (line: string): Promise<string> => {
      const { code, stdout } = await runCommand(cluster, line.split(' '), {
        connect: async () => connectWith({}).other
      })
      return code === 0 ? stdout : `exit ${code}`
    }

    it('puts, gets, lists, deletes, watches, and reads and erases by key', async () => {
      await catenary('stream create prices --key-index --partitions 2 --segment-size 64KiB')
      expect(await catenary('table put prices pear 2 --if-absent')).to.equal('0\n')
      expect(await catenary('table put prices pear 5 --if-absent')).to.equal('exit 1')
      expect(await catenary('table put prices pear 5 --if-absent --if-height 0')).to.equal('exit 2')
      expect(await catenary('table put prices pear 3 --if-height 0')).to.equal('1\n')
      await catenary('table put prices apple 1')
      expect(await catenary('table get prices pear --proof pear.json')).to.equal('3\n')
      expect(await catenary('verify-proof pear.json --any-stream')).not.to.contain('exit')
      expect(await catenary('table list prices')).to.equal('apple\t1\npear\t3\n')
      expect(await catenary('table list prices --prefix pe')).to.equal('pear\t3\n')
      expect(await catenary('table list prices/1')).to.equal('exit 1')
      expect(await catenary('read prices --record-key pear --format %h:%v')).to.equal('0:2\n1:3\n')

      const [stdout, stop] = [new Sink(), new AbortController()]
      const watching = runCommand(cluster, ['table', 'watch', 'prices'], { stdout, interrupt: stop.signal })
      await eventually('it is ready', () => stdout.text.endsWith('ready\n'))
      await catenary('table delete prices apple')
      expect(await catenary('table get prices apple')).to.equal('exit 1')
      await eventually('it has the delete', () => stdout.text.endsWith('delete\tapple\n'))
      await catenary('stream erase prices --record-key pear --now')
      await eventually('it has the tombstone', () => stdout.text.endsWith('ready\ndelete\tapple\ndelete\tpear\n'))
      stop.abort()
      const { code, stderr } = await watching
      expect(code).to.equal(0)

      await catenary('table put prices plum 4')
      const [resumed, stopAgain] = [new Sink(), new AbortController()]
      const from = /--from (\S+)/.exec(stderr)![1]!
      const resuming = runCommand(cluster, ['table', 'watch', 'prices', '--from', from], {
        stdout: resumed,
        interrupt: stopAgain.signal
      })
      await eventually('it has caught up', () => resumed.text === 'put\tplum\t4\nready\n')
      stopAgain.abort()
      await resuming
      await catenary('stream erase prices --record-key plum --now --no-tombstone')

      await catenary('stream erase prices --record-key apple --now --no-tombstone')
      await eventually(
        'only the tombstone is left',
        async () => await catenary('read prices --format %k=%v') === 'pear=\n'
      )
    })
  })
})
