import { expect } from 'chai'
import { holdersOf, shardsWanted } from '../../src/placement/holders.js'
import { someId } from '../protocols/world.js'
import type { PlacementMember } from '../../src/placement/holders.js'

const node = (peerId: string, zone = '', isDraining?: true): PlacementMember => ({
  peerId,
  zone,
  incarnation: peerId,
  isDraining
})
const names = (nodes: readonly PlacementMember[]): string => nodes.map(({ peerId }) => peerId).sort().join('')

describe('the holders of a sealed segment', () => {
  const segment = { stream: someId(1), number: 0 }
  const shards = [node('a'), node('b'), node('c')]

  it('are its shards unless they leave', () => {
    expect(names(holdersOf({ ...segment, shards, replication: 3 }, ['a', 'b', 'c', 'd', 'e'].map(name => node(name)))))
      .to
      .equal('abc')
  })

  it('include replacements for nodes that drain or have left, the same ones on every node', () => {
    const members = [node('a', '', true), ...['c', 'd', 'e', 'f'].map(name => node(name))]
    const holders = holdersOf({ ...segment, shards, replication: 3 }, members)

    expect(holders).to.have.length(3)
    expect(names(holders)).to.include('c').and.not.include('a')
    expect(names(holdersOf({ ...segment, shards, replication: 3 }, [...members].reverse()))).to.equal(names(holders))
  })

  it('are in different zones first, and all nodes if there are too few', () => {
    const members = [node('a', 'left'), node('d', 'left'), node('e', 'left'), node('f', 'right')]

    expect(names(holdersOf({ ...segment, shards: [node('a')], replication: 2 }, members))).to.equal('af')
    expect(names(holdersOf({ ...segment, shards: [node('a')], replication: 9 }, members))).to.equal('adef')
  })

  it('include a node of another zone in place of a shard that shares its zone', () => {
    const members = [node('a', 'left'), node('b', 'left'), node('c', 'middle'), node('d', 'right')]

    expect(names(holdersOf({ ...segment, shards, replication: 3 }, members))).to.equal('acd')
  })

  it('are the assigned nodes, even in one zone, and others in place of those that leave', () => {
    const members = [node('a', 'left'), node('d', 'right'), node('e', 'right'), node('f', 'right', true)]

    expect(names(holdersOf({ ...segment, shards, replication: 2, assigned: ['d', 'e'] }, members))).to.equal('de')
    expect(names(holdersOf({ ...segment, shards, replication: 2, assigned: ['d', 'f'] }, members))).to.equal('ad')
  })

  // otherwise two nodes that know different settings could each delete their copy in favour of the other
  it('of a lower replication are the first ones of every higher one', () => {
    const members = Array.from('abcdefghi', (name, index) => node(name, `zone ${index % 4}`))
    for (const assigned of [[], ['h', 'b']]) {
      const all = holdersOf({ ...segment, shards, replication: 9, assigned }, members)
      for (let replication = 1; replication < 9; replication++) {
        expect(holdersOf({ ...segment, shards, replication, assigned }, members)).to.deep.equal(
          all.slice(0, replication)
        )
      }
    }
  })

  it('are distributed over all nodes, in groups of 64 segments', () => {
    const members = Array.from({ length: 5 }, (_, index) => node(String(index)))
    const counts = members.map(() => 0)
    for (let number = 0; number < 200; number++) {
      const holdersAt = (ordinal: number): PlacementMember[] =>
        holdersOf({ ...segment, number: 64 * number + ordinal, shards: [], replication: 2 }, members)
      expect([holdersAt(1), holdersAt(63)]).to.deep.equal([holdersAt(0), holdersAt(0)])
      holdersAt(0).forEach(({ peerId }) => {
        counts[Number(peerId)]!++
      })
    }

    expect(Math.min(...counts)).to.be.greaterThan(40)
  })
})

describe('the number of shards of a segment', () => {
  const members = (count: number): PlacementMember[] => Array.from({ length: count }, (_, index) => node(String(index)))

  it('is the one requested, but at most the number of nodes that stay', () => {
    expect([1, 2, 3, 4].map(count => shardsWanted({ name: 'a', replication: 3 }, members(count)))).to.deep.equal([
      1,
      2,
      3,
      3
    ])
    expect(shardsWanted({ name: 'a', replication: 3 }, [...members(2), node('x', '', true)])).to.equal(2)
  })

  it('is odd for the catalog, so that no second node is needed for what one can do', () => {
    expect([1, 2, 3, 4, 5, 6].map(count => shardsWanted({ name: 'catalog', replication: 5 }, members(count)))).to.deep
      .equal([1, 1, 3, 3, 5, 5])
  })
})
