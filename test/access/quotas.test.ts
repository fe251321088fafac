import { expect } from 'chai'
import { CHANGES_AN_HOUR, ChangeRates, FREE_CHANGES_AN_HOUR } from '../../src/access/quotas.js'
import { QuotaError } from '../../src/base/errors.js'
import { ManualClock } from '../manual-clock.js'
import { accessTo, rulesOf } from './open-access.js'
import type { Access } from '../../src/access/access.js'
import type { Quota } from '../../src/chain/index.js'
import type { Rules } from '../../src/access/rules.js'

const ORDERS = 'the id of orders'

describe('a rate quota', () => {
  const clock = new ManualClock()
  const quotas: Array<Quota | undefined> = [{ bytesPerSecond: 1000, recordsPerSecond: 10 }, undefined, {
    bytesPerSecond: 500
  }]
  let rules: Rules
  let access: Access

  beforeEach(() => {
    rules = rulesOf([['@team', 'append', 'ord*'], ['free', 'append', '*'], ['@team', 'read', 'orders']], {
      [ORDERS]: { name: 'orders', writers: ['free'], readers: [], admins: [] }
    })
    rules.groups.set('@team', ['a', 'b', 'free'])
    for (const [index, [key, rule]] of [...rules.rules].entries()) {
      rules.rules.set(key, { ...rule, quota: quotas[index] })
    }
    access = accessTo(rules, { clock })
    access.changed()
  })

  afterEach(() => {
    access.stop()
  })

  it('is shared by all peers that its grant names, and refilled only over time', async () => {
    expect(access.rates.over('a', 'append', ORDERS)).to.equal(undefined)
    access.rates.count('a', 'append', ORDERS, { bytes: 3000, blocks: 1 })

    expect(access.rates.over('b', 'append', ORDERS)).to.include({
      what: 'bytes a second',
      limit: 1000,
      subject: '@team',
      pattern: 'ord*',
      retryAfterMs: 2000
    })
    expect(access.rates.over('b', 'read', ORDERS)).to.equal(undefined)
    await clock.advance(2000)
    expect(access.rates.over('a', 'append', ORDERS)).to.equal(undefined)
  })

  it('is refunded for calls that failed', () => {
    const used = { bytes: 10_000, blocks: 1 }
    access.rates.count('a', 'append', ORDERS, used)
    expect(access.rates.over('a', 'append', ORDERS)).to.include({ what: 'bytes a second' })
    access.rates.giveBack('a', 'append', ORDERS, used)
    expect(access.rates.over('a', 'append', ORDERS)).to.equal(undefined)
  })

  it('also limits blocks, however small they are', () => {
    access.rates.count('a', 'append', ORDERS, { bytes: 30, blocks: 30 })

    expect(access.rates.over('a', 'append', ORDERS)).to.include({ what: 'records a second', limit: 10 })
  })

  it('lets a request that has begun overdraw it by 8 MiB or 65,536 blocks', () => {
    const over = (): unknown => access.rates.over('a', 'append', ORDERS, { mayOverdraw: true })?.what
    access.rates.count('a', 'append', ORDERS, { bytes: 1000 + 8 * 1024 * 1024, blocks: 10 + 65_536 })
    expect(over()).to.equal(undefined)
    access.rates.count('a', 'append', ORDERS, { bytes: 0, blocks: 1 })
    expect(over()).to.equal('records a second')
    access.rates.count('a', 'append', ORDERS, { bytes: 1, blocks: 0 })
    expect(over()).to.equal('bytes a second')
  })

  it("is that of the stream's creator if only the stream's own admins grant write access", () => {
    const lists = rules.lists.get(ORDERS)!
    rules.lists.set(ORDERS, { ...lists, writers: [...lists.writers, 'guest'], admins: ['friend'] })
    access = accessTo(rules, { clock, quotaOwnerOf: () => 'a' })
    access.changed()
    access.rates.count('guest', 'append', ORDERS, { bytes: 3000, blocks: 1 })

    expect(['guest', 'friend', 'b'].map(peer => access.rates.over(peer, 'append', ORDERS)?.limit)).to.deep.equal([
      1000,
      1000,
      1000
    ])
    expect(access.rates.over('free', 'append', ORDERS)).to.equal(undefined)
  })

  it("does not charge the stream's creator for what nodes of the cluster read", () => {
    const lists = rules.lists.get(ORDERS)!
    rules.lists.set(ORDERS, { ...lists, writers: ['guest'] })
    access = accessTo(rules, { clock, isNode: peer => peer === 'a node', quotaOwnerOf: () => 'a' })
    access.changed()
    expect(access.may('a node', 'read', { stream: ORDERS })).to.equal(true)
    access.rates.count('a node', 'read', ORDERS, { bytes: 100_000, blocks: 1 })

    expect(['a node', 'a', 'b'].map(peer => access.rates.over(peer, 'read', ORDERS)?.retryAfterMs)).to.deep.equal([
      undefined,
      undefined,
      undefined
    ])
  })

  it('does not limit peers that have the right through another grant', () => {
    access.rates.count('free', 'append', ORDERS, { bytes: 1_000_000, blocks: 1 })

    expect(['free', 'a'].map(peer => access.rates.over(peer, 'append', ORDERS))).to.deep.equal([undefined, undefined])
  })
})

describe('changes to streams under a quota', () => {
  const clock = new ManualClock()
  const rules = rulesOf([['@team', 'create', 'ord*'], ['free', 'create', '*']])
  rules.groups.set('@team', ['a', 'b', 'free'])
  for (const [key, rule] of [...rules.rules].slice(0, 1)) {
    rules.rules.set(key, { ...rule, quota: { diskSpaceBytes: 1_000_000 } })
  }
  let rates: ChangeRates

  beforeEach(() => {
    rates = new ChangeRates(clock)
  })

  const count = (payer: string, bytes?: number): string => {
    try {
      rates.count(rules, payer, 'orders', bytes)
      return 'counted'
    } catch (err) {
      expect(err).to.be.instanceOf(QuotaError).that.includes({
        what: 'changes an hour',
        limit: CHANGES_AN_HOUR,
        subject: '@team',
        pattern: 'ord*'
      })
      return 'refused'
    }
  }

  it('are limited for all peers that a grant names together, and refilled over time', async () => {
    for (let change = 0; change < CHANGES_AN_HOUR; change++) {
      expect(count(change % 2 === 0 ? 'a' : 'b')).to.equal('counted')
    }
    // a little more than there is may be used, once
    expect([count('a'), count('a'), count('b'), count('free')]).to.deep.equal([
      'counted',
      'refused',
      'refused',
      'counted'
    ])
    await clock.advance(3_600_000 / CHANGES_AN_HOUR)
    expect([count('b'), count('a')]).to.deep.equal(['counted', 'refused'])
  })

  it('count by their size in the catalog', () => {
    const bytes = 20 * 1024
    const counted = Array.from({ length: CHANGES_AN_HOUR }, () => count('a', bytes)).filter(what => what === 'counted')
    expect(counted).to.have.lengthOf.within(CHANGES_AN_HOUR / 20, CHANGES_AN_HOUR / 20 + 1)
  })

  it('are limited only by their size in the catalog for other peers', () => {
    for (let change = 0; change < 2 * FREE_CHANGES_AN_HOUR; change++) {
      rates.count(rules, 'free', 'orders')
    }
    const fill = (): void => {
      rates.count(rules, 'free', 'orders', FREE_CHANGES_AN_HOUR * 1_024)
    }
    fill()
    fill() // what is used up exactly lets one more pass
    expect(fill).to.throw(QuotaError).that.includes({
      what: 'changes an hour',
      limit: FREE_CHANGES_AN_HOUR,
      subject: 'free'
    })
  })
})
