import { expect } from 'chai'
import { describeObstacle } from '../../src/protocols/admin/stop-obstacle.js'
import { StopCheck } from '../../src/node/services/stop-check.js'
import { STOP_RESERVED_MS } from '../../src/node/services/stop-reservation.js'
import { ManualClock } from '../manual-clock.js'
import { holdersOf } from '../../src/placement/holders.js'
import type { StopCheckOptions } from '../../src/node/services/stop-check.js'
import type { AskObstacles, StopObstacle } from '../../src/protocols/admin/service.js'

const NODES = ['a', 'b', 'c', 'd']

interface OwnerLike {
  role: 'master' | 'follower'
  master?: string
  shards: string[]
  /** blocks that each shard lacks, of 100 */
  lag: Array<number | undefined>
  isServed?: boolean
  replication?: number
}

describe('the check whether a node can be stopped now', () => {
  let clock: ManualClock
  let owners: OwnerLike[]
  /** the further cells, each named after its node */
  let further: string[]
  let down: string[]
  let answers: Record<string, StopObstacle[] | Error>
  /** the nodes that answer with their own check, instead of `answers` */
  let running: Record<string, StopCheck>
  /** sealed segments: the nodes that should have a copy, and those that do */
  let sealed: Array<{ shards: string[], copies: string[] }>

  beforeEach(() => {
    clock = new ManualClock()
    owners = []
    further = []
    down = []
    answers = {}
    running = {}
    sealed = []
  })

  const check = (self: string): StopCheck => new StopCheck({
    self,
    shards: {
      unopened: new Set(),
      get owners () {
        return owners.map(({ role, master, shards, lag, isServed = true, replication = 3 }) => ({
          stream: 'id',
          role,
          master,
          isServed,
          lost: new Map(),
          self: shards.indexOf(self),
          commitEnd: 100,
          status: { lag, end: 100 },
          descriptor: {
            number: 2,
            shards: shards.map(peerId => ({ peerId })),
            settings: { name: 'orders', replication }
          },
          shardIndexOf: (peer: string) => shards.indexOf(peer)
        }))
      }
    },
    peers: {
      askObstacles: async (node: string, asked: Required<AskObstacles>) => {
        const answer = await running[node]?.obstaclesTo(asked) ?? answers[node] ?? []
        if (answer instanceof Error) {
          throw answer
        }
        return answer
      },
      isUp: (peer: string) => !down.includes(peer),
      cells: () =>
        [...NODES.map(peerId => ({ peerId })), ...further.map(peerId => ({ peerId, host: peerId[0], cell: 1 }))].map(
          place => ({ ...place, incarnation: '', zone: '', addresses: [] })
        )
    },
    census: {
      countWithout: async () => {
        const copies = sealed.flatMap(({ copies }, from) =>
          copies.map(peerId => ({ peerId, segments: [{ from, to: from + 1 }] }))
        )
        return [{ stream: 'id', name: 'orders', nodes: copies }]
      }
    },
    segments: {
      firstNeeded: () => 0,
      holdersOf,
      get: (segment: string) => {
        const { shards } = sealed[Number(segment)]!
        return { segment, shards: shards.map(peerId => ({ peerId })), replication: shards.length }
      }
    },
    sealedSegments: {
      held: {
        streams: ['id'],
        of: () =>
          sealed.flatMap(({ copies }, number) =>
            copies.includes(self) ? { segment: `${number}`, number, state: 'sealed' } : []
          )
      }
    },
    catalog: { ownNameOf: () => 'orders' },
    clock
  } as unknown as StopCheckOptions)
  const settled = async <T>(asked: Promise<T>): Promise<T> => {
    let isOver = false
    asked.finally(() => {
      isOver = true
    }).catch(() => {})
    while (!isOver) {
      await clock.advance(50)
    }
    return await asked
  }

  it('answers yes while every segment keeps a majority without it', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 0] }]
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal([])
  })

  it('answers for all cells of its node, and names an obstacle once', async () => {
    const reserved: StopObstacle = { reason: 'reserved', stream: '', number: 0, nodes: ['b'] }
    const behind: StopObstacle = { reason: 'no-majority', stream: 'orders', number: 2, nodes: ['c1'] }
    further = ['a1']
    answers = { b: [reserved], a1: [reserved, behind] }
    expect(await settled(check('a').ownObstacles(true))).to.deep.equal([reserved, behind])

    answers = { a1: new Error('busy') }
    expect(await settled(check('a').ownObstacles(true))).to.deep.equal([{
      ...reserved,
      reason: 'no-answer',
      nodes: ['a1']
    }])
  })

  it('passes with a frozen cell, if the segments of that cell have a majority without it', async () => {
    further = ['a1']
    down = ['a1']
    answers = { a1: new Error('frozen') }
    running = { b: check('b') }
    owners = [{ role: 'master', master: 'b', shards: ['a1', 'b', 'c'], lag: [30, 0, 30] }]
    expect(await settled(check('a').ownObstacles(false)))
      .to.deep.equal([{ reason: 'no-majority', stream: 'orders', number: 2, nodes: ['c'] }])

    owners[0]!.lag = [30, 0, 0]
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal([])
  })

  it("doesn't count a copy in another cell of its own node", async () => {
    further = ['a1']
    sealed = [{ shards: ['a', 'b'], copies: ['a', 'a1'] }]
    expect(await settled(check('a').ownObstacles(false)))
      .to.deep.equal([{ reason: 'last-copy', stream: 'orders', number: 0, nodes: ['b'] }])
  })

  it("doesn't count a cell whose first cell can't be asked", async () => {
    further = ['a1', 'b1', 'c1']
    owners = [{ role: 'master', master: 'a1', shards: further, lag: [0, 0, 0] }]
    down = ['b']
    expect(await settled(check('a1').ownObstacles(false)))
      .to.deep.equal([{ reason: 'no-majority', stream: 'orders', number: 2, nodes: ['b1'] }])
  })

  it('names the stream and the node that is unreachable or behind', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 30] }]
    const obstacles = await settled(check('a').ownObstacles(false))
    expect(obstacles).to.deep.equal([{ reason: 'no-majority', stream: 'orders', number: 2, nodes: ['c'] }])
    expect(describeObstacle(obstacles[0]!)).to.contain('orders').and.contain('c is away or behind')

    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 0] }]
    down = ['b']
    expect(await settled(check('a').obstaclesTo({ peer: 'c', reserve: false, away: [] }))).to.deep.equal([{
      reason: 'no-majority',
      stream: 'orders',
      number: 2,
      nodes: ['b']
    }])
    expect(await settled(check('a').obstaclesTo({ peer: 'd', reserve: false, away: [] })), 'a node without a copy').to
      .deep.equal([])
  })

  it('waits a moment for a shard that only lacks the blocks in flight', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 5] }]
    const asked = check('a').ownObstacles(false)
    await clock.advance(100)
    owners[0]!.lag[2] = 0
    expect(await settled(asked)).to.deep.equal([])
  })

  it('asks the masters of its segments, and reports a missing master or answer', async () => {
    owners = [{ role: 'follower', master: 'b', shards: ['a', 'b', 'c'], lag: [] }]
    answers = { b: [{ reason: 'no-majority', stream: 'bills', number: 0, nodes: ['c'] }] }
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal(answers.b)

    answers = { b: new Error('too late') }
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal([{
      reason: 'no-answer',
      stream: '',
      number: 0,
      nodes: ['b']
    }])

    answers = {}
    owners = [{ role: 'follower', shards: ['a', 'b', 'c'], lag: [], isServed: false }]
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal([{
      reason: 'no-majority',
      stream: 'orders',
      number: 2,
      nodes: []
    }])
  })

  it('does not count the shard of a node that the stopping one cannot ask', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 0] }]
    expect(await settled(check('a').obstaclesTo({ peer: 'c', reserve: true, away: ['b'] }))).to.deep.equal([
      { reason: 'no-majority', stream: 'orders', number: 2, nodes: ['b'] }
    ])
  })

  it('refuses while a sealed segment would lose its last available copy, unless it should only have one', async () => {
    sealed = [
      { shards: ['a', 'b', 'c'], copies: ['a', 'b'] },
      { shards: ['a', 'b', 'c'], copies: ['a', 'c'] },
      { shards: ['a'], copies: ['a'] },
      { shards: ['b', 'c'], copies: ['c'] }
    ]
    expect(await settled(check('a').ownObstacles(true))).to.deep.equal([])

    down = ['c']
    expect((await settled(check('a').ownObstacles(true))).map(describeObstacle)).to.deep.equal([
      'stream orders, segment 1, would lose its last available copy: b, c are away or without a copy'
    ])
  })

  describe('with a reservation', () => {
    const reservedBy = (node: string): StopObstacle[] => [{ reason: 'reserved', stream: '', number: 0, nodes: [node] }]

    beforeEach(() => {
      running = Object.fromEntries(NODES.map(node => [node, check(node)]))
    })

    it('lets exactly one of two concurrent nodes pass, whichever is ahead and by how much', async () => {
      for (const [first, second] of [['a', 'b'], ['b', 'a']] as const) {
        for (let lead = 0; lead < 40; lead++) {
          running = Object.fromEntries(NODES.map(node => [node, check(node)]))
          const early = running[first]!.ownObstacles(true)
          for (let step = 0; step < lead; step++) {
            await Promise.resolve()
          }
          const results = await Promise.all([early, running[second]!.ownObstacles(true)])
          expect(results.filter(({ length }) => length === 0), `${first} is ${lead} steps ahead`).to.have.length(1)
        }
      }
    })

    it('keeps the others waiting until it expires, and a dry run reserves nothing', async () => {
      expect(await running['a']!.ownObstacles(false)).to.deep.equal([])
      expect(await running['b']!.ownObstacles(true)).to.deep.equal([])
      expect(await running['b']!.ownObstacles(true), 'its holder asks again').to.deep.equal([])
      await clock.advance(STOP_RESERVED_MS - 1)
      expect(await running['a']!.ownObstacles(false)).to.deep.equal(reservedBy('b'))
      await clock.advance(1)
      expect(await running['a']!.ownObstacles(true)).to.deep.equal([])
    })

    it('keeps the others waiting for a node that stops without a check', async () => {
      running['d']!.stopping()
      await clock.advance(STOP_RESERVED_MS)
      expect(await running['a']!.ownObstacles(true)).to.deep.equal(reservedBy('d'))
    })
  })

  it('does not prevent a restart because of a stream with fewer than three shards', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a'], lag: [0], replication: 1 }]
    expect(await settled(check('a').ownObstacles(false))).to.deep.equal([])
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b'], lag: [0, 0], replication: 3 }]
    expect(await settled(check('a').ownObstacles(false)), 'it will have three shards soon').to.deep.equal([{
      reason: 'no-majority',
      stream: 'orders',
      number: 2,
      nodes: []
    }])
  })
})
