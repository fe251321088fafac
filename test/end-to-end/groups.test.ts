import { once } from 'node:events'
import { expect } from 'chai'
import {
  GroupDiffersError,
  StreamRemovedError,
  InvalidArgumentError,
  LeaseLostError,
  TrimmedError
} from '../../src/base/errors.js'
import { encodeGroupBlock } from '../../src/features/groups/rules/codec.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Delivery, Group, Stream } from '../../src/api/surface.js'

const BLOCKS = 200
const text = ({ record: block }: Delivery): string => Buffer.from(block.parts().value ?? block.data).toString()

describe('a consumer group', () => {
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster.stop()
  })

  const filled = async (name: string, count: number): Promise<Stream> => {
    const stream = await client.createStream(name, { content: 'records' })
    const writer = stream.writer()
    for (let n = 0; n < count; n++) {
      writer.write({ key: `key ${n % 7}`, value: `${n}` })
    }
    await writer.close()

    return stream
  }

  /** Handles blocks until there were so many, counting those of all members. */
  const consumeUntil = async (
    groups: readonly Group[],
    count: number,
    handle: (delivery: Delivery, member: number) => unknown = () => {}
  ): Promise<string[]> => {
    const ending = new AbortController()
    const seen: string[] = []
    await Promise.all(groups.map(async (group, member) => {
      await group.consume(async delivery => {
        await handle(delivery, member)
        await delivery.ack()
        seen.push(text(delivery))
        if (seen.length >= count) {
          ending.abort()
        }
      }, { concurrency: 5, onError: () => {}, signal: ending.signal })
    }))

    return seen
  }

  it('delivers each block to one of its members, once', async () => {
    const stream = await filled('orders', BLOCKS)
    const other = await (await cluster.connect()).openStream('orders')
    const options = { from: 'start' } as const
    const seen = await consumeUntil([stream.group('billing', options), other.group('billing', options)], BLOCKS)
    expect(seen.map(Number).sort((a, b) => a - b)).to.deep.equal(Array.from({ length: BLOCKS }, (_, n) => n))

    const info = await stream.group('billing').info()
    expect(info).to.include({ floor: BLOCKS, next: BLOCKS, leased: 0, waiting: 0, order: 'any', paused: '' })
  })

  it('answers with what another coordinator has written meanwhile, though its own has nothing to write', async () => {
    const group = (await filled('idle', 0)).group('billing')
    await group.create()
    expect((await group.info()).paused).to.equal('')

    const own = await cluster.node(0).client().openStream('idle/groups/billing')
    await own.append(encodeGroupBlock({ commands: [{ type: 'paused', reason: 'by another' }], snapshotAt: 0 }))
    expect((await group.info()).paused).to.equal('by another')
  })

  it('keeps the order of each key, whichever member has it', async () => {
    const stream = await filled('keyed', BLOCKS)
    const options = { from: 'start', order: 'key' } as const
    const last = new Map<string, number>()
    await consumeUntil([stream.group('billing', options), stream.group('billing', options)], BLOCKS, delivery => {
      const key = Buffer.from(delivery.record.parts().key!).toString()
      expect(delivery.record.height).to.be.greaterThan(last.get(key) ?? -1)
      last.set(key, delivery.record.height)
    })
    expect(last.size).to.equal(7)
  })

  it('redelivers failed blocks, and those of a member that has left', async () => {
    const stream = await filled('failing', 3)
    const group = stream.group('billing', { from: 'start' })
    for await (const delivery of group.deliveries()) {
      expect(text(delivery)).to.equal('0')
      await delivery.nack({ delayMs: 10, reason: 'not now' })
      break
    }
    for await (const delivery of group.deliveries({ concurrency: 3 })) {
      // it leaves with the blocks that it has prefetched
      expect(delivery.deliveries).to.be.oneOf([1, 2])
      await delivery.release()
      break
    }
    const tries = new Map<string, number>()
    await consumeUntil([group], 3, delivery => {
      tries.set(text(delivery), delivery.deliveries)
    })
    expect(Object.fromEntries(tries)).to.deep.equal({ 0: 2, 1: 1, 2: 1 })
  })

  it('continues when the node that coordinates it is stopped', async () => {
    const stream = await filled('moving', BLOCKS)
    const group = stream.group('billing', { from: 'start' })
    const { master } = await (await client.openStream((await group.create()).stream)).info()
    const index = cluster.indexOf(master!.peerId)
    const done = new Set<string>()
    let stopping: Promise<void> | undefined
    const ending = new AbortController()
    await group.consume(async delivery => {
      await delivery.ack()
      done.add(text(delivery))
      stopping ??= cluster.stopNode(index)
      if (done.size === BLOCKS) {
        ending.abort()
      }
    }, { signal: ending.signal })
    await stopping
    await cluster.startNode(index)
    expect(done.size).to.equal(BLOCKS)
  })

  it("is paused and moved by its admins, which revokes the members' blocks", async () => {
    const stream = await filled('moved', 3)
    const group = stream.group('billing', { from: 'start' })
    const deliveries = group.deliveries()
    const { value: first } = await deliveries.next()
    await group.pause('a look at it')
    expect(await group.info()).to.include({ paused: 'a look at it', leased: 1 })
    await group.reset(0)
    expect(await (first as Delivery).ack().catch((err: unknown) => err)).to.be.instanceOf(LeaseLostError)
    expect((first as Delivery).signal.aborted).to.equal(true)
    await group.resume()
    const { value: next } = await deliveries.next()
    expect(text(next as Delivery)).to.equal('0')
    await (next as Delivery).ack()
    await deliveries.return()
    expect(await group.info()).to.include({ floor: 1, leased: 0 })
    await group.reset(3)
    expect(await group.info()).to.include({ floor: 3, leased: 0 })
  })

  it('continues after blocks that are trimmed before their delivery', async () => {
    const stream = await client.createStream('trimmed', { content: 'bytes', segmentBytes: 64 * 1024 })
    const group = stream.group('billing', { from: 'start' })
    await group.create()
    const writer = stream.writer()
    for (let n = 0; n < 40; n++) {
      writer.write(Buffer.alloc(4_000, n))
    }
    await writer.close()
    const kept = await stream.trim({ before: 30 })
    expect(kept).to.be.greaterThan(0)
    // each node lets go of its files in its own time
    await eventually(
      'the first block is gone',
      async () =>
        await stream.stream({ from: 0, limit: 1 }).next().then(
          () => false,
          (err: unknown) => err instanceof TrimmedError
        )
    )
    const { height: last } = await stream.tail()
    const heights = new Set<number>()
    for await (const { record: { height } } of group.deliveries({ concurrency: 50 })) {
      heights.add(height)
      if (height === last) {
        break
      }
    }
    for await (const { height } of stream.stream({ from: kept })) {
      expect(heights.has(height), `height ${height}`).to.equal(true)
    }
    // a block that doesn't exist can't be missed
    const { lost } = await group.info()
    await group.reset(0)
    expect(await group.info()).to.include({ lost, next: kept })
  })

  for (const [partitions, size] of [[1, 1], [1, 10], [4, 1]] as const) {
    it(`passes on all that a busy member hasn't begun, with ${partitions} partitions and batches of ${size}`, async () => {
      const stream = await client.createStream(`slowed-${partitions}-${size}`, { content: 'bytes', partitions })
      await Promise.all(Array.from({ length: 300 }, async (_, index) => await stream.append(String(index))))
      const ending = new AbortController()
      const { signal } = ending
      let begun = 0
      let others = 0
      const first = stream.group('workers', { from: 'start' }).consumeBatch(async ({ length }) => {
        begun += length
        if (begun > 200) {
          await once(signal, 'abort')
        }
      }, { size, signal })
      await eventually('it is busy', () => begun > 200)
      const second = stream.group('workers').consume(() => others++, { signal })
      await eventually('another member has the rest', () => begun + others === 300, 10_000)
      ending.abort()
      await Promise.all([first, second])
    })
  }

  it('reports the errors of handlers that fail repeatedly', async () => {
    const stream = await filled('thrown', 1)
    const ending = new AbortController()
    const errors: unknown[] = []
    await stream.group('workers', { from: 'start' }).consume(() => {
      throw new TypeError('a bug')
    }, {
      signal: ending.signal,
      onError: (err, deliveries) => {
        errors.push(err, deliveries.map(text))
        ending.abort()
      }
    })
    expect(errors[0]).to.be.instanceOf(TypeError)
    expect(errors[1]).to.deep.equal(['0'])
  })

  it('does not wait for a handler that never ends once the client is closed', async () => {
    const own = await cluster.connect()
    const stream = await own.openStream((await filled('stuck', 1)).name)
    const begun = Promise.withResolvers<void>()
    const consuming = stream.group('workers', { from: 'start' }).consume(() => {
      begun.resolve()
      return new Promise(() => {})
    }).then(() => 'ended', (err: unknown) => (err as Error).name)
    await begun.promise
    await own.close({ timeoutMs: 100 }).catch(() => {/* what was under way is given up */})
    expect(await consuming).to.equal('ClosedError')
  })

  it('begins at the end of a completely trimmed stream', async () => {
    const stream = await filled('emptied', 5)
    await stream.trim({ before: 'end' })
    const group = stream.group('late')
    const { next } = await group.create()
    expect(next).to.equal((await stream.tail()).end)
    await stream.append({ value: 'new' })
    expect(await consumeUntil([group], 1)).to.deep.equal(['new'])
  })

  it('keeps blocks that fail too often as dead letters, until an admin retries or skips them', async () => {
    const stream = await filled('poisoned', 5)
    const group = stream.group('billing', { from: 'start', maxDeliveries: 1 })
    await consumeUntil([group], 3, ({ record: { height } }) => {
      if (height === 1 || height === 3) {
        throw new Error(`not ${height}`)
      }
    })
    const deadLetters = await group.deadLetters()
    expect(deadLetters.map(({ height, reason, deliveries }) => [height, reason, deliveries])).to.deep.equal([
      [1, 'not 1', 1],
      [3, 'not 3', 1]
    ])
    expect((await stream.fetch(deadLetters[0]!.token)).height).to.equal(1)
    expect(await group.info()).to.include({ deadLetters: 2, lagRecords: 0, lagBytes: 0, isEstimate: false }).and.not.to
      .have.property('oldestMs')

    expect(await group.retry([0]).catch((err: unknown) => err)).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.contains('record 0')
    await group.skip([])
    await group.retry([3])
    expect(await group.info()).to.include({ deadLetters: 1, lagRecords: 1, floor: 3 }).and.to.have.property('oldestMs')
    await group.skip()
    expect(await consumeUntil([group], 1)).to.deep.equal(['3'])
    expect(await group.deadLetters()).to.deep.equal([])
  })

  it('delivers batches and fetched blocks', async () => {
    const stream = await filled('batches', 30)
    const group = stream.group('billing', { from: 'start' })
    const ending = new AbortController()
    const sizes: number[] = []
    let failed = false
    const seen = new Set<string>()
    const told: unknown[] = []
    await group.consumeBatch(async batch => {
      sizes.push(batch.length)
      if (!failed) {
        failed = true
        await batch[0]!.ack()
        seen.add(text(batch[0]!))
        throw new Error('once')
      }
      batch.forEach(delivery => {
        seen.add(text(delivery))
      })
      if (seen.size === 30) {
        ending.abort()
      }
    }, {
      size: 10,
      signal: ending.signal,
      onError: err => {
        told.push((err as Error).message)
      }
    })
    expect(told).to.deep.equal(['once'])
    expect(Math.max(...sizes)).to.be.within(2, 10)
    expect(await group.info()).to.include({ lagRecords: 0, deadLetters: 0 })

    await group.reset(0)
    const first = await group.next()
    const more = await group.fetch(5)
    expect([first!, ...more].map(text)).to.deep.equal(Array.from({ length: 1 + more.length }, (_, n) => `${n}`))
    expect((await group.members()).map(({ holds, peer }) => [holds >= more.length + 1, peer])).to.deep.equal([[
      true,
      client.peerId
    ]])
    await first!.ack()
    await group.close()
    expect(await group.members()).to.deep.equal([])
    expect(await group.info()).to.include({ floor: 1, leased: 0, lagRecords: 29 })
  })

  it('redelivers a failed batch before later blocks with its keys', async () => {
    const stream = await filled('repeated', 60)
    const group = stream.group('ordered', { order: 'key', from: 'start' })
    const ending = new AbortController()
    const done = new Map<string, number[]>()
    let [batches, count] = [0, 0]
    await group.consumeBatch(async deliveries => {
      if ([2, 4].includes(++batches)) {
        throw new Error('once')
      }
      for (const delivery of deliveries) {
        const key = Buffer.from(delivery.record.parts().key!).toString()
        done.set(key, [...done.get(key) ?? [], Number(text(delivery))])
      }
      count += deliveries.length
      if (count >= 60) {
        ending.abort()
      }
    }, { size: 10, repeatKeys: true, onError: () => {}, signal: ending.signal })
    for (const numbers of done.values()) {
      expect(numbers).to.deep.equal([...numbers].sort((a, b) => a - b))
    }
    expect(count).to.equal(60)
  })

  it('delivers all blocks before a seal, even to a member that requests many', async () => {
    const stream = await filled('sealed', 300)
    await stream.alter({ segmentBytes: 32 * 1024 * 1024 })
    const ending = new AbortController()
    let seen = 0
    await stream.group('billing', { from: 'start' }).consumeBatch(batch => {
      seen += batch.length
      if (seen === 300) {
        ending.abort()
      }
    }, { size: 2_000, signal: ending.signal })
    expect(seen).to.equal(300)
  })

  it('accepts one settlement for each block', async () => {
    const group = (await filled('settled', 1)).group('once', { from: 'start' })
    const delivery = (await group.next())!
    await delivery.nack({ delayMs: 0 })
    expect(await delivery.ack().catch((err: unknown) => err)).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.contains('record 0')
    await delivery.nack()
    await group.close()
  })

  it('delivers a block at most once if it is acknowledged before the delivery', async () => {
    const stream = await filled('once', 20)
    const group = stream.group('billing', { from: 'start' })
    const ending = new AbortController()
    const seen: string[] = []
    let told = 0
    await group.consume(async delivery => {
      seen.push(text(delivery))
      if (seen.length === 20) {
        ending.abort()
      }
      throw new Error('all the same')
    }, {
      ackWhen: 'delivered',
      concurrency: 4,
      signal: ending.signal,
      onError: () => {
        told++
      }
    })
    expect(told).to.equal(20)
    expect(seen).to.deep.equal(Array.from({ length: 20 }, (_, n) => `${n}`))
    expect(await group.info()).to.include({ floor: 20, lagRecords: 0 })
    const keyed = stream.group('keyed', { order: 'key' })
    expect(await keyed.consume(() => {}, { ackWhen: 'delivered' }).catch((err: unknown) => err)).to.be.instanceOf(
      InvalidArgumentError
    )
  })

  it('redelivers a block whose handler takes too long, unless that calls `working`', async () => {
    await filled('slow', 2)
    const stream = await (await cluster.connect()).openStream('slow')
    const group = stream.group('billing', { from: 'start' })
    const ending = new AbortController()
    const tries: string[] = []
    await group.consume(async delivery => {
      tries.push(`${text(delivery)} ${delivery.deliveries}`)
      if (text(delivery) === '0' && delivery.deliveries === 1) {
        // hangs, and is notified that it has lost the block
        await new Promise<void>(resolve => {
          delivery.signal.addEventListener('abort', () => {
            resolve()
          })
        })
      } else {
        for (let n = 0; n < 6; n++) {
          await cluster.sleep(100)
          delivery.working()
        }
        await delivery.ack()
      }
      if (tries.length === 3) {
        ending.abort()
      }
    }, { maxHandleMs: 400, signal: ending.signal })
    expect(tries.sort()).to.deep.equal(['0 1', '0 2', '1 1'])
    expect(await group.info()).to.include({ floor: 2 })
  })

  it('ends for its members when the stream has ended and all of it is done, or when it is deleted', async () => {
    const stream = await filled('ending', 10)
    const group = stream.group('billing', { from: 'start' })
    const seen: string[] = []
    const consuming = group.consume(delivery => {
      seen.push(text(delivery))
    })
    await stream.lock()
    await consuming
    expect(seen).to.have.length(10)
    expect(await group.next()).to.equal(undefined)
    await group.close()

    const deleted = (await client.createStream('deleted', { content: 'bytes' })).group('billing')
    await deleted.create()
    const waiting = deleted.next().catch((err: unknown) => err)
    await eventually('a member has joined', async () => (await deleted.members()).length > 0)
    const { stream: id } = await deleted.info()
    await deleted.delete()
    expect(await waiting).to.be.instanceOf(StreamRemovedError).with.property('message').that.contains(
      'deleted/groups/billing'
    )
    // another one begins under its name
    expect((await deleted.create()).stream).not.to.equal(id)
  })

  it('keeps its settings when a new deployment requests others, until an admin changes them', async () => {
    const stream = await client.createStream('redeployed', { content: 'bytes' })
    await stream.group('billing', { order: 'strict', maxDeliveries: 5, from: 'start' }).create()
    const warnings: string[] = []
    const note = ({ message, code }: Error & { code?: string }): void => {
      warnings.push(...code === 'CATENARY_GROUP_SETTINGS' ? [message] : [])
    }
    process.on('warning', note)
    const deployed = stream.group('billing', { order: 'any', maxDeliveries: 10, sessionTimeoutMs: 20_000 })
    await stream.append('x')
    const delivery = await deployed.next()
    await new Promise(resolve => {
      setImmediate(resolve)
    })
    process.off('warning', note)
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.match(/order .*strict.*maxDeliveries .*5.*sessionTimeoutMs .*30000/)

    await deployed.alter({ maxDeliveries: 10 })
    await delivery!.ack()
    await deployed.close()
    expect(await deployed.info()).to.include({
      order: 'strict',
      maxDeliveries: 10,
      sessionTimeoutMs: 30_000,
      lagRecords: 0
    })
    await deployed.alter({ maxDeliveries: 0, sessionTimeoutMs: 20_000 })
    await deployed.create()
    expect(await deployed.info()).to.include({ order: 'strict', maxDeliveries: 0, sessionTimeoutMs: 20_000 })
  })

  it('rejects invalid requests', async () => {
    const stream = await client.createStream('bytes', { content: 'bytes' })
    const refused = async (work: Promise<unknown>): Promise<unknown> =>
      await work.then(() => undefined, (err: unknown) => err)
    expect(await refused(stream.group('keys', { order: 'key' }).create())).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.contains('stream of records')
    await stream.group('any').create()
    expect(await refused(stream.group('any', { order: 'strict' }).create())).to.be.instanceOf(GroupDiffersError)
      .with.property('message').that.contains('delete the group and make it again')
    expect(await refused(stream.group('any').alter({ sessionTimeoutMs: 5 }))).to.be.instanceOf(InvalidArgumentError)
    expect(await refused(client.createStream('bytes/groups/mine', { content: 'bytes' }))).to.have.property(
      'name',
      'NotAllowedError'
    )
    expect(await refused((await client.openStream('bytes/groups/any')).append('forged'))).to.have.property(
      'name',
      'NotAllowedError'
    )
    const own = await client.openStream('bytes/groups/any')
    expect(String(await refused(own.trim({ before: 'end' })))).to.include('it is an internal stream')
    expect(String(await refused(own.alter({ retention: { bytes: 1 } })))).to.include('it is an internal stream')
    expect(() => stream.group('')).to.throw(InvalidArgumentError)
    expect(await refused(stream.group('ahead', { from: 5_000 }).create())).to.be.instanceOf(InvalidArgumentError)
    expect(await refused(client.openStream('bytes/groups/ahead')), 'nothing is left of it').to.have.property(
      'name',
      'StreamNotFoundError'
    )
    // a member that requests no order joins the group with whichever order it has
    await stream.group('strict', { order: 'strict' }).create()
    expect(await stream.group('strict').create()).to.include({ order: 'strict' })
  })
})
