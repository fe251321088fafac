import { expect } from 'chai'
import { Events } from '../../src/base/events.js'
import { IdleMemory } from '../../src/node/components/idle-memory.js'
import { memoryLog } from '../actors/fixtures.js'
import { ManualClock } from '../manual-clock.js'

describe('a node that becomes idle', () => {
  it('drops its caches once after each busy time', async () => {
    const [clock, events] = [new ManualClock(), new Events<{ 'caches:drop': undefined }>()]
    const shares = [0.9, 0.1, 0.05, 0, 0, 0.5, 0.01]
    const dropped: string[] = []
    const drop = (what: string): void => {
      dropped.push(`${what} with ${shares.length} left`)
    }
    events.on('caches:drop', () => {
      drop('others')
    })
    const storage = {
      dropCaches: () => {
        drop('storage')
      }
    }
    const job = new IdleMemory({ storage, events, clock, log: memoryLog() }, () => shares.shift() ?? 0)
    job.start()
    await clock.advance(120_000)
    await job.stop()

    expect(dropped).to.deep.equal([
      'storage with 4 left',
      'others with 4 left',
      'storage with 0 left',
      'others with 0 left'
    ])
  })
})
