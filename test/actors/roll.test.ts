import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { waitUntilPropagated, Roll } from '../../src/actors/lifecycle/roll.js'
import { StreamRemovedError, TrimmedError } from '../../src/base/errors.js'
import { parseFrame } from '../../src/chain/index.js'
import { shardsOf, SignedStream } from '../chain/signed-stream.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog, noPeers } from './fixtures.js'
import type { Descriptor, Shard } from '../../src/chain/index.js'
import type { SegmentStore, Storage } from '../../src/storage/segment-store.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { ShardPeers } from '../../src/actors/ports.js'

describe('the master of a sealed segment', () => {
  const clock = new ManualClock()
  let uncertified: number[]
  let up: Set<string>
  let lost: Map<number, string>
  let told: boolean

  async function wait (): Promise<void> {
    const owner = {
      role: 'master',
      stopped: false,
      lost,
      descriptor: { shards: [{ peerId: 'a' }, { peerId: 'b' }, { peerId: 'c' }] },
      get status () {
        return { uncertified }
      }
    } as unknown as SegmentOwner
    const peers = { isUp: (peer: string) => up.has(peer) } as unknown as ShardPeers
    told = false
    waitUntilPropagated(owner, peers, clock, new AbortController().signal).then(() => {
      told = true
    }, () => {})
    await clock.advance(1_000)
  }

  beforeEach(() => {
    lost = new Map()
  })

  it('stays master until every connected shard has the certificate', async () => {
    uncertified = [1, 2]
    up = new Set(['b', 'c'])
    await wait()
    expect(told).to.equal(false)
    uncertified = [2]
    await clock.advance(1_000)
    expect(told).to.equal(false)
    uncertified = []
    await clock.advance(100)
    expect(told).to.equal(true)
  })

  it("doesn't wait for one that is lost", async () => {
    uncertified = [2]
    up = new Set(['b', 'c'])
    lost.set(2, 'is quarantined')
    await wait()
    expect(told).to.equal(true)
  })

  it("doesn't wait for one that is unreachable", async () => {
    uncertified = [2]
    up = new Set(['b'])
    await wait()
    expect(told).to.equal(true)
  })

  it('finally gives up on a connected one that accepts nothing', async () => {
    uncertified = [1]
    up = new Set(['b'])
    await wait()
    expect(told).to.equal(false)
    await clock.advance(30_000)
    expect(told).to.equal(true)
  })
})

describe('an Open of the next segment', () => {
  const clock = new ManualClock()

  /** The first segment is sealed, and the next one is assigned to these nodes. */
  async function rollTo (
    next: readonly number[],
    peers: Partial<ShardPeers>,
    change: Partial<Descriptor> = {},
    own?: { readonly shard: Shard, readonly open: () => Promise<void> }
  ): Promise<void> {
    const stream = new SignedStream()
    const { frameBytes, certificate } = await stream.seal(next)
    const { height, end, length } = parseFrame(frameBytes)
    const [first] = stream.segments
    const store = {
      header: { ...first, descriptor: { ...first!.descriptor, ...change } },
      end,
      frameAt: () => ({ height, end, length }),
      load: () => undefined,
      read: () => [frameBytes]
    } as unknown as SegmentStore
    const roll = new Roll({
      storage: { incarnation: own?.shard.incarnation ?? 'unrelated' } as unknown as Storage,
      self: own?.shard.peerId ?? 'another node',
      peers: { ...noPeers, ...peers },
      heads: { advance: async () => {}, lock: () => {} },
      clock,
      log: memoryLog()
    }, {
      signal: new AbortController().signal,
      open: own?.open ?? (async () => {}),
      isOver: () => false,
      onSealed: () => {},
      background: () => {}
    })

    await roll.openNext(store, { producersFrames: [] }, certificate, true)
    await clock.advance(60_000)
  }

  for (const gone of [new TrimmedError('a stream', 5, 'a segment'), new StreamRemovedError('a stream', 0)]) {
    it(`is not repeated after a ${gone.name}`, async () => {
      const answers: Error[] = []
      await rollTo([0], {
        cells: () => shardsOf([0]),
        open: async () => {
          throw answers[answers.push(answers.length === 0 ? new Error('away') : gone) - 1]!
        }
      })

      expect(answers).to.have.length(2)
    })
  }

  it("is sent to the other shards while this node's own one is still being opened", async () => {
    const members = shardsOf([0, 1, 2])
    const told: string[] = []
    let toldMeanwhile: string[] = []
    await rollTo(
      [0, 1, 2],
      {
        cells: () => members,
        open: async peer => {
          told.push(peer)
        }
      },
      {},
      {
        shard: members[0]!,
        open: async () => {
          await nextTurn()
          toldMeanwhile = [...told]
        }
      }
    )

    expect(toldMeanwhile).to.deep.equal(members.slice(1).map(({ peerId }) => peerId))
  })

  it('is not repeated to a node that has left the cluster', async () => {
    let asked = 0
    let members = shardsOf([0])
    await rollTo([0], {
      cells: () => members,
      open: async () => {
        members = []
        throw new Error(`away for the ${++asked}th time`)
      }
    })

    expect(asked).to.equal(1)
  })
})
