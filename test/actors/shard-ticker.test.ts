import { expect } from 'chai'
import { ShardTicker } from '../../src/actors/lifecycle/shard-ticker.js'
import { encodeDescriptor, hashToId } from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { ShardWorld } from './shard-world.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { StreamId } from '../../src/chain/index.js'

const SHARDS = 100
let made = 0

/** Rests until it may look for a node that is silent; as much of an owner as a ticker knows. */
class Quiesced {
  isQuiesced = true
  stopped = false
  ticks = 0
  readonly segment = `segment ${made++}`
  readonly #ticker: () => ShardTicker

  constructor (ticker: () => ShardTicker) {
    this.#ticker = ticker
  }

  tick (_nowMs: number, mayWake: () => boolean): void {
    if (!this.isQuiesced) {
      this.ticks++
    } else if (mayWake()) {
      this.isQuiesced = false
      this.#ticker().wake(this as unknown as SegmentOwner)
    }
  }
}

describe('quiesced shards of a node', () => {
  let clock: ManualClock
  let ticker: ShardTicker
  let owners: Quiesced[]

  beforeEach(() => {
    clock = new ManualClock()
    owners = Array.from({ length: SHARDS }, () => new Quiesced(() => ticker))
    ticker = new ShardTicker({ clock, shards: { owners: owners as unknown as SegmentOwner[] } })
    ticker.start()
  })

  afterEach(() => {
    ticker.stop()
  })

  const awake = (): number => owners.filter(({ isQuiesced }) => !isQuiesced).length
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 50) {
      await clock.advance(50)
    }
  }

  it('wake a few at a time after a node falls silent, while active shards continue as usual', async () => {
    ticker.heartbeats.set('silent', { atMs: ticker.time.now(), startId: 'start', graceMs: 0 })
    await pass(600)
    const first = awake()
    expect(first).to.be.within(1, SHARDS / 2)

    const ticks = owners.find(({ isQuiesced }) => !isQuiesced)!.ticks
    await pass(400)
    expect(owners.find(({ isQuiesced }) => !isQuiesced)!.ticks - ticks).to.be.at.least(7)
    expect(awake()).to.be.within(first + 1, SHARDS - 1)
    // by then no further shard is notified that the node has just fallen silent
    await pass(10_000)
    expect(awake()).to.equal(SHARDS)
  })

  it("are notified of a node's connection state when it is their turn, and active ones immediately", async () => {
    const told: Quiesced[] = []
    const [first] = owners as [Quiesced]
    first.isQuiesced = false
    const tellAll = (): void => {
      owners.forEach(owner => {
        ticker.notify(owner as unknown as SegmentOwner, 'peer', () => {
          told.push(owner)
        })
      })
    }
    for (const owner of owners) {
      owner.tick = () => {}
    }
    tellAll()
    expect(told).to.include(first).and.have.length.within(2, SHARDS / 2)

    const early = told.length
    tellAll()
    expect(told.length - early).to.equal(1)
    await pass(10_000)
    expect(told).to.have.length(early + SHARDS)
  })

  it('are notified immediately if the node is their master, and as soon as anything else wakes them', () => {
    const told: number[] = []
    Object.assign(owners[50]!, { master: 'peer' })
    for (const [index, owner] of owners.entries()) {
      ticker.notify(owner as unknown as SegmentOwner, 'peer', () => told.push(index))
    }
    ticker.wake(owners[70] as unknown as SegmentOwner)

    expect(told.slice(15)).to.deep.equal([15, 50, 70])
  })
})

describe('more idle streams than are woken at a time', () => {
  it('all get another master after theirs has died, and accept its shards when it is back', async () => {
    const world = await ShardWorld.start(3)
    try {
      const streams: StreamId[] = []
      for (let index = 0; index < 60; index++) {
        streams.push(await world.createStream(`stream-${index}`, 3))
      }
      const [first] = world.nodes
      const last = streams.at(-1)!
      const served = (): number => streams.filter(stream => world.masterOf(stream) != null).length
      await eventually(
        'all rest',
        () => world.nodes.every(({ runtime: { shards } }) => [...shards.owners].every(({ isQuiesced }) => isQuiesced))
      )

      await first!.stop()
      await eventually('all have one', () => served() === streams.length)

      await first!.start()
      await eventually(
        'it takes part in all',
        () => streams.every(stream => world.masterOf(stream)?.tail(stream)?.status.lag.every(lag => lag === 0))
      )
      await world.append(last, 'still written to')
    } finally {
      await world.stop()
    }
  })
})

describe('a quiesced shard', () => {
  it('wakes without a tick when its node learns of a later segment', async () => {
    const world = await ShardWorld.start(1)
    try {
      const stream = await world.createStream('orders', 1)
      const { shards, segments, ticker } = world.nodes[0]!.runtime
      const owner = shards.tail(stream)!
      await eventually('it is quiesced', () => owner.isQuiesced)
      ticker.stop()

      const next = { ...owner.descriptor, number: 1, baseHeight: 1, streamId: stream, predecessor: stream }
      const segment = hashToId(Buffer.alloc(32, 1))
      await segments.learn([{ stream, segment, number: 1, descriptorBytes: encodeDescriptor(next) }])

      await eventually('it is awake', () => !owner.isQuiesced)
    } finally {
      await world.stop()
    }
  })
})

describe('the elections of a node', () => {
  it("run 64 at a time, and the catalog's never waits", async () => {
    const clock = new ManualClock()
    const owners = Array.from({ length: 101 }, (_, index) => ({
      state: 'due',
      isCatalog: index === 100,
      isElecting () {
        return this.state === 'running'
      },
      tick (_nowMs: number, _mayWake: unknown, mayElect: (owner: unknown) => boolean) {
        this.state = this.state === 'due' && mayElect(this) ? 'running' : this.state
      }
    }))
    const ticker = new ShardTicker({ clock, shards: { owners: owners as unknown as SegmentOwner[] } })
    const running = (): number[] => owners.flatMap(({ state }, index) => state === 'running' ? [index] : [])
    const range = (from: number, to: number): number[] => [...owners.keys()].slice(from, to)
    owners.forEach(owner => {
      ticker.wake(owner as unknown as SegmentOwner)
    })
    ticker.start()
    await clock.advance(500)
    expect(running()).to.deep.equal([...range(0, 64), 100])

    for (const index of [0, 1, 100]) {
      owners[index]!.state = 'elected'
    }
    await clock.advance(50)
    expect(running()).to.deep.equal(range(2, 66))
    ticker.stop()
  })

  it('take turns if none of them succeeds', async () => {
    const clock = new ManualClock()
    const owners = Array.from({ length: 200 }, () => ({
      untilMs: -Infinity,
      isElecting (nowMs: number) {
        return nowMs < this.untilMs
      },
      tick (nowMs: number, _mayWake: unknown, mayElect: (owner: unknown) => boolean) {
        this.untilMs = nowMs >= this.untilMs + 300 && mayElect(this) ? nowMs + 1_000 : this.untilMs
      }
    }))
    const ticker = new ShardTicker({ clock, shards: { owners: owners as unknown as SegmentOwner[] } })
    owners.forEach(owner => {
      ticker.wake(owner as unknown as SegmentOwner)
    })
    ticker.start()
    await clock.advance(10_000)
    ticker.stop()

    expect(owners.filter(({ untilMs }) => untilMs === -Infinity)).to.have.length(0)
  })
})
