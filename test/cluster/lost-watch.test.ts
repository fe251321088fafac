import { expect } from 'chai'
import { LostWatch } from '../../src/cluster/lost-watch.js'
import { MemberList } from '../../src/cluster/member-list.js'
import { readCommand } from '../../src/chain/index.js'
import { memoryLog } from '../actors/fixtures.js'
import { signers, signer, verifySignature } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import { someId } from '../protocols/world.js'

const LOST_AFTER_MS = 60_000
const CLUSTER = someId(1)

describe('a silent node', () => {
  const [self, other, third, silent, gone] = signers.map(({ peerId }) => peerId) as [
    string,
    string,
    string,
    string,
    string
  ]
  let clock: ManualClock
  let up: Set<string>
  let isMaster: boolean
  let seenBy: Map<string, readonly string[]>
  let said: string[]
  let watch: LostWatch
  let members: MemberList

  beforeEach(() => {
    clock = new ManualClock()
    up = new Set([self, other, third])
    isMaster = true
    seenBy = new Map([[other, [self, third]], [third, [self, other]]])
    said = []
    members = new MemberList(
      [self, other, third, silent].map(peerId => ({ peerId, incarnation: '', zone: '', addresses: [] }))
    )
    watch = new LostWatch({
      cluster: CLUSTER,
      signer: { peerId: self, sign: bytes => signer(0).privateKey.sign(bytes) },
      members,
      peers: {
        isUp: peer => up.has(peer),
        status: async peer => {
          const seen = seenBy.get(peer)
          if (seen == null) {
            throw new Error('no answer')
          }
          return { nodes: seen.map(peerId => ({ peerId, connected: true })) }
        }
      },
      shards: { tail: () => ({ role: isMaster ? 'master' : 'follower' }) },
      catalogStream: {
        append: async command =>
          said.push((await readCommand(command, CLUSTER, verifySignature)).change.nodeLost!.peerId)
      },
      clock,
      log: memoryLog(),
      nodeOptions: { lostAfterMs: LOST_AFTER_MS }
    })
    watch.start()
  })

  afterEach(async () => {
    await watch.stop()
  })

  it('is declared lost after some time, and not earlier', async () => {
    await clock.advance(LOST_AFTER_MS / 2)
    expect(said).to.deep.equal([])
    await clock.advance(LOST_AFTER_MS)

    expect(new Set(said)).to.deep.equal(new Set([silent]))
  })

  it('is not lost if it sent a message meanwhile', async () => {
    await clock.advance(LOST_AFTER_MS / 2)
    up.add(silent)
    await clock.advance(LOST_AFTER_MS / 4)
    up.delete(silent)
    await clock.advance(LOST_AFTER_MS / 2)

    expect(said).to.deep.equal([])
  })

  it('is not lost if another node has contact with it, or most do not answer', async () => {
    seenBy.set(third, [self, silent])
    await clock.advance(2 * LOST_AFTER_MS)
    seenBy.clear()
    await clock.advance(2 * LOST_AFTER_MS)

    expect(said).to.deep.equal([])
  })

  it('is not declared lost repeatedly when the maximum number of nodes is lost', async () => {
    members.set(
      [self, other, third, silent, gone].map(peerId => ({
        peerId,
        incarnation: '',
        zone: '',
        addresses: [],
        isLost: peerId === gone
      }))
    )
    await clock.advance(5 * LOST_AFTER_MS)

    expect(said).to.deep.equal([])
  })

  it('is declared lost by the master of the catalog', async () => {
    isMaster = false
    await clock.advance(2 * LOST_AFTER_MS)
    expect(said).to.deep.equal([])
    isMaster = true
    await clock.advance(LOST_AFTER_MS)

    expect(said).to.include(silent)
  })
})
