import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { OpenResender } from '../../src/actors/lifecycle/open-resender.js'
import { firstDescriptor, signer } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog, noPeers } from './fixtures.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { ShardPeers } from '../../src/actors/ports.js'
import type { OpenRequest } from '../../src/protocols/open/service.js'
import type { ShardEvent } from '../../src/replication/types.js'

const SHARDS = [0, 1].map(index => ({ peerId: signer(index).peerId, incarnation: signer(index).incarnation, zone: '' }))
const DESCRIPTOR = { ...firstDescriptor, shards: SHARDS }
const OPENING = { genesisBytes: Uint8Array.of(1, 2, 3), producersFrames: [] }
const other = SHARDS[1]!.peerId

describe('a shard whose node does not know the segment', () => {
  const clock = new ManualClock()
  let log: ReturnType<typeof memoryLog>
  let opens: Array<{ readonly peer: string, readonly request: OpenRequest }>
  let opened: PromiseWithResolvers<void>
  let posted: ShardEvent[]
  let owner: SegmentOwner
  let resender: OpenResender

  beforeEach(() => {
    log = memoryLog()
    opens = []
    opened = Promise.withResolvers()
    posted = []
    const peers: ShardPeers = {
      ...noPeers,
      open: async (peer, request) => {
        opens.push({ peer, request })
        await opened.promise
      }
    }
    owner = {
      stream: 'a stream',
      segment: 'a segment',
      descriptor: DESCRIPTOR,
      openProof: OPENING,
      shardIndexOf: (peer: string) => SHARDS.findIndex(shard => shard.peerId === peer),
      post: (event: ShardEvent) => {
        posted.push(event)
      }
    } as unknown as SegmentOwner
    resender = new OpenResender({ peers, clock, log })
  })

  const resend = async (): Promise<void> => {
    resender.resend(other, owner)
    await turn()
  }

  it('gets an Open, one at a time, and messages after it has opened', async () => {
    await resend()
    await resend()
    expect(opens).to.deep.equal([{ peer: other, request: { segment: 'a segment', openProof: OPENING } }])
    expect(posted).to.deep.equal([])

    opened.resolve()
    await turn()
    expect(posted).to.deep.equal([{ type: 'connected', from: 1 }])
  })

  it('waits while its node has 16 Opens in progress', async () => {
    for (let count = 0; count < 20; count++) {
      resender.resend(other, { ...owner, segment: `segment ${count}` } as unknown as SegmentOwner)
    }
    expect(opens).to.have.length(16)

    opened.resolve()
    await turn()
    await resend()
    expect(opens).to.have.length(17)
  })

  it('gets it again after a failure, with the next message after growing pauses', async () => {
    const refusals = (): number => log.lines.filter(line => line.includes('could not open')).length
    opened.reject(new Error('no room'))
    await resend()
    expect(refusals()).to.equal(1)

    for (
      const [pauseMs, times] of [
        [100, 2],
        [200, 3],
        [400, 4],
        [800, 5],
        [1600, 6],
        [3200, 7],
        [5000, 8],
        [5000, 9]
      ] as const
    ) {
      await clock.advance(pauseMs - 1)
      await resend()
      expect(opens).to.have.length(times - 1)
      await clock.advance(1)
      await resend()
      expect([opens.length, refusals()]).to.deep.equal([times, times])
    }
    expect(posted).to.deep.equal([])
  })

  it('gets it immediately whenever it does not know the segment, once it could open', async () => {
    opened.reject(new Error('no room'))
    await resend()
    opened = Promise.withResolvers()
    opened.resolve()
    await clock.advance(100)
    await resend()
    await resend()

    expect(opens).to.have.length(3)
    expect(posted).to.deep.equal([{ type: 'connected', from: 1 }, { type: 'connected', from: 1 }])
  })
})
