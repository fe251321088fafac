import { expect } from 'chai'
import { Patience } from '../../src/protocols/replicate/patience.js'

function gracesAfter (gapsMs: readonly number[], patience = new Patience()): number[] {
  return gapsMs.map(gapMs => {
    patience.observe(gapMs)
    return patience.graceMs
  })
}

describe('the patience with another node', () => {
  it('gives no grace while its messages are punctual', () => {
    expect(gracesAfter([100, 150, 0])).to.deep.equal([0, 0, 0])
  })

  it('grows with each late message, but only to a limit, however late they are', () => {
    expect(gracesAfter([200, 100, 400])).to.deep.equal([200, 200, 1_000])
    expect(gracesAfter(Array<number>(5).fill(3_600_000))).to.deep.equal([1_200, 4_800, 9_400, 9_400, 9_400])
  })

  it('expects stalls of a node with more than 1,000 shards', () => {
    const graces = [1_000, 4_000, 1e6].map(shards => {
      const patience = new Patience()
      patience.decay(shards)
      return patience.graceMs
    })

    expect(graces).to.deep.equal([0, 6_000, 9_400])
  })

  it('expects stalls while its own node is overloaded, and the longest ones while it is starved', () => {
    const graces = [false, true].map(isStarved => {
      const patience = new Patience()
      patience.decay(0, { isOverloaded: true, isStarved })
      return patience.graceMs
    })

    expect(graces).to.deep.equal([3_400, 9_400])
  })

  it('is gone after 280 heartbeats without a late message', () => {
    const patience = new Patience()
    gracesAfter([Infinity, Infinity, Infinity], patience)
    let beats = 0
    for (; patience.graceMs > 0; beats++) {
      patience.decay(0)
    }

    expect(beats).to.equal(280)
  })
})
