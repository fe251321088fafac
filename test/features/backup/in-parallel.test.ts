import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { inParallel } from '../../../src/base/in-parallel.js'

describe('the concurrent work of a backup', () => {
  it('returns the results in the order of the items', async () => {
    const results = await inParallel([3, 1, 2], 2, async turns => {
      for (let left = turns; left > 0; left--) {
        await turn()
      }
      return 10 * turns
    })

    expect(results).to.deep.equal([30, 10, 20])
  })

  it('begins no further item after an error, and rejects only when the running ones have ended', async () => {
    const events: string[] = []
    await inParallel(['slow', 'failing', 'late'], 2, async item => {
      events.push(`${item} begins`)
      await turn()
      if (item === 'failing') {
        throw new Error('the caller gets the error')
      }
      await turn()
      events.push(`${item} ends`)
    }).catch((err: unknown) => events.push((err as Error).message))

    expect(events).to.deep.equal(['slow begins', 'failing begins', 'slow ends', 'the caller gets the error'])
  })
})
