import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import crc32c from 'crc-32/crc32c.js'
import { systemClock } from '../../../src/base/clock.js'
import { BusyError } from '../../../src/base/errors.js'
import { canPack, FrameBuilder } from '../../../src/chain/index.js'
import { toBatches } from '../../../src/features/kafka/wire/batch.js'
import { UNPACKED_BYTES_MAX } from '../../../src/features/kafka/wire/compression.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { Produce } from '../../../src/features/kafka/produce/produce.js'
import { SignedStream } from '../../chain/signed-stream.js'
import { ManualClock } from '../../manual-clock.js'
import { askHandler } from './ask.js'
import { Pressure } from '../../../src/base/pressure.js'
import { Admission, Lane } from '../../../src/protocols/wire/admission.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Session } from '../../../src/features/kafka/session.js'

const HEADER_BYTES = 61
const GZIP = 1
const ZSTD = 4

/** Returns a batch of one record. @param pack - turns the record's encoding into what is sent */
function batchOf (bytes: number, pack?: (records: Uint8Array) => Uint8Array, codec = GZIP): Buffer {
  const builder = new FrameBuilder({ largeBytesMax: Infinity })
  builder.add(new Uint8Array(bytes))
  const plain = Buffer.from(toBatches(builder.finish(), 'bytes'))
  if (pack == null) {
    return plain
  }
  const batch = Buffer.concat([plain.subarray(0, HEADER_BYTES), pack(plain.subarray(HEADER_BYTES))])
  batch.writeInt32BE(batch.length - 12, 8)
  batch.writeInt16BE(codec, 21)
  batch.writeInt32BE(crc32c.buf(batch.subarray(21)), 17)

  return batch
}

/** Returns a zstd frame with a window of 1 MiB, which has each byte in a block of its own. */
function inSmallBlocks (records: Uint8Array): Uint8Array {
  const blocks = [...records].flatMap((byte, at) => [at === records.length - 1 ? 9 : 8, 0, 0, byte])

  return Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0, 10 << 3, ...blocks)
}

describe('Produce requests with compressed or large batches', () => {
  let charged: number
  /** the sizes of the frames that were appended, and `'turn'` wherever other work could run */
  let events: Array<number | 'turn'>
  let pauseMs: number
  let refusal: Error | undefined
  let connection: AbortController
  let handlers: Produce['handlers']
  let admission: Admission
  let lane: Lane
  let clock: ManualClock

  beforeEach(() => {
    ;[charged, events, pauseMs, refusal, connection] = [0, [], 0, undefined, new AbortController()]
    const { descriptor } = new SignedStream().segments[0]!
    const settings = { ...descriptor.settings, recordBytesMax: 4_000_000 }
    clock = new ManualClock()
    const defer = clock.defer.bind(clock)
    clock.defer = call => defer(() => {
      events.push('turn')
      call()
    })
    admission = new Admission({ clock, pressure: new Pressure(clock) })
    lane = new Lane('client')
    const runtime = {
      catalog: {
        byName: (name: string) => name === 'orders' ? { stream: 'id' } : undefined,
        byStream: () => undefined,
        partitionCount: () => 1
      },
      segments: { firstKept: () => undefined, newest: () => undefined },
      access: { may: () => true, rates: { isBounded: false } },
      shards: {
        tail: () => ({
          role: 'master',
          timeOfNextBlock: (now: number) => now,
          descriptor: { ...descriptor, settings, capacity: 64 * 1024 * 1024 }
        })
      },
      heads: { isLocked: () => false },
      services: {
        append: {
          place: async ({ frame }: { frame: { length: number } }) => {
            events.push(Math.floor(frame.length / 1000))
            return refusal == null ? { height: 0, sequence: 0, lastSequence: 0 } : await Promise.reject(refusal)
          }
        }
      },
      admission,
      clock: systemClock
    } as unknown as GatewayRuntime
    handlers = new Produce(runtime, {
      staging: {} as never,
      transactional: {} as never,
      written: { add: () => {} },
      budget: {
        charge: (_, bytes) => {
          charged += bytes
        },
        pauseMs: () => charged > 0 ? pauseMs : 0
      },
      onError: err => {
        throw err
      }
    }).handlers
  })

  /** Sends the batches in one request, and returns the error code of each; 0 for those that were written. */
  async function produce (batches: readonly Uint8Array[]): Promise<number[]> {
    const { responses } = await askHandler(handlers, 'Produce', {
      transactionalId: null,
      acks: -1,
      timeoutMs: 60_000,
      topicData: [{ name: 'orders', partitionData: batches.map(records => ({ index: 0, records })) }]
    }, { peer: 'client', version: 9, signal: connection.signal, lane } as Session)

    return responses![0]!.partitionResponses!.map(({ errorCode }) => errorCode ?? 0)
  }

  it('are written completely and in their order, with turns for other work in between', async () => {
    const packed = batchOf(1_000_000, gzipSync)
    // Each batch seems to take 10 ms.
    clock.nowMs = () => 10 * events.filter(event => event !== 'turn').length
    const codes = await Promise.all([produce(Array<Buffer>(7).fill(packed)), produce([batchOf(2_000)])])

    expect(codes.flat()).to.deep.equal(Array(8).fill(0))
    expect(events).to.deep.equal([1000, 'turn', 1000, 1000, 1000, 1000, 'turn', 1000, 1000, 2])
    expect(charged).to.equal(0)
  })

  it('have a turn of the event loop for each large record', async () => {
    const large = batchOf(3_000_000)

    expect(await produce([large, large])).to.deep.equal([0, 0])
    expect(events).to.deep.equal([3000, 'turn', 3000])
  })

  it('rest after a batch that has unpacked to megabytes, while the node has writers', async () => {
    const expanding = batchOf(3_000_000, gzipSync)
    // Each batch seems to take 20 ms.
    const idleMs = clock.nowMs.bind(clock)
    clock.nowMs = () => idleMs() + 20 * events.filter(event => event !== 'turn').length
    const codes = produce([expanding, expanding, expanding])
    for (let ms = 0; ms < 19; ms++) {
      await clock.advance(1)
    }
    expect(events.filter(event => event !== 'turn')).to.deep.equal([3000, 3000])
    await clock.advance(100)

    expect(await codes).to.deep.equal([0, 0, 0])
  })

  it("cost their client's budget the limit of a batch for each that is invalid", async () => {
    const invalid = batchOf(10, records => records)

    expect(await produce([invalid, invalid])).to.deep.equal([KAFKA.corruptMessage, KAFKA.corruptMessage])
    expect(charged).to.equal(2 * UNPACKED_BYTES_MAX)
  })

  it('cost the decompressed size of a batch that the stream rejects', async () => {
    refusal = new BusyError('not now')

    expect(await produce([batchOf(100_000, gzipSync), batchOf(100_000)])).not.to.include(0)
    expect(charged).to.be.within(100_000, 101_000)
  })

  it("cost the work of a zstd decoder's window beyond what any batch needs", async () => {
    expect(await produce([batchOf(1_000, inSmallBlocks, ZSTD)])).to.deep.equal([0])
    expect(charged).to.equal(0)
    expect(await produce([batchOf(5_000, inSmallBlocks, ZSTD)])).to.deep.equal([0])
    // only in JavaScript: 5,009 blocks move 8 KiB each, which counts as a 64th
    expect(charged).to.be.closeTo(canPack ? 0 : 635_000, canPack ? 0 : 5_000)
  })

  it('wait for the budget between batches, and are dropped if the connection closes meanwhile', async () => {
    pauseMs = 600_000
    const codes = produce([batchOf(10, records => records), batchOf(10), batchOf(10)])
    await clock.advance(1_000)
    connection.abort()
    await clock.advance(100)

    expect(await codes).to.deep.equal([KAFKA.corruptMessage, KAFKA.notEnoughReplicas, KAFKA.notEnoughReplicas])
    expect(events).to.deep.equal(['turn'])
  })
})
