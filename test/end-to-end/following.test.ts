import { expect } from 'chai'
import { lineOf, writeLines } from '../cluster/lines.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamRecord } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
const LINES = 6_000
const PLACE = 4_000
/** how far ahead the time is, in ms */
const AHEAD_MS = 1_500
/** blocks that come when it is over */
const BEHIND = 50

describe('following from a future position', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('ledger', { content: 'bytes', replication: 3, segmentBytes: SEGMENT_BYTES })
  })

  after(async () => {
    await cluster.stop()
  })

  it('waits for a height across a dozen segments', async () => {
    const following = take(stream, { from: PLACE, follow: true, limit: 100 })
    await using writer = stream.writer()
    await writeLines(writer, 0, LINES)
    await writer.flush()
    const heights = heightsOf(await following)
    const info = await stream.info()

    expect(info.segments.length).to.be.at.least(12)
    expect(heights).to.deep.equal(heightsOf(await take(stream, {})).filter(height => height >= PLACE).slice(0, 100))
  })

  it('is possible for any number of followers in a program, and leaves capacity for its other requests', async () => {
    const last = lineOf(LINES * 2)
    const { height } = await stream.append(lineOf(LINES * 3))
    const following = Array.from(
      { length: 3 * 80 },
      async () => await take(stream, { from: height + 1, follow: true, limit: 1 })
    )
    await stream.append(last)

    expect((await Promise.all(following)).every(([block]) => block?.data.toString() === last.toString())).to.equal(true)
    expect(await take(stream, { from: height, limit: 2 })).to.have.length(2)
  })

  it('waits for a time, and yields the first block that is not older', async () => {
    const { timestamp } = await stream.append(lineOf(LINES))
    const from = new Date(Math.ceil(timestamp / 1000) + AHEAD_MS)
    const following = take(stream, { from, follow: true, limit: BEHIND })

    const tokens: string[] = []
    for (let number = LINES + 1; tokens.length < BEHIND; number++) {
      const { timestamp, token } = await stream.append(lineOf(number))
      if (timestamp >= from.getTime() * 1000) {
        tokens.push(token)
      }
    }

    expect((await following).map(({ token }) => token)).to.deep.equal(tokens)
  })
})

async function take (stream: Stream, options: Parameters<Stream['stream']>[0]): Promise<StreamRecord[]> {
  const blocks: StreamRecord[] = []
  for await (const block of stream.stream(options)) {
    blocks.push(block)
  }

  return blocks
}

function heightsOf (blocks: readonly StreamRecord[]): number[] {
  return blocks.map(({ height }) => height)
}
