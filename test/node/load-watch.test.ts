import { expect } from 'chai'
import { loadBetween } from '../../src/node/components/load-watch.js'

describe('the load of a process', () => {
  it('has only those idle cores that the process may use', () => {
    const before = { threadBusyMs: 100, threadIdleMs: 100, coresIdleMs: 500 }
    const now = { threadBusyMs: 900, threadIdleMs: 300, coresIdleMs: 7_000 }

    expect(loadBetween(before, now, 8)).to.deep.equal({ busyPercent: 80, idleCores: 6 })
    expect(loadBetween(before, now, 2)).to.deep.equal({ busyPercent: 80, idleCores: 1 })
  })
})
