import { expect } from 'chai'
import { RateLimiter } from '../../src/base/rate-limiter.js'
import { ManualClock } from '../manual-clock.js'

describe('a rate limiter', () => {
  it('limits each key separately, and refills only over time', async () => {
    const clock = new ManualClock()
    const allowance = new RateLimiter({ clock, perSecond: 10, most: 3 })

    expect([1, 2, 3, 4].map(() => allowance.use('a'))).to.deep.equal([2, 1, 0, -1])
    expect(allowance.use('b')).to.equal(2)
    expect(allowance.backInMs('a')).to.equal(100)
    expect(allowance.backInMs('nobody')).to.equal(0)
    await clock.advance(200)
    expect(allowance.use('a')).to.equal(0)
    await clock.advance(60_000)
    expect(allowance.use('a')).to.equal(2)
  })

  it('keeps the debt of a key when it forgets the buckets that are full again', async () => {
    const clock = new ManualClock()
    const allowance = new RateLimiter({ clock, perSecond: 1, most: 1 })
    allowance.use('a')
    allowance.use('b', 3)
    await clock.advance(1000)
    allowance.use('c')

    expect([allowance.backInMs('a'), allowance.backInMs('b')]).to.deep.equal([0, 1000])
  })

  it('evicts the least recently used key first', () => {
    const allowance = new RateLimiter({ clock: new ManualClock(), perSecond: 1, most: 1, keysMax: 2 })
    for (const key of ['a', 'b', 'a', 'c']) {
      allowance.use(key)
    }

    expect(allowance.use('a')).to.equal(-2)
    expect(allowance.use('b')).to.equal(0)
  })
})
