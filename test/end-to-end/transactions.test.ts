/** Transactions of native and Kafka clients on one cluster, with failovers, locks and the commands. */
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import {
  DeadlineError,
  InvalidArgumentError,
  KeyConflictError,
  LeaseLostError,
  MalformedRecordError,
  MasterReplacedError,
  NotAllowedError,
  QuotaError,
  StreamLockedError,
  TooLargeError
} from '../../src/base/errors.js'
import { BLOCK_BYTES_MAX, isCoordinatorProducer, toHex } from '../../src/chain/index.js'
import { partitionOfKey } from '../../src/chain/records/partitioner.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { TransactionalClient } from '../features/kafka/transactional-client.js'
import { callMaster } from '../../src/features/transactions/client/transactions.js'
import { streamNameOfGroup } from '../../src/features/kafka/group-streams.js'
import { coordinatorOf, TRANSACTION_STREAMS } from '../../src/features/transactions/rules/coordinator-streams.js'
import { virtualBrokers } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { erasedInCluster, leftInCluster } from '../cluster/erasure-reports.js'
import type { Decisions } from '../../src/features/transactions/protocol/transaction.pb.js'
import type { Client, Delivery, Stream, StreamSettings, Transaction } from '../../src/api/surface.js'

describe('transactions', () => {
  let cluster: VirtualCluster
  let client: Client
  const producers: TransactionalClient[] = []

  const create = async (name: string, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(name, { content: 'records', segmentBytes: 64 * 1024, ...settings })
  const valuesOf = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream({ fresh: true }))).map(block => block.text())
  const masterOf = async (stream: Stream): Promise<number> =>
    cluster.indexOf(await eventually('it has a master', async () => (await stream.info()).master?.peerId))
  /** Returns a producer that has its epoch. */
  const producer = async (id: string, timeoutMs?: number): Promise<TransactionalClient> => {
    const made = new TransactionalClient(virtualBrokers(cluster), id)
    producers.push(made)
    expect(await made.init({ timeoutMs })).to.equal(KAFKA.none)
    return made
  }
  const restart = async (index: number): Promise<void> => {
    await cluster.stopNode(index)
    await cluster.startNode(index)
  }
  const waitsFor = async (name: string): Promise<void> => {
    await eventually(
      `a transaction waits for ${name}`,
      async () => (await client.transactions.list()).some(({ waitsFor }) => waitsFor === name)
    )
  }

  before(async () => {
    cluster = await VirtualCluster.start(3, { kafka: gatewayWithSockets })
    client = await cluster.operator()
  })
  afterEach(() => {
    producers.splice(0).forEach(one => {
      one.close()
    })
  })
  after(async () => {
    await cluster.stop()
  })

  describe('of a native client', () => {
    it('write to all streams in the order of the calls, also across segments, and report their ends', async () => {
      const [accounts, ledger] = [await create('accounts'), await create('ledger', { content: 'bytes' })]
      const values = Array.from({ length: 40 }, (_, n) => `${n}`.padEnd(4_000, '.'))
      const { ends } = await client.transaction(tx => {
        values.forEach((value, n) => {
          tx.append(accounts, { key: 'ada', value })
          tx.append(ledger, `${n}`)
        })
      })

      expect(await valuesOf(accounts)).to.deep.equal(values)
      expect(await valuesOf(ledger)).to.deep.equal(values.map((_, n) => `${n}`))
      expect([...ends]).to.deep.equal([[accounts.id, (await accounts.tail()).height! + 1], [ledger.id, 40]])
      expect((await collect(ledger.frames())).flatMap(({ frames }) => frames))
        .to.satisfy((frames: Array<{ producer: Uint8Array }>) =>
          frames.every(({ producer }) => isCoordinatorProducer(toHex(producer)))
        )
    })

    it('write nothing if their function throws, or one of their records is refused', async () => {
      const [first, small, locked] = [await create('first'), await create('small'), await create('locked')]
      const large = await create('large', { content: 'bytes', segmentBytes: 8 * 1024 * 1024 })
      const compacted = await create('keyed', { compact: true })
      await client.transaction(tx => tx.append(large, new Uint8Array(BLOCK_BYTES_MAX)))
      await locked.lock()
      const errorOf = async (add: (tx: Transaction) => void): Promise<Error> =>
        await failureOf(client.transaction(tx => {
          tx.append(first, { value: 'x' })
          add(tx)
        }))
      let ended: Transaction | undefined

      expect(
        await errorOf(tx => {
          ended = tx
          throw new RangeError('no')
        })
      ).to.be.instanceOf(RangeError)
      expect(() => ended!.append(first, { value: 'x' })).to.throw(InvalidArgumentError, 'has ended')
      const internal = await client.openStream(
        (await client.listStreams()).find(({ name }) => name.includes('/transactions-'))!.stream
      )
      for (
        const [kind, add] of [
          [MalformedRecordError, tx => tx.append(compacted, { value: 'no key' })],
          [StreamLockedError, tx => tx.append(locked, { value: 'x' })],
          [TooLargeError, tx => tx.append(small, { value: 'x'.repeat(9_000) })],
          [TooLargeError, tx => tx.append(large, new Uint8Array(BLOCK_BYTES_MAX + 1))],
          [TooLargeError, tx => Array.from({ length: 5 }, () => tx.append(large, new Uint8Array(1_000_000)))],
          [InvalidArgumentError, tx => tx.append(first, { value: 'x' }, { expectTail: 'empty' } as never)],
          [InvalidArgumentError, tx => tx.append(first, { item: 'no record' } as never)],
          [InvalidArgumentError, tx => Array.from({ length: 65_537 }, () => tx.append(large, ''))],
          [InvalidArgumentError, tx => tx.append(internal, 'x')]
        ] satisfies Array<[unknown, (tx: Transaction) => unknown]>
      ) {
        expect(await errorOf(add), String(add)).to.be.instanceOf(kind)
      }
      expect(await valuesOf(first)).to.deep.equal([])
      expect((await large.poll()).map(({ data }) => data.length)).to.deep.equal([BLOCK_BYTES_MAX])
      for (const change of [internal.lock(), internal.remove(), internal.trim({ before: 'end' })].map(failureOf)) {
        expect((await change).message).to.contain('unfinished transactions')
      }
    })

    it('route records by the partitions that a stream has when they commit', async () => {
      const partitioned = await create('growing')
      await (await (await cluster.operator()).openStream('growing')).alter({ partitions: 4 })
      const keys = ['a', 'b', 'c', 'd', 'e', 'f']

      await client.transaction(tx => keys.forEach(key => tx.append(partitioned, { key, value: key })))
      await Promise.all(keys.map(async key => await partitioned.append({ key, value: key })))

      const all = await Promise.all(partitioned.partitions.map(valuesOf))
      expect(all.flat().sort().join('')).to.equal('aabbccddeeff')
      expect(all.map(values => values.length / new Set(values).size || 2)).to.deep.equal([2, 2, 2, 2])
    })

    it('keep the order of each key while partitions are added', async () => {
      const [stream, admin] = [await create('ordered', { partitions: 2 }), await cluster.operator()]
      const keys = Array.from({ length: 20 }, (_, n) => `key ${n}`)
      const growing = (async () => {
        for (const partitions of [3, 4, 5, 6]) {
          await (await admin.openStream('ordered')).alter({ partitions })
        }
      })()
      let [commits, isGrowing] = [0, true]
      void Promise.allSettled([growing]).then(() => (isGrowing = false))
      for (; isGrowing; commits++) {
        await client.transaction(tx => keys.forEach(key => tx.append(stream, { key, value: `${commits}` })))
      }
      await growing

      const blocks = await collect(stream.stream({ fresh: true }))
      for (const key of keys) {
        const values = blocks.filter(block => Buffer.from(block.parts().key!).toString() === key)
        expect(values.map(block => Number(block.text()))).to.deep.equal([...Array(commits).keys()])
      }
    })

    it('acknowledge each batch of a stream with partitions, and are named by an erasure of their source', async () => {
      const [source, target] = [await create('batched', { partitions: 4 }), await create('results')]
      await Promise.all(Array.from({ length: 200 }, async (_, n) => await source.append({ key: `k${n}`, value: 'v' })))
      await source.lock()
      await source.group('idle', { from: 'end' }).create()
      const errors: unknown[] = []
      await source.group('worker', { from: 'start' }).consumeBatch(
        async batch =>
          await client.transaction(tx => batch.forEach(delivery => {
            tx.append(target, { value: 'made' })
            tx.ack(delivery)
          })),
        { size: 30, onError: err => errors.push(err) }
      )
      expect([errors, (await valuesOf(target)).length]).to.deep.equal([[], 200])

      await source.eraseKey('k1', { delayMs: 0, reference: 'T-1' })
      const report = await erasedInCluster(source)
      expect([leftInCluster(report), report.groups]).to.deep.equal([
        ["results: a group's transactions have written results to it. Find them, and run catenary stream erase results with the same reference (if it has none: erasure-NUMBER). Without a key or a header, add --searched"],
        ['idle', 'worker']
      ])
      await target.erase([0], { delayMs: 0, reference: 'T-1' })
      await target.eraseKey('k1', { delayMs: 0, reference: 'T-1' })
      expect(leftInCluster(await erasedInCluster(source))).to.deep.equal([])
      expect(await valuesOf(source)).to.have.length(199)
    })

    it('write all records or none under conditions on the keys of one table', async () => {
      const [bank, wide] = [
        await create('bank', { compact: true }),
        await create('wide', { keyIndex: true, partitions: 2 })
      ]
      const { height } = await bank.table().put('ada', '100')
      await bank.compact()
      const transfer = async (by: Client, key: string): Promise<unknown> => {
        const table = await by.openStream('bank')
        return await by.transaction(tx => {
          tx.append(table, { key, value: '100' }, { ifAbsent: true })
          tx.append(table, { key: 'ada', value: '0' }, { ifHeight: height })
        }).then(({ ends }) => ends.get(bank.id), (err: unknown) => err)
      }
      const results = await Promise.all([transfer(client, 'alan'), transfer(await cluster.operator(), 'grace')])
      const { height: last } = (await bank.table().get('ada'))!

      expect(results).to.include(last + 1)
      expect(results.find(result => result instanceof KeyConflictError)).to.include({
        index: 1,
        expected: height,
        height: last
      })
      expect(await transfer(client, 'edsger')).to.be.instanceOf(KeyConflictError)
      const keys = (count: number): string[] => Array.from({ length: count }, (_, n) => `new ${n}`)
      for (
        const [kind, add] of [
          [InvalidArgumentError, tx => tx.append(wide, { key: 'a', value: '1' })],
          [InvalidArgumentError, tx => tx.append(bank, { value: '1' }, { ifAbsent: true, ifHeight: 0 })],
          [InvalidArgumentError, tx => keys(64).forEach(key => tx.append(bank, { key }, { ifAbsent: true }))],
          [TooLargeError, tx => keys(3).forEach(key => tx.append(bank, { key, value: 'x'.repeat(3_000) }))]
        ] satisfies Array<[unknown, (tx: Transaction) => unknown]>
      ) {
        const failure = await failureOf(client.transaction(tx => {
          tx.append(bank, { key: 'refused', value: '1' }, { ifAbsent: true })
          add(tx)
        }))
        expect(failure, String(add)).to.be.instanceOf(kind)
      }
      expect(await valuesOf(bank)).to.deep.equal(['100', '100', '0'])
      await client.transaction(tx => keys(64).forEach(key => tx.append(bank, { key, value: '1' }, { ifAbsent: true })))
      expect(await bank.table().keys()).to.have.length(66)
    })

    it('commit at most once for a block of a group, and not for a delivery from before a reset', async () => {
      const [orders, invoices] = [await create('orders'), await create('invoices')]
      await orders.append({ value: 'first' })
      await orders.append({ value: 'second' })
      const group = orders.group('billing', { from: 'start' })
      const bill = async (delivery: Delivery, value: string): Promise<unknown> =>
        await client.transaction(tx => {
          tx.append(invoices, { value })
          tx.ack(delivery)
        }).then(() => value, (err: unknown) => err)
      const stop = new AbortController()
      const results: unknown[] = []

      await group.consume(async delivery => {
        if (delivery.record.height === 0) {
          results.push(...await Promise.all(['a', 'b', 'c'].map(async value => await bill(delivery, value))))
          return
        }
        results.push(
          await failureOf(client.transaction(async tx => {
            tx.append(invoices, { value: 'late' })
            tx.ack(delivery)
            stop.abort()
            await group.reset(1)
          }))
        )
      }, { signal: stop.signal, concurrency: 1, onError: () => {} })

      expect(results.filter(result => result instanceof LeaseLostError)).to.have.length(3)
      expect(await valuesOf(invoices)).to.deep.equal(results.filter(result => typeof result === 'string'))
    })

    it('start again if their coordinator may have forgotten them, unless an attempt may have been committed', async () => {
      const stream = await create('forgotten')
      for (const isAnswerLost of [false, true]) {
        const other = await cluster.operator()
        const calls = await callMaster(other.context, stream.id, async calls => calls)
        const commit = calls.commitTransaction.bind(calls)
        let attempts = 0
        calls.commitTransaction = async (peer, request, signal) => {
          if (++attempts === 1 && isAnswerLost) {
            throw new MasterReplacedError(request.coordinator)
          }
          // a recovery of its stream gives a coordinator another writer
          const since = { number: 1, writer: 'ab'.repeat(16) }
          return await commit(peer, attempts === 1 || isAnswerLost ? { ...request, since } : request, signal)
        }
        const committing = other.transaction(tx => tx.append(stream, { value: `${isAnswerLost}` }))
        expect(await committing.then(() => 'committed', (err: Error) => err.name))
          .to.equal(isAnswerLost ? DeadlineError.name : 'committed')
      }

      expect(await valuesOf(stream)).to.deep.equal(['false'])
    })

    it('write each record once while every node is restarted', async () => {
      const streams = [await create('left'), await create('right')]
      const written: string[] = []
      let isOver = false
      const writing = Promise.all(Array.from({ length: 4 }, async (_, writer) => {
        for (let n = 0; !isOver; n++) {
          await client.transaction(tx => streams.forEach(stream => tx.append(stream, { value: `${writer} ${n}` })))
          written.push(`${writer} ${n}`)
        }
      }))
      for (const index of [0, 1, 2, undefined]) {
        const before = written.length
        await Promise.race([writing, eventually('more are committed', () => written.length > before + 8)])
        if (index != null) {
          await restart(index)
        }
      }
      isOver = true
      await writing

      const [left, right] = await Promise.all(streams.map(valuesOf))
      expect(left!.toSorted()).to.deep.equal(written.sort())
      expect(right).to.deep.equal(left)
    })
  })

  describe('and other writers of a table with partitions', () => {
    const record = { key: 'ada', value: 'here' }
    const elsewhere = { partition: 1 - partitionOfKey(Buffer.from(record.key), 2) }

    it('reach every partition, and are refused for a key outside its own', async () => {
      const stream = await create('placed', { keyIndex: true, partitions: 2 })
      for (const write of [
        stream.append(record, elsewhere),
        client.transaction(tx => tx.append(stream, record, elsewhere))
      ].map(failureOf)) {
        expect(await write).to.be.instanceOf(MalformedRecordError).with.property('message').that.contains(
          'murmur2_random'
        )
      }
      await client.transaction(tx => [...'abcdefgh'].forEach(key => tx.append(stream, { key, value: key })))
      expect((await valuesOf(stream)).sort().join('')).to.equal('abcdefgh')
    })

    it('get only views without placedKeys, until an alter has found no misplaced key', async () => {
      const stream = await create('unplaced', { compact: true, placedKeys: false, partitions: 2 })
      await stream.append(record)
      await stream.alter({ compact: { minLagMs: 3_600_000 } })
      expect((await failureOf(stream.table().get('ada'))).message).to.contain('stream alter unplaced --key-index')
      expect(await stream.table().keys()).to.deep.equal(['ada'])
      await stream.compact()

      expect((await runCommand(cluster, ['stream', 'alter', 'unplaced', '--key-index'])).code).to.equal(0)
      expect((await runCommand(cluster, ['table', 'get', 'unplaced', 'ada'])).stdout).to.equal('here\n')
      expect(await failureOf(stream.append(record, elsewhere))).to.be.instanceOf(MalformedRecordError)
    })

    it('keep a stream with a misplaced key from becoming a table, and a pipeline then places it', async () => {
      const stream = await create('misplaced', { partitions: 2 })
      await stream.append(record, elsewhere)

      expect((await failureOf(stream.alter({ compact: true }))).message).to.contain('catenary pipe misplaced NEW')
      expect((await stream.info()).partitions.map(({ settings }) => settings.keyIndex)).to.deep.equal([
        undefined,
        undefined
      ])
      const copy = await create('replaced', { keyIndex: true, partitions: 2 })
      await stream.lock()
      await stream.pipe(copy, { name: 'copy' })
      expect((await copy.table().get('ada'))?.text()).to.equal('here')
    })

    it('keep all settings as they were if a misplaced key arrives after the first check of an alter', async () => {
      const stream = await create('overtaken', { partitions: 2 })
      const settingsOf = async () => (await stream.info()).partitions.map(({ settings }) => settings)
      const before = await settingsOf()
      const misplaced = stream.parts.at(elsewhere.partition)
      misplaced.alter = async (...parameters) => {
        Reflect.deleteProperty(misplaced, 'alter')
        await stream.append(record, elsewhere)
        return await misplaced.alter(...parameters)
      }

      const { message } = await failureOf(stream.alter({ compact: true, durability: 'interval' }))
      expect(message).to.contain("overtaken can't be read by key")
      expect(await settingsOf()).to.deep.equal(before)
    })

    it('leave no copy in survivors after an erasure, whose report names copies without a source', async () => {
      const source = await create('people', { compact: true })
      const [table, history] = [await create('by-city', { compact: true, partitions: 2 }), await create('history')]
      const stop = new AbortController()
      await source.append({ key: 'ada', value: 'London' })
      await source.append({ key: 'ada', value: 'Paris' })
      const piping = Promise.all([
        source.pipe(table, {
          name: 'cities',
          map: block => ({ key: 'capital', value: block.text() }),
          signal: stop.signal
        }),
        source.pipe(history, { name: 'copy', signal: stop.signal })
      ])
      await eventually(
        'both are copied',
        async () => (await valuesOf(table)).length + (await valuesOf(history)).length === 4
      )
      stop.abort()
      await piping
      await Promise.all([source.compact(), table.compact()])

      await source.eraseKey('ada', { delayMs: 0 })
      expect(leftInCluster(await erasedInCluster(source)).join()).to.contain('catenary stream erase history')
      expect(await table.table().get('capital')).to.equal(undefined)
      expect(await valuesOf(history)).to.deep.equal(['London'])
    })
  })

  describe('of a Kafka producer', () => {
    it('wait for the pause of a backup, which learns of their partitions and groups', async () => {
      const stream = await create('paused')
      const one = await producer('paused')
      await one.add('paused')
      await one.produce('paused', ['1'])
      await one.addGroup('paused')
      const { id: coordinator } = await client.openPartition(TRANSACTION_STREAMS[coordinatorOf('paused')]!)
      const pause = async (ms: number, since?: number): Promise<Decisions> =>
        await callMaster(
          stream.parts.first.context,
          coordinator,
          async (calls, peer, signal) => await calls.pauseCommits(peer, { coordinator, ms, since }, signal)
        )
      const { load, count } = await pause(30_000)
      const once = await one.onceAt(await one.coordinator())
      producers.push(once)
      expect(await once.end('commit')).to.equal(KAFKA.coordinatorLoadInProgress)
      expect(await pause(0, count)).to.deep.equal({ load, count, touched: [] })

      expect(await one.end('commit')).to.equal(KAFKA.none)
      expect(await pause(0, count))
        .to.deep.equal({ load, count: count + 1, touched: [stream.id, streamNameOfGroup('paused')] })
    })

    it('reach their partitions only with the commit, at the offsets that Produce has estimated', async () => {
      const [a, b] = [await create('a'), await create('b')]
      await a.append({ value: 'plain' })
      const one = await producer('writer')
      const completeBefore = await one.list(['CompleteCommit'])
      await one.add('a', 'b')
      expect([await one.produce('a', ['aborted']), await one.end('abort')]).to.deep.equal([1, KAFKA.none])

      await one.add('a', 'b')
      expect([await one.produce('a', ['1', '2']), await one.produce('a', ['3']), await one.produce('b', ['4'])])
        .to.deep.equal([1, 3, 0])
      expect(await valuesOf(a)).to.deep.equal(['plain'])
      expect(await one.describe()).to.deep.include({
        transactionState: 'Ongoing',
        topics: [{ topic: 'a', partitions: [0] }, { topic: 'b', partitions: [0] }]
      })
      expect(await one.producersOf('a')).to.deep.equal([{ ...one.producer, start: 1 }])
      expect(await one.list(['Ongoing'])).to.deep.equal(['writer'])

      expect([await one.end('commit'), await one.end('commit'), await one.end('abort')])
        .to.deep.equal([KAFKA.none, KAFKA.none, KAFKA.invalidTxnState])
      expect([await valuesOf(a), await valuesOf(b)]).to.deep.equal([['plain', '1', '2', '3'], ['4']])
      expect([await one.list(['Ongoing']), await one.list(['CompleteCommit'])])
        .to.deep.equal([[], [...completeBefore, 'writer']])
    })

    it('get the code of each kind of bad input', async () => {
      const stream = await create('checked', { segmentBytes: 8 * 1024 * 1024 })
      const one = await producer('checker')
      const initAs = async (id: string, timeoutMs?: number): Promise<number> => {
        const other = new TransactionalClient(virtualBrokers(cluster), id)
        producers.push(other)
        return await other.init({ timeoutMs })
      }

      expect([await initAs(''), await initAs('x'.repeat(256)), await initAs('a/groups/b')])
        .to.deep.equal([KAFKA.invalidRequest, KAFKA.invalidRequest, KAFKA.none])
      expect([await initAs('slow', 0), await initAs('slow', 86_400_001), await initAs('slow', 86_400_000)])
        .to.deep.equal([KAFKA.invalidTransactionTimeout, KAFKA.invalidTransactionTimeout, KAFKA.none])
      expect([
        await one.produce('checked', ['x']),
        await one.commitOffset('team', 'checked', 1),
        await one.end('commit')
      ])
        .to.deep.equal([-KAFKA.invalidTxnState, KAFKA.invalidTxnState, KAFKA.invalidTxnState])
      expect(await one.add('checked', 'missing')).to.deep.equal([
        KAFKA.operationNotAttempted,
        KAFKA.unknownTopicOrPartition
      ])

      await one.add('checked')
      expect(await one.produce('checked', ['a', 'b'])).to.equal(0)
      for (
        const [values, options, result] of [
          [['a', 'b'], { sequence: 0 }, 0],
          [['b'], { sequence: 1 }, 1],
          [['a', 'other'], { sequence: 0 }, -KAFKA.outOfOrderSequence],
          [['gap'], { sequence: 3 }, -KAFKA.outOfOrderSequence],
          [['x'], { transactionalId: null }, -KAFKA.invalidRequest],
          [['x'], { acks: 1 }, -KAFKA.invalidRequest],
          [['x'], { producer: { ...one.producer, id: 7 } }, -KAFKA.invalidProducerIdMapping],
          [['x'.repeat(BLOCK_BYTES_MAX)], {}, -KAFKA.messageTooLarge]
        ] as const
      ) {
        expect(await one.produce('checked', values, options), JSON.stringify(options)).to.equal(result)
      }
      await one.end('commit')
      expect(await valuesOf(stream)).to.deep.equal(['a', 'b'])
    })

    it('are aborted by a successor, a timeout, an operator and a lock, which all fence their producer', async () => {
      const stream = await create('fenced')
      const ends: Record<string, (id: string) => Promise<unknown>> = {
        successor: async id => await producer(id),
        timeout: async () =>
          await eventually('it is aborted', async () => (await client.transactions.list()).length === 0),
        operator: async id => {
          expect((await runCommand(cluster, ['transaction', 'list'])).stdout).to.match(/\noperator +\w+ +open /)
          expect((await runCommand(cluster, ['transaction', 'abort', id])).code).to.equal(0)
          expect((await runCommand(cluster, ['transaction', 'abort', id])).stderr).to.contain('has no open transaction')
        },
        lock: async () => await stream.lock()
      }
      for (const [id, end] of Object.entries(ends)) {
        const one = await producer(id, id === 'timeout' ? 1 : undefined)
        await one.add('fenced')
        await one.produce('fenced', [id])
        await end(id)
        expect(await one.end('commit'), id).to.equal(KAFKA.producerFenced)
        expect(await one.init({ continues: true }), id).to.equal(id === 'successor' ? KAFKA.producerFenced : KAFKA.none)
      }

      expect(await producers.at(-1)!.add('fenced')).to.deep.equal([KAFKA.policyViolation])
      expect(await valuesOf(stream)).to.deep.equal([])
    })

    it('are not ended or given offsets by a request that was delayed on an older connection', async () => {
      const stream = await create('delayed')
      const one = await producer('repeater')
      await one.addGroup('late')
      await one.commitOffset('late', 'delayed', 1)
      const late = one.abandonConnections()
      producers.push(late)
      await one.commitOffset('late', 'delayed', 1)
      await one.end('commit')

      await one.add('delayed')
      await one.addGroup('late')
      await one.produce('delayed', ['never committed'])
      expect([await late.end('commit'), await late.commitOffset('late', 'delayed', 1)])
        .to.deep.equal([KAFKA.coordinatorLoadInProgress, KAFKA.coordinatorLoadInProgress])
      await one.end('abort')
      expect(await valuesOf(stream)).to.deep.equal([])
    })

    it('make offsets stable only when they end, and delay a rebalance until then', async () => {
      await create('input')
      const output = await create('output')
      const one = await producer('mover')
      const send = async (offset: number): Promise<void> => {
        await one.add('output')
        await one.produce('output', [`${offset}`])
        await one.addGroup('movers')
        expect(await one.commitOffset('movers', 'input', offset)).to.equal(KAFKA.none)
      }
      await send(5)
      expect([await one.fetchOffset('movers', 'input', true), await one.fetchOffset('movers', 'input', false)])
        .to.deep.equal([-KAFKA.unstableOffsetCommit, -1])
      await one.end('commit')
      await send(6)
      await one.end('abort')
      expect(await one.fetchOffset('movers', 'input', true)).to.equal(5)

      await send(7)
      const member = await producer('member')
      const restored = member.join('movers').then(async () => await valuesOf(output))
      await eventually('the group is stable', async () => await one.stateOf('movers') === 'Stable')
      await one.end('commit')
      expect(await restored).to.deep.equal(['5', '7'])

      await one.addGroup('movers')
      expect(await one.commitOffset('movers', 'input', 8, { generationId: 9, memberId: 'gone' }))
        .to.equal(KAFKA.unknownMemberId)
      await one.end('abort')
    })

    it('survive their coordinator, and hold a lock back until a target has their records', async () => {
      const [lonely, other] = [await create('lonely', { replication: 1 }), await create('other')]
      const one = await producer('patient')
      await one.add('lonely', 'other')
      await one.produce('lonely', ['1'])
      await one.produce('other', ['2'])
      await restart(await one.coordinator())

      const away = await masterOf(lonely)
      await cluster.stopNode(away)
      const committing = one.end('commit')
      await waitsFor('lonely')
      await eventually('the other target is written', async () => (await valuesOf(other)).length > 0)
      expect((await failureOf(client.transactions.abort('patient'))).message).to.contain('it is committed')
      await cluster.startNode(away)
      await lonely.lock()

      expect([await valuesOf(lonely), await valuesOf(other)]).to.deep.equal([['1'], ['2']])
      expect(await committing).to.equal(KAFKA.none)
    })

    it('write what they staged before a stream became compacted, and need keys from then on', async () => {
      const stream = await create('turned')
      const one = await producer('turner')
      const withoutKey = async (value: string): Promise<unknown> =>
        await client.transaction(tx => {
          tx.append(stream, { value })
        })
      await one.add('turned')
      await one.produce('turned', ['staged'])
      await withoutKey('before')
      await stream.alter({ compact: true })

      expect(await failureOf(withoutKey('after'))).to.be.instanceOf(MalformedRecordError)
      expect(await one.end('commit')).to.equal(KAFKA.none)
      expect(await valuesOf(stream)).to.deep.equal(['before', 'staged'])
    })

    it('drop the records for a stream that was removed, and write the others', async () => {
      const [removed, kept] = [await create('removed'), await create('kept')]
      const one = await producer('dropper')
      await one.add('removed', 'kept')
      await one.produce('removed', ['1'])
      await one.produce('kept', ['2'])
      await removed.remove()

      expect(await one.end('commit')).to.equal(KAFKA.none)
      expect([await valuesOf(kept), await client.transactions.list()]).to.deep.equal([['2'], []])
    })
  })

  describe('of a client with few permissions', () => {
    it('need the permission of each stream, and their staged records can only be read by operators', async () => {
      const user = await cluster.connect()
      const [open, closed] = [await create('open'), await create('closed')]
      await client.access.revoke({ subject: '*', streams: '*' })
      await client.access.grant({ subject: user.peerId, rights: ['read'], streams: '*' })
      await client.access.grant({ subject: user.peerId, rights: ['append'], streams: 'open' })
      const write = async (...names: string[]): Promise<unknown> => {
        const streams = await Promise.all(names.map(async name => await user.openStream(name)))
        return await user.transaction(tx => streams.forEach(stream => tx.append(stream, { value: names.join() })))
      }

      expect(await failureOf(write('open', 'closed'))).to.be.instanceOf(NotAllowedError)
      await write('open')
      expect([await valuesOf(open), await valuesOf(closed)]).to.deep.equal([['open'], []])
      const staging = (await client.listStreams()).find(({ name }) => name.includes('/transactions-'))!.stream
      expect(await failureOf((await user.openStream(staging)).poll())).to.be.instanceOf(NotAllowedError)
    })

    it('count against its quota when they are staged, and write nothing beyond it', async () => {
      const user = await cluster.connect(undefined, { deadlineMs: 2_000 })
      const metered = await create('metered')
      const quota = { bytesPerSecond: 1 }
      await client.access.grant({ subject: user.peerId, rights: ['append'], streams: 'metered', quota })
      const mine = await user.openStream('metered')
      const write = async (value: string): Promise<unknown> =>
        await user.transaction(tx => tx.append(mine, { value: value.padEnd(3_000) }))

      await write('first')
      expect(await failureOf(write('second'))).to.be.instanceOf(QuotaError).that.includes({ subject: user.peerId })
      expect((await valuesOf(metered)).map(value => value.trim())).to.deep.equal(['first'])
    })
  })
})

describe('transactions on real nodes', () => {
  let cluster: LocalCluster
  let ports: number[]

  before(async () => {
    ports = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts: ports })
  })
  after(async () => {
    await cluster.stop()
  })

  it('work with KafkaJS', async () => {
    const client = await cluster.operator()
    const stream = await client.createStream('kafkajs', { content: 'records', segmentBytes: 64 * 1024 })
    const kafka = new kafkajs.Kafka({ brokers: [`127.0.0.1:${ports[0]}`], logLevel: kafkajs.logLevel.NOTHING })
    const one = kafka.producer({ transactionalId: 'kafkajs', idempotent: true, maxInFlightRequests: 1 })
    await one.connect()
    try {
      for (const outcome of ['abort', 'commit'] as const) {
        const transaction = await one.transaction()
        await transaction.send({ topic: 'kafkajs', messages: [{ value: outcome }] })
        await transaction[outcome]()
      }
    } finally {
      await one.disconnect()
    }

    expect((await collect(stream.stream({ fresh: true }))).map(block => block.text())).to.deep.equal(['commit'])
  })
})
