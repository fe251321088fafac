import { expect } from 'chai'
import * as fc from 'fast-check'
import { SequenceTakenError } from '../../src/base/errors.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { AckedBatch, Client, Stream, StreamRecord, Writer } from '../../src/api/surface.js'

const BLOCKS = 40
const BLOCK_BYTES = 600

/** How many blocks each frame has: whatever is cut, all of them are written. */
const cuts = fc.array(fc.integer({ min: 1, max: BLOCKS / 2 }), { minLength: 1, maxLength: BLOCKS })

describe('a producer that repeats blocks that may have been written', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('orders', { content: 'bytes', replication: 3, segmentBytes: 64 * 1024 })
  })

  after(async () => {
    await cluster.stop()
  })

  const dataOf = (name: string, sequence: number): Buffer => Buffer.alloc(BLOCK_BYTES, `${name} ${sequence}.`)

  /** Writes blocks, from a sequence up to another, in frames of these sizes, all in flight together. */
  const write = async (writer: Writer, to: number, sizes: readonly number[]): Promise<void> => {
    const flushed: Array<Promise<void>> = []
    for (let frame = 0; writer.lastSequence < to; frame++) {
      const last = Math.min(to, writer.lastSequence + sizes[frame % sizes.length]!)
      while (writer.lastSequence < last) {
        writer.write(dataOf(writer.name, writer.lastSequence + 1))
      }
      flushed.push(writer.flush())
    }
    await Promise.all(flushed)
  }

  const blocksOf = async (name: string): Promise<StreamRecord[]> => {
    const found: StreamRecord[] = []
    for await (const block of stream.stream({ fresh: true })) {
      if (Buffer.from(block.data).toString().startsWith(`${name} `)) {
        found.push(block)
      }
    }
    return found
  }

  it('gets the position of each earlier block, and new ones are appended, however the frames are cut', async () => {
    let run = 0
    await fc.assert(
      fc.property(
        cuts,
        cuts,
        fc.integer({ min: 1, max: BLOCKS }),
        fc.integer({ min: 0, max: BLOCKS - 1 }),
        fc.boolean(),
        async (before, after, written, from, proof) => {
          const name = `writer-${run++}`
          const first = stream.writer({ name })
          const others = Array.from({ length: 5 }, async (_, index) => {
            await stream.append(Buffer.alloc(3000, `${index}`))
          })
          await write(first, written, before)
          await Promise.all(others)
          await first.close()

          const acked: AckedBatch[] = []
          const lastSequence = Math.min(from, written)
          await using second = stream.writer({
            name,
            lastSequence,
            proof,
            onAck: part => {
              acked.push(part)
            }
          })
          await write(second, BLOCKS, after)
          const receipt = acked.at(-1)?.receipt

          const blocks = await blocksOf(name)
          expect(blocks.map(({ sequence }) => sequence)).to.deep.equal(
            Array.from({ length: BLOCKS }, (_, index) => index + 1)
          )
          expect(blocks.every(({ data, sequence }) => dataOf(name, sequence).equals(data))).to.equal(true)
          const told = acked.flatMap(part => Array.from({ length: part.count }, (_, index) => part.result(index)))
          expect(
            told.slice(0, BLOCKS - lastSequence).map(({ token, height, timestamp }) => ({ token, height, timestamp }))
          )
            .to.deep.equal(
              blocks.slice(lastSequence).map(({ token, height, timestamp }) => ({ token, height, timestamp }))
            )
          if (receipt != null) {
            expect(receipt.end).to.be.greaterThan(blocks.at(-1)!.height)
          }
        }
      ),
      { numRuns: 12 }
    )
    expect((await stream.info()).segments.length).to.be.greaterThan(3)
  })

  it('gets an error if a sequence was used for different data', async () => {
    await using first = stream.writer({ name: 'changed' })
    await write(first, 3, [1])
    const again = stream.writer({ name: 'changed' })
    again.write(dataOf('changed', 1))
    again.write('something else')

    const err = await again.flush().then(() => undefined, (err: unknown) => err)
    expect(err).to.be.instanceOf(SequenceTakenError).with.property('sequence', 2)
    expect((await blocksOf('changed')).length).to.equal(3)
  })
})
