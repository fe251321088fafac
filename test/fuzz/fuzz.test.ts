import { expect } from 'chai'
import { nativeCodecs } from '../../src/chain/platform/native.js'
import { lacks } from '../needs.js'
import { tryOne } from './fuzz.js'
import { TARGETS } from './targets.js'
import { tryPacks } from './packs.js'

/** `npm run fuzz` goes on where this ends */
const SEEDS = 300

describe('every decoder reads or refuses what is nearly right', () => {
  it('and reads what is right', async () => {
    for (const { name, samples, read } of TARGETS) {
      expect(samples, name).to.not.have.length(0)
      for (const sample of samples) {
        const err = await Promise.resolve(sample).then(async bytes => {
          await read(Buffer.from(bytes))
        }).catch((err: unknown) => err)
        expect(err, name).to.equal(undefined)
      }
    }
  })

  for (const target of TARGETS) {
    it(target.name, async () => {
      for (let seed = 0; seed < SEEDS; seed++) {
        const finding = await tryOne(target, seed)
        expect(finding?.what, `seed ${seed}: ${finding?.input.toString('hex')}`).to.equal(undefined)
      }
    })
  }
})

describe('packs and codecs', () => {
  it('refuse what is nearly right, or convert it without a loss', function () {
    if (nativeCodecs == null) {
      lacks(this, 'the addon')
    }
    const valid = new Set(Array.from({ length: SEEDS }, (_, seed) => tryPacks(seed)).flat())

    expect([...valid].sort()).to.deep.equal(['damaged packs', 'forged packs', 'frames', 'lz4', 'zstd'])
  })
})
