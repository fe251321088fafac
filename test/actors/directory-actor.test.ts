import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { DirectoryActor } from '../../src/actors/directory-actor.js'
import { hashToId } from '../../src/chain/index.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { TailNews } from '../../src/actors/directory-actor.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'

const INTERVAL_MS = 30_000

/** The part of a master's shard that is announced. */
function mastered (number: number): SegmentOwner {
  const segment = hashToId(Buffer.alloc(32, number))

  return {
    role: 'master',
    stopped: false,
    epoch: 1,
    commitEnd: 0,
    stream: segment,
    segment,
    openProof: {},
    descriptor: { number: 0, shards: [], baseHeight: 0, baseTimestamp: 0 },
    store: { frameAt: () => undefined }
  } as unknown as SegmentOwner
}

describe("the announcements of a node's masterships", () => {
  it('are spread over time if there are many, and end when nothing changes', async () => {
    const clock = new ManualClock()
    const owners = Array.from({ length: 200 }, (_, number) => mastered(number))
    const told: TailNews[] = []
    const actor = new DirectoryActor(
      {
        directory: {
          announce: async news => {
            told.push(news)
          },
          provide: () => {}
        },
        shards: { owners },
        events: new Events(),
        addressesOf: () => [],
        clock,
        log: memoryLog()
      },
      { announceIntervalMs: INTERVAL_MS, putAgainMs: 100 * INTERVAL_MS }
    )
    await clock.advance(INTERVAL_MS)
    expect(told).to.have.length.at.most(1)
    await clock.advance(1_000)
    expect(told.length).to.be.within(40, 60)
    await clock.advance(INTERVAL_MS - 2_000)
    expect(new Set(told.map(({ segment }) => segment)).size).to.equal(200)

    await clock.advance(10 * INTERVAL_MS)
    expect(told).to.have.length(2 * 200)
    await actor.stop()
  })
})
