import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import crc32c from 'crc-32/crc32c.js'
import { FrameBuilder } from '../../src/chain/index.js'
import { toBatches } from '../../src/kafka/batch.js'
import { UNPACKED_BYTES_MAX } from '../../src/kafka/codecs.js'
import { KAFKA } from '../../src/kafka/errors.js'
import { Produce } from '../../src/kafka/produce.js'
import { SignedStream } from '../chain/signed-stream.js'
import { ManualClock } from '../manual-clock.js'
import type { GatewayRuntime } from '../../src/kafka/runtime.js'
import type { Session } from '../../src/kafka/session.js'

const HEADER_BYTES = 61
const GZIP = 1

/** Returns a batch of one record. @param pack - turns the record's encoding into what is sent as gzip data */
function batchOf (bytes: number, pack?: (records: Uint8Array) => Uint8Array): Buffer {
  const builder = new FrameBuilder()
  builder.add(new Uint8Array(bytes))
  const plain = Buffer.from(toBatches(builder.finish(), 'bytes'))
  if (pack == null) {
    return plain
  }
  const batch = Buffer.concat([plain.subarray(0, HEADER_BYTES), pack(plain.subarray(HEADER_BYTES))])
  batch.writeInt32BE(batch.length - 12, 8)
  batch.writeInt16BE(GZIP, 21)
  batch.writeInt32BE(crc32c.buf(batch.subarray(21)), 17)

  return batch
}

describe('a Produce request with compressed batches', () => {
  let charged: number

  /** Sends the batches in one request, and returns the error code of each; 0 for those that were written. */
  async function produce (batches: readonly Uint8Array[]): Promise<number[]> {
    const { descriptor } = new SignedStream().segments[0]!
    const runtime = {
      catalog: { byName: (name: string) => name === 'orders' ? { stream: 'id' } : undefined },
      access: { may: () => true },
      shards: {
        tail: () => ({ role: 'master', descriptor: { ...descriptor, capacity: 64 * 1024 * 1024 } }),
        isLocked: () => false
      },
      services: { append: { place: async () => ({ placed: { height: 0 } }) } },
      clock: new ManualClock()
    } as unknown as GatewayRuntime
    charged = 0
    const { handlers } = new Produce(runtime, {
      written: { add: () => {} },
      budget: {
        charge: (_, bytes) => {
          charged += bytes
        }
      },
      onError: err => {
        throw err
      }
    })
    const response = await handlers['Produce']!({
      transaction: null,
      acks: -1,
      timeoutMs: 1_000,
      topics: [{ name: 'orders', partitions: batches.map(records => ({ partition: 0, records })) }]
    }, { peer: 'client' } as Session) as { topics: [{ partitions: Array<{ error?: number }> }] }

    return response.topics[0].partitions.map(({ error }) => error ?? 0)
  }

  it('is decompressed up to a limit, and its client is told to send the rest again', async () => {
    const packed = batchOf(1_000_000, gzipSync)
    const codes = await produce([...Array<Buffer>(18).fill(packed), batchOf(10)])

    expect(codes).to.deep.equal([...Array<number>(17).fill(0), KAFKA.requestTimedOut, 0])
    expect(charged).to.equal(0)
  })

  it("costs its client's budget the limit of a batch for each that is invalid", async () => {
    const invalid = batchOf(10, records => records)

    expect(await produce([invalid, invalid, invalid])).to.deep.equal([
      KAFKA.corruptMessage,
      KAFKA.corruptMessage,
      KAFKA.requestTimedOut
    ])
    expect(charged).to.equal(2 * UNPACKED_BYTES_MAX)
  })
})
