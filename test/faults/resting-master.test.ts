import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { ShardWorld } from '../actors/shard-world.js'
import { eventually } from '../cluster/eventually.js'

/** With ticks this far apart, heartbeats are 180 ms apart, and the longest pause between two repetitions is 2.9 s. */
const LATE_TICK_MS = 90
const TICK_MS = 50
/** the frame, and the repetitions up to the first one after the longest pause */
const APPENDS = 6

describe('a master whose ticks are late', () => {
  it('keeps asking a follower that has missed a block, instead of coming to rest', async () => {
    const clock: typeof systemClock = {
      ...systemClock,
      after: (ms, call) => systemClock.after(ms === TICK_MS ? LATE_TICK_MS : ms, call)
    }
    const world = await ShardWorld.start(3, { clock })
    try {
      const stream = await world.createStream('news', 3)
      await world.append(stream, 'first')
      const follower = world.nodes.find(node => node !== world.masterOf(stream))!
      await eventually('the follower has the first block', () => follower.tail(stream)?.commitEnd === 1)
      const { traffic } = follower.runtime
      const deliver = traffic.onMessage.bind(traffic)
      let missed = 0
      traffic.onMessage = (peer, segment, message) => {
        if (message.type !== 'append' || ++missed > APPENDS) {
          deliver(peer, segment, message)
        }
      }
      await world.append(stream, 'second')

      await eventually('the follower has the second block', () => follower.tail(stream)?.commitEnd === 2)
      expect(await world.texts(follower, stream)).to.deep.equal(['first', 'second'])
    } finally {
      await world.stop()
    }
  })
})
