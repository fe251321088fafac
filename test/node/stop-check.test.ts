import { expect } from 'chai'
import { describeObstacle } from '../../src/protocols/admin/stop-obstacle.js'
import { StopCheck } from '../../src/node/services/stop-check.js'
import { ManualClock } from '../manual-clock.js'
import type { StopCheckOptions } from '../../src/node/services/stop-check.js'
import type { StopObstacle } from '../../src/protocols/admin/service.js'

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
  let down: string[]
  let answers: Record<string, StopObstacle[] | Error>

  beforeEach(() => {
    clock = new ManualClock()
    owners = []
    down = []
    answers = {}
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
      askObstacles: async (node: string) => {
        const answer = answers[node] ?? []
        if (answer instanceof Error) {
          throw answer
        }
        return answer
      },
      isUp: (peer: string) => !down.includes(peer),
      members: () => NODES.map(peerId => ({ peerId, incarnation: '', zone: '', addresses: [] }))
    },
    catalog: { nameOf: () => 'orders' },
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
    expect(await settled(check('a').ownObstacles())).to.deep.equal([])
  })

  it('names the stream and the node that is unreachable or behind', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 30] }]
    const obstacles = await settled(check('a').ownObstacles())
    expect(obstacles).to.deep.equal([{ stream: 'orders', number: 2, nodes: ['c'] }])
    expect(describeObstacle(obstacles[0]!)).to.contain('orders').and.contain('c is away or behind')

    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 0] }]
    down = ['b']
    expect(await settled(check('a').obstaclesTo('c'))).to.deep.equal([{ stream: 'orders', number: 2, nodes: ['b'] }])
    expect(await settled(check('a').obstaclesTo('d')), 'a node without a shard').to.deep.equal([])
  })

  it('waits a moment for a shard that only lacks the blocks in flight', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b', 'c'], lag: [0, 0, 5] }]
    const asked = check('a').ownObstacles()
    await clock.advance(100)
    owners[0]!.lag[2] = 0
    expect(await settled(asked)).to.deep.equal([])
  })

  it('asks the masters of its segments, and reports a missing master or answer', async () => {
    owners = [{ role: 'follower', master: 'b', shards: ['a', 'b', 'c'], lag: [] }]
    answers = { b: [{ stream: 'bills', number: 0, nodes: ['c'] }] }
    expect(await settled(check('a').ownObstacles())).to.deep.equal(answers.b)

    answers = { b: new Error('too late') }
    expect(await settled(check('a').ownObstacles())).to.deep.equal([{ stream: '', number: 0, nodes: ['b'] }])

    owners = [{ role: 'follower', shards: ['a', 'b', 'c'], lag: [], isServed: false }]
    expect(await settled(check('a').ownObstacles())).to.deep.equal([{ stream: 'orders', number: 2, nodes: [] }])
  })

  it('does not prevent a restart because of a stream with fewer than three shards', async () => {
    owners = [{ role: 'master', master: 'a', shards: ['a'], lag: [0], replication: 1 }]
    expect(await settled(check('a').ownObstacles())).to.deep.equal([])
    owners = [{ role: 'master', master: 'a', shards: ['a', 'b'], lag: [0, 0], replication: 3 }]
    expect(await settled(check('a').ownObstacles()), 'it will have three shards soon').to.deep.equal([{
      stream: 'orders',
      number: 2,
      nodes: []
    }])
  })
})
