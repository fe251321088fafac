import { expect } from 'chai'
import { BusyError, InvalidArgumentError } from '../../../src/base/errors.js'
import { CommitPause } from '../../../src/features/transactions/node/commit-pause.js'
import { failureOf } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'

describe('a pause of commits', () => {
  let clock: ManualClock
  let pause: CommitPause
  beforeEach(() => {
    clock = new ManualClock()
    pause = new CommitPause(clock)
  })

  it('ends on its own, and until then names the key that holds it', async () => {
    pause.set('alice', 3_000)
    const err = await clock.until(failureOf(pause.over()))
    expect(err).to.be.instanceOf(BusyError).with.property('message', 'The backup of alice has paused commits')
    await clock.until(pause.over())
    expect(pause.isOn).to.equal(false)
  })

  it('lasts until each key has ended its own', () => {
    pause.set('alice', 1_000)
    pause.set('bob', 1_000)
    pause.set('bob', 0)
    expect(pause.isOn).to.equal(true)
    pause.set('alice', 0)
    expect(pause.isOn).to.equal(false)
  })

  it('takes at most one minute in ten, of which only the time that it lasted counts', async () => {
    for (const lastedMs of [25_000, 25_000, 10_000]) {
      pause.set('alice', 30_000)
      await clock.advance(lastedMs)
    }
    expect(pause.isOn).to.equal(false)
    expect(() => pause.set('bob', 1)).to.throw(InvalidArgumentError, 'The backups of alice have paused')
    await clock.advance(570_000)
    pause.set('bob', 1)
    expect(pause.isOn).to.equal(true)
  })

  it('reports the streams touched since an earlier answer, or within ten minutes', async () => {
    pause.note(['old', 'both'])
    await clock.advance(600_000)
    pause.note(['both'])
    const { load, ...first } = pause.decisions(undefined)
    expect(first).to.deep.equal({ count: 2, touched: ['both'] })
    pause.note(['new'])
    await clock.advance(3_600_000)
    expect(pause.decisions(2)).to.deep.equal({ load, count: 3, touched: ['new'] })
  })
})
