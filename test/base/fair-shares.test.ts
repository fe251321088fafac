import { expect } from 'chai'
import { FairShares } from '../../src/base/fair-shares.js'

describe('fair shares', () => {
  let shares: FairShares

  beforeEach(() => {
    shares = new FairShares({ shared: 64, reserve: 8, reservePerUser: 3 })
  })

  function fill (user: string): number {
    let held = 0
    for (; shares.admits(user, 1); held++) {
      shares.add(user, 1)
    }

    return held
  }

  it('give each user half of what is left, then a part of the reserve, and never more than both', () => {
    expect([...'abcdefghi'].map(fill)).to.deep.equal([32, 16, 8, 4, 3, 3, 3, 3, 0])
    expect(shares.total).to.equal(72)
  })

  it('give out again what was released', () => {
    shares.add('a', -fill('a'))
    expect([fill('a'), shares.total]).to.deep.equal([32, 32])
  })

  it("admit a change that doesn't increase the total, even beyond the limits", () => {
    shares.add('a', 100)
    expect([shares.admits('a', -1), shares.admits('b', 50, 0), shares.admits('b', 1)]).to.deep.equal([
      true,
      true,
      false
    ])
  })
})
