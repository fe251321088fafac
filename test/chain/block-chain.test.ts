import { createHash } from 'node:crypto'
import { expect } from 'chai'
import { InvariantError } from '../../src/base/errors.js'
import { linksLater, linksOf } from '../../src/chain/frames/frame-hashes.js'
import {
  encodeRecord,
  fillFrame,
  FRAME_BLOCKS_MAX,
  FRAME_HEADER_BYTES,
  hashOfKey,
  keysOf
} from '../../src/chain/index.js'
import { ranges } from '../../src/chain/ranges.js'
import { hashLeaves, hashNodes } from '../../src/chain/proofs/tree-rows.js'
import { frames, place, producer, unplacedFrame, withErased } from './examples.js'
import { hex, modelBlocks } from './model.js'
import { lacks } from '../needs.js'
import type { Links } from '../../src/chain/frames/frame-hashes.js'
import type { Frame } from '../../src/chain/index.js'

function shown ({ lastHash, prefixes, leaves }: Links): object {
  return { lastHash: hex(lastHash), prefixes: prefixes.join(), leaves: hex(leaves) }
}

function linked ({ bytes, height, count }: Pick<Frame, 'bytes' | 'height' | 'count'>, hints?: Uint8Array): object {
  const hashes = Buffer.alloc(count * 32)

  return { ...shown(linksOf(bytes, height, count, hashes, hints)), hashes: hex(hashes) }
}

/** Computes the links as the page about formats describes them. */
function documented ({ bytes }: Frame): object {
  const blocks = modelBlocks(bytes)
  const hashes = blocks.map(({ hash }) => hash)

  return {
    lastHash: hex(hashes.at(-1)!),
    prefixes: hashes.flatMap(hash => [hash.readUInt32BE(0), hash.readUInt32BE(4)]).join(),
    leaves: hex(Buffer.concat(hashes.filter((_, at) => blocks[at]!.height % 16n === 15n))),
    hashes: hex(Buffer.concat(hashes))
  }
}

function placedAt (height: number, count: number): Frame {
  const frame = unplacedFrame(Array.from({ length: count }, (_, index) => Buffer.alloc(index % 70, index)))
  fillFrame(frame, { ...place, height })

  return frame
}

describe('the chain through a frame', () => {
  for (const [fixture, frame] of Object.entries(frames)) {
    it(`has the documented hashes of ${fixture}, wherever it is in memory`, () => {
      const { height, count } = frame
      const shifted = Buffer.concat([Buffer.alloc(3), frame.bytes, Buffer.alloc(9, 1)]).subarray(3)

      expect(linked(frame)).to.deep.equal(documented(frame))
      expect(linked({ bytes: shifted, height, count })).to.deep.equal(documented(frame))
    })
  }

  it('has the same hashes with right hints, with any wrong one, and with too few', () => {
    for (const [height, count] of [[0, 64], [1, 255], [15, 258], [2 ** 32 - 9, 530], [30, 40]] as const) {
      const frame = placedAt(height, count)
      const expected = documented(frame)
      const leaves = frame.leaves!
      const wrong = Array.from({ length: leaves.length / 32 }, (_, at) => leaves.with(32 * at, leaves[32 * at]! ^ 1))
      for (const hints of [undefined, leaves, leaves.subarray(32), ...wrong]) {
        expect(linked(frame, hints)).to.deep.equal(expected)
      }
    }
  })

  it('is the same in another thread, for several frames at a time', async function () {
    if (ranges.hashAndChainLater == null) {
      lacks(this, 'the addon')
    }
    const all = [...Object.values(frames), placedAt(7, 530), placedAt(8, 3)]
    const found = await Promise.all(all.map(async ({ bytes, height, count }) => await linksLater(bytes, height, count)))

    all.forEach((frame, at) => expect(documented(frame)).to.include(shown(found[at]!)))
  })

  it('covers data of any length, and the hashes of erased blocks', () => {
    const sizes = [...Array(200).keys(), 2048, 4096, 70_000]
    const frame = unplacedFrame(sizes.map((size, at) => Buffer.alloc(size, at)), { producer, sequence: 1 })

    expect(linked(frame)).to.deep.equal(documented(frame))
    expect(linked(withErased(frame, 3, 31, 32, 202))).to.deep.equal(documented(frame))
  })

  it('covers the most blocks that a frame can have', () => {
    const frame = unplacedFrame(Array.from({ length: FRAME_BLOCKS_MAX }, () => Buffer.from('x')))

    expect(linked(frame)).to.deep.equal(documented(frame))
  })

  it("fails for blocks that don't match their header", () => {
    const { bytes, height, count } = placedAt(0, 3)
    for (const [at, value] of [[FRAME_HEADER_BYTES, 0x3fffffff], [12, 0], [12, 4], [12, 2 ** 31]]) {
      const broken = Buffer.from(bytes)
      broken.writeUInt32LE(value!, at)

      expect(() => linksOf(broken, height, count)).to.throw(InvariantError, "don't match their header")
    }
  })
})

describe('a row of a tree', () => {
  const messages = createHash('shake128', { outputLength: 600 * 64 }).digest()

  it('has the hashes of RFC 6962, and nothing after them', () => {
    for (const [hashRow, length] of [[hashLeaves, 32], [hashNodes, 64]] as const) {
      for (const count of [0, 1, 2, 7, 256, 600]) {
        const hashes = Buffer.alloc((count + 1) * 32, 0xa5)
        const expected = Array.from({ length: count }, (_, at) =>
          createHash('sha256')
            .update(Buffer.of(length / 32 - 1))
            .update(messages.subarray(at * length, (at + 1) * length))
            .digest('hex'))
        hashRow(messages.subarray(0, count * length), hashes)

        expect(hex(hashes)).to.equal(expected.join('') + 'a5'.repeat(32))
      }
    }
  })

  it('may replace the row below it', () => {
    const [inPlace, apart] = [Buffer.from(messages), Buffer.alloc(messages.length / 2)]
    hashNodes(inPlace, apart)
    hashNodes(inPlace, inPlace)

    expect(hex(inPlace.subarray(0, apart.length))).to.equal(hex(apart))
  })
})

describe('the keys of a frame', () => {
  it('are the hash of each key, and 0 for an erased record or one without a key', () => {
    const keys = [undefined, 'user', '', 'x'.repeat(300), undefined, 'user', 'gone']
      .map(key => key == null ? undefined : Buffer.from(key))
    const records = keys.map((key, at) =>
      encodeRecord({
        key,
        headers: at === 1 ? [{ name: 'a' }] : [],
        time: at % 3 === 1 ? at : undefined,
        value: at === 5 ? undefined : Buffer.alloc(at)
      })
    )

    expect([...keysOf(withErased(unplacedFrame(records), 6))])
      .to.deep.equal(keys.with(6, undefined).map(key => key == null ? 0 : hashOfKey(key)))
  })

  it('are refused for blocks that are no records', () => {
    for (const wrong of ['', '04', '020000000000', '0085', '008000', '00ff']) {
      expect(() => keysOf(unplacedFrame([Buffer.from(wrong, 'hex')])), wrong).to.throw(InvariantError)
    }
  })
})
