import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { StorageError } from '../../src/base/errors.js'
import { eventually } from '../cluster/eventually.js'
import { ShardWorld } from './shard-world.js'
import type { SegmentId, Statement, StreamId } from '../../src/chain/index.js'
import type { WorldNode } from './shard-world.js'

const DROP_EVERY_MS = 20
/** number of checks for surplus copies; a copy that can be dropped is gone after them */
const LOOKS = 10
/** where a sealed file has frames for sure */
const IN_FRAMES = 20_000

describe('surplus copies of segments', () => {
  let world: ShardWorld
  let stream: StreamId
  let segment: SegmentId
  let nodes: readonly [WorldNode, WorldNode, WorldNode, WorldNode]

  /** A sealed segment on the first three nodes, and, since the third drains, on the fourth. */
  beforeEach(async () => {
    world = await ShardWorld.start(4, { dropEveryMs: DROP_EVERY_MS })
    nodes = world.nodes as unknown as typeof nodes
    stream = await world.createStream('orders', 3)
    await world.fill(stream, 0, nodes.slice(0, 3))
    segment = world.segment(stream, 0)
    world.drain(nodes[2], true)
    await eventually('the fourth node has a copy', () => nodes[3].state(segment) === 'sealed')
  })

  afterEach(async () => {
    await world.stop()
  })

  /** Overrides a node's answer; resolves once it was asked so often that the copy would be gone. */
  async function staysWhile (peer: WorldNode, lie: (statement: Statement) => Statement): Promise<void> {
    let asked = 0
    world.statementLies.set(peer.peerId, statement => {
      asked++
      return lie(statement)
    })
    world.drain(nodes[2], false)
    await eventually('it was looked often enough', () => asked >= LOOKS)
    expect(nodes[3].state(segment)).to.equal('sealed')
    world.statementLies.clear()
  }

  const isDropped = async (): Promise<void> => {
    await eventually('the fourth node drops its copy', () => nodes[3].state(segment) == null)
  }

  it('are deleted with their files, but only if this node held them in place of others', async () => {
    expect(nodes[2].state(segment)).to.equal('sealed')
    const paths = (): string[] => nodes[3].storage.memory.paths.filter(path => path.includes(`${stream}/0000000000-`))
    expect(paths()).to.have.length(2)
    world.drain(nodes[2], false)
    await isDropped()

    await eventually('its files are gone', () => paths().length === 0)
    expect(nodes.slice(0, 3).map(node => node.state(segment))).to.deep.equal(['sealed', 'sealed', 'sealed'])
  })

  it('are deleted in the end, though the disk failed to remove the files at first', async () => {
    const { storage } = nodes[3]
    const remove = storage.remove.bind(storage)
    let refused = 0
    storage.remove = async segment => {
      if (refused === 2) {
        await remove(segment)
        return
      }
      refused++
      throw new StorageError('ENOSPC: no space left on device')
    }
    world.drain(nodes[2], false)
    await isDropped()

    await eventually(
      'its files are gone',
      () => storage.memory.paths.every(path => !path.includes(`${stream}/0000000000-`))
    )
    expect([refused, await storage.shard(segment)]).to.deep.equal([2, undefined])
  })

  it('are deleted though the disk never removes the files of another one', async () => {
    await world.fill(stream, 1, nodes.slice(0, 2))
    const other = world.segment(stream, 1)
    await eventually('the fourth node has a copy of that, too', () => nodes[3].state(other) === 'sealed')
    const { storage, runtime: { sealedSegments } } = nodes[3]
    const [first, second] = sealedSegments.held.of(stream).map(record => record.segment) as [SegmentId, SegmentId]
    const remove = storage.remove.bind(storage)
    storage.remove = async segment => {
      if (segment === first) {
        throw new StorageError('EPERM: operation not permitted')
      }
      await remove(segment)
    }
    world.drain(nodes[2], false)

    await eventually('the files of the second one are gone', async () => await storage.shard(second) == null)
    expect(nodes[3].state(first)).to.equal(undefined)
  })

  it('stay as long as one assigned holder does not state that it has the segment', async () => {
    await staysWhile(nodes[2], statement => ({ ...statement, segments: [] }))
    await isDropped()
  })

  it('stay while a holder that has stated it no longer answers', async () => {
    const { runtime: { traffic } } = nodes[1]
    const room = traffic.room.bind(traffic)
    let asked = 0
    traffic.room = async () => {
      asked++
      throw new Error('gone')
    }
    world.drain(nodes[2], false)
    await eventually('it was looked often enough', () => asked >= LOOKS)
    expect(nodes[3].state(segment)).to.equal('sealed')
    traffic.room = room
    await isDropped()
  })

  it('stay if one of the holders does not know the current members yet', async () => {
    await staysWhile(nodes[1], statement => ({ ...statement, asOf: statement.asOf - 1 }))
    await isDropped()
  })

  it("stay if a holder's statement belongs to another data directory", async () => {
    await staysWhile(nodes[0], statement => ({ ...statement, incarnation: '0'.repeat(32) }))
    await isDropped()
  })

  it('stay if a holder has disconnected since its statement, because it may return without data', async () => {
    world.statementLies.set(nodes[1].peerId, statement => {
      nodes[1].isUp = false
      return statement
    })
    world.drain(nodes[2], false)
    for (let look = 0; look < LOOKS; look++) {
      await eventually('the node has reported it and stopped', () => !nodes[1].isUp)
      await turn()
      expect(nodes[3].state(segment)).to.equal('sealed')
      nodes[1].isUp = true
    }
    world.statementLies.clear()
    await isDropped()
  })

  it('stay as long as a holder is away, or finds its own copy damaged when it is asked', async () => {
    await nodes[0].stop()
    nodes[1].file(stream, 0)[IN_FRAMES]! ^= 1
    world.drain(nodes[2], false)
    await eventually('the damage is found', () => nodes[1].log.lines.some(line => line.startsWith('quarantined')))
    expect(nodes[3].state(segment)).to.equal('sealed')
    await nodes[0].start()
    await isDropped()
    expect(nodes[1].state(segment)).to.equal('sealed')
  })
})
