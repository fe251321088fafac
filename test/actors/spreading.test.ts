import { expect } from 'chai'
import { NoSpaceError } from '../../src/base/errors.js'
import { MasterBalancer } from '../../src/actors/maintenance/master-balancer.js'
import { systemClock } from '../../src/base/clock.js'
import { eventually } from '../cluster/eventually.js'
import { memoryLog } from './fixtures.js'
import { ShardWorld } from './shard-world.js'
import type { MasterBalancerOptions } from '../../src/actors/maintenance/master-balancer.js'
import type { WorldNode } from './shard-world.js'
import type { StreamId } from '../../src/chain/index.js'

const STREAMS = 30
const NODES = 4
/** more than so many times its share no node masters for long */
const SHARES_MAX = 1.5

describe('masterships', () => {
  let world: ShardWorld
  const streams: StreamId[] = []

  before(async () => {
    world = await ShardWorld.start(NODES, { balanceEveryMs: 200, repairDelayMs: 60_000 })
    for (let index = 0; index < STREAMS; index++) {
      streams.push(await world.createStream(`stream-${index}`, 3))
    }
  })

  after(async () => {
    await world.stop()
  })

  const counts = (): number[] => world.nodes.map(({ runtime: { shards } }) => shards.masterships)
  const areSpread = (): boolean =>
    counts().reduce((sum, count) => sum + count, 0) === STREAMS && Math.max(...counts()) <= SHARES_MAX * STREAMS / NODES

  it('move to nodes that have few, with a shard if necessary', async () => {
    await eventually('they are spread', areSpread)

    expect(Math.min(...counts())).to.be.above(0)
    for (const stream of streams) {
      // one that moves just now has no master for a moment
      await eventually('it has a master', () => world.masterOf(stream) != null)
      const { shards } = world.masterOf(stream)!.tail(stream)!.descriptor
      expect(new Set(shards.map(({ peerId }) => peerId)).size).to.equal(3)
    }
  })

  it('return to a node that was drained and resumed', async () => {
    const node = world.nodes[1]!
    world.drain(node, true)
    await eventually('it masters nothing', () => node.runtime.shards.masterships === 0)
    world.drain(node, false)
    await eventually('it has its part again', () => node.runtime.shards.masterships > 0 && areSpread())
    await world.append(streams[0]!, 'still written to')
  })
})

describe('masterships of segments that every node has a shard of', () => {
  it('are transferred without ending a segment', async () => {
    const world = await ShardWorld.start(3, { balanceEveryMs: 200 })
    try {
      const streams: StreamId[] = []
      for (let index = 0; index < STREAMS; index++) {
        streams.push(await world.createStream(`stream-${index}`, 3))
      }
      const counts = (): number[] => world.nodes.map(({ runtime: { shards } }) => shards.masterships)
      await eventually(
        'they are spread',
        () =>
          counts().reduce((sum, count) => sum + count, 0) === STREAMS &&
          Math.max(...counts()) <= SHARES_MAX * STREAMS / 3
      )

      await world.append(streams[0]!, 'still written to')
      for (const stream of streams) {
        const master = await eventually('it has a master', () => world.masterOf(stream))
        expect(master.tail(stream)!.descriptor.number).to.equal(0)
      }
    } finally {
      await world.stop()
    }
  })
})

describe('masterships that only a node with a full disk could take', () => {
  it('stay where they are, and no segment ends for them', async () => {
    const world = await ShardWorld.start(4, { balanceEveryMs: 200 })
    try {
      let refused = 0
      world.nodes[3]!.storage.reserve = async ({ capacity }) => {
        refused++
        throw new NoSpaceError(capacity, 0)
      }
      const streams: StreamId[] = []
      for (let index = 0; index < STREAMS; index++) {
        streams.push(await world.createStream(`stream-${index}`, 3))
      }
      await eventually('it was asked again and again', () => refused > 20)
      await systemClock.delay(500)

      const numbers = streams.map(stream => world.nodes[0]!.runtime.segments.newest(stream)!.number)
      expect(Math.max(...numbers)).to.equal(0)
    } finally {
      await world.stop()
    }
  })
})

describe('masterships that a node with disk space for small segments could take', () => {
  it('move there, even if a large segment is considered first', async () => {
    const moved: number[] = []
    const owners = [1_024, ...Array.from({ length: 12 }, () => 64)].map(segmentBytes => ({
      role: 'master',
      self: 0,
      status: { lag: [0] },
      descriptor: { settings: { name: 'orders', segmentBytes }, shards: ['full'] },
      shardIndexOf: (peerId: string) => peerId === 'full' ? 0 : -1,
      sealing: {
        isOn: false,
        isPrepared: false,
        prepare: async () => segmentBytes > 64 ? 0 : 1,
        release: async () => {}
      },
      seal: async () => {
        moved.push(segmentBytes)
      }
    }))
    const masterBalancer = new MasterBalancer({
      self: 'full',
      shards: { owners, masterships: owners.length },
      peers: {
        cells: () => [{ peerId: 'full', incarnation: '', zone: '' }, { peerId: 'small', incarnation: '', zone: '' }],
        isUp: () => true,
        room: async () => ({ masterships: 0 })
      },
      clock: systemClock,
      log: memoryLog(),
      maintenance: { balanceEveryMs: 10 }
    } as unknown as MasterBalancerOptions)
    masterBalancer.start()
    try {
      await eventually('small ones go there', () => moved.length > 0)
    } finally {
      await masterBalancer.stop()
    }
    expect(new Set(moved)).to.deep.equal(new Set([64]))
  })
})

describe('a node that drains', () => {
  it('has its open segments moved before its sealed ones are copied, so that writers pause less', async () => {
    const world = await ShardWorld.start(4)
    try {
      const [first, , , spare] = world.nodes as [WorldNode, WorldNode, WorldNode, WorldNode]
      world.drain(spare, true)
      const stream = await world.createStream('orders', 3)
      await world.fill(stream, 0, world.nodes.slice(0, 3))
      for (const number of [0, 1]) {
        const segment = world.segment(stream, number)
        const descriptorBytes = (await first.runtime.segments.descriptorBytesOf(segment))!
        await spare.runtime.segments.learn([{ stream, segment, number, descriptorBytes }])
      }
      const newestAtCopies: number[] = []
      spare.runtime.events.on('segment:copied', () => {
        newestAtCopies.push(spare.runtime.segments.newest(stream)!.number)
      })
      world.drain(spare, false)
      world.drain(first, true)

      await eventually('a segment is copied', () => newestAtCopies.length > 0)
      expect(newestAtCopies[0]).to.equal(2)
    } finally {
      await world.stop()
    }
  })
})
