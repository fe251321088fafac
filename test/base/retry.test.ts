import { expect } from 'chai'
import { retry } from '../../src/base/retry.js'
import { ManualClock } from '../manual-clock.js'
import type { RetryOptions } from '../../src/base/retry.js'

describe('retry', () => {
  /** Runs attempts of which the fifth succeeds. Returns their times, the reported failures and the result or error. */
  async function run (options: Partial<RetryOptions>, clock = new ManualClock()): Promise<unknown[]> {
    const startMs = clock.nowMs()
    const times: number[] = []
    const reported: unknown[] = []
    const result = retry(async number => {
      times.push(clock.nowMs() - startMs)
      return number === 5 ? 'done' : await Promise.reject(new Error(`failure ${number}`))
    }, { firstMs: 100, maxMs: 400, clock, onFailure: err => reported.push(err), ...options })
      .catch((err: unknown) => (err as Error).message)
    await clock.advance(0)
    await clock.advance(10_000)

    return [times, reported.length, await result]
  }

  it('doubles its pauses up to the maximum, half of each at random, until an attempt succeeds', async () => {
    expect(await run({})).to.deep.equal([[0, 75, 225, 525, 825], 4, 'done'])
  })

  it('throws a final error without reporting it', async () => {
    expect(await run({ isFinal: err => (err as Error).message === 'failure 2' }))
      .to.deep.equal([[0, 75], 1, 'failure 2'])
  })

  it('throws the last error when its attempts or its time are used up', async () => {
    expect(await run({ attempts: 3 })).to.deep.equal([[0, 75, 225], 2, 'failure 3'])
    expect(await run({ forMs: 300 })).to.deep.equal([[0, 75, 225, 525], 3, 'failure 4'])
  })

  it('ends a pause with the reason of the signal', async () => {
    const [clock, stop] = [new ManualClock(), new AbortController()]
    clock.after(100, () => stop.abort(new Error('stopped')))

    expect(await run({ signal: stop.signal }, clock)).to.deep.equal([[0, 75], 2, 'stopped'])
  })

  it('makes the first attempt after an abort, but does not report its failure', async () => {
    expect(await run({ signal: AbortSignal.abort(new Error('stopped')) })).to.deep.equal([[0], 0, 'stopped'])
  })
})
