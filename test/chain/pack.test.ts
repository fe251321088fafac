import { createCipheriv } from 'node:crypto'
import { expect } from 'chai'
import { InvalidFrameError } from '../../src/base/errors.js'
import { compressZstd, decodeInJavaScript, decompressWithoutAddon } from '../../src/chain/packs/codecs.js'
import {
  batchOfPack,
  BlockCursor,
  BlockKind,
  canPack,
  Codec,
  encodeRecord,
  FrameBuilder,
  fromHex,
  Pack,
  packFrames,
  parseFrame,
  parsePack,
  partsOf,
  placePack,
  seedOf,
  sha256,
  toHex,
  unpackAll,
  unpackFrames,
  withoutData
} from '../../src/chain/index.js'
import { PACK_AT, recordsBytesMax } from '../../src/chain/packs/pack-layout.js'
import { saltsOf } from '../../src/chain/frames/salts.js'
import { encryptBlocks as encryptInBrowsers } from '../../src/chain/platform/web-native.js'
import { recodeBatch, toBatches } from '../../src/features/kafka/wire/batch.js'
import { decodeAppendRequest, encodeAppendRequest, unpackAppend } from '../../src/protocols/append/codec.js'
import { lacks } from '../needs.js'
import { someId } from '../protocols/world.js'
import { producer, unplacedFrame } from './examples.js'
import { eventsOf, forged, partsOfPack, placed, TIME_MS, unplaced, withChecksum } from './packs.js'
import type { Content, Frame } from '../../src/chain/index.js'
import type { PackParts } from './packs.js'

const timed = (count: number): Uint8Array[] => eventsOf(count, index => TIME_MS + (index * 37) % 100 - 50)
const texts = Array.from({ length: 40 }, (_, index) => Buffer.from('text'.repeat(index)))

function saltsIn (frame: Frame): string[] {
  const salts: string[] = []
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    salts.push(toHex(cursor.salt))
  }

  return salts
}

/** Returns a zstd frame with a window of 2 MiB that stores the bytes in this many blocks. */
function flushed (bytes: Uint8Array, blocks: number): Buffer {
  const parts = Array.from({ length: blocks }, (_, index) => {
    const from = Math.floor(bytes.length * index / blocks)
    const to = Math.floor(bytes.length * (index + 1) / blocks)
    const header = Buffer.alloc(3)
    header.writeUIntLE(8 * (to - from) + Number(to === bytes.length), 0, 3)
    return [header, bytes.subarray(from, to)]
  })

  return Buffer.concat([fromHex('28b52ffd0058'), ...parts.flat()])
}

/** Returns a zstd frame without a size that stores the bytes, as Java's producer writes for a few. */
function streamed (bytes: Uint8Array, windowBits: number): Buffer {
  const header = Buffer.of(0x28, 0xb5, 0x2f, 0xfd, 0, windowBits - 10 << 3, 0, 0, 0)
  header.writeUIntLE(bytes.length << 3 | 1, 6, 3)

  return Buffer.concat([header, bytes])
}

describe('the salts of a frame', () => {
  const seed = fromHex('000102030405060708090a0b0c0d0e0f')
  const clock = { fillRandom: (target: Uint8Array, from: number) => target.set(seed, from) }

  it('are AES-128 of their index, except for the last, which makes their XOR the seed', () => {
    for (const options of [{}, { producer, sequences: true }]) {
      const frame = unplaced(Array.from({ length: 300 }, () => Buffer.alloc(16)), { clock, ...options })
      const cipher = createCipheriv('aes-128-ecb', seed, null)
      const expected = Array.from({ length: 299 }, (_, index) => Buffer.concat([Buffer.of(index, index >> 8)], 16))

      expect(saltsIn(frame).slice(0, -1)).to.deep.equal(expected.map(block => toHex(cipher.update(block))))
      expect([toHex(seedOf(frame)), saltsIn(frame).join('')]).to.deep.equal([toHex(seed), toHex(saltsOf(seed, 300))])
    }
    expect(toHex(encryptInBrowsers(seed, new Uint8Array(16)))).to.equal(toHex(saltsOf(seed, 2).subarray(0, 16)))
  })

  it('end in zeros before short data', () => {
    expect(saltsIn(unplaced([Buffer.from('abc')], { clock }))).to.deep.equal([toHex(seed) + '00'.repeat(13)])
    expect(saltsIn(unplaced([Buffer.of(), Buffer.of(1)], { clock })).map(salt => salt.slice(32)))
      .to.deep.equal(['00'.repeat(16), '00'.repeat(15)])
  })

  it('are drawn for the blocks before and after one that brings its own', () => {
    const builder = new FrameBuilder({ clock })
    for (const salt of [undefined, undefined, Buffer.alloc(16, 7), undefined]) {
      builder.add(Buffer.alloc(20), 0, salt)
    }

    expect(saltsIn(builder.finish()).join('')).to.equal(toHex(saltsOf(seed, 2)) + '07'.repeat(16) + toHex(seed))
  })
})

describe('a pack', () => {
  before(function () {
    if (!canPack) {
      lacks(this, 'the addon')
    }
  })

  const numbered = (first: number): Frame => unplaced(timed(3), { producer, sequence: first })
  const ownSalts = unplacedFrame(texts.slice(4))
  const cases: ReadonlyArray<readonly [string, Content, Content | undefined, () => Uint8Array]> = [
    ['records with times', 'records', 'records', () => placed(unplaced(timed(300)))],
    ['records without times', 'records', 'records', () => placed(unplaced(eventsOf(30)), unplaced(timed(1)))],
    ['numbered frames', 'records', 'records', () => placed(numbered(1), numbered(4), numbered(7))],
    ['bytes', 'bytes', 'bytes', () => placed(unplaced(texts), unplaced(texts.slice(0, 1)))],
    ['a frame without a position', 'bytes', 'bytes', () => unplaced(texts).bytes],
    ['salts without a seed', 'bytes', 'bytes', () => placed(ownSalts)],
    ['long salts without zeros', 'bytes', undefined, () => placed(unplacedFrame(texts))],
    ['blocks that are not records', 'records', undefined, () => placed(unplaced(texts))],
    ['some records with times', 'records', undefined, () => placed(unplaced(eventsOf(30, at => at || undefined)))],
    ['times that are far apart', 'records', undefined, () => placed(unplaced(eventsOf(30, at => at * 2 ** 27)))],
    ['own sequences', 'bytes', undefined, () => placed(unplaced(texts, { producer, sequences: true }))],
    ['another kind', 'bytes', undefined, () => placed(unplaced(texts), unplaced(texts, { kind: BlockKind.producers }))],
    ['an erased block', 'bytes', undefined, () => withoutData(placed(unplaced(texts)), [{ from: 1_020, to: 1_021 }])]
  ]

  for (const [name, content, form, framesOf] of cases) {
    it(`restores ${name}`, () => {
      const frames = framesOf()
      const pack = packFrames(frames, { content, codec: Codec.lz4 })!
      const parts = [...partsOf(frames)]

      expect(parsePack(Buffer.concat([pack.bytes, frames]))).to.include({
        content: form,
        codec: Codec.lz4,
        length: pack.length,
        framesBytes: frames.length,
        height: parts[0]!.height,
        end: parts.at(-1)!.end
      })
      expect(toHex(unpackFrames(pack, Buffer.alloc(frames.length + 8, 0xee)))).to.equal(toHex(frames))
    })
  }

  it("contains the batch that Kafka's consumers would get of its frame, only for a stream of its content", () => {
    const frame = parseFrame(placed(unplaced(timed(50))))
    const pack = packFrames(frame.bytes, { content: 'records' })!

    expect(toHex(recodeBatch(batchOfPack(pack, 'records')!, Codec.gzip))).to.equal(toHex(toBatches(frame, 'records')))
    expect(batchOfPack(pack, 'bytes')).to.equal(undefined)
  })

  it('is not made if it would be as large as its frames', () => {
    const noise = Array.from({ length: 2 }, (_, index) => sha256(Buffer.of(index)))
    expect(packFrames(placed(unplaced(noise)), { content: 'bytes' })).to.equal(undefined)
  })

  it("takes the producer's zstd frame only if it has exactly its records, and every consumer can read it", () => {
    const { bytes } = unplaced(timed(100))
    const plain = partsOfPack(packFrames(bytes, { content: 'records' })!).records
    const isTaken = (sent: { plain: Uint8Array, zstd: Uint8Array }): boolean =>
      Buffer.from(packFrames(bytes, { content: 'records', sent })!.bytes).includes(Buffer.from(sent.zstd))
    const other = Buffer.concat([plain.subarray(0, -1), Buffer.of(1)])
    const halves = Buffer.concat([streamed(plain.subarray(0, 9), 21), streamed(plain.subarray(9), 21)])

    expect(isTaken({ plain, zstd: streamed(plain, 21) })).to.equal(true)
    expect(isTaken({ plain: other, zstd: streamed(other, 21) })).to.equal(false)
    for (const zstd of [streamed(plain, 25), streamed(plain, 10), halves]) {
      expect(isTaken({ plain, zstd })).to.equal(false)
    }
  })

  describe('of a producer that has flushed its encoder after each record', () => {
    const { bytes } = unplaced(timed(2_000))
    const own = packFrames(bytes, { content: 'records' })!
    const plain = partsOfPack(own).records
    const zstd = flushed(plain, 4_000)

    it('gets other zstd data, which browsers decode quickly', () => {
      expect(toHex(packFrames(bytes, { content: 'records', sent: { plain, zstd } })!.bytes)).to.equal(toHex(own.bytes))
    })

    it('is refused by the decoder of browsers', () => {
      expect(decompressWithoutAddon(zstd, recordsBytesMax(bytes.length), decodeInJavaScript)).to.equal('too large')
    })

    it('is refused in an append', () => {
      const frame = parseFrame(bytes)
      frame.pack = new Pack(forged(partsOfPack(own), zstd))
      const request = {
        stream: someId(1),
        frame,
        ack: 'quorum',
        follows: 0,
        producerName: '',
        ackTimeoutMs: 1
      } as const
      const decoded = decodeAppendRequest(Buffer.concat(encodeAppendRequest(1, request)))

      expect(() => unpackAppend(decoded.pack!)).to.throw(InvalidFrameError, 'too many zstd blocks')
    })
  })

  it('is placed as if its frame had been packed afterwards', () => {
    const frames = [unplaced(timed(30)), unplaced(eventsOf(30)), unplaced(timed(30), { producer, sequences: true })]
    for (const frame of frames) {
      const options = { content: 'records', codec: Codec.lz4 } as const
      const pack = packFrames(frame.bytes, options)!
      const expected = packFrames(placed(frame), options)!

      expect(toHex(placePack(pack, frame)!.bytes)).to.equal(toHex(expected.bytes))
    }
  })

  it('is unpacked among frames, up to a limit', () => {
    const frames = [unplaced(texts), unplaced(texts), unplaced(texts)]
    const plain = placed(...frames)
    const mixed = Buffer.concat(
      frames.map((frame, at) => (at === 1 ? packFrames(frame.bytes, { content: 'bytes' })! : frame).bytes)
    )

    expect([...partsOf(mixed)].map(part => part instanceof Pack)).to.deep.equal([false, true, false])
    expect(toHex(unpackAll(mixed, plain.length))).to.equal(toHex(plain))
    expect(unpackAll(plain, 0)).to.equal(plain)
    expect(() => unpackAll(mixed, plain.length - 1)).to.throw(InvalidFrameError, 'over the limit')
  })

  it('is refused if any bit is flipped, or its end is cut off', () => {
    const { bytes } = packFrames(placed(unplaced(timed(20))), { content: 'records' })!
    bytes.forEach((byte, at) => {
      expect(() => parsePack(bytes.with(at, byte ^ 1 << at % 8)), `${at}`).to.throw(InvalidFrameError)
      expect(() => parsePack(bytes.subarray(0, at))).to.throw(InvalidFrameError)
    })
  })

  it('is refused with the reason if a peer has forged it', () => {
    const parts = partsOfPack(packFrames(placed(unplaced(eventsOf(30))), { content: 'records' })!)
    const asIs = partsOfPack(packFrames(placed(unplaced(texts)), { content: undefined })!)
    const changed = (part: keyof PackParts, at: number, by = 1, from = parts): Buffer =>
      forged({ ...from, [part]: from[part].with(at, from[part][at]! + by) })
    const bomb = compressZstd(Buffer.alloc(2 ** 20))!
    const longVarint = Buffer.concat([Buffer.of(parts.records[0]! | 0x80, 0), parts.records.subarray(1)])
    const forgeries: ReadonlyArray<readonly [Buffer, string]> = [
      [changed('header', PACK_AT.form), 'unknown form'],
      [changed('header', PACK_AT.framesBytes + 2, 16), 'bytes of frames'],
      [changed('header', PACK_AT.framesBytes + 1), 'not the stated'],
      [changed('header', PACK_AT.framesBytes + 1, -1), 'more than the stated'],
      [changed('header', PACK_AT.framesBytes + 1, 1, asIs), 'not the stated'],
      [changed('header', PACK_AT.count), 'consecutive frames from height 1000 to 1031'],
      [changed('header', PACK_AT.height, 1, asIs), 'consecutive frames from height 1001'],
      [withChecksum(Buffer.from(forged(parts).with(PACK_AT.sideBytes + 2, 1))), "can't have a side"],
      [changed('side', 0), 'invalid batch'],
      [changed('side', 2, 4), 'invalid entry'],
      // the offset, leader epoch, last offset delta, first and latest time, producer and count
      ...[7, 12, 26, 34, 42, 50, 60].map(at => [changed('batchHeader', at), "doesn't match"] as const),
      // a record's attributes and time, a longer form of a number, and a record too many
      [changed('records', 1), "doesn't match"],
      [changed('records', 2, 2), "doesn't match"],
      [forged({ ...parts, records: longVarint }), "doesn't match"],
      [forged({ ...parts, records: Buffer.concat([parts.records, Buffer.of(0)]) }), "doesn't match"],
      [forged(parts, bomb), 'more than the'],
      [forged(parts, streamed(parts.records, 27)), 'one zstd frame'],
      [forged(parts, Buffer.concat([compressZstd(parts.records)!, fromHex('502a4d1800000000')])), 'one zstd frame']
    ]

    expect(unpackFrames(parsePack(forged(parts))).length).to.equal(parsePack(forged(parts)).framesBytes)
    forgeries.forEach(([bytes, reason], index) => {
      expect(() => unpackFrames(parsePack(bytes)), `forgery ${index}`).to.throw(InvalidFrameError, reason)
    })
  })

  it('is refused if a null key, value or name has another form than the one that is written', () => {
    const record = encodeRecord({ headers: [{ name: '' }], time: TIME_MS })
    const parts = partsOfPack(packFrames(placed(unplaced(Array(20).fill(record))), { content: 'records' })!)

    // the length, attributes, time, offset, key, value, number of headers, name, and the header's value
    expect(toHex(parts.records.subarray(0, 9))).to.equal('100000000101020001')
    for (const [at, length] of [[4, 3], [5, 3], [7, 1], [8, 3]] as const) {
      const forgery = forged({ ...parts, records: parts.records.with(at, length) })
      expect(() => unpackFrames(parsePack(forgery)), `${at}`).to.throw(InvalidFrameError, "doesn't match")
    }
  })
})
