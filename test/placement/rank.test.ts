import { expect } from 'chai'
import { assignInTurn } from '../../src/placement/rank.js'
import type { Candidate } from '../../src/placement/rank.js'

const keys = (count: number): string[] => Array.from({ length: count }, (_, index) => `orders/${index}`)
const node = (peerId: string, more: Partial<Candidate> = {}): Candidate => ({
  peerId,
  zone: '',
  roomBytes: 1_000,
  masterships: 0,
  ...more
})
const countsOf = (nodes: readonly Candidate[], chosen: readonly Candidate[]): number[] =>
  nodes.map(one => chosen.filter(other => other === one).length)

describe('the shards of many new streams', () => {
  it('get their masters in turn, the busiest node last, and are spread over all nodes', () => {
    const nodes = [node('a', { masterships: 5 }), node('b'), node('c', { roomBytes: 2 ** 30 }), node('d'), node('e')]
    const assigned = assignInTurn(nodes, keys(100), { capacity: 1, shards: 3 })

    expect(countsOf(nodes, assigned.map(([master]) => master!))).to.deep.equal([20, 20, 20, 20, 20])
    expect(assigned[4]![0]).to.equal(nodes[0])
    expect(countsOf(nodes, assigned.flat())).to.deep.equal([60, 60, 60, 60, 60])
  })

  it('are in different zones', () => {
    const nodes = ['a1', 'a2', 'a3', 'b1', 'c1'].map(name => node(name, { zone: name[0]! }))
    const assigned = assignInTurn(nodes, keys(20), { capacity: 1, shards: 3 })

    expect(new Set(assigned.map(shards => shards.map(({ zone }) => zone).sort().join('')))).to.deep.equal(
      new Set(['abc'])
    )
  })

  it('only take the space that nodes have', () => {
    const nodes = [node('a', { roomBytes: 25 }), node('b', { roomBytes: 30 })]

    expect(assignInTurn(nodes, keys(4), { capacity: 10, shards: 2 }).map(({ length }) => length)).to.deep.equal([
      2,
      2,
      1,
      0
    ])
  })
})
