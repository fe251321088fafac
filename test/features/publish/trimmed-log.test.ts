import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError, TrimmedError } from '../../../src/base/errors.js'
import { folder, proveInLog, publish, verifyLog } from '../../../src/features/publish/index.js'
import { rejection } from '../../client/support.js'
import { eventually } from '../../cluster/eventually.js'
import { VirtualCluster } from '../../cluster/virtual-cluster.js'
import { dyingFiles } from './published-files.js'
import type { Checkpoint } from '../../../src/features/publish/index.js'

describe('the log of a stream that is trimmed or altered', () => {
  let cluster: VirtualCluster
  let directory: string

  before(async () => {
    cluster = await VirtualCluster.start(1, { trimDelayMs: 1 })
    directory = await mkdtemp(join(tmpdir(), 'catenary-trimmed-'))
  })
  after(async () => {
    await cluster.stop()
    await rm(directory, { recursive: true })
  })

  it('continues if all data was published before, and keeps its entries', async () => {
    const client = await cluster.connect()
    const stream = await client.createStream('orders', { segmentBytes: 64 * 1024 })
    const fill = async (): Promise<void> => {
      await Promise.all(Array.from({ length: 20 }, async () => await stream.append('x'.repeat(5000))))
    }
    const log = join(directory, 'log')
    const options = { origin: 'example.com/orders', keyFile: join(directory, 'key'), once: true }
    const publishTo = async (path: string): Promise<Checkpoint | undefined> =>
      await publish(stream, { ...options, to: folder(path) })

    await fill()
    const { size } = (await publishTo(log))!
    const kept = await stream.trim({ before: 'end' })
    expect(kept).to.be.above(size)
    await eventually('the blocks are deleted', async () => (await stream.info()).segments[0]!.baseHeight === kept)
    expect(await publishTo(log)).to.include({ size })

    const { token, height } = await stream.append('new')
    await publish(stream, { ...options, to: dyingFiles(log, 1) }).catch(() => {})
    expect(await publishTo(log)).to.include({ size: height + 1 })
    expect(await verifyLog(stream, { log })).to.include({ size: height + 1, from: kept })
    expect(Buffer.from((await proveInLog(stream, token, { log })).data).toString()).to.equal('new')
    expect(await rejection(publishTo(join(directory, 'late')))).to.be.instanceOf(TrimmedError)
  })

  it('gets no further block once the stream has the durability interval', async () => {
    const stream = await (await cluster.connect()).createStream('altered')
    const elsewhere = await (await cluster.operator()).openStream('altered')
    await stream.append('synced')
    const sizes: number[] = []
    const failure = rejection(publish(stream, {
      to: folder(join(directory, 'altered')),
      origin: 'example.com/altered',
      keyFile: join(directory, 'key'),
      onCheckpoint: ({ size }) => sizes.push(size)
    }))
    await eventually('the first checkpoint', () => sizes.length === 1)
    await elsewhere.alter({ durability: 'interval' })
    await elsewhere.append('not synced')
    await elsewhere.lock()

    expect(await failure).to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes('interval')
    expect(sizes).to.deep.equal([1])
  })
})
