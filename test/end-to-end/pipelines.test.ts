import { expect } from 'chai'
import { InvalidArgumentError, PipelineStoppedError, TooLargeError, TrimmedError } from '../../src/base/errors.js'
import { systemClock } from '../../src/base/clock.js'
import { BLOCK_BYTES_MAX, pipelineStreamName, PRODUCERS_MAX } from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { decodePipelineCheckpoint } from '../../src/features/pipelines/client/checkpoint.js'
import type { Client, PipeOptions, Stream, StreamRecord } from '../../src/api/surface.js'

const text = ({ data }: StreamRecord): string => Buffer.from(data).toString()

describe('a pipeline', () => {
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster.stop()
  })

  const write = async (stream: Stream, from: number, to: number): Promise<void> => {
    const writer = stream.writer()
    for (let n = from; n < to; n++) {
      writer.write(`${n}`)
    }
    await writer.close()
  }
  const read = async (stream: Stream): Promise<string[]> => {
    const blocks: string[] = []
    for await (const block of stream.stream()) {
      blocks.push(text(block))
    }
    return blocks
  }
  /** Runs until the target has so many blocks. */
  const pipeUntil = async (
    source: Stream,
    target: Stream,
    count: number,
    options: Omit<PipeOptions, 'signal'>
  ): Promise<void> => {
    const ending = new AbortController()
    const piping = source.pipe(target, { ...options, signal: ending.signal })
    await Promise.race([piping, eventually(`${count} blocks`, async () => (await read(target)).length >= count)])
    ending.abort()
    await piping
  }
  const numbers = (to: number, map = (n: number): string => `${n}`, filter = (_: number): boolean => true): string[] =>
    Array.from({ length: to }, (_, n) => n).filter(filter).map(map)

  it('writes the result for each block once, in order, and resumes at its last position', async () => {
    const source = await client.createStream('a', { content: 'bytes' })
    const target = await client.createStream('b', { content: 'bytes' })
    const isOdd = (n: number): boolean => n % 2 === 1
    const options = {
      name: 'doubles',
      map: (block: StreamRecord) => isOdd(Number(text(block))) ? `${Number(text(block)) * 2}` : undefined
    }
    await write(source, 0, 500)
    await pipeUntil(source, target, 250, options)
    await write(source, 500, 1_000)
    await pipeUntil(source, target, 500, { ...options, map: async block => await Promise.resolve(options.map(block)) })
    expect(await read(target)).to.deep.equal(numbers(1_000, n => `${n * 2}`, isOdd))
  })

  it('does so when three instances run concurrently, and ends with its source', async () => {
    const source = await client.createStream('c', { content: 'bytes' })
    const target = await client.createStream('d', { content: 'bytes' })
    const pipes = [client, await cluster.connect(), await cluster.connect()].map(async (client, index) => {
      await (await client.openStream('c')).pipe(await client.openStream('d'), {
        name: 'copy',
        map: block => index === 1 ? Buffer.from(block.data) : text(block)
      })
    })
    await write(source, 0, 2_000)
    await source.lock()
    await Promise.all(pipes)
    expect(await read(target)).to.deep.equal(numbers(2_000))
  })

  it('stops at a block that can not be mapped, and skips none', async () => {
    const source = await client.createStream('e', { content: 'bytes' })
    const target = await client.createStream('f', { content: 'bytes' })
    await write(source, 0, 10)
    const map = (block: StreamRecord): string => {
      if (text(block) === '7') {
        throw new Error('not seven')
      }
      return text(block)
    }
    const err = await source.pipe(target, { name: 'picky', map }).catch((err: unknown) => err)
    expect(err).to.be.instanceOf(PipelineStoppedError).with.property('reason', 'not seven')
    expect(text(await source.fetch((err as PipelineStoppedError).token))).to.equal('7')
    await pipeUntil(source, target, 10, { name: 'picky' })
    expect(await read(target)).to.deep.equal(numbers(10))
  })

  it('finds its position after the master has forgotten it because of many other producers', async () => {
    const source = await client.createStream('j', { content: 'bytes' })
    const target = await client.createStream('k', { content: 'bytes' })
    await write(source, 0, 20)
    await pipeUntil(source, target, 20, { name: 'quiet' })
    for (let n = 0; n <= PRODUCERS_MAX; n += 64) {
      await Promise.all(Array.from({ length: 64 }, async () => {
        const writer = target.writer()
        writer.write('other')
        await writer.close()
      }))
    }
    await write(source, 20, 40)
    await source.lock()
    await source.pipe(target, { name: 'quiet' })
    expect((await read(target)).filter(block => block !== 'other')).to.deep.equal(numbers(40))
  })

  it('does not process blocks again that it left out', async () => {
    const source = await client.createStream('l', { content: 'bytes' })
    const target = await client.createStream('m', { content: 'bytes' })
    const looked: number[] = []
    const map = (block: StreamRecord): undefined => {
      looked.push(Number(text(block)))
    }
    await write(source, 0, 50)
    const ending = new AbortController()
    const piping = source.pipe(target, { name: 'nothing', map, signal: ending.signal })
    await eventually('all was looked at', () => looked.length === 50)
    ending.abort()
    await piping
    await write(source, 50, 60)
    await source.lock()
    await source.pipe(target, { name: 'nothing', map })
    expect(looked).to.deep.equal(numbers(60).map(Number))
  })

  it('starts again after its last block if it is deleted while it runs', async () => {
    const source = await client.createStream('p', { content: 'bytes' })
    const target = await client.createStream('q', { content: 'bytes' })
    await write(source, 0, 10)
    const piping = source.pipe(target, { name: 'again' })
    await eventually('ten blocks', async () => (await read(target)).length === 10)
    await target.pipeline('again').delete()
    await write(source, 10, 20)
    await source.lock()
    await piping
    expect(await read(target)).to.deep.equal(numbers(20))
  })

  it('starts with the remaining blocks of a trimmed stream', async () => {
    const source = await client.createStream('n', { content: 'bytes' })
    const target = await client.createStream('o', { content: 'bytes' })
    await write(source, 0, 20)
    await source.trim({ before: 'end' })
    await write(source, 20, 30)
    await source.lock()
    await source.pipe(target, { name: 'rest' })
    expect(await read(target)).to.deep.equal(numbers(30).slice(20))
  })

  it('continues though its source was trimmed since, if it had read all of that', async () => {
    const source = await client.createStream('r', { content: 'bytes' })
    const target = await client.createStream('s', { content: 'bytes' })
    await write(source, 0, 10)
    await pipeUntil(source, target, 10, { name: 'daily' })
    await source.trim({ before: 'end' })
    await write(source, 10, 12)
    await pipeUntil(source, target, 12, { name: 'daily' })
    await source.trim({ before: 'end' })
    await write(source, 12, 14)
    await source.trim({ before: 'end' })
    const failure = await source.pipe(target, { name: 'daily' }).catch((err: unknown) => err)
    expect(failure, 'two blocks are gone').to.be.instanceOf(TrimmedError)
    expect(String(failure)).to.match(/daily can't continue with r: .*"catenary pipeline delete s daily"/)
    expect(await read(target)).to.deep.equal(numbers(12))

    await target.pipeline('daily').delete()
    await write(source, 12, 13)
    await pipeUntil(source, target, 13, { name: 'daily' })
    expect(await read(target)).to.deep.equal(numbers(13))
  })

  it('names a remedy that works if its source was created again', async () => {
    const first = await client.createStream('renewed', { content: 'bytes' })
    const target = await client.createStream('kept', { content: 'bytes' })
    await write(first, 0, 3)
    await pipeUntil(first, target, 3, { name: 'daily' })
    await first.remove()
    const second = await client.createStream('renewed', { content: 'bytes' })
    await write(second, 3, 5)
    const failure = await second.pipe(target, { name: 'daily' }).catch((err: unknown) => err)
    expect(failure).to.be.instanceOf(InvalidArgumentError)
    expect(String(failure)).to.match(/daily can't continue with renewed: .*"catenary pipeline delete kept daily"/)

    await target.pipeline('daily').delete()
    await pipeUntil(second, target, 5, { name: 'daily' })
    expect(await read(target)).to.deep.equal(numbers(5))
  })

  it('has written the results of a slow map, both while it runs and when it is stopped', async () => {
    const source = await client.createStream('t', { content: 'bytes' })
    const target = await client.createStream('u', { content: 'bytes' })
    const mapped: number[] = []
    const map = async (block: StreamRecord): Promise<Uint8Array> => {
      mapped.push(block.height)
      await cluster.sleep(10)
      return block.data
    }
    await write(source, 0, 300)
    await pipeUntil(source, target, 1, { name: 'slow', map })
    const first = mapped.splice(0)
    expect(first.length).to.be.below(300)
    expect((await read(target)).length).to.be.at.least(first.length - 1)
    await source.lock()
    await source.pipe(target, { name: 'slow', map })
    expect(mapped[0]).to.be.at.least(first.length - 1)
    expect(await read(target)).to.deep.equal(numbers(300))
  })

  it('does not start from the beginning if it was killed before its first checkpoint, and then forgotten', async () => {
    const source = await client.createStream('v', { content: 'bytes' })
    const target = await client.createStream('w', { content: 'bytes', segmentBytes: 64 * 1024 })
    await write(source, 0, 10)
    const dying = await cluster.connect()
    const piping = (await dying.openStream('v')).pipe(await dying.openStream('w'), { name: 'killed' }).catch(() => {})
    await eventually('ten blocks', async () => (await read(target)).length === 10)
    await dying.close({ timeoutMs: 0 }).catch(() => {})
    await piping
    for (let n = 0; n < 300; n += 20) {
      await Promise.all(Array.from({ length: 20 }, async () => {
        const writer = target.writer()
        writer.write('other')
        await writer.close()
      }))
    }
    await write(source, 10, 12)
    await source.lock()
    await source.pipe(target, { name: 'killed' })
    expect((await read(target)).filter(block => block !== 'other')).to.deep.equal(numbers(12))
  })

  it("continues after a long pause, though other producers' blocks after its last one are trimmed", async () => {
    // it does soon what it does from time to time
    const clock = {
      ...systemClock,
      after: (ms: number, call: () => void) => systemClock.after(ms === 1_000 ? 10 : ms, call)
    }
    const own = await cluster.connect(undefined, { clock })
    const source = await client.createStream('seldom', { content: 'bytes' })
    const target = await client.createStream('busy', { content: 'bytes', segmentBytes: 64 * 1024 })
    const ending = new AbortController()
    await write(source, 0, 2)
    const piping = (await own.openStream('seldom')).pipe(await own.openStream('busy'), {
      name: 'errors',
      signal: ending.signal
    })
    await eventually('two blocks', async () => (await read(target)).length === 2)
    for (let n = 0; n < 300; n += 20) {
      await Promise.all(Array.from({ length: 20 }, async () => {
        const writer = target.writer()
        writer.write('other')
        await writer.close()
      }))
    }
    const { end } = await target.tail()
    const checkpoints = await client.openStream(pipelineStreamName('busy', 'errors'))
    await eventually("it has scanned the other writers' blocks", async () => {
      const { data } = await checkpoints.fetch((await checkpoints.tail()).token!)
      return decodePipelineCheckpoint(data).targets[0]!.end >= end
    })
    await target.trim({ before: 'end' })
    await write(source, 2, 4)
    await Promise.race([piping, eventually('two more', async () => (await read(target)).length === 2)])
    ending.abort()
    await piping
    expect(await read(target)).to.deep.equal(['2', '3'])
  })

  it('can be verified from its start', async () => {
    const source = await client.createStream('x', { content: 'bytes' })
    const target = await client.createStream('y', { content: 'bytes' })
    await write(source, 0, 10)
    const begun = pipeUntil(source, target, 5, { name: 'late', from: 'end' })
    await eventually('it runs', async () => await target.pipeline('late').info().then(() => true, () => false))
    await write(source, 10, 15)
    await begun
    expect(await target.pipeline('late').verify({ map: ({ data }) => data })).to.deep.equal({
      records: 5,
      leftOut: 0,
      notCheckable: 0,
      ofLostRecords: 0,
      erased: 0,
      isMapChecked: true
    })
  })

  it('copies the largest block that a stream accepts', async () => {
    const source = await client.createStream('largest', { content: 'bytes' })
    const target = await client.createStream('copies', { content: 'bytes' })
    await source.append(Buffer.alloc(BLOCK_BYTES_MAX))
    expect(await source.append(Buffer.alloc(BLOCK_BYTES_MAX + 1)).catch((err: unknown) => err)).to.be.instanceOf(
      TooLargeError
    )
    await source.lock()
    await source.pipe(target, { name: 'copy' })
    expect((await read(target)).map(({ length }) => length)).to.deep.equal([BLOCK_BYTES_MAX])
  })

  it('copies between clusters', async () => {
    const other = await VirtualCluster.start(1)
    try {
      const source = await client.createStream('g', { content: 'bytes' })
      const target = await (await other.connect()).createStream('g', { content: 'bytes', replication: 1 })
      await write(source, 0, 100)
      await source.lock()
      await source.pipe(target, { name: 'mirror' })
      expect(await read(target)).to.deep.equal(numbers(100))
    } finally {
      await other.stop()
    }
  })

  it('keeps its source from getting the durability interval, until it is deleted', async () => {
    const source = await client.createStream('durable', { content: 'bytes', partitions: 2 })
    const target = await client.createStream('durable-copy', { content: 'bytes' })
    await write(source, 0, 3)
    await pipeUntil(source, target, 3, { name: 'copy' })
    expect(await source.alter({ durability: 'interval' }).catch((err: unknown) => err))
      .to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes('catenary pipeline delete')
    await target.pipeline('copy').delete()

    expect(await source.alter({ durability: 'interval' })).to.include({ durability: 'interval' })
  })

  it('rejects invalid requests', async () => {
    const source = await client.createStream('h', { content: 'bytes' })
    const careless = await client.createStream('i', { content: 'bytes', durability: 'interval' })
    const refused = async (work: Promise<unknown>): Promise<unknown> =>
      await work.then(() => undefined, (err: unknown) => err)
    expect(await refused(source.pipe(source, { name: 'loop' }))).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.contains('the same stream')
    expect(await refused(careless.pipe(source, { name: 'lossy' }))).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.contains('durability')
    expect(await refused(source.pipe(careless, {} as PipeOptions))).to.be.instanceOf(InvalidArgumentError)
  })
})
