import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { Removal } from '../../src/cluster/removal.js'
import { streamIdOf } from '../../src/chain/index.js'
import { ALICE, streamGenesis } from '../catalog/commands.js'
import { memoryLog } from '../actors/fixtures.js'
import { ManualClock } from '../manual-clock.js'
import type { NamedStream, Streams } from '../../src/cluster/state/streams.js'

const HOUR_MS = 3_600_000
const STREAM = streamIdOf(streamGenesis(ALICE, 'orders'))

describe('removed streams', () => {
  it('are purged by a node whose clock agrees with most others: one that is ahead has to wait', async () => {
    const clock = new ManualClock()
    const named = { stream: STREAM, name: 'orders', purgeAt: clock.nowMicros() + 1000 * HOUR_MS } as NamedStream
    const streams: Streams = {
      byId: new Map([[STREAM, named]]),
      byName: new Map(),
      purged: new Set(),
      laterPartitions: new Map(),
      purgedPartitions: new Map()
    }
    const purged: string[] = []
    let isClockGood = false
    let isErasureDue = false
    const removal = new Removal({
      cluster: 'the catalog',
      catalog: { allStreams: streams, isErasureDueBy: () => isErasureDue },
      shards: { tail: () => ({ role: 'master' }), owners: [], streams: new Set(), purge: async () => {} },
      clockCheck: { confirm: async () => isClockGood },
      catalogStream: { catchUp: async () => {}, submit: async order => purged.push(Object.keys(order).join()) },
      events: new Events(),
      clock,
      log: memoryLog()
    })
    removal.start()
    await clock.advance(HOUR_MS / 2)
    isClockGood = true
    await clock.advance(HOUR_MS / 4)
    expect(purged).to.deep.equal([])

    isClockGood = false
    await clock.advance(HOUR_MS)
    expect(purged).to.deep.equal([])
    isClockGood = true
    for (let look = 0; look < 3; look++) {
      await clock.advance(5_000)
    }
    expect(purged).to.include('streamPurged')

    // with a wrong clock, a node would end the time in which an erasure can be canceled
    purged.length = 0
    isErasureDue = true
    isClockGood = false
    await clock.advance(5_000)
    expect(purged).to.not.include('erasuresDue')
    isClockGood = true
    await clock.advance(5_000)
    expect(purged).to.include('erasuresDue')
    await removal.stop()
  })
})
