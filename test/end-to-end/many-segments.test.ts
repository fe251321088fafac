import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { expectLines, lineOf, numberOf, writeLines } from '../cluster/lines.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamRecord, StreamInfo } from '../../src/api/surface.js'

const LINES = 6_000
const SEGMENT_BYTES = 64 * 1024

describe('a stream of many segments', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream
  let info: StreamInfo
  let blocks: StreamRecord[]

  before(async () => {
    cluster = await VirtualCluster.start(4)
    client = await cluster.connect()
    stream = await client.createStream('ledger', { content: 'bytes', replication: 3, segmentBytes: SEGMENT_BYTES })
  })

  after(async () => {
    await cluster.stop()
  })

  it('keeps every line once and in order across dozens of seals', async () => {
    await using writer = stream.writer()
    await writeLines(writer, 0, LINES)
    await writer.flush()

    blocks = await expectLines(stream, LINES)
    info = await stream.info()
    expect(info.segments.length).to.be.at.least(12)
    expect(info.segments.map(({ number }) => number)).to.deep.equal(info.segments.map((_, index) => index))
  })

  it('has identical sealed files on all its shards', async () => {
    const open = info.segments.at(-1)!
    const shards = open.shards.map(({ peerId }) => cluster.indexOf(peerId))
    expect(new Set(shards).size).to.equal(3)

    for (const index of shards) {
      await eventually(`node ${index} has sealed all but the last segment`, async () => {
        const { status } = (await client.status()).find(report => cluster.indexOf(report.peerId) === index)!
        return status?.shards.every(shard => shard.stream !== stream.id || shard.number === open.number)
      })
    }
    // by segment, because a node that was slow to reserve one has been replaced
    for (const { number, shards } of info.segments.slice(0, -1)) {
      await eventually(`segment ${number} is identical on its shards`, async () => {
        const files = await Promise.all(shards.map(async ({ peerId }) => {
          const all = await cluster.dataFiles(cluster.indexOf(peerId), stream.id, number + 1)
          return [...all].find(([name]) => Number.parseInt(name) === number)?.join()
        }))
        return files[0] != null && files.every(file => file === files[0])
      })
    }
  })

  it('returns any block by token to a client that knows a node without a shard of its first segment', async () => {
    const shards = info.segments[0]!.shards.map(({ peerId }) => cluster.indexOf(peerId))
    const outside = [0, 1, 2, 3].find(index => !shards.includes(index))!
    const other = await cluster.connect([outside])

    for (let at = 0; at < LINES; at += 397) {
      const { token, height } = blocks[at]!
      const block = await other.fetch(token)
      expect(block.height).to.equal(height)
      expect(numberOf(block)).to.equal(at)
      expect(Buffer.from(block.data).equals(lineOf(at))).to.equal(true)
    }

    const late = await other.openStream('ledger')
    const found = blocks[LINES - 5]!
    expect((await late.poll({ after: found.token })).map(numberOf)).to.deep.equal([
      LINES - 4,
      LINES - 3,
      LINES - 2,
      LINES - 1
    ])
    expect(await late.heightAt(found.timestamp)).to.be.at.most(found.height)
  })

  it('can be verified from its genesis to its tail', async () => {
    const result = await stream.verify()
    const { end } = await stream.tail()

    expect(result).to.include({ from: 0, to: end, genesis: true, segments: info.segments.length })
    expect(result.entries).to.deep.include({ data: LINES, seal: info.segments.length - 1 })
  })
})
