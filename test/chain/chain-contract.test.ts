/** One contract for the native chain and the pure one, and a comparison of the two over arbitrary input. */
import { expect } from 'chai'
import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  encodeRecord,
  fillFrame,
  FRAME_BLOCKS_MAX,
  FRAME_HEADER_BYTES,
  FrameBuilder,
  hashOfKey
} from '../../src/chain/index.js'
import { nativeChain } from '../../src/chain/platform/native.js'
import { PREFIX_WORDS, pureChain } from '../../src/chain/frames/pure-chain.js'
import { frames, place, producer, unplacedFrame, withErased } from './examples.js'
import { hex, modelBlocks } from './model.js'
import { lacks } from '../needs.js'
import type { FrameChain } from '../../src/chain/platform/native.js'
import type { Frame } from '../../src/chain/index.js'

const root = join(import.meta.dirname, '../../..')
const example = frames['frame-data'] as Frame
/** Returns the addon's chain with the instructions of other processors. */
function nativeWith (link: 'linkEach' | 'linkInLanes'): FrameChain | undefined {
  return nativeChain && { ...nativeChain, link: Reflect.get(nativeChain, link) as FrameChain['link'] }
}

const chains = Object.entries({
  pure: pureChain,
  native: nativeChain,
  'native, block by block,': nativeWith('linkEach'),
  'native, in lanes,': nativeWith('linkInLanes')
}).filter((entry): entry is [string, FrameChain] => entry[1] != null)

/** What `link` gives, with a margin around each output that must stay as it was. */
function linked (
  chain: FrameChain,
  bytes: Uint8Array,
  count: number,
  hints?: Uint8Array
): { lastHash: string, prefixes: string, hashes: string, leaves: string } | undefined {
  const margin = 64
  const lastHash = Buffer.alloc(32 + 2 * margin, 0xa5)
  const hashes = Buffer.alloc(count * 32 + 2 * margin, 0xa5)
  const prefixes = new Uint32Array(count * PREFIX_WORDS + 2 * margin).fill(0xa5a5a5a5)
  const leaves = Buffer.alloc(Math.ceil(count / 16) * 32 + 2 * margin, 0xa5)
  const within = <T extends Uint8Array | Uint32Array>(array: T): T => array.subarray(margin, array.length - margin) as T

  const isLinked = chain.link(bytes, within(lastHash), within(prefixes), within(hashes), within(leaves), hints)
  for (const array of [lastHash, hashes, prefixes, leaves]) {
    const outside = [...array.subarray(0, margin), ...array.subarray(array.length - margin)]
    expect(outside.every(value => value === 0xa5 || value === 0xa5a5a5a5)).to.equal(true)
  }

  return isLinked
    ? {
      lastHash: hex(within(lastHash)),
      prefixes: within(prefixes).join(),
      hashes: hex(within(hashes)),
      leaves: hex(within(leaves))
    }
    : undefined
}

describe('the chain in another thread', () => {
  const { linkLater } = nativeChain ?? {}
  before(function () {
    if (linkLater == null) {
      lacks(this, 'the addon')
    }
  })

  it('is the same as on the main thread', async () => {
    for (const { bytes, count, height } of Object.values(frames)) {
      const lastHash = Buffer.alloc(32)
      const prefixes = new Uint32Array(count * PREFIX_WORDS)
      const leaves = Buffer.alloc((Math.floor((height + count) / 16) - Math.floor(height / 16)) * 32)
      const hashes = Buffer.alloc(count * 32)
      expect(await linkLater!(bytes, lastHash, prefixes, leaves, hashes)).to.equal(true)
      expect({ lastHash: hex(lastHash), prefixes: prefixes.join(), hashes: hex(hashes) }).to.deep.include(
        (({ lastHash, prefixes, hashes }) => ({ lastHash, prefixes, hashes }))(linked(pureChain, bytes, count)!)
      )
      expect(await linkLater!(bytes, lastHash, prefixes, leaves), 'without whole hashes').to.equal(true)
    }
  })

  it('rejects arrays that are too small, and finds blocks that exceed their frame', async () => {
    const { bytes, count } = example
    const links = (): [Buffer, Uint32Array, Buffer] => [Buffer.alloc(32), new Uint32Array(count * 2), Buffer.alloc(64)]
    expect(() => linkLater!(bytes, Buffer.alloc(31), links()[1], links()[2])).to.throw(TypeError)
    expect(() => linkLater!(bytes, links()[0], new Uint32Array(1), links()[2])).to.throw(TypeError)
    expect(() => linkLater!(bytes.subarray(0, 100), ...links())).to.throw(TypeError)

    const broken = Buffer.from(bytes)
    broken.writeUInt32LE(0x3fffffff, FRAME_HEADER_BYTES)
    expect(await linkLater!(broken, ...links())).to.equal(false)
  })
})

for (const [name, chain] of chains) {
  describe(`the ${name} chain`, () => {
    for (const [fixture, { bytes, count }] of Object.entries(frames)) {
      it(`has the documented hashes of ${fixture}, in the frame's own memory or not`, () => {
        const golden = readFileSync(join(root, `test/fixtures/${fixture}.bin`))
        const model = modelBlocks(golden).map(block => block.hash)
        const expected = {
          lastHash: hex(model.at(-1) as Buffer),
          prefixes: model.flatMap(hash => [hash.readUInt32BE(0), hash.readUInt32BE(4)]).join(),
          hashes: hex(Buffer.concat(model)),
          leaves: 'a5'.repeat(32) // no multiple of 16 is among their heights
        }

        expect(chain.isBody(bytes)).to.equal(true)
        expect(linked(chain, bytes, count)).to.deep.equal(expected)
        expect(linked(chain, new Uint8Array(Buffer.concat([golden, Buffer.alloc(9, 1)])), count)).to.deep.equal(
          expected
        )
        expect(linked(chain, Buffer.concat([Buffer.alloc(3), golden]).subarray(3), count)).to.deep.equal(expected)
      })
    }

    it('has the same hashes with right hints, and with any wrong one', () => {
      for (const [offset, count] of [[0, 64], [1, 255], [15, 258], [7, 530]] as const) {
        const blocks = Array.from({ length: count }, (_, index) => Buffer.alloc(index % 70, index))
        const frame = unplacedFrame(blocks)
        fillFrame(frame, { ...place, height: place.height + offset })
        const expected = linked(pureChain, frame.bytes, count)
        expect(linked(chain, frame.bytes, count, frame.leaves)).to.deep.equal(expected)
        for (let at = 0; at < frame.leaves!.length; at += 32) {
          const hints = Uint8Array.from(frame.leaves!)
          hints[at]! ^= 1
          expect(linked(chain, frame.bytes, count, hints)).to.deep.equal(expected)
        }
      }
    })

    it('hashes data of every length around the rounds of SHA-256 and the sizes that are hashed in one piece', () => {
      const sizes = [
        ...Array.from({ length: 200 }, (_, size) => size),
        1950,
        1951,
        1952,
        1958,
        1959,
        1960,
        1961,
        2048,
        4015,
        4016,
        4017,
        4096,
        70_000
      ]
      const frame = unplacedFrame(sizes.map((size, at) => Buffer.alloc(size, at)), { producer, sequence: 1 })

      expect(linked(chain, frame.bytes, frame.count)?.hashes).to.equal(
        hex(Buffer.concat(modelBlocks(frame.bytes).map(block => block.hash)))
      )
    })

    it('hashes blocks of unequal lengths, some of them erased, like one at a time', () => {
      const data = Array.from({ length: 75 }, (_, index) => Buffer.alloc(index ** 3 % 1_500, index))
      const { bytes } = withErased(unplacedFrame(data), 3, 31, 32, 74)

      expect(linked(chain, bytes, data.length)).to.deep.equal(linked(pureChain, bytes, data.length) ?? 'a valid batch')
    })

    it('returns the hashes of the blocks before each multiple of 16 in height', () => {
      const frame = unplacedFrame(Array.from({ length: 40 }, (_, at) => Buffer.of(at)))
      fillFrame(frame, { ...place, height: 30 })
      const hashes = modelBlocks(frame.bytes).filter(({ height }) => height % 16n === 15n).map(({ hash }) => hex(hash))

      expect(hashes.length).to.equal(3)
      expect(linked(chain, frame.bytes, frame.count)?.leaves).to.equal(hashes.join(''))
      expect(chain.link(frame.bytes, Buffer.alloc(32), undefined, undefined, Buffer.alloc(95))).to.equal(false)
    })

    it('hashes the leaves and nodes of a tree, side by side, and writes nothing else', () => {
      const messages = Buffer.from(Array.from({ length: 7 * 64 }, (_, at) => at % 251))
      for (const [method, length] of [['treeLeaves', 32], ['treeNodes', 64]] as const) {
        for (let count = 0; count <= 7; count++) {
          const hashes = Buffer.alloc((count + 1) * 32, 0xa5)
          const expected = Array.from({ length: count }, (_, at) =>
            createHash('sha256')
              .update(Buffer.of(length / 32 - 1))
              .update(messages.subarray(at * length, (at + 1) * length))
              .digest('hex'))

          expect(chain[method](messages.subarray(0, count * length), hashes)).to.equal(true)
          expect(hex(hashes), `${method} ${count}`).to.equal(expected.join('') + 'a5'.repeat(32))
        }
        expect(chain[method](messages.subarray(0, length + 1), Buffer.alloc(64))).to.equal(false)
        expect(chain[method](messages.subarray(0, 2 * length), Buffer.alloc(63))).to.equal(false)
      }

      const [inPlace, apart] = [Buffer.from(messages.subarray(0, 6 * 64)), Buffer.alloc(6 * 32)]
      chain.treeNodes(inPlace, apart)
      chain.treeNodes(inPlace, inPlace)
      expect(hex(inPlace.subarray(0, 6 * 32))).to.equal(hex(apart))
    })

    it('accepts missing outputs', () => {
      const { bytes, count } = example
      const last = Buffer.alloc(32)
      const hashes = Buffer.alloc(count * 32)

      expect(chain.link(bytes, last)).to.equal(true)
      expect(hex(last)).to.equal(linked(chain, bytes, count)?.lastHash)
      expect(chain.link(bytes, last, undefined, hashes)).to.equal(true)
      expect(hex(hashes)).to.equal(linked(chain, bytes, count)?.hashes)
    })

    it('returns the key hash of each record, and 0 if there is no key', () => {
      const keys = [undefined, 'user', '', 'x'.repeat(300), undefined, 'user'].map(key =>
        key == null ? undefined : Buffer.from(key)
      )
      const records = keys.map((key, at) =>
        encodeRecord({
          key,
          headers: at === 1 ? [{ name: 'a' }] : [],
          time: at % 3 === 1 ? at : undefined,
          value: at === 5 ? undefined : Buffer.alloc(at)
        })
      )
      const { bytes } = unplacedFrame(records)
      const found = new Int32Array(keys.length)

      expect(chain.keys(bytes, found)).to.equal(true)
      expect([...found]).to.deep.equal(keys.map(key => key == null ? 0 : hashOfKey(key)))
      expect(chain.keys(bytes, found.subarray(1))).to.equal(false)
      for (const wrong of ['', '04', '020000000000', '0085', '008000', '0000', '00ff']) {
        const data = Buffer.from(wrong, 'hex')
        expect(chain.keys(unplacedFrame([data]).bytes, found), wrong).to.equal(wrong === '0000')
      }
    })

    it('rejects outputs that are too small', () => {
      const { bytes, count } = example

      expect(chain.link(bytes, Buffer.alloc(31))).to.equal(false)
      expect(chain.link(bytes, Buffer.alloc(32), new Uint32Array(count * 2 - 1))).to.equal(false)
      expect(chain.link(bytes, Buffer.alloc(32), undefined, Buffer.alloc(count * 32 - 1))).to.equal(false)
    })

    it('accepts the most blocks that a frame can have', () => {
      const frame = unplacedFrame(Array.from({ length: FRAME_BLOCKS_MAX }, () => Buffer.from('x')))

      expect(chain.isBody(frame.bytes)).to.equal(true)
      expect(linked(chain, frame.bytes, frame.count)?.lastHash).to.equal(
        hex(modelBlocks(frame.bytes).at(-1)?.hash as Buffer)
      )
    })
  })
}

/** Bytes after a header that is almost right: torn, flipped, with hostile lengths and counts. */
const hostile = fc.record({
  data: fc.array(fc.oneof(fc.uint8Array({ maxLength: 24 }), fc.uint8Array({ minLength: 1900, maxLength: 2000 })), {
    minLength: 1,
    maxLength: 8
  }),
  isSequenced: fc.boolean(),
  erased: fc.option(fc.nat({ max: 7 }), { freq: 2 }),
  torn: fc.option(fc.nat({ max: 4096 }), { freq: 3 }),
  extra: fc.nat({ max: 16 }),
  flips: fc.array(fc.record({ at: fc.nat(), bit: fc.nat({ max: 7 }) }), { maxLength: 3 }),
  words: fc.array(
    fc.record({
      at: fc.constantFrom(4, 5, 8, 12, 16, 20, 48, 52, 128, 132, 140),
      value: fc.oneof(
        fc.integer({ min: 0, max: 0xffffffff }),
        fc.nat({ max: 300 }),
        fc.constantFrom(
          0xffffffff,
          0x80000000,
          0x7fffffff,
          0x1fffff,
          0x80000003,
          0x40000003,
          FRAME_BLOCKS_MAX,
          FRAME_BLOCKS_MAX + 1
        )
      )
    }),
    { maxLength: 2 }
  )
}).map(({ data, isSequenced, erased, torn, extra, flips, words }) => {
  const builder = new FrameBuilder(isSequenced ? { producer, sequences: true } : { producer, sequence: 7 })
  data.forEach((bytes, index) => {
    builder.add(bytes, index + 1)
  })
  const frame = builder.finish()
  const bytes = Buffer.concat([
    (erased == null ? frame : withErased(frame, erased % data.length)).bytes,
    Buffer.alloc(extra)
  ])
  for (const { at, bit } of flips) {
    bytes[at % bytes.length]! ^= 1 << bit
  }
  for (const { at, value } of words) {
    if (at + 4 <= bytes.length) {
      bytes.writeUInt32LE(value, at)
    }
  }

  return torn == null ? bytes : bytes.subarray(0, torn)
})

if (nativeChain != null) {
  const native = nativeChain

  describe('the native chain compared to the pure one', () => {
    it('returns and writes the same, whatever bytes it gets', async () => {
      await fc.assert(
        fc.property(fc.oneof(hostile, fc.uint8Array({ maxLength: 400 })), bytes => {
          const count = bytes.length < FRAME_HEADER_BYTES ? 1 : Math.min(Buffer.from(bytes).readUInt32LE(12), 32)

          expect(native.isBody(bytes)).to.equal(pureChain.isBody(bytes))
          const [expected, ...found] = chains.map(([, chain]) => linked(chain, bytes, count))
          expect(found).to.deep.equal([expected, expected, expected])
          const [some, others] = [new Int32Array(count), new Int32Array(count)]
          expect(native.keys(bytes, some)).to.equal(pureChain.keys(bytes, others))
        }),
        { numRuns: 3000 }
      )
    })

    it("rejects arguments that aren't arrays of the right type", () => {
      const { bytes } = example
      const link = native.link.bind(native) as (...values: unknown[]) => boolean
      const isBody = native.isBody.bind(native) as (...values: unknown[]) => boolean

      for (const wrong of [
        undefined,
        null,
        1,
        'frame',
        {},
        [],
        new ArrayBuffer(256),
        new DataView(new ArrayBuffer(256)),
        new Float64Array(64),
        new Uint16Array(256)
      ]) {
        expect(isBody(wrong)).to.equal(false)
        expect(link(wrong, Buffer.alloc(32))).to.equal(false)
        expect(link(bytes, wrong)).to.equal(false)
        if (wrong !== undefined) {
          expect(link(bytes, Buffer.alloc(32), wrong)).to.equal(false)
          expect(link(bytes, Buffer.alloc(32), undefined, wrong)).to.equal(false)
        }
      }
      expect(isBody()).to.equal(false)
      expect(link()).to.equal(false)
    })

    it('finds nothing in memory that was transferred', () => {
      const bytes = new Uint8Array(example.bytes)
      structuredClone(bytes.buffer, { transfer: [bytes.buffer] })

      expect(native.isBody(bytes)).to.equal(false)
      expect(native.link(bytes, Buffer.alloc(32))).to.equal(false)
    })
  })
}
