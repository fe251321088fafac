import { expect } from 'chai'
import { LargeTurns } from '../../src/node/services/large-turns.js'
import { unplacedFrame } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import type { Frame } from '../../src/chain/index.js'

describe('the turns of large frames', () => {
  const [first, second] = ['first', 'second'] as const
  let clock: ManualClock
  let turns: LargeTurns
  let waiting: Frame
  let endFirst: () => void

  beforeEach(async () => {
    clock = new ManualClock()
    turns = new LargeTurns(clock, { isOverloaded: true })
    waiting = unplacedFrame([Buffer.from('two')])
    endFirst = turns.add(first, unplacedFrame([Buffer.from('one')]))
    turns.add(second, waiting)
    await turns.ahead(first)
  })

  /** Returns true if the second frame's turn has come after this time. A later hash ends after that frame's. */
  async function hasBegunAfter (ms: number): Promise<boolean> {
    await clock.advance(ms)
    await crypto.subtle.digest('SHA-256', new Uint8Array(1024 * 1024))

    return waiting.dataHash != null
  }

  it('begin after a pause that is as long as the turn before', async () => {
    await clock.advance(100)
    endFirst()
    await clock.advance(0)

    expect(await hasBegunAfter(99)).to.equal(false)
    await clock.advance(1)
    await turns.ahead(second)
    expect(waiting.dataHash).to.have.length(32)
  })

  it('hold back other streams for at most a second if an append never ends', async () => {
    await clock.advance(0)

    expect(await hasBegunAfter(999)).to.equal(false)
    await clock.advance(1)
    await turns.ahead(second)
    expect(waiting.dataHash).to.have.length(32)
  })

  it('follow each other without a pause on a node that has time', async () => {
    const calm = new LargeTurns(clock, { isOverloaded: false })
    const frame = unplacedFrame([Buffer.from('four')])
    calm.add(first, unplacedFrame([Buffer.from('three')]))
    calm.add(second, frame)
    await calm.ahead(second)

    expect(frame.dataHash).to.have.length(32)
  })

  it('delay no append of a stream without a waiting large frame', async () => {
    await clock.advance(0)

    expect([turns.ahead(first), turns.ahead('third')]).to.deep.equal([undefined, undefined])
  })
})
