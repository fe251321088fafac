import { expect } from 'chai'
import { Placement } from '../../src/placement/placement.js'
import { rank } from '../../src/placement/rank.js'
import { unlessAborted } from '../../src/base/abort.js'
import { systemClock } from '../../src/base/clock.js'
import { NoSpaceError, StorageError, StreamUnavailableError } from '../../src/base/errors.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { signers } from '../chain/examples.js'
import { someId } from '../protocols/world.js'
import { memoryLog } from '../actors/fixtures.js'
import { giveUpSignal } from '../patience.js'
import type { RoomPeers } from '../../src/placement/ports.js'
import type { Candidate } from '../../src/placement/rank.js'

type Signer = typeof signers[number]
const [self, second, stalled, third] = signers as [Signer, Signer, Signer, Signer]

/** The placement of the first node. @param masterships - number of open segments that it masters */
function placementOf (storage: MemoryStorage, peers: RoomPeers, masterships = 0): Placement {
  return new Placement({
    self: self.peerId,
    storage,
    peers,
    clock: systemClock,
    log: memoryLog(),
    shards: { masterships },
    trimmer: storage
  })
}

describe('placement', () => {
  it('waits only a moment for a shard that does not answer, once a majority has reserved space', async () => {
    const never = new Promise<never>(() => {})
    const peers = {
      cells: () => [self, second, stalled].map(({ peerId, zone }) => ({ peerId, zone })),
      isUp: () => true,
      incarnationOf: () => undefined,
      reserve: async (peerId: string) => peerId === second.peerId ? { incarnation: second.incarnation } : await never
    } as unknown as RoomPeers
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const placement = placementOf(storage, peers)

    const { shards, promised } = await placement.reserve({
      key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
      capacity: 1024 * 1024,
      settings: { name: 'a', replication: 3 },
      present: [self, second, stalled].map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
      lost: new Set()
    })

    expect(promised).to.have.members([self.peerId, second.peerId])
    expect(shards.map(({ peerId }) => peerId)).to.deep.equal([self, second, stalled].map(({ peerId }) => peerId))
    await storage.close()
  })

  it('reports unreachable nodes as such, and not as full', async () => {
    const peers = {
      cells: () => [self, second, third].map(({ peerId, zone }) => ({ peerId, zone })),
      isUp: () => false,
      incarnationOf: () => undefined,
      reserve: async () => await Promise.reject(new Error('no connection'))
    } as unknown as RoomPeers
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })

    const failure = await placementOf(storage, peers).reserve({
      key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
      capacity: 1024 * 1024,
      settings: { name: 'a', replication: 3 },
      present: [self, second, third].map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
      lost: new Set()
    }).catch((err: unknown) => err)

    expect(failure).to.be.instanceOf(StreamUnavailableError).with.deep.property('tried', [second.peerId, third.peerId])
    await storage.close()
  })

  it('releases the reservation of a node that answers after another one has taken its place', async () => {
    const late = Promise.withResolvers<void>()
    const released = Promise.withResolvers<string>()
    const peers = {
      cells: () => [self, stalled].map(({ peerId, zone }) => ({ peerId, zone })),
      isUp: () => true,
      incarnationOf: () => undefined,
      reserve: async () => await late.promise.then(() => ({ incarnation: stalled.incarnation })),
      release: async (peerId: string) => {
        released.resolve(peerId)
      }
    } as unknown as RoomPeers
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })

    const { shards } = await placementOf(storage, peers).reserve({
      key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
      capacity: 1024 * 1024,
      settings: { name: 'a', replication: 1 },
      present: [{ peerId: stalled.peerId, incarnation: stalled.incarnation, zone: stalled.zone }],
      lost: new Set()
    })
    late.resolve()

    expect(shards.map(({ peerId }) => peerId)).to.deep.equal([self.peerId])
    expect(await unlessAborted(released.promise, giveUpSignal())).to.equal(stalled.peerId)
    await storage.close()
  })

  for (const refusal of [new NoSpaceError(1024 * 1024, 0), new StorageError('no space left on device')]) {
    it(`keeps the place of a present shard that refuses with ${refusal.name}, unless another node has space`, async () => {
      const [full, other] = [second, stalled]
      const storage = await MemoryStorage.make({ incarnation: self.incarnation })
      const named = async (nodes: readonly Signer[], lost: ReadonlySet<string>): Promise<string[]> => {
        const peers = {
          cells: () => nodes.map(({ peerId, zone }) => ({ peerId, zone })),
          isUp: () => true,
          incarnationOf: () => undefined,
          room: async () => ({ roomBytes: 2 ** 30 }),
          reserve: async (peerId: string) => {
            if (peerId === full.peerId) {
              throw refusal
            }
            return { incarnation: '0'.repeat(32) }
          }
        } as unknown as RoomPeers
        const placement = placementOf(storage, peers)
        const { shards, promised } = await placement.reserve({
          key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
          capacity: 1024 * 1024,
          settings: { name: 'a', replication: 3 },
          present: nodes.slice(0, 3).map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
          lost
        })
        expect(promised).not.to.include(full.peerId)

        return shards.map(({ peerId }) => peerId)
      }

      expect(await named([self, full, third], new Set())).to.deep.equal([self, full, third].map(({ peerId }) => peerId))
      expect(await named([self, full, third], new Set([full.peerId]))).to.deep.equal(
        [self, full, third].map(({ peerId }) => peerId)
      )
      expect(await named([self, full, third, other], new Set())).to.deep.equal(
        [self, third, other].map(({ peerId }) => peerId)
      )
      await storage.close()
    })
  }

  it('asks full nodes, too, if the seal trims segments: theirs may be among them', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation, roomBytes: 0 })
    const asked: string[] = []
    const peers = {
      cells: () => [self, second].map(({ peerId, zone }) => ({ peerId, zone })),
      isUp: () => true,
      incarnationOf: () => undefined,
      room: async () => ({ roomBytes: 0 }),
      reserve: async (peerId: string) => {
        asked.push(peerId)
        return { incarnation: second.incarnation }
      }
    } as unknown as RoomPeers
    const placement = placementOf(storage, peers)
    const request = {
      key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
      capacity: 64 * 1024,
      settings: { name: 'a', replication: 1 },
      present: [self].map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
      lost: new Set<string>()
    }

    expect(await placement.reserve(request).catch((err: unknown) => err)).to.be.instanceOf(NoSpaceError)
    expect(asked).to.deep.equal([])
    const { promised } = await placement.reserve({ ...request, keptFrom: 1 })
    expect(promised).to.deep.equal([second.peerId])
    await storage.close()
  })

  it('fills the set with unreachable members instead of shrinking it', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const away = [stalled.peerId, 'gone']
    const peers = {
      cells: () =>
        [self, second, stalled, third, { peerId: 'gone', zone: '' }].map(({ peerId, zone }) => ({ peerId, zone })),
      isUp: (peerId: string) => !away.includes(peerId),
      incarnationOf: () => undefined,
      room: async () => ({ roomBytes: 2 ** 30 }),
      reserve: async (peerId: string) => {
        if (away.includes(peerId)) {
          throw new Error('no node is reachable')
        }
        return { incarnation: '0'.repeat(32) }
      }
    } as unknown as RoomPeers
    const placement = placementOf(storage, peers)
    const { shards } = await placement.reserve({
      key: { stream: someId(1), number: 1, nonce: 'ab'.repeat(16) },
      capacity: 1024 * 1024,
      settings: { name: 'catalog', replication: 5 },
      present: [stalled, self, second].map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
      lost: new Set()
    })

    expect(shards.map(({ peerId }) => peerId)).to.have.members([...away, self.peerId, second.peerId, third.peerId])
    await storage.close()
  })

  it('selects other nodes for a new stream when some of the best refuse, and releases earlier reservations', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const released: string[] = []
    const described: string[][] = []
    const nodes = [self, second, stalled, third]
    const peers = {
      cells: () => nodes.map(({ peerId, incarnation }) => ({ peerId, incarnation, zone: peerId })),
      isUp: () => true,
      incarnationOf: () => undefined,
      room: async () => ({ incarnation: '', roomBytes: 2 ** 34, masterships: 0 }),
      release: async (peerId: string) => {
        released.push(peerId)
      },
      reserve: async (peerId: string) => {
        if (peerId === second.peerId) {
          throw new NoSpaceError(1024 * 1024, 0)
        }
        return nodes.find(node => node.peerId === peerId)
      }
    } as unknown as RoomPeers
    const placement = placementOf(storage, peers)

    const names = ['a', 'b', 'c', 'd']
    for (const name of names) {
      const { shards, promised } = await placement.reserveNew({
        name,
        capacity: 1024 * 1024,
        replication: 3,
        describe: shards => {
          described.push(shards.map(({ peerId }) => peerId))
          return { key: { stream: someId(1), number: 0, nonce: 'ab'.repeat(16) } }
        }
      })
      expect(shards.map(({ peerId }) => peerId)).to.have.members([self, stalled, third].map(({ peerId }) => peerId))
      expect(promised).to.have.length(3)
      await storage.release({ stream: someId(1), number: 0, nonce: 'ab'.repeat(16) })
    }

    const tries = described.filter(shards => shards.includes(second.peerId)).length
    expect(tries, 'the hash put the one that refuses among the best of some names').to.be.above(0)
    expect(described).to.have.length(names.length + tries)
    expect(released).not.to.include(second.peerId)
    await storage.close()
  })

  it('makes the node with the fewest masterships among those with space the master of a new stream', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const masterships = new Map([[second.peerId, 4], [stalled.peerId, 1], [third.peerId, 2]])
    const peers = {
      cells: () => [self, second, stalled, third].map(({ peerId, incarnation }) => ({ peerId, incarnation, zone: '' })),
      isUp: () => true,
      incarnationOf: () => undefined,
      room: async (peerId: string) => ({ incarnation: '', roomBytes: 2 ** 34, masterships: masterships.get(peerId) }),
      reserve: async (peerId: string) => ({
        incarnation: [second, stalled, third].find(node => node.peerId === peerId)!.incarnation
      })
    } as unknown as RoomPeers
    const placement = placementOf(storage, peers, 9)
    const { shards } = await placement.reserveNew({
      name: 'orders',
      capacity: 1024 * 1024,
      replication: 3,
      describe: () => ({ key: { stream: someId(1), number: 0, nonce: 'ab'.repeat(16) } })
    })

    expect(shards.map(({ peerId }) => peerId)).to.deep.equal([stalled, third, second].map(({ peerId }) => peerId))
    await storage.close()
  })

  it('creates no stream on a node of which only the name is known', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const peers = {
      cells: () =>
        [self, second, { ...third, incarnation: '' }].map(({ peerId, incarnation }) => ({
          peerId,
          incarnation,
          zone: ''
        })),
      isUp: (peerId: string) => peerId !== third.peerId,
      incarnationOf: () => undefined,
      room: async () => ({ incarnation: '', roomBytes: 2 ** 34, masterships: 0 }),
      reserve: async () => {
        throw new Error('nothing is reserved')
      }
    } as unknown as RoomPeers
    const placement = placementOf(storage, peers)
    const err = await placement.reserveNew({
      name: 'orders',
      capacity: 1024 * 1024,
      replication: 3,
      describe: () => {
        throw new Error('nothing is described')
      }
    }).catch((err: unknown) => err)

    expect(err).to.be.instanceOf(StreamUnavailableError).and.to.include({ retryable: true })
    expect((err as StreamUnavailableError).tried).to.deep.equal([third.peerId])
    await storage.close()
  })

  it('creates no stream without a majority of nodes that are up and have space', async () => {
    const storage = await MemoryStorage.make({ incarnation: self.incarnation })
    const placementWith = (isUp: boolean, roomBytes: number): Placement => placementOf(storage, {
      cells: () => [self, second, third].map(({ peerId, incarnation }) => ({ peerId, incarnation, zone: '' })),
      isUp: () => isUp,
      incarnationOf: () => undefined,
      room: async () => ({ incarnation: '', roomBytes, masterships: 0 })
    } as unknown as RoomPeers)
    const request = {
      name: 'orders',
      capacity: 1024 * 1024,
      replication: 3,
      describe: () => ({ key: { stream: someId(1), number: 0, nonce: 'ab'.repeat(16) } })
    }

    expect(await placementWith(false, 2 ** 30).reserveNew(request).catch((err: unknown) => err)).to.be.instanceOf(
      StreamUnavailableError
    )
    expect(await placementWith(true, 1024).reserveNew(request).catch((err: unknown) => err)).to.be.instanceOf(
      NoSpaceError
    )
    await storage.close()
  })
})

describe('the rank of nodes', () => {
  const node = (name: string, zone: string, roomBytes: number, masterships = 0): Candidate => ({
    peerId: name,
    zone,
    roomBytes,
    masterships
  })
  const names = (nodes: readonly Candidate[]): string => nodes.map(({ peerId }) => peerId).join(' ')

  it('puts zones without a shard first, then the most free space, then the fewest masterships', () => {
    const nodes = [
      node('a', 'x', 2 ** 40),
      node('b', 'x', 2 ** 38),
      node('c', 'y', 2 ** 30),
      node('d', 'y', 2 ** 30 + 5, 1),
      node('e', 'z', 2 ** 20)
    ]

    expect(names(rank(nodes, { capacity: 1024, key: 's' }))).to.equal('a c e b d')
    expect(names(rank(nodes, { capacity: 2 ** 31, key: 's' }))).to.equal('a b')
  })

  it('distributes streams over equal nodes', () => {
    const nodes = Array.from({ length: 5 }, (_, index) => node(`n${index}`, '', 2 ** 30 + index))
    const firsts = new Map<string, number>()
    for (let stream = 0; stream < 500; stream++) {
      const [first] = rank(nodes, { capacity: 1024, key: `stream ${stream}` })
      firsts.set(first!.peerId, (firsts.get(first!.peerId) ?? 0) + 1)
    }

    expect([...firsts.keys()]).to.have.length(5)
    expect(Math.min(...firsts.values())).to.be.above(60)
  })
})
