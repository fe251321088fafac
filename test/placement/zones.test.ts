import { expect } from 'chai'
import { canSpreadBetter, zonesApart } from '../../src/placement/zones.js'
import type { Zoned } from '../../src/placement/zones.js'

/** Returns one node for each letter, which is its zone. */
const nodes = (zones: string): Zoned[] => zones.split('').map(zone => ({ zone }))
const zonesOf = (list: readonly Zoned[]): string => list.map(({ zone }) => zone).join('')

describe('the zones of a segment', () => {
  it('take turns, also after each has a shard', () => {
    expect(zonesOf(zonesApart(nodes('aaabbbccc')))).to.equal('abcabcabc')
    expect(zonesOf(zonesApart(nodes('aaab')))).to.equal('abaa')
    expect(zonesOf(zonesApart(nodes('aabc'), nodes('abb')))).to.equal('caab')
  })

  it('can be spread better only if the candidates have a zone with at least two shards fewer', () => {
    const cases = [
      ['aab', 'aabbcc', true],
      ['aab', 'aabb', false],
      ['aaabc', 'aaabbc', true],
      ['aaabc', 'aaaabc', false],
      ['aabbc', 'aaabbbccc', false],
      ['aab', 'ac', false]
    ] as const

    for (const [shards, candidates, isBetter] of cases) {
      expect(canSpreadBetter(nodes(shards), nodes(candidates)), `${shards} of ${candidates}`).to.equal(isBetter)
    }
  })
})
