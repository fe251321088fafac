import { expect } from 'chai'
import * as fc from 'fast-check'
import {
  decodeRecord,
  encodeRecord,
  fillFrame,
  FrameBuilder,
  fromHex,
  fromText,
  toHex,
  toText,
  ZERO_HASH
} from '../../../src/chain/index.js'
import { parseBatch, toBatches, toBatchesIn, toFrames } from '../../../src/features/kafka/wire/batch.js'
import { KAFKA, KafkaError } from '../../../src/features/kafka/wire/errors.js'
import { withErased } from '../../chain/examples.js'
import { LIBRDKAFKA_BATCHES, TICKS } from './librdkafka-batches.js'
import type { Content, Frame, RecordParts } from '../../../src/chain/index.js'

const OPTIONS = { batchBytesMax: 1024 * 1024, sequence: 0 }

function placed (data: readonly Uint8Array[], height = 7): Frame {
  const builder = new FrameBuilder()
  data.forEach(bytes => {
    builder.add(bytes)
  })
  const frame = builder.finish()
  fillFrame(frame, { height, timestamp: 1_700_000_000_000_000, prevHash: ZERO_HASH })

  return frame
}

function recordsOf (frames: readonly Frame[]): RecordParts[] {
  return frames.flatMap(frame => [...frame.data()].map(data => decodeRecord(data)))
}

/** Changes a batch and its checksum with it. */
function changed (frame: Frame, content: Content, change: (bytes: Buffer) => void): Uint8Array {
  const bytes = Buffer.from(toBatches(frame, content))
  change(bytes)

  return bytes
}

function codeOf (call: () => unknown): number | undefined {
  try {
    call()
    return undefined
  } catch (err) {
    return err instanceof KafkaError ? err.code : undefined
  }
}

describe('a Kafka record batch', () => {
  for (const [codec, hex] of Object.entries(LIBRDKAFKA_BATCHES)) {
    it(`is read as librdkafka compresses it with ${codec}`, () => {
      const batch = parseBatch(fromHex(hex))
      const records = recordsOf(toFrames(batch, { ...OPTIONS, content: 'records' }).frames)
      expect(records).to.have.length(2)
      for (const { key, headers, value, time } of records) {
        expect(toText(key!)).to.equal('key')
        expect(toText(value!)).to.equal(TICKS)
        expect(headers.map(({ name, value }) => [name, value == null ? undefined : toText(value)])).to.deep.equal([
          ['a', 'b'],
          ['n', undefined]
        ])
        expect(time).to.equal(batch.baseTime)
      }
    })
  }

  it('has the same records after a way through a stream', async () => {
    const bytes = fc.option(fc.uint8Array({ maxLength: 300 }), { nil: undefined })
    const headers = fc.array(fc.record({ name: fc.string({ minLength: 1, maxLength: 20 }), value: bytes }), {
      maxLength: 5
    })
    const record = fc.record({ key: bytes, headers, value: bytes, time: fc.integer({ min: 0, max: 2 ** 40 }) })
    await fc.assert(fc.property(fc.array(record, { minLength: 1, maxLength: 20 }), records => {
      const frame = placed(records.map(record => encodeRecord(record)))
      const batches = toBatches(frame, 'records')
      const found: RecordParts[] = []
      for (let at = 0, offset = 7; at < batches.length;) {
        const view = new DataView(batches.buffer, batches.byteOffset + at)
        const end = at + 12 + view.getInt32(8)
        expect(view.getBigInt64(0)).to.equal(BigInt(offset))
        const batch = parseBatch(batches.subarray(at, end))
        const { frames } = toFrames(batch, { ...OPTIONS, content: 'records' })
        found.push(...recordsOf(frames))
        offset += batch.count
        at = end
      }
      expect(found).to.deep.equal(records)
    }))
  }).timeout(10_000)

  it('contains the blocks of a stream of bytes as values', () => {
    const batch = parseBatch(toBatches(placed([fromText('a'), fromText('')]), 'bytes'))
    expect(batch.baseTime).to.equal(1_700_000_000_000)
    const [frame] = toFrames(batch, { ...OPTIONS, content: 'bytes' }).frames
    expect([...frame!.data()].map(toText)).to.deep.equal(['a', ''])
  })

  it('covers the offsets of erased blocks without their records, as after a cleaning by Kafka', () => {
    const frame = placed(['a', 'b', 'c'].map(fromText))
    // of each batch: the first offset, the distance to the last one, the number of records, and the attributes
    for (
      const [erased, expected] of [
        [[1], [[7n, 2, 2, 0]]],
        [[0, 2], [[7n, 2, 1, 0]]]
      ] as const
    ) {
      const batches = []
      for (let bytes = Buffer.from(toBatches(withErased(frame, ...erased), 'bytes')); bytes.length > 0;) {
        batches.push([bytes.readBigInt64BE(0), bytes.readInt32BE(23), bytes.readInt32BE(57), bytes.readInt16BE(21)])
        bytes = bytes.subarray(12 + bytes.readInt32BE(8))
      }
      expect(batches).to.deep.equal(expected)
    }
  })

  it('is rejected by a stream of bytes if a record has a key', () => {
    const batch = parseBatch(
      toBatches(placed([encodeRecord({ key: fromText('k'), headers: [], value: fromText('v') })]), 'records')
    )
    expect(codeOf(() => toFrames(batch, { ...OPTIONS, content: 'bytes' }))).to.equal(KAFKA.invalidRecord)
  })

  it('becomes several frames if one is too small, with consecutive sequences', () => {
    const batch = parseBatch(toBatches(placed(Array.from({ length: 50 }, () => fromText('x'.repeat(100)))), 'bytes'))
    const producer = new Uint8Array(16).fill(1)
    const { frames } = toFrames(batch, { content: 'bytes', batchBytesMax: 2048, producer, sequence: 10 })
    expect(frames.length).to.be.greaterThan(2)
    expect(frames.reduce((sum, { count }) => sum + count, 0)).to.equal(50)
    frames.slice(1).forEach((frame, index) => {
      expect(frame.sequence).to.equal(frames[index]!.lastSequence + 1)
    })
    expect(codeOf(() => toFrames(batch, { ...OPTIONS, content: 'bytes', batchBytesMax: 200 }))).to.equal(
      KAFKA.messageTooLarge
    )
  })

  it('tells whether it has headers and null keys, and the range of its times', () => {
    const summaryOf = (...records: RecordParts[]): unknown => {
      const batch = parseBatch(toBatches(placed(records.map(record => encodeRecord(record))), 'records'))
      const { hasHeaders, hasNullKey, earliestMs, latestMs } =
        toFrames(batch, { ...OPTIONS, content: 'records' }).summary
      return [hasHeaders, hasNullKey, earliestMs, latestMs]
    }
    const plain = { key: fromText(''), headers: [], time: 50 }

    expect(summaryOf(plain, { ...plain, time: 90 }, { ...plain, time: 10 })).to.deep.equal([false, false, 10, 90])
    expect(summaryOf(plain, { ...plain, key: undefined })).to.deep.equal([false, true, 50, 50])
    expect(summaryOf(plain, { ...plain, headers: [{ name: '' }] })).to.deep.equal([true, false, 50, 50])
  })

  it('is written for consecutive frames, up to one that is erased or has no space', () => {
    const frames = [1, 2, 3].map(count => placed(Array(count).fill(fromText('x'.repeat(100)))))
    const batches = frames.map(frame => toBatches(frame, 'bytes'))
    const firstTwo = {
      length: batches[0]!.length + batches[1]!.length,
      framesBytes: frames[0]!.length + frames[1]!.length,
      records: 3
    }
    const whole = Buffer.concat(frames.map(({ bytes }) => bytes))
    const erased = Buffer.concat([whole.subarray(0, firstTwo.framesBytes), withErased(frames[2]!, 1).bytes])
    const memory = Buffer.alloc(Buffer.concat(batches).length)

    expect(toBatchesIn(memory.subarray(1), whole, 'bytes')).to.deep.equal(firstTwo)
    expect(toBatchesIn(memory, erased, 'bytes')).to.deep.equal(firstTwo)
    expect(toBatchesIn(memory, whole, 'bytes').records).to.equal(6)
    expect(toHex(memory)).to.equal(toHex(Buffer.concat(batches)))
  })

  it('is rejected if it is damaged, cut off, or in the format of 2014', () => {
    const frame = placed([fromText('value')])
    expect(codeOf(() =>
      parseBatch(changed(frame, 'bytes', bytes => {
        bytes[bytes.length - 2]! ^= 1
      }))
    )).to.equal(KAFKA.corruptMessage)
    expect(codeOf(() => parseBatch(toBatches(frame, 'bytes').subarray(0, -1)))).to.equal(KAFKA.corruptMessage)
    expect(codeOf(() => parseBatch(new Uint8Array(0)))).to.equal(KAFKA.invalidRecord)
    const old = changed(frame, 'bytes', bytes => {
      bytes[16] = 1
    })
    expect([2, 3].map(version => codeOf(() => parseBatch(old, version))))
      .to.deep.equal([KAFKA.unsupportedForMessageFormat, KAFKA.invalidRecord])
  })

  it('is rejected, or read, whatever its records consist of', async () => {
    const good = parseBatch(
      toBatches(
        placed([
          encodeRecord({ key: fromText('k'), headers: [{ name: 'h', value: fromText('v') }], value: fromText('value') })
        ]),
        'records'
      )
    )
    await fc.assert(
      fc.property(
        fc.nat({ max: good.records.length - 1 }),
        fc.nat({ max: 255 }),
        fc.nat({ max: 4 }),
        (at, byte, codec) => {
          const records = good.records.slice()
          records[at] = byte
          try {
            toFrames({ ...good, codec, records }, { ...OPTIONS, content: 'records' })
          } catch (err) {
            expect(err).to.be.instanceOf(KafkaError)
          }
        }
      ),
      { numRuns: 2_000 }
    )
  })
})
