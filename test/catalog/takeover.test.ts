import { expect } from 'chai'
import { Takeover } from '../../src/cluster/takeover.js'
import { memoryLog } from '../actors/fixtures.js'
import { ALICE, apply, BOB, closedCatalog, OPERATOR, signed } from './commands.js'
import { ManualClock } from '../manual-clock.js'

class SteppedTakeover extends Takeover {
  async step (): Promise<void> {
    await this.run()
  }
}

describe('a takeover', () => {
  for (const [isUp, expected] of [[false, [ALICE]], [true, []]] as const) {
    it(isUp ? "doesn't remove a member that has returned" : 'removes a member that is away', async () => {
      const state = closedCatalog()
      const told = { name: 'pod', incarnation: new Uint8Array(16).fill(1), zone: '', addresses: ['/dns/a/tcp/1'] }
      apply(state, ...[ALICE, BOB].map(peerId => signed(OPERATOR, { nodeAdmitted: { peerId, ...told } })))
      const removed: string[] = []
      await new SteppedTakeover({
        self: BOB,
        catalog: { state },
        peers: { isUp: () => isUp },
        repairer: { missing: { soon: 0 } },
        client: {
          cluster: {
            remove: async peerId => {
              removed.push(peerId)
            }
          }
        },
        clock: new ManualClock(),
        log: memoryLog()
      }).step()

      expect(removed).to.deep.equal(expected)
    })
  }
})
