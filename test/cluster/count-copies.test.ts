import { expect } from 'chai'
import { replicasOf } from '../../src/features/kafka/topics/replicas.js'
import { countCopies, isConfirmed } from '../../src/cluster/census/count-copies.js'
import type { Shard } from '../../src/chain/index.js'
import type { CopyCount, StreamInventory } from '../../src/protocols/redundancy/redundancy.pb.js'
import type { CountedStream } from '../../src/cluster/census/count-copies.js'

/** A node is named after its zone and a number. */
const node = (peerId: string): Shard => ({ peerId, incarnation: peerId, zone: peerId[0]! })
const MEMBERS = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'].map(node)
const NEWEST = { number: 10, baseHeight: 1_000, shards: ['a1', 'b1', 'c1'].map(node), replication: 3 }
const FOLLOWER = { number: 10, end: 1_060, epoch: 1, isMaster: false }
/** the inventory of a shard of the open segment that has everything */
const COMPLETE: StreamInventory = {
  stream: 'orders',
  newest: NEWEST,
  firstKept: 0,
  settledEnd: 1_050,
  sealed: [{ from: 0, to: 10 }],
  open: [FOLLOWER],
  hasMoved: false,
  isSealing: false
}

type Inventories = Readonly<Record<string, Partial<StreamInventory> | undefined>>

function counted (inventories: Inventories, more: Partial<CountedStream> = {}): CountedStream {
  const answers = Object.entries(inventories).map(([peerId, inventory]) => ({
    node: node(peerId),
    inventory: inventory && { ...COMPLETE, ...inventory }
  }))

  return { stream: 'orders', name: 'orders', newest: NEWEST, archivedBelow: 0, answers, ...more }
}

function count (inventories: Inventories, more?: Partial<CountedStream>): CopyCount {
  return countCopies(counted(inventories, more), undefined, MEMBERS)
}

describe('the count of copies', () => {
  it('is that of the segment with the fewest, wherever they are', () => {
    const inventories = {
      a1: {},
      b1: { sealed: [{ from: 0, to: 4 }] },
      b2: { sealed: [{ from: 6, to: 10 }], open: [] },
      c1: { sealed: [{ from: 0, to: 5 }, { from: 6, to: 10 }] }
    }

    expect(count(inventories)).to.deep.include({ copies: 1, segments: 11, shortSegments: 2, unanswered: ['a2', 'c2'] })
  })

  it('leaves out a shard that lacks settled blocks, and includes one that only lacks the latest', () => {
    const inventories = {
      a1: {},
      b1: { open: [{ ...FOLLOWER, end: 1_049 }] },
      c1: { open: [{ ...FOLLOWER, end: 1_050 }] }
    }
    const { copies, nodes } = count(inventories)

    expect(copies).to.equal(2)
    expect(nodes.map(({ hasNewest }) => hasNewest)).to.deep.equal([true, false, true])
  })

  it('includes a shard that has yet to open a new segment, unless its node has another data directory', () => {
    const fresh = { settledEnd: 1_000, open: [] }
    const stream = counted({ a1: fresh, b1: fresh, c1: fresh })
    const answers = stream.answers.map(answer =>
      answer.node.peerId === 'c1' ? { ...answer, node: { ...answer.node, incarnation: 'new' } } : answer
    )

    expect(countCopies(stream, undefined, MEMBERS).copies).to.equal(3)
    expect(countCopies({ ...stream, answers }, undefined, MEMBERS).copies).to.equal(2)
  })

  it('is zero if no shard of the open segment answers, although other nodes have all that they know of', () => {
    const outdated = { newest: { ...NEWEST, number: 9, baseHeight: 900 }, settledEnd: 900, open: [] }

    expect(count({ a2: outdated, b2: outdated, c2: outdated })).to.include({ copies: 0, shortSegments: 1 })
  })

  it('needs no copies of trimmed and archived segments', () => {
    const recent = { firstKept: 2, sealed: [{ from: 7, to: 10 }] }

    expect(count({ a1: recent, b1: recent, c1: recent }, { archivedBelow: 7 }))
      .to.include({ copies: 3, segments: 4, shortSegments: 0, archivedSegments: 5 })
  })

  it('is zero if the nodes that answer only know archived segments', () => {
    const outdated = { sealed: [], open: [], settledEnd: 0 }

    expect(count({ a1: outdated, b1: outdated, c1: outdated }, { archivedBelow: 12 }))
      .to.include({ copies: 0, segments: 1, shortSegments: 1, archivedSegments: 12 })
  })

  it('includes the survivors, which need as many copies as their stream', () => {
    const single = { ...NEWEST, shards: [node('a1')], replication: 1 }
    const companion = counted({ a1: { newest: single }, b1: undefined, c1: undefined }, { newest: single })
    const { copies, wanted, nodes } = countCopies(counted({ a1: {}, b1: {}, c1: {} }), companion, MEMBERS)

    expect({ copies, wanted }).to.deep.equal({ copies: 1, wanted: 3 })
    expect(nodes.map(({ hasHistory }) => hasHistory)).to.deep.equal([true, false, false])
  })

  it('shows a move until the survivors have reached the assigned node, although their stream was always there', () => {
    const onlyOn = (peerId: string): CountedStream => {
      const newest = { ...NEWEST, shards: [node(peerId)], replication: 1 }
      return counted({ [peerId]: { newest } }, { newest })
    }
    const stream = onlyOn('a1')
    const facts = { ...stream.newest, assigned: ['a1'], leader: 'a1', members: MEMBERS, isUp: () => true }
    const moveWith = (companion: CountedStream): unknown =>
      replicasOf({ ...facts, count: countCopies(stream, companion, MEMBERS) }).move

    expect(moveWith(onlyOn('b1'))).to.deep.equal({ adding: ['a1'], removing: ['b1'] })
    expect(moveWith(onlyOn('a1'))).to.equal(undefined)
  })

  it('names the zone that has a majority of a sealed segment, and whether the cluster could avoid that', () => {
    const stream = counted({ a1: {}, a2: { open: [] }, b1: {}, c1: { sealed: [] } })
    const twoZones = MEMBERS.filter(({ zone }) => zone !== 'c')
    const oneZone = MEMBERS.filter(({ zone }) => zone === 'a')

    expect(countCopies(stream, undefined, MEMBERS).zoneMajority).to.deep.equal({ zone: 'a', isAvoidable: true })
    expect(countCopies(stream, undefined, twoZones).zoneMajority).to.deep.equal({ zone: 'a', isAvoidable: false })
    expect(countCopies(stream, undefined, oneZone).zoneMajority).to.equal(undefined)
    expect(count({ a1: {}, b1: {} }).zoneMajority).to.equal(undefined)
  })

  it('names a zone that has half of the copies, because the others are no majority', () => {
    const newest = { ...NEWEST, shards: ['a1', 'b1', 'b2', 'c1'].map(node), replication: 4 }
    const stream = counted({ a1: { newest }, b1: { newest }, b2: { newest }, c1: { newest } }, { newest })
    const fourZones = [...MEMBERS, node('d1')]

    expect(countCopies(stream, undefined, MEMBERS).zoneMajority).to.deep.equal({ zone: 'b', isAvoidable: false })
    expect(countCopies(stream, undefined, fourZones).zoneMajority).to.deep.equal({ zone: 'b', isAvoidable: true })
  })

  it('names no zone whose second copy is a surplus one', () => {
    expect(count({ a1: {}, a2: {}, b1: {}, c1: {} }).zoneMajority).to.equal(undefined)
  })
})

describe("Kafka's replicas in sync", () => {
  const inSyncBy = (inventories: Inventories | undefined, assigned?: string[]): readonly string[] =>
    replicasOf({
      ...NEWEST,
      assigned,
      leader: 'b1',
      count: inventories && count(inventories),
      members: MEMBERS,
      isUp: () => true
    }).inSync

  it('leave out a replica that lags, although its node is up', () => {
    const inventories = { a1: {}, b1: {}, c1: { open: [{ ...FOLLOWER, end: 1_000 }] } }

    expect(inSyncBy(inventories)).to.deep.equal(['b1', 'a1'])
    expect(inSyncBy(inventories, ['a1', 'b1', 'c1'])).to.deep.equal(['a1', 'b1'])
  })

  it('are at most as many as any earlier segment has copies, and prefer the replicas that have these', () => {
    expect(inSyncBy({ a1: {}, b1: { sealed: [] }, c1: { sealed: [] } })).to.deep.equal(['a1'])
    expect(inSyncBy({ a1: {}, b1: { sealed: [] }, c1: { sealed: [] }, c2: { open: [] } })).to.deep.equal(['b1', 'a1'])
  })

  it('are only the leader as long as nothing was counted', () => {
    expect(inSyncBy(undefined)).to.deep.equal(['b1'])
  })
})

describe("a stream's confirmation that it doesn't need a node", () => {
  const master = { open: [{ ...FOLLOWER, isMaster: true }] }
  const confirms = (inventories: Inventories, leaving = ['c2']): boolean => isConfirmed(counted(inventories), leaving)

  it('takes its master and a majority of its shards', () => {
    expect(confirms({ a1: master, b1: {} })).to.equal(true)
    expect(confirms({ a1: master })).to.equal(false)
    expect(confirms({ a1: {}, b1: {} })).to.equal(false)
  })

  it("isn't given by a former master", () => {
    expect(confirms({ a1: master, b1: { open: [{ ...FOLLOWER, epoch: 2 }] } })).to.equal(false)
  })

  it("isn't given before a shard has opened the newest segment", () => {
    expect(confirms({ a1: { open: [] }, b1: { open: [] }, c1: { open: [] } })).to.equal(false)
  })

  it("isn't given during a seal, even if that seal is committed", () => {
    expect(confirms({ a1: { ...master, isSealing: true }, b1: {}, c1: {} })).to.equal(false)
    expect(confirms({ a1: { sealed: [{ from: 0, to: 11 }], open: [], isSealing: true } })).to.equal(false)
  })

  it("isn't given if no majority of its shards would stay", () => {
    expect(confirms({ a1: master, b1: {}, c1: {} }, ['b1'])).to.equal(true)
    expect(confirms({ a1: master, b1: {}, c1: {} }, ['b1', 'c1'])).to.equal(false)
  })

  it('takes only a copy of the last segment if the stream is locked', () => {
    expect(confirms({ a2: { sealed: [{ from: 0, to: 11 }], open: [] } })).to.equal(true)
  })
})
