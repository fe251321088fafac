import { createHash } from 'node:crypto'
import { expect } from 'chai'
import { Copier, digestsOf, plainRanges } from '../../src/chain/ranges.js'
import { compareRanges, NATIVE_RANGES } from '../fuzz/ranges.js'
import { lacks } from '../needs.js'
import type { Ranges } from '../../src/chain/ranges.js'

const noise = createHash('shake128', { outputLength: 5_000 }).digest()
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

describe('the operations on ranges', () => {
  it('hash ranges of every length around the blocks of SHA-256', () => {
    const bounds = Array.from({ length: 300 }, (_, length) => [length, 2 * length])
    const { buffer, byteOffset, byteLength } = digestsOf(noise, bounds.flat())

    expect(Buffer.from(buffer, byteOffset, byteLength).toString('hex'))
      .to.equal(bounds.map(([from, to]) => sha256(noise.subarray(from, to))).join(''))
  })

  it('copy more ranges than one call takes', () => {
    const reversed = Buffer.alloc(noise.length)
    const copier = new Copier(noise, reversed)
    noise.forEach((_, at) => copier.add(at, 1, noise.length - 1 - at))
    copier.flush()

    expect(reversed.equals(noise.toReversed())).to.equal(true)
  })

  it('refuse a range that ends outside of its array', () => {
    const [source, target] = [Buffer.alloc(40), Buffer.alloc(40)]
    for (const { copy, hash, chain } of [plainRanges, ...NATIVE_RANGES]) {
      for (const row of [[9, 32, 0], [0, 32, 9], [2 ** 32 - 1, 32, 0], [0, 32, 2 ** 32 - 1]]) {
        expect(() => copy(source, Uint32Array.from(row), target, 1), row.join()).to.throw(RangeError)
        expect(() => hash(source, Uint32Array.from(row), target, 1), row.join()).to.throw(RangeError)
      }
      expect(() => hash(source, Uint32Array.of(0, 1, 0), target, 2)).to.throw(RangeError)
      expect(() => chain(Buffer.alloc(223), 1, 112, 80, 0, 0)).to.throw(RangeError)
    }
  })

  describe('of the addon', () => {
    before(function () {
      if (NATIVE_RANGES.length === 0) {
        lacks(this, 'the addon')
      }
    })

    it('treat tables that are nearly valid as the plain ones do', async () => {
      const valid = []
      for (let seed = 0; seed < 200; seed++) {
        valid.push(...await compareRanges(seed))
      }

      expect([...new Set(valid)].sort()).to.deep.equal(['chain', 'copy', 'hash', 'later'])
      expect(valid.length).to.be.lessThan(4 * 200)
    })

    it('refuse other types, memory that was transferred, and messages of other shapes', () => {
      const { hash, copy, chain, hashAndChainLater } = NATIVE_RANGES[0] as unknown as Record<
        keyof Ranges,
        (...values: unknown[]) => unknown
      >
      const transferred = new Uint8Array(256)
      structuredClone(transferred.buffer, { transfer: [transferred.buffer] })
      const good: unknown[] = [Buffer.alloc(256), Uint32Array.of(0, 1, 0), Buffer.alloc(256), 1]
      for (const wrong of [undefined, 'text', [], new ArrayBuffer(256), new Float64Array(64), transferred]) {
        for (const at of good.keys()) {
          expect(() => hash(...good.with(at, wrong))).to.throw(RangeError)
          expect(() => copy(...good.with(at, wrong))).to.throw(RangeError)
        }
        expect(() => hashAndChainLater(...good.with(2, wrong), 1, 112, 80)).to.throw(RangeError)
      }
      for (const [messageBytes, previousAt] of [[120, 80], [112, 63], [112, 81], [112, 2 ** 32 - 1]]) {
        expect(() => chain(Buffer.alloc(256), 1, messageBytes, previousAt, 0, 0)).to.throw(RangeError)
      }
    })
  })
})
