import { expect } from 'chai'
import { InvalidDescriptorError, NotAllowedError, StreamLockedError } from '../../src/base/errors.js'
import { eventually, failureOf } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

const KiB = 1024

describe('changed settings', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('orders', { content: 'bytes', replication: 1, segmentBytes: 256 * KiB })
  })

  after(async () => {
    await cluster.stop()
  })

  const numbersRead = async (): Promise<number[]> => {
    const numbers: number[] = []
    for await (const { data } of stream.stream({ fresh: true })) {
      numbers.push(Number(Buffer.from(data).toString()))
    }
    return numbers
  }

  it('apply to the next segment, and writers continue in order across the change', async () => {
    const writer = stream.writer()
    let wanted = 0
    let isChanging = true
    const writing = (async () => {
      while (isChanging) {
        writer.write(Buffer.from(String(wanted++)))
        await writer.flush()
      }
    })()
    await stream.alter({ durability: 'interval', retention: { ageMs: 7 * 86_400_000 } })
    const settings = await stream.alter({ replication: 3 })
    isChanging = false
    await writing
    await writer.close()

    expect(settings).to.include({ name: 'orders', replication: 3, durability: 'interval', segmentBytes: 256 * KiB })
    expect(settings.retention).to.deep.equal({ bytes: 0, ageMs: 7 * 86_400_000, segments: 0 })
    expect(await numbersRead()).to.deep.equal(Array.from({ length: wanted }, (_, number) => number))
    const { segments } = await eventually('the newest segment is known', async () => {
      const info = await stream.info()
      return info.segments.length === 3 && info
    })
    expect(segments.map(({ shards }) => shards.length)).to.deep.equal([3, 3, 3])
    await eventually('the earlier segments have three copies too', async () => {
      const [count] = await client.countCopies({ streams: [stream.id] })
      return count?.copies === 3
    })
    expect((await stream.verify()).certificates).to.equal(2)
  })

  it('are reported by every node, to later clients, too', async () => {
    for (const index of [0, 1, 2]) {
      const other = await (await cluster.connect([index])).openStream('orders')
      expect(
        await eventually('the new settings are known', async () => {
          const { settings } = await other.info()
          return settings.replication === 3 && settings
        })
      ).to.deep.equal(stream.settings)
    }
  })

  it('are visible to clients that open the stream later', async () => {
    const small = await client.createStream('grown', { content: 'bytes', batchBytesMax: 8 * KiB })
    await small.alter({ batchBytesMax: 256 * KiB, durability: 'interval' })
    // a node that doesn't know about the new segment yet returns the old settings
    const later = await eventually('the new settings are known', async () => {
      const opened = await (await cluster.connect()).openStream('grown')
      return opened.settings.batchBytesMax === 256 * KiB && opened
    })
    expect(later.settings.durability).to.equal('interval')
    expect((await later.append(Buffer.alloc(100 * KiB))).height).to.be.above(0)
  })

  it('seal nothing if they are equal to the current ones', async () => {
    const before = (await stream.info()).segments.length
    expect(await stream.alter({ replication: 3, durability: 'interval' })).to.deep.equal(stream.settings)

    expect((await stream.info()).segments).to.have.length(before)
  })

  it('are rejected without any effect if they are invalid', async () => {
    expect(await failureOf(stream.alter({ batchBytesMax: 1024 }))).to.be.instanceOf(InvalidDescriptorError).with
      .property('message').that.includes('Choose a larger segmentBytes')
    expect((await stream.info()).settings).to.include({ batchBytesMax: 1024 * KiB })
  })

  it('can reduce the number of shards, and keep the master', async () => {
    await stream.alter({ replication: 1, retention: {} })
    await stream.append(Buffer.from('-1'))

    const settings = await eventually('the segment on one shard is known', async () => {
      const { segments, settings } = await stream.info()
      return segments.at(-1)!.shards.length === 1 && settings
    })
    expect(settings.retention).to.equal(undefined)
  })

  it('need an admin by name, not one by `*`, if they determine what is deleted', async () => {
    const other = await (await cluster.connect()).openStream('orders')

    expect(await failureOf(other.alter({ retention: { segments: 1 } }))).to.be.instanceOf(NotAllowedError).with
      .property('action').that.includes('trim')
  })

  it('of a stream that has ended stay as they are', async () => {
    const locked = await client.createStream('locked', { content: 'bytes' })
    await locked.lock()

    expect(await failureOf(locked.alter({ replication: 1 }))).to.be.instanceOf(StreamLockedError)
  })
})
