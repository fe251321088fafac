import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { Placement } from '../../src/placement/placement.js'
import { SuccessorPlanner } from '../../src/placement/successor-planner.js'
import { systemClock } from '../../src/base/clock.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { someId } from '../protocols/world.js'
import { memoryLog } from '../actors/fixtures.js'
import type { Descriptor, Shard } from '../../src/chain/index.js'
import type { RoomPeers } from '../../src/placement/ports.js'

const INCARNATION = '0'.repeat(32)

interface Change {
  /** the master that the successor must have */
  readonly master?: Shard
  readonly replication?: number
  /** peer id of a node that doesn't answer */
  readonly away?: string
  /** the nodes' current zones, if they differ from those in the present segment */
  readonly zones?: string
  /** peer ids of the nodes that the stream is assigned to */
  readonly assigned?: readonly string[]
}

/** The planner of the first node, which masters the present segment. */
function plannerOf (
  storage: MemoryStorage,
  peers: RoomPeers,
  { shards, replication, assigned }: Pick<Change, 'assigned'> & {
    readonly shards: readonly Shard[],
    readonly replication: number
  }
): SuccessorPlanner {
  const [log, clock, self] = [memoryLog(), systemClock, '0']
  const settings = { name: 'orders', replication, segmentBytes: 65_536 }

  return new SuccessorPlanner({
    placement: new Placement({ self, storage, peers, clock, log, shards: { masterships: 9 }, trimmer: storage }),
    self,
    clock,
    stream: someId(1),
    descriptor: { capacity: 1024, number: 0, shards, settings } as unknown as Descriptor,
    lost: () => new Set(),
    assigned: () => assigned
  })
}

describe('the shards of the next segment', () => {
  /** They are called by their place. */
  const nodes = (zones: string): Shard[] =>
    [...zones].map((zone, index) => ({ peerId: `${index}`, incarnation: INCARNATION, zone }))

  /**
   * Peer ids, the master's first, if the first three of the nodes have the present segment, and the first of them
   * masters it.
   */
  async function next (
    all: readonly Shard[],
    { master, away, replication = 3, zones, assigned }: Change
  ): Promise<string> {
    const storage = await MemoryStorage.make({ incarnation: INCARNATION })
    const peers = {
      cells: () => zones == null ? all : nodes(zones),
      isUp: (peerId: string) => peerId !== away,
      incarnationOf: () => undefined,
      room: async () => ({ roomBytes: 2 ** 30, masterships: 0 }),
      reserve: async (peerId: string) => {
        if (peerId === away) {
          throw new Error('no node is reachable')
        }
        return { incarnation: INCARNATION }
      }
    } as unknown as RoomPeers
    const { shards, master: at } = await plannerOf(storage, peers, { shards: all.slice(0, 3), replication, assigned })
      .prepare({
        master
      })
    await storage.close()

    return [shards[at]!, ...shards.filter((_, index) => index !== at)].map(({ peerId }) => peerId).join('')
  }

  it('are on the assigned nodes in their order, whatever their zones, while the assignment can apply', async () => {
    const all = nodes('abcaa')

    expect(await next(all, { assigned: [...'430'] })).to.equal('430')
    expect(await next(all, { assigned: [...'430'], away: '3' }), 'one is down').to.equal('012')
    expect(await next(all, { assigned: [...'439'] }), 'one is no member').to.equal('012')
    expect(await next(all, { assigned: [...'43'] }), 'the replication has changed').to.equal('012')
  })

  it('keep the reservation of a node that was too slow for an earlier plan', async () => {
    const storage = await MemoryStorage.make({ incarnation: INCARNATION })
    const all = nodes('xxxx')
    const late = Promise.withResolvers<void>()
    const released: string[] = []
    let isSlow = true
    const peers = {
      cells: () => all,
      isUp: () => true,
      incarnationOf: () => undefined,
      room: async () => ({ roomBytes: 2 ** 30, masterships: 0 }),
      reserve: async (peerId: string) => {
        if (peerId === '2' && isSlow) {
          await late.promise
        }
        return { incarnation: INCARNATION }
      },
      release: async (peerId: string) => released.push(peerId)
    } as unknown as RoomPeers
    const planner = plannerOf(storage, peers, { shards: all.slice(0, 3), replication: 3 })
    const planned = async (): Promise<string[]> => (await planner.prepare()).shards.map(({ peerId }) => peerId)

    expect(await planned()).to.have.members(['0', '1', '3'])
    await planner.release()
    isSlow = false
    expect(await planned()).to.have.members(['0', '1', '2'])
    late.resolve()
    await turn()

    expect(released).not.to.include('2')
    await storage.close()
  })

  it('do not include a node that has begun to leave since the space was reserved', async () => {
    const storage = await MemoryStorage.make({ incarnation: INCARNATION })
    const all = nodes('xxxx')
    let draining = ''
    const peers = {
      cells: () => all.map(node => ({ ...node, isDraining: node.peerId === draining })),
      isUp: () => true,
      incarnationOf: () => undefined,
      room: async () => ({ roomBytes: 2 ** 30, masterships: 0 }),
      reserve: async () => ({ incarnation: INCARNATION })
    } as unknown as RoomPeers
    const planner = plannerOf(storage, peers, { shards: all.slice(0, 3), replication: 3 })
    const planned = async (): Promise<string[]> => (await planner.prepare()).shards.map(({ peerId }) => peerId)

    expect(await planned()).to.have.members(['0', '1', '2'])
    draining = '2'
    expect(await planned()).to.have.members(['0', '1', '3'])
    await storage.close()
  })

  it('are in as many zones as before, whichever node becomes master', async () => {
    const apart = nodes('xyzxyz')
    expect(await Promise.all(apart.slice(3).map(async master => await next(apart, { master })))).to.deep.equal([
      '312',
      '402',
      '501'
    ])
    const alike = nodes('xxxx')
    expect(await next(alike, { master: alike[3] })).to.equal('301')
  })

  it("are in different zones if there will be fewer, by the nodes' present zones", async () => {
    expect(await next(nodes('xxy'), { replication: 2 })).to.equal('02')
    expect(await next(nodes('xxy'), { replication: 2, zones: 'xyx' })).to.equal('01')
  })

  it('are the available ones if there will be fewer', async () => {
    expect(await next(nodes('xyz'), { replication: 2, away: '1' })).to.equal('02')
  })
})
