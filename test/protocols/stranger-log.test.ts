import { expect } from 'chai'
import { RejectionLog } from '../../src/base/rejection-log.js'
import { ADMISSION_GRACE_MS, StrangerLog, UNDECIDED_MAX } from '../../src/protocols/wire/stranger-log.js'
import { ManualClock } from '../manual-clock.js'

describe('the log of strangers', () => {
  let clock: ManualClock
  let lines: string[]
  let strangers: StrangerLog

  beforeEach(() => {
    clock = new ManualClock()
    lines = []
    const refusals = new RejectionLog({ clock, report: line => lines.push(line) })
    strangers = new StrangerLog(refusals, clock, peer => peer === 'admitted')
  })

  it('reports a peer once, unless it has turned out to be a member', async () => {
    for (const peer of ['admitted', 'scanner', 'scanner']) {
      strangers.count(peer)
    }
    await clock.advance(3 * ADMISSION_GRACE_MS)

    expect(lines).to.deep.equal(['turned away: 2 strangers at the protocols between nodes (last scanner)'])
  })

  it("doesn't remember more peers than a cluster can have", () => {
    for (let peer = 0; peer <= UNDECIDED_MAX; peer++) {
      strangers.count(`${peer}`)
    }

    expect(lines).to.deep.equal([`turned away: 1 strangers at the protocols between nodes (${UNDECIDED_MAX})`])
  })
})
