import { expect } from 'chai'
import { unlessAborted } from '../../src/base/abort.js'
import { DeadlineError } from '../../src/base/errors.js'
import { describeRisks, tryToCount } from '../../src/cli/output/copy-counts.js'
import { ManualClock } from '../manual-clock.js'
import type { Client, CopyCount } from '../../src/api/surface.js'

describe('the count of copies on the command line', () => {
  it('returns an error if no node answers in time, so that the command can show everything else', async () => {
    const clock = new ManualClock()
    const client: Pick<Client, 'countCopies'> = {
      countCopies: async options => await unlessAborted(new Promise<never>(() => {}), options!.signal)
    }

    const counting = tryToCount(client, undefined, new AbortController().signal, clock)
    await clock.advance(8_000)
    expect(await counting).to.be.instanceOf(DeadlineError)
  })

  it('says whether a zone has a majority of the copies, or at least half of them', () => {
    const zoneMajority = { zone: 'a', isAvoidable: false }
    const counts = [{ name: 'odd', wanted: 5 }, { name: 'even', wanted: 4 }]
      .map(count => ({ ...count, shortSegments: 0, zoneMajority }) as CopyCount)

    expect(describeRisks(counts).map(paragraph => paragraph.split('.')[0])).to.deep.equal([
      'At least half of the copies of 1 stream are in zone a: even',
      'A majority of the copies of 1 stream is in zone a: odd'
    ])
  })
})
