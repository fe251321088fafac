import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { DirectoryActor } from '../../src/actors/directory-actor.js'
import { hashToId } from '../../src/chain/index.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { TailNews } from '../../src/actors/directory-actor.js'
import type { ShardManagerEvents } from '../../src/actors/lifecycle/shard-manager.js'
import type { Member } from '../../src/base/members.js'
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
    descriptor: { number: 0, shards: [], baseHeight: 0, baseTimestamp: 0 }
  } as unknown as SegmentOwner
}

describe("the announcements of a node's masterships", () => {
  it('are spread over time if there are many, and end when nothing changes', async () => {
    const clock = new ManualClock()
    const owners = Array.from({ length: 200 }, (_, number) => mastered(number))
    const told: TailNews[] = []
    const sizes: number[] = []
    const actor = new DirectoryActor(
      {
        directory: {
          announce: async (...news) => {
            told.push(...news)
            sizes.push(news.length)
          },
          provide: () => {}
        },
        shards: { owners },
        members: { cells: () => [{ peerId: 'without a shard' }] as Member[] },
        events: new Events(),
        addressesOf: () => [],
        clock,
        log: memoryLog()
      },
      { announceIntervalMs: INTERVAL_MS, putAgainMs: 100 * INTERVAL_MS }
    )
    await clock.advance(INTERVAL_MS)
    await clock.advance(1_100)
    expect(sizes).to.deep.equal([32, 32, 32])
    await clock.advance(INTERVAL_MS - 2_000)
    expect(new Set(told.map(({ segment }) => segment)).size).to.equal(200)

    await clock.advance(10 * INTERVAL_MS)
    expect(told).to.have.length(2 * 200)
    await actor.stop()
  })

  it('are made once per epoch if every node has a shard, and again when another node joins', async () => {
    const clock = new ManualClock()
    const nodes = [{ peerId: 'a' }] as Member[]
    const owner = Object.assign(mastered(0), { descriptor: { number: 0, shards: [...nodes] }, epoch: 1, commitEnd: 0 })
    const told: string[] = []
    const announce = async (...news: TailNews[]): Promise<void> => {
      told.push(...news.map(({ epoch, end }) => `epoch ${epoch} end ${end}`))
    }
    const actor = new DirectoryActor(
      {
        directory: { announce, provide: () => {} },
        shards: { owners: [owner] },
        members: { cells: () => nodes },
        events: new Events(),
        addressesOf: () => [],
        clock,
        log: memoryLog()
      },
      { announceIntervalMs: INTERVAL_MS, putAgainMs: 100 * INTERVAL_MS }
    )
    for (
      const change of [() => {}, () => {}, () => owner.epoch++, () => {}, () => nodes.push({ peerId: 'b' } as Member)]
    ) {
      change()
      owner.commitEnd++
      await clock.advance(INTERVAL_MS + 1)
    }

    expect(told).to.deep.equal(['epoch 1 end 1', 'epoch 2 end 3', 'epoch 2 end 5'])
    await actor.stop()
  })

  it("leave out a partition's first master, and delay its later ones, while every node has a shard", async () => {
    const [clock, events] = [new ManualClock(), new Events<ShardManagerEvents>()]
    const told: number[] = []
    const owners: SegmentOwner[] = []
    const nodes = [{ peerId: 'a' }, { peerId: 'b' }] as Member[]
    const announce = async (...news: TailNews[]): Promise<void> => {
      told.push(...news.map(({ baseTimestamp }) => baseTimestamp))
    }
    const actor = new DirectoryActor(
      {
        directory: { announce, provide: () => {} },
        shards: { owners },
        members: { cells: () => nodes },
        events,
        addressesOf: () => [],
        clock,
        log: memoryLog()
      },
      { announceIntervalMs: INTERVAL_MS, putAgainMs: INTERVAL_MS }
    )
    const first = { number: 0, firstEpoch: 1, shards: [...nodes], settings: { partitions: 2 } }
    const changes = [{}, { number: 1 }, { firstEpoch: 0 }, { shards: nodes.slice(1) }, { settings: {} }]
    changes.forEach((change, baseTimestamp) => {
      events.emit('master:elected', Object.assign(mastered(0), { descriptor: { ...first, ...change, baseTimestamp } }))
    })
    await clock.advance(1_000)

    expect(told).to.deep.equal([1, 3, 4])

    owners.push(Object.assign(mastered(0), { descriptor: { ...first, baseTimestamp: 0 } }))
    await clock.advance(INTERVAL_MS)
    expect(told).to.deep.equal([1, 3, 4])
    nodes.push({ peerId: 'c' } as Member)
    await clock.advance(INTERVAL_MS)
    expect(told).to.deep.equal([1, 3, 4, 0])
    await actor.stop()
  })
})
