import { expect } from 'chai'
import { holdersOf } from '../../src/placement/holders.js'
import { systemClock } from '../../src/base/clock.js'
import { ClosedError } from '../../src/base/errors.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { signer } from '../chain/examples.js'
import { eventually } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { ShardWorld } from './shard-world.js'
import type { Clock } from '../../src/base/clock.js'
import type { StreamId } from '../../src/chain/index.js'
import type { WorldNode } from './shard-world.js'

/** Returns the number of things that keep a node from being ready. */
function lacksOf ({ runtime: { reconciler, repairer } }: WorldNode): number {
  return reconciler.countUnsure().unchecked + repairer.missing.soon
}

describe('a shard that was left behind', () => {
  it('learns that it is sealed, and gets the missing blocks, though all others of its segment have left', async () => {
    const world = await ShardWorld.start(5, { repairDelayMs: 300 })
    try {
      const [first, second, away, ...others] = world.nodes as [WorldNode, WorldNode, WorldNode, ...WorldNode[]]
      const stream = await world.createStream('orders', 3)
      await world.append(stream, 'before')
      await away.stop()
      await world.fill(stream, 0, [first, second])
      const sealed = world.segment(stream, 0)
      const texts = await world.texts(first, sealed)
      world.drain(first, true)
      world.drain(second, true)
      await eventually(
        'the others have it, and go on with the stream',
        () => others.every(node => node.state(sealed) === 'sealed') && others.includes(world.masterOf(stream)!)
      )
      await first.stop()
      await second.stop()

      await away.start()
      expect(away.state(sealed)).to.equal('opened')
      await eventually('it is sealed there, too', () => away.state(sealed) === 'sealed')
      expect(await world.texts(away, sealed)).to.deep.equal(texts)
    } finally {
      await world.stop()
    }
  })
})

describe('a node that has just started', () => {
  let own: Clock
  let world: ShardWorld
  let node: WorldNode
  let orders: StreamId
  afterEach(async () => {
    await world.stop()
  })

  async function start (ownIndex = 2): Promise<void> {
    own = systemClock
    world = await ShardWorld.start(3, {
      repairDelayMs: 300,
      clockOf: index => index === ownIndex ? own : systemClock
    })
    node = world.nodes[ownIndex]!
    orders = await world.createStream('orders', 3)
  }

  it('reports segments as missing that were sealed while it was away', async () => {
    await start()
    await world.append(orders, 'before')
    await node.stop()
    await world.fill(orders, 1, world.nodes.slice(0, 2))
    await node.start()
    expect(lacksOf(node)).to.be.above(0)
  })

  it('keeps reporting a segment as missing while its disk is full, however long other nodes can provide it', async () => {
    await start()
    await world.fill(orders, 0, world.nodes)
    const stopped = new ManualClock()
    own = stopped
    await node.wipe()
    await node.storage.close()
    node.storage = await MemoryStorage.make({ roomBytes: 40 * 1024 })
    await node.start()
    await eventually('it has tried', async () => {
      await stopped.advance(100)
      return node.log.lines.some(line => line.includes('will retry: %e copy segment'))
    })
    await stopped.advance(65_000)
    // No node can provide the open segment, whose shard this node has lost too.
    expect(node.runtime.repairer.missing).to.deep.equal({ soon: 1, inVain: 1 })
  })

  it('reports after a minute that it has lost the only copy of a stream, which no node lists any longer', async () => {
    await start(0)
    await world.fill(await world.createStream('single', 1), 0, [node])
    await world.fill(orders, 0, world.nodes)
    const stopped = new ManualClock()
    own = stopped
    await node.wipe()
    await node.start()
    await eventually('it has copied the other stream', async () => {
      await stopped.advance(100)
      return node.state(world.segment(orders, 0)) === 'sealed'
    })
    expect(node.runtime.reconciler.countUnlisted(), 'at first').to.equal(0)

    await stopped.advance(65_000)
    expect(node.runtime.reconciler.countUnlisted()).to.equal(1)
  })

  it('waits a minute for the rest of a partial copy, and no longer', async () => {
    await start()
    await world.fill(orders, 0, world.nodes)
    const stopped = new ManualClock()
    own = stopped
    await node.wipe()
    world.nodes.forEach(({ peerId }) => {
      world.lies.set(peerId, event => {
        if (event.type === 'frames') {
          throw new ClosedError('the connection is gone')
        }
        return event
      })
    })
    await node.start()
    await eventually('it is half copied', async () => {
      await stopped.advance(100)
      return [...node.runtime.sealedSegments.unserved].some(({ state }) => state === 'copying')
    })
    expect(node.runtime.repairer.missing.soon).to.be.above(0)
    await eventually('it is no longer waited for', async () => {
      await stopped.advance(5_000)
      return node.runtime.repairer.missing.soon === 0
    })
    expect([...node.runtime.sealedSegments.unserved].some(({ state }) => state === 'copying')).to.equal(true)
  })
})

describe("a segment that is assigned to a node which doesn't know about it", () => {
  let world: ShardWorld
  let stream: StreamId
  let nodes: readonly [WorldNode, WorldNode, WorldNode, WorldNode]
  let texts: string[]

  /** Two segments on the first three nodes; then the stream moves off the third, which comes back with nothing. */
  beforeEach(async () => {
    world = await ShardWorld.start(4, { repairDelayMs: 300 })
    nodes = world.nodes as unknown as typeof nodes
    stream = await world.createStream('orders', 3)
    await world.fill(stream, 1, nodes.slice(0, 3))
    texts = await world.texts(nodes[0], world.segment(stream, 0))
    await nodes[2].wipe()
    await eventually('the stream is on the fourth node instead', () => {
      const tail = world.masterOf(stream)?.tail(stream)
      return tail?.descriptor.number === 3 && nodes[3].state(tail.segment) === 'opened'
    })
    await eventually(
      'what it left is sealed',
      () => nodes.slice(0, 2).every(node => node.state(world.segment(stream, 2)) === 'sealed')
    )
  })

  afterEach(async () => {
    await world.stop()
  })

  const numbers = (): number[] => nodes[2].runtime.segments.of(stream).map(({ number }) => number)

  async function isWhole (): Promise<void> {
    if (!nodes[2].isUp) {
      await nodes[2].start()
    }
    await eventually(
      'all that names it is here',
      () => [0, 1, 2].every(number => nodes[2].state(world.segment(stream, number)) === 'sealed')
    )
    expect(await world.texts(nodes[2], world.segment(stream, 0))).to.deep.equal(texts)
    expect(nodes[2].file(stream, 1).equals(nodes[0].file(stream, 1))).to.equal(true)
    expect(numbers()).to.deep.equal([0, 1, 2, 3])
  }

  it('keeps the node from being ready until it is complete', async () => {
    const [, , node] = nodes
    const isWhole = (): boolean => [0, 1, 2].every(number => node.state(world.segment(stream, number)) === 'sealed')
    await node.start()
    expect(lacksOf(node)).to.be.above(0)
    await eventually('it lacks nothing', () => lacksOf(node) === 0)
    expect(isWhole()).to.equal(true)
  })

  it('is copied although that node no longer opens any shard of the stream', async () => {
    await isWhole()
  })

  it('is found after a segment that no node has any longer', async () => {
    for (const node of nodes.filter(({ isUp }) => isUp)) {
      await node.runtime.sealedSegments.remove(world.segment(stream, 0))
    }
    await nodes[2].start()
    await eventually(
      'all that is left is here',
      () => [1, 2].every(number => nodes[2].state(world.segment(stream, number)) === 'sealed')
    )
    expect(numbers()).to.deep.equal([0, 1, 2, 3])
  })

  it('is found although one node claims too much and never answers, and another hides the head', async () => {
    world.claimLies.set(nodes[0].peerId, page => ({
      ...page,
      claims: page.claims.map(claim => ({ ...claim, number: 900, baseHeight: 9_000, sameSince: 0 }))
    }))
    const never = Promise.withResolvers<never>()
    world.sealLies.set(nodes[0].peerId, async () => await never.promise)
    world.claimLies.set(nodes[1].peerId, page => ({ ...page, claims: [] }))
    try {
      await isWhole()
    } finally {
      never.reject(new ClosedError('the test has ended'))
    }
  })

  it('is accepted only if the seals lead to it: a forged seal is neither saved nor followed', async () => {
    const forged = await signer(0).privateKey.sign(Buffer.from('something else'))
    let asks = 0
    for (const { peerId } of nodes) {
      world.sealLies.set(peerId, seals => {
        asks++
        return seals.map(({ frameBytes, certificate }) => ({
          frameBytes,
          certificate: {
            ...certificate,
            signatures: certificate.signatures.map(one => ({ ...one, signature: forged }))
          }
        }))
      })
    }
    await nodes[2].start()
    await eventually('all claims were tried twice', () => asks >= 6)
    expect([numbers(), nodes[2].runtime.heads.of(stream)!.descriptor.number]).to.deep.equal([[], 0])

    world.sealLies.clear()
    await isWhole()
  })

  it('passes the check for forks, certificate by certificate', async () => {
    nodes[2].witnessed.splice(0)
    await isWhole()
    for (const number of [0, 1, 2]) {
      const segment = world.segment(stream, number)
      expect(nodes[2].witnessed.filter(certificate => certificate.segment === segment)).to.have.length.above(1)
    }
  })

  it('is copied though the earlier segments do not belong on this node', async () => {
    await isWhole()
    await world.fill(stream, 4, [nodes[0], nodes[1], nodes[3]])

    // it is assigned a shard in place of the fourth node, and never receives the request to open it
    const open = nodes[2].runtime.traffic.open.bind(nodes[2].runtime.traffic)
    nodes[2].runtime.traffic.open = async () => {
      throw new Error('never received')
    }
    await nodes[3].stop()
    const named = await eventually('a segment names the node', () => {
      const descriptor = world.masterOf(stream)?.tail(stream)?.descriptor
      return descriptor?.shards.some(({ peerId }) => peerId === nodes[2].peerId) === true
        ? descriptor.number
        : undefined
    })
    // its master keeps it open for a while, for the shard that never was
    await world.fill(stream, named, nodes.slice(0, 2).filter(node => node !== world.masterOf(stream)))
    await eventually('it is here', () => nodes[2].state(world.segment(stream, named)) === 'sealed')
    nodes[2].runtime.traffic.open = open
  })
})

describe('a segment that a node holds in place of a leaving one', () => {
  it('is found by a node that has never had a segment of the stream', async () => {
    const world = await ShardWorld.start(5, { repairDelayMs: 300 })
    const nodes = world.nodes
    try {
      const stream = await world.createStream('orders', 3)
      await world.fill(stream, 5, nodes.slice(0, 3))
      world.drain(nodes[0]!, true)

      await eventually('all its assigned nodes hold it', () => {
        return [0, 1, 2, 3, 4, 5].every(number => {
          const listed = nodes[1]!.runtime.segments.of(stream)[number]!
          return holdersOf(listed, world.members).every(({ peerId }) =>
            nodes.find(node => node.peerId === peerId)!.state(listed.segment) === 'sealed'
          )
        })
      })
    } finally {
      await world.stop()
    }
  })
})
