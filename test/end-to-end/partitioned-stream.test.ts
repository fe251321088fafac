import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import {
  RecordNotFoundError,
  InvalidArgumentError,
  PartitionsChangedError,
  StreamLockedError,
  StreamUnavailableError,
  TailMismatchError
} from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { partitionOfKey } from '../../src/api/surface.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { byKey, collect, records } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Delivery, Position, Read, Stream, StreamRecord, StreamSettings } from '../../src/api/surface.js'

describe('a stream with partitions', () => {
  let cluster: VirtualCluster
  let client: Client
  let admin: Client
  let made = 0

  before(async () => {
    cluster = await VirtualCluster.start(3)
    ;[client, admin] = await Promise.all([cluster.operator(), cluster.operator()])
  })
  after(async () => {
    await cluster.stop()
  })

  const create = async (partitions: number, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(`orders-${made++}`, {
      content: 'records',
      segmentBytes: 1 << 20,
      partitions,
      ...settings
    })
  const write = async (stream: Stream, from: number, to: number): Promise<void> => {
    await using writer = stream.writer()
    await writer.sink(records(from, to))
  }
  /** Adds partitions through another client, so that `client` has to find that out. */
  const grow = async ({ name }: Stream, partitions: number): Promise<void> => {
    await (await admin.openStream(name)).alter({ partitions })
  }
  const asksForPartition = async (call: () => unknown): Promise<void> => {
    const err = await failureOf((async () => await call())())
    expect(err).to.be.instanceOf(InvalidArgumentError)
    expect(err.message).to.contain('belongs to one partition')
  }

  describe('when it is opened', () => {
    it('is never mistaken for its first partition', async () => {
      const orders = await create(3)
      const { name, partitions } = orders

      expect(await client.openStream(name)).to.equal(orders)
      expect(await client.openStream(orders.id)).to.equal(orders)
      expect(await client.openStream(`${name}/0`)).to.equal(partitions[0])
      expect(await client.openStream(`${name}/2`)).to.equal(partitions[2])
      expect(await client.openStream(partitions[1]!.id)).to.equal(partitions[1])
      expect(partitions[0]).not.to.equal(orders)
      expect(await partitions[1]!.append({ value: 'x' }, { partition: 1 })).to.include({ partition: 1, height: 0 })
      expect((await failureOf(partitions[1]!.append({ value: 'x' }, { partition: 0 }))).message).to.contain(
        'only partition 1'
      )
    })

    it('may be an ordinary stream', async () => {
      const plain = await client.createStream('plain', { content: 'bytes' })
      await plain.append('one')
      const whole = await client.openStream('plain')

      expect(await whole.append('two')).to.include({ partition: 0, height: 1 })
      expect((await collect(whole.stream())).map(block => block.text())).to.deep.equal(['one', 'two'])
    })

    it('is removed and restored as a whole', async () => {
      const orders = await create(2)
      await write(orders, 0, 40)
      for (const partition of orders.partitions) {
        expect((await failureOf(partition.remove())).message).to.contain(orders.name)
      }
      await orders.remove()
      const restored = await client.undeleteStream(orders.name)

      expect(restored.partitions.map(({ id }) => id)).to.deep.equal(orders.partitions.map(({ id }) => id))
      expect(await eventually('all are back', async () => await collect(orders.stream()).catch(() => undefined)))
        .to.have.length(40)
    })
  })

  describe('when it is written and read', () => {
    it('routes each record by its key, and returns each key in order', async () => {
      const orders = await create(4)
      await write(orders, 0, 500)
      const blocks = await collect(orders.stream())

      expect(byKey(blocks)).to.deep.equal(byKey(records(0, 500)))
      expect(blocks.map(({ partition }) => partition)).to.deep.equal(
        blocks.map(block => partitionOfKey(block.parts().key!, 4))
      )
    })

    it('moves records without a key to the next partition after every 1,024', async () => {
      const orders = await create(3, { content: 'bytes' })
      await using writer = orders.writer()
      await writer.sink(Array.from({ length: 2 * 1024 + 5 }, String))

      expect(await Promise.all(orders.partitions.map(async partition => await partition.heightOf('end')))).to.have
        .members([1024, 1024, 5])
    })

    it('appends to a chosen partition, and finds a block by its token', async () => {
      const orders = await create(3)
      const appended = await orders.append({ key: 'a', value: 'one' }, { partition: 2, proof: true })
      const { token } = appended

      expect(await orders.fetch(token)).to.include({ partition: 2, height: 0 })
      for (const proof of [await orders.prove(token), await orders.prove(appended)]) {
        await verifyProof(proof, verifySignature, { stream: orders.partitions[2]!.id })
      }
      expect(await failureOf((await create(2)).fetch(token))).to.be.instanceOf(RecordNotFoundError)
      expect(await failureOf(orders.append({ value: 'two' }, { partition: 2, expectTail: 'empty' })))
        .to.be.instanceOf(TailMismatchError)
      expect(await orders.append({ value: 'two' }, { partition: 2, expectTail: token })).to.include({ height: 1 })
    })

    it('resumes a read at its position, also within a frame', async () => {
      const orders = await create(12)
      await write(orders, 0, 300)
      const first = orders.stream()
      const blocks = await collect(first, 70)
      const second = orders.stream({ from: first.position, limit: 100 })
      blocks.push(...await collect(second))
      expect(blocks).to.have.length(170)
      const position = await orders.positionOf('end')
      await write(orders, 300, 400)
      blocks.push(...await collect(orders.stream({ from: second.position, until: position })))

      expect(byKey(blocks)).to.deep.equal(byKey(records(0, 300)))
    })

    it('follows all partitions from the end, until all are locked', async () => {
      const orders = await create(12)
      await write(orders, 0, 50)
      const read = orders.stream({ from: 'end', follow: true })
      const reading = collect(read)
      await eventually('the read has begun', () => read.position)
      await write(orders, 50, 100)
      await orders.lock()

      expect(byKey(await reading)).to.deep.equal(byKey(records(50, 100)))
    })

    it('writes nothing twice when a writer is resumed', async () => {
      const orders = await create(3)
      const first = orders.writer({ name: 'shipper' })
      await first.sink(records(0, 60))
      expect(first.ackedSequence).to.equal(60)
      await first.close()
      for (const [from, to] of [[25, 90], [90, 120]] as const) {
        await using next = orders.writer({ name: 'shipper', lastSequence: from })
        await next.sink(records(from, to))
      }

      expect(byKey(await collect(orders.stream()))).to.deep.equal(byKey(records(0, 120)))
    })

    it('shares one limit of bytes in flight among the partitions', async () => {
      await using writer = (await create(4)).writer({ inFlightBytes: 4000 })
      const accepted = [0, 1, 2, 3].map(partition => writer.write({ value: new Uint8Array(1000) }, { partition }))

      expect(accepted).to.deep.equal([true, true, true, false])
      await writer.drained()
      await writer.flush()
      expect(writer.pendingBytes).to.equal(0)
    })

    it('ends a writer when one partition fails, and names it', async () => {
      const orders = await create(3)
      await orders.partitions[1]!.lock()
      const writer = orders.writer()
      ;[0, 1, 2].forEach(partition => writer.write({ value: 'x' }, { partition }))
      const err = await failureOf(writer.close())

      expect(err).to.be.instanceOf(StreamLockedError)
      expect(err.message).to.match(/^Partition 1: /)
      expect(writer.ackedSequence).to.equal(1)
      expect(() => writer.write({ value: 'x' }, { partition: 0 })).to.throw(StreamLockedError)
    })

    it('asks for a partition where a height or a token is given', async () => {
      const orders = await create(2)
      const { token } = await orders.append({ value: 'x' })
      const calls: Array<() => unknown> = [
        () => orders.stream({ from: 3 }),
        () => orders.stream({ from: token }),
        () => orders.stream({ after: token }),
        async () => orders.append({ value: 'x' }, { expectTail: token }),
        async () => orders.trim({ before: 1 }),
        async () => orders.erase([0]),
        async () => orders.prove({ height: 0 }),
        () => orders.group('billing', { from: 0 }),
        async () => orders.group('billing').retry([0])
      ]
      for (const call of calls) {
        await asksForPartition(call)
      }
    })

    it('rejects counts and partitions that are out of range', async () => {
      const orders = await create(2)
      const calls: Array<() => Promise<unknown>> = [
        async () => create(0),
        async () => create(1025),
        async () => client.createStream('x'.repeat(254), { content: 'bytes', partitions: 2 }),
        async () => orders.alter({ partitions: 1 }),
        async () => orders.append({ value: 'x' }, { partition: 2 }),
        async () => collect(orders.stream({ from: '2:0' }))
      ]
      for (const call of calls) {
        expect(await failureOf(call()), String(call)).to.be.instanceOf(InvalidArgumentError)
      }
      expect(await orders.alter({ partitions: 2 })).to.include({ partitions: 2 })
    })
  })

  describe('when it is changed', () => {
    it('changes the settings of every partition, and names those that failed', async () => {
      const orders = await create(4)
      await orders.alter({ replication: 2, readers: ['*'] })

      expect(orders.partitions.map(({ settings }) => settings.replication)).to.deep.equal([2, 2, 2, 2])
      expect(orders.settings.readers).to.deep.equal(['*'])

      await Promise.all([1, 3].map(async partition => orders.partitions[partition]!.lock()))
      const err = await failureOf(orders.alter({ replication: 3 }))
      expect(err).to.be.instanceOf(StreamLockedError)
      expect(err.message).to.match(/^Partition 1: .* also failed for the partitions 3$/)
      expect(orders.partitions[2]!.settings.replication).to.equal(2)
    })

    it('requests one erasure in each partition that has any of the blocks', async () => {
      const orders = await create(3)
      const blocks = await Promise.all(
        [2, 0, 2, 1].map(async partition => orders.append({ value: 'x' }, { partition }))
      )
      const erasures = await orders.erase([blocks[0]!, blocks[1]!.token, blocks[2]!.token])

      expect(erasures.map(({ partition, records: blocks }) => [partition, blocks])).to.deep.equal([[0, 1], [2, 2]])
    })
  })

  describe('when partitions are added', () => {
    it('reroutes what a writer had routed by the former count, and keeps each key in order', async () => {
      const orders = await create(3)
      const following = collect(orders.stream({ follow: true }), 900)
      await using writer = orders.writer()
      await writer.sink(records(0, 300))
      await grow(orders, 5)
      const appended = await Promise.all(records(300, 600).map(async record => writer.append(record)))
      await grow(orders, 6)
      await grow(orders, 8)
      await writer.sink(records(600, 900))

      expect(appended.map(({ partition }) => partition))
        .to.deep.equal(records(300, 600).map(({ key }) => partitionOfKey(Buffer.from(key as string), 5)))
      expect(byKey(await following)).to.deep.equal(byKey(records(0, 900)))
      expect(byKey(await collect(orders.stream()))).to.deep.equal(byKey(records(0, 900)))
    })

    it('resumes a writer that had written under several counts', async () => {
      const plain = await client.createStream(`orders-${made++}`, { content: 'records' })
      await using first = plain.writer({ name: 'shipper' })
      await first.sink(records(0, 40))
      const orders = await client.openStream(plain.name)
      for (const [partitions, to] of [[3, 80], [5, 120]] as const) {
        await grow(orders, partitions)
        await using next = orders.writer({ name: 'shipper', lastSequence: 10 })
        // one by one, so that it learns of the new count before it has sent the other repeats
        for (const record of records(10, to)) {
          await next.append(record)
        }
      }

      expect(byKey(await collect(orders.stream()))).to.deep.equal(byKey(records(0, 120)))
    })

    it('fails a call with a height or a token that is the first to notice them', async () => {
      const plain = await client.createStream(`orders-${made++}`, { content: 'bytes' })
      const { token } = await plain.append('one')
      await grow(plain, 2)

      expect(await failureOf(plain.append('two', { expectTail: token }))).to.be.instanceOf(PartitionsChangedError).and
        .include({ partitions: 2 })
    })

    it('passes a fence that was trimmed', async () => {
      const orders = await create(2)
      await write(orders, 0, 100)
      await grow(orders, 3)
      await orders.trim({ before: 'end' })
      await write(orders, 100, 200)

      expect(byKey(await collect(orders.stream()))).to.deep.equal(byKey(records(100, 200)))
    })

    it('reads a partition again that was at its end before the fence', async () => {
      const orders = await create(2)
      await orders.append({ key: 'a', value: '0' }, { partition: 0 })
      const read = orders.stream()
      const blocks = [(await read.next()).value!] // partition 1 is empty, and its read has ended or soon will
      await write(orders, 1, 100)
      await grow(orders, 3)
      await write(orders, 100, 200)
      blocks.push(...await collect(read))
      blocks.push(...await collect(orders.stream({ from: read.position })))

      expect(byKey(blocks.slice(1))).to.deep.equal(byKey(records(1, 200)))
    })
  })

  describe('with a group', () => {
    /** Consumes until the function returned is called. */
    const consume = (
      stream: Stream,
      handle: (delivery: Delivery) => unknown,
      concurrency = 4
    ): () => Promise<void> => {
      const stop = new AbortController()
      const running = stream.group('billing').consume(handle, { concurrency, signal: stop.signal })
      return async () => {
        stop.abort()
        await running
      }
    }

    it('shares the concurrency among the partitions, and ends when all are locked', async () => {
      const orders = await create(4)
      await write(orders, 0, 200)
      await orders.lock()
      const handled: StreamRecord[] = []
      let [running, most] = [0, 0]
      await orders.group('billing', { order: 'key', from: 'start' }).consume(async ({ record: block }) => {
        most = Math.max(most, ++running)
        await new Promise(resolve => setImmediate(resolve))
        handled.push(block)
        running--
      }, { concurrency: 2 })

      expect(byKey(handled)).to.deep.equal(byKey(records(0, 200)))
      expect(most).to.equal(2)
      expect(await orders.group('billing').info()).to.include({ lagRecords: 0, floor: await orders.positionOf('end') })
    })

    it('divides the partitions among its consumers, and takes over those of one that leaves', async () => {
      const orders = await create(5)
      const group = orders.group('billing', { order: 'key' })
      await group.create()
      const handled: StreamRecord[] = []
      const stops = [orders, await admin.openStream(orders.name)].map(
        stream => consume(stream, ({ record: block }) => handled.push(block))
      )
      await eventually('each serves its share', async () => {
        return (await group.info()).partitions.map(({ members }) => members).join() === '2,1,1,1,1'
      })
      await write(orders, 0, 100)
      await stops[0]!()
      await write(orders, 100, 200)
      await eventually('all is handled', () => handled.length >= 200)
      await stops[1]!()

      expect(byKey(handled)).to.deep.equal(byKey(records(0, 200)))
    })

    it('begins at the start of added partitions, and keeps each key in order', async () => {
      const orders = await create(2)
      await write(orders, 0, 20)
      await orders.group('billing', { order: 'key', from: 'end' }).create()
      await write(orders, 20, 200)
      await grow(orders, 5)
      await write(orders, 200, 400)
      const handled: StreamRecord[] = []
      const stop = consume(orders, ({ record: block }) => handled.push(block))
      await eventually('all is handled', () => handled.length >= 380)
      await stop()

      expect(byKey(handled)).to.deep.equal(byKey(records(20, 400)))
    })

    it('delivers batches of several partitions on request, and keeps dead letters by partition', async () => {
      const orders = await create(3)
      await Promise.all([0, 1, 2].map(async partition => orders.append({ value: `${partition}` }, { partition })))
      await orders.lock()
      const group = orders.group('billing', { from: 'start', maxDeliveries: 1 })
      const sizes: number[] = []
      await group.consumeBatch(batch => {
        sizes.push(batch.length)
        if (batch.some(({ record: block }) => block.partition === 1)) {
          throw new Error('poisoned')
        }
      }, { size: 3, waitMs: 30_000, mixPartitions: true, onError: () => {} })

      expect(sizes[0]).to.equal(3)
      expect((await group.deadLetters()).map(({ partition, height, reason }) => [partition, height, reason]))
        .to.deep.equal([[1, 0, 'poisoned']])
      await group.skip()
      expect(await group.info()).to.include({ deadLetters: 0 })
    })

    it('sends its dead letters neither to several partitions nor to one of its own', async () => {
      const [orders, other] = [await create(2), await create(2)]
      const refusal = async (deadLetters: string): Promise<string> =>
        (await failureOf(orders.group('billing', { deadLetters }).next())).message

      expect(await refusal(other.name)).to.contain(`deadLetters: ${other.name} has several partitions`)
      expect(await refusal(`${orders.name}/1`)).to.match(/^Partition [01]: .* is the stream that group billing reads/)
    })

    it('begins at a position, is moved to another one, and serves fetches', async () => {
      const orders = await create(2)
      await Promise.all([0, 0, 1, 1].map(async partition => orders.append({ value: 'x' }, { partition })))
      const group = orders.group('billing', { from: '0:2,1:1' })
      const first = (await group.next())!
      await first.ack()
      expect(first.record).to.include({ partition: 1, height: 1 })

      expect(await group.reset('0:1,1:2')).to.equal('0:1,1:2')
      expect((await group.next())!.record).to.include({ partition: 0, height: 1 })
      await group.close()
      await group.delete()
    })
  })

  describe('that begins with one', () => {
    it('goes on writing, following, consuming and piping when it gets more', async () => {
      const [orders, copy] = [await create(1), await create(1)]
      const [followed, consumed]: [StreamRecord[], StreamRecord[]] = [[], []]
      const writer = orders.writer()
      const running = Promise.all([
        (async () => {
          for await (const block of orders.stream({ follow: true })) {
            followed.push(block)
          }
        })(),
        orders.group('billing', { from: 'start', order: 'key' }).consume(({ record: block }) => {
          consumed.push(block)
        }),
        orders.pipe(copy, { name: 'copy' })
      ])
      await writer.sink(records(0, 50))
      await eventually(
        'all have begun',
        async () => followed.length + consumed.length + (await copy.poll()).length === 150
      )
      await grow(orders, 3)
      await writer.sink(records(50, 100))
      await orders.lock()
      await running

      for (const blocks of [followed, consumed, await collect(copy.stream())]) {
        expect(byKey(blocks)).to.deep.equal(byKey(records(0, 100)))
      }
    })

    it('resumes at a height or a token from that time, but not at a later one', async () => {
      const orders = await create(1)
      await write(orders, 0, 20)
      const { height, token } = (await collect(orders.stream())).at(9)!
      await grow(orders, 3)
      const grown = await admin.openStream(orders.name)
      await write(grown, 20, 60)

      for (const stream of [orders, grown]) {
        expect(byKey(await collect(stream.stream({ from: height + 1 })))).to.deep.equal(byKey(records(10, 60)))
        expect(byKey(await collect(stream.stream({ after: token })))).to.deep.equal(byKey(records(10, 60)))
      }
      for (const partition of grown.partitions) {
        await asksForPartition(async () => await collect(grown.stream({ after: (await partition.tail()).token })))
      }
    })
  })

  describe('with a position', () => {
    it('starts at the first kept heights after a trim', async () => {
      const orders = await create(2)
      await write(orders, 0, 40)
      const kept = await orders.trim({ before: 'end' })
      await write(orders, 40, 80)

      expect(await orders.positionOf('start')).to.equal(kept)
      expect(byKey(await collect(orders.stream({ from: kept })))).to.deep.equal(byKey(records(40, 80)))
    })

    it('resumes below the horizons of compacted partitions that have dropped tombstones', async () => {
      const prices = await create(2, { compact: { tombstoneMs: 0 } })
      const table = prices.table()
      await Promise.all(Array.from({ length: 20 }, async (_, key) => await table.put(`key ${key}`, String(key))))
      await Promise.all([14, 15, 16, 17, 18, 19].map(async key => await table.delete(`key ${key}`)))
      await eventually('the tombstones are dropped', async () => {
        await Promise.all([...Array(14).keys()].map(async key => await table.put(`key ${key}`, String(key))))
        return (await prices.compact()).records === 14
      })
      const values: number[] = []
      for (let from: Position = 'start'; values.length < 14;) {
        const read: Read<StreamRecord> = prices.stream({ from, limit: 5 })
        values.push(...(await collect(read)).map(block => Number(block.text())))
        from = read.position!
      }

      expect(values).to.have.members([...Array(14).keys()])
    })
  })

  describe('with a pipeline', () => {
    it('refuses to write to a partition that it reads, also through an outdated handle', async () => {
      const orders = await create(2)
      await grow(orders, 3)
      const added = await admin.openStream(`${orders.name}/2`)
      await (await admin.openStream(orders.name)).lock()

      for (const [source, target] of [[orders, added], [added, orders]] as const) {
        expect((await failureOf(source.pipe(target, { name: 'loop' }))).message)
          .to.equal(`pipe: the source and the target are the same stream, ${added.name}`)
      }
    })

    it('copies each partition into the same one', async () => {
      const [source, target] = [await create(3), await create(3)]
      await source.append(
        { key: 'a', value: 'misplaced' },
        { partition: (partitionOfKey(Buffer.from('a'), 3) + 1) % 3 }
      )
      await write(source, 0, 100)
      await source.lock()
      await source.pipe(target, { name: 'copy' })
      const placed = async (stream: Stream): Promise<string[]> =>
        (await collect(stream.stream())).map(block => `${block.partition}:${block.height} ${block.text()}`)

      expect(await placed(target)).to.have.members(await placed(source))
      expect(await target.pipelines()).to.deep.equal(['copy'])
      expect((await target.pipeline('copy').info()).partitions.map(({ partition }) => partition)).to.deep.equal([
        0,
        1,
        2
      ])
    })

    it('routes the results by key, once each and in order, while its source grows', async () => {
      const [source, target] = [await create(2), await create(2)]
      const map = async (block: StreamRecord): Promise<{ key: Uint8Array, value: string }> => {
        if (block.partition === 0) {
          await new Promise(resolve => setImmediate(resolve)) // the others would overtake it
        }
        return { key: block.parts().key!, value: block.text() }
      }
      await write(source, 0, 300)
      const piping = source.pipe(target, { name: 'mapped', map })
      await grow(source, 3)
      await write(source, 300, 400)
      await source.lock()
      await piping

      expect(byKey(await collect(target.stream()))).to.deep.equal(byKey(records(0, 400)))
      expect(await target.pipeline('mapped').verify({ map })).to.include({ records: 400, isMapChecked: true })
      expect(await failureOf(grow(target, 3))).to.be.instanceOf(InvalidArgumentError)
      await target.pipeline('mapped').delete()
      await grow(target, 3)
    })

    it('is found in all partitions by a handle from before the target grew', async () => {
      const [source, target] = [await create(1), await create(1)]
      await grow(target, 2)
      await write(source, 0, 20)
      await source.lock()
      const [reads, writes] = [await admin.openStream(source.name), await admin.openStream(target.name)]
      await reads.pipe(writes, { name: 'copy' })

      expect(await target.pipeline('copy').verify()).to.include({ records: 20, leftOut: 0 })
      expect((await failureOf(reads.pipe(writes, { name: 'copy@1' }))).message).to.contain('copy@1 is reserved')
    })

    it('continues a copy of 16 partitions when its source grows', async () => {
      const [source, target] = [await create(16, { replication: 1 }), await create(16, { replication: 1 })]
      await write(source, 0, 200)
      const piping = source.pipe(target, { name: 'wide' })
      await eventually('the first records are copied', async () => (await collect(target.stream())).length === 200)
      await grow(source, 17)
      await write(source, 200, 400)
      await source.lock()
      await piping

      expect(byKey(await collect(target.stream()))).to.deep.equal(byKey(records(0, 400)))
    })

    it('reports that a partition was added and trimmed while it was stopped, unlike a new pipeline', async () => {
      const [source, target] = [await create(1), await create(1)]
      const stopping = new AbortController()
      await write(source, 0, 10)
      const piping = source.pipe(target, { name: 'old', signal: stopping.signal })
      await eventually('the first records are copied', async () => (await collect(target.stream())).length === 10)
      stopping.abort()
      await piping
      await source.alter({ partitions: 2 })
      await source.append({ value: 'trimmed' }, { partition: 1 })
      await source.partitions[1]!.trim({ before: 'end' })
      await source.lock()

      expect(await failureOf(source.pipe(target, { name: 'old' }))).to.have.property('name', 'TrimmedError')
      await source.pipe(target, { name: 'new' })
      expect(await collect(target.stream())).to.have.length(20)
    })

    it('maps each block once, also if it gets a random key, and is stopped in between', async () => {
      const [source, target] = [await create(4), await create(4)]
      const mapped: string[] = []
      const stopping = new AbortController()
      const map = (block: StreamRecord): { key: string, value: string } => {
        mapped.push(block.text())
        return { key: systemClock.randomHex(16), value: block.text() }
      }
      await write(source, 0, 50)
      const piping = source.pipe(target, { name: 'fresh', map, signal: stopping.signal })
      await eventually('the first half is written', async () => (await collect(target.stream())).length >= 50)
      stopping.abort()
      await piping
      await write(source, 50, 100)
      await source.lock()
      await source.pipe(target, { name: 'fresh', map })
      const values = (await collect(source.stream())).map(block => block.text())

      expect(mapped).to.have.members(values)
      expect((await collect(target.stream())).map(block => block.text())).to.have.members(values)
    })

    it('erases the copies of a block in whichever partition they are', async () => {
      const [source, target] = [await create(1), await create(3)]
      await write(source, 0, 30)
      await source.lock()
      await source.pipe(target, { name: 'copy' })
      await source.erase([0, 1, 2, 3, 4, 5, 6, 7, 8, 9], { delayMs: 0 })
      await source.erasures.gone()
      await source.pipe(target, { name: 'copy' })
      await target.erasures.gone()

      expect((await source.derived()).pipelines.map(({ target }) => target)).to.have.members(
        target.partitions.map(({ id }) => id)
      )
      expect(byKey(await collect(target.stream()))).to.deep.equal(byKey(records(10, 30)))
    })
  })

  // last, because it stops a node. Mocha would run a test outside of a suite before all suites
  describe('without one of its nodes', () => {
    it('delays only an unavailable partition, until the deadline names it', async () => {
      // nodes that have just started may not be connected yet
      const { orders, nodes } = await eventually('each partition is on its own node', async () => {
        const orders = await create(3, { replication: 1 })
        const nodes = (await orders.info()).partitions.map(({ segments }) => segments[0]!.shards[0]!.peerId)
        return new Set(nodes).size === 3 && { orders, nodes }
      })
      await Promise.all([0, 1, 2].map(async partition => orders.append({ value: 'x' }, { partition })))
      await cluster.stopNode(cluster.indexOf(nodes[1]!))
      const impatient = await cluster.connect(undefined, { deadlineMs: 4000 })
      const partitions: number[] = []
      const err = await failureOf((async () => {
        for await (const { partition } of (await impatient.openStream(orders.name)).stream()) {
          partitions.push(partition)
        }
      })())

      expect(partitions).to.have.members([0, 2])
      expect(err).to.be.instanceOf(StreamUnavailableError)
      expect(err.message).to.match(/^Partition 1: /)
    })
  })
})
