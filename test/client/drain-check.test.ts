import { expect } from 'chai'
import { whyNotDrained } from '../../src/client/admin/drain-check.js'

/** @param draining - for each node, the height at which its drain began */
function refusalOf (draining: Array<number | undefined>, ...replications: number[]): string | undefined {
  const nodes = draining.map((since, index) => ({ peerId: `n${index}`, ...since == null ? {} : { draining: since } }))

  return whyNotDrained('n0', nodes, replications.map(replication => ({ name: `of-${replication}`, replication })))
    ?.message
}

const active = (count: number): undefined[] => Array.from({ length: count })

describe('a drain', () => {
  it('is refused if a stream or the catalog would have fewer copies', () => {
    expect(refusalOf(active(4), 3, 1)).to.equal(undefined)
    expect(refusalOf(active(5), 3, 5)).to.contain('of-5 would only have 4 copies')
    expect(refusalOf(active(3), 1)).to.contain('catalog would only have 1 copy')
    expect(refusalOf(active(2), 1)).to.equal(undefined)
    expect(refusalOf(active(2), 3)).to.contain('of-3 would only have 1 copy')
  })

  it('counts the drains that began earlier, and no later ones', () => {
    expect(refusalOf([undefined, 7, ...active(2)], 3)).to.contain('2 copies')
    expect(refusalOf([8, 7, ...active(2)], 3)).to.contain('2 copies')
    expect(refusalOf([7, 8, ...active(2)], 3)).to.equal(undefined)
  })
})
