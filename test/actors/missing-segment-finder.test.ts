import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { MissingSegmentFinder } from '../../src/actors/maintenance/missing-segment-finder.js'
import { SegmentList } from '../../src/actors/sealed/segment-list.js'
import { streamIdOf } from '../../src/chain/index.js'
import { holdersOf } from '../../src/placement/holders.js'
import { systemClock } from '../../src/base/clock.js'
import { ClosedError, StreamNotFoundError, StreamUnavailableError } from '../../src/base/errors.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { signer } from '../chain/examples.js'
import { eventually } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog, noPeers } from './fixtures.js'
import { ShardWorld } from './shard-world.js'
import type { MissingSegmentFinderOptions } from '../../src/actors/maintenance/missing-segment-finder.js'
import type { Clock } from '../../src/base/clock.js'
import type { StreamId } from '../../src/chain/index.js'
import type { LookupAnswer } from '../../src/protocols/directory/service.js'
import type { WorldNode } from './shard-world.js'
import type { ShardPeers } from '../../src/actors/ports.js'

describe('a shard that was left behind', () => {
  it('learns that it is sealed, and gets the missing blocks, though all others of its segment have left', async () => {
    const clock = new ManualClock()
    const world = await ShardWorld.start(5, { repairDelayMs: 300, finderClock: clock })
    const inTime = async (what: string, look: () => boolean): Promise<void> => {
      await eventually(what, async () => {
        await clock.advance(500)
        return look()
      })
    }
    try {
      const [first, second, away, ...others] = world.nodes as [WorldNode, WorldNode, WorldNode, ...WorldNode[]]
      const stream = await world.createStream('orders', 3)
      await world.append(stream, 'before')
      await away.stop()
      await world.fill(stream, 0, [first, second])
      const sealed = world.segment(stream, 0)
      const texts = await world.texts(first, sealed)
      world.nodes.forEach(({ finder }) => {
        finder.add(stream)
      })
      world.drain(first, true)
      world.drain(second, true)
      await inTime(
        'the others have it, and go on with the stream',
        () => others.every(node => node.state(sealed) === 'sealed') && others.includes(world.masterOf(stream)!)
      )
      await first.stop()
      await second.stop()

      await away.start()
      expect(away.state(sealed)).to.equal('opened')
      away.finder.add(stream)
      await inTime('it is sealed there, too', () => away.state(sealed) === 'sealed')
      expect(await world.texts(away, sealed)).to.deep.equal(texts)
    } finally {
      await world.stop()
    }
  })
})

describe('a node that has just started', () => {
  const clock = new ManualClock()
  let own: Clock
  let world: ShardWorld
  let node: WorldNode
  let orders: StreamId
  afterEach(async () => {
    await world.stop()
  })

  /** what keeps it from being ready */
  const lacks = (): number => node.finder.unsure + node.runtime.repairer.missing.soon

  async function start (): Promise<void> {
    own = systemClock
    world = await ShardWorld.start(3, {
      repairDelayMs: 300,
      finderClock: clock,
      clockOf: index => index === 2 ? own : systemClock
    })
    node = world.nodes[2]!
    orders = await world.createStream('orders', 3)
  }

  it('reports segments as missing that were sealed while it was away', async () => {
    await start()
    await world.append(orders, 'before')
    await node.stop()
    await world.fill(orders, 1, world.nodes.slice(0, 2))
    await node.start()
    node.finder.add(orders)
    expect(lacks()).to.be.above(0)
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
    node.finder.add(orders)
    await eventually('it has tried', async () => {
      await clock.advance(100)
      await stopped.advance(100)
      return node.log.lines.some(line => line.includes('will retry: %e copy segment'))
    })
    await stopped.advance(65_000)
    expect(node.runtime.repairer.missing).to.deep.equal({ soon: 1, inVain: 0 })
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
    node.finder.add(orders)
    await eventually('it is half copied', async () => {
      await clock.advance(100)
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
  let clock: ManualClock

  /** Two segments on the first three nodes; then the stream moves off the third, which comes back with nothing. */
  beforeEach(async () => {
    clock = new ManualClock()
    world = await ShardWorld.start(4, { repairDelayMs: 300, finderClock: clock })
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
    await nodes[2].start()
    expect([...nodes[2].runtime.segments.all()]).to.deep.equal([])
  })

  afterEach(async () => {
    await world.stop()
  })

  /** As `eventually`, while time goes on for the finder. */
  async function inTime (what: string, look: () => boolean): Promise<void> {
    await eventually(what, async () => {
      await clock.advance(500)
      return look()
    })
  }

  const numbers = (): number[] => nodes[2].runtime.segments.of(stream).map(({ number }) => number)

  async function isWhole (): Promise<void> {
    await inTime(
      'all that names it is here',
      () => [0, 1, 2].every(number => nodes[2].state(world.segment(stream, number)) === 'sealed')
    )
    expect(await world.texts(nodes[2], world.segment(stream, 0))).to.deep.equal(texts)
    expect(nodes[2].file(stream, 1).equals(nodes[0].file(stream, 1))).to.equal(true)
    expect(numbers()).to.deep.equal([0, 1, 2])
  }

  it('keeps the node from being ready until it is complete', async () => {
    const [, , node] = nodes
    const lacks = (): number => node.finder.unsure + node.runtime.repairer.missing.soon
    const isWhole = (): boolean => [0, 1, 2].every(number => node.state(world.segment(stream, number)) === 'sealed')
    node.finder.add(stream)
    expect(lacks()).to.be.above(0)
    await eventually('it lacks nothing', async () => {
      await clock.advance(100)
      return lacks() === 0
    })
    expect(isWhole()).to.equal(true)
  })

  it('is copied although that node no longer opens any shard of the stream', async () => {
    nodes[2].finder.add(stream)
    await isWhole()
  })

  it('is found though all its assigned holders are new, and look for it themselves', async () => {
    const named = nodes.slice(2).map(({ peerId }) => ({ peerId, incarnation: 'ab'.repeat(8), zone: '' }))
    for (const { peerId } of nodes) {
      world.listLies.set(peerId, answer => ({
        ...answer,
        segments: answer.segments.map(segment => ({ ...segment, shards: named }))
      }))
    }
    nodes[2].finder.add(stream)

    await isWhole()
  })

  it('is found after a segment that no node has any longer', async () => {
    for (const node of nodes) {
      await node.runtime.sealedSegments.remove(world.segment(stream, 0))
    }
    nodes[2].finder.add(stream)
    await inTime(
      'all that is left is here',
      () => [1, 2].every(number => nodes[2].state(world.segment(stream, number)) === 'sealed')
    )
    expect(numbers()).to.deep.equal([0, 1, 2])
  })

  it('is found though one node lists invalid segments, and another hides it', async () => {
    const self = { peerId: nodes[2].peerId, incarnation: 'ab'.repeat(8), zone: '' }
    const made = (number: number): string => streamIdOf(Buffer.from(`made up ${number}`))
    world.listLies.set(nodes[0].peerId, answer => ({
      ...answer,
      segments: Array.from({ length: 9 }, (_, number) => ({
        ...answer.tail,
        number,
        segment: made(number),
        shards: [self, ...answer.tail.shards],
        sealed: true
      }))
    }))
    world.listLies.set(nodes[1].peerId, answer => ({ ...answer, segments: [] }))
    nodes[2].finder.add(stream)

    await isWhole()
    await inTime(
      'what was made up is looked for in vain',
      () => nodes[2].log.lines.some(line => line.includes('could not prove segment') && line.includes(made(3)))
    )
    expect(numbers()).to.deep.equal([0, 1, 2])
  })

  it('is accepted only if the seals lead to it: a forged opening is neither saved nor copied', async () => {
    const forged = await signer(0).privateKey.sign(Buffer.from('something else'))
    for (const { peerId } of nodes.slice(0, 2)) {
      world.lies.set(peerId, event =>
        event.type === 'segment' && event.openProof.certificate != null
          ? {
            ...event,
            openProof: {
              ...event.openProof,
              certificate: {
                ...event.openProof.certificate,
                signatures: event.openProof.certificate.signatures.map(signature => ({
                  ...signature,
                  signature: forged
                }))
              }
            }
          }
          : event)
    }
    nodes[2].finder.add(stream)
    await inTime(
      'only the first is here, whose id is the hash of its genesis',
      () => nodes[2].state(world.segment(stream, 0)) === 'sealed'
    )
    await inTime(
      'the second is refused',
      () =>
        nodes[2].log.lines.some(line =>
          line.includes('could not prove segment') && line.includes('InvalidCertificateError')
        )
    )
    expect(numbers()).to.deep.equal([0])
    world.lies.clear()
    await isWhole()
  })

  it('passes the check for forks, certificate by certificate', async () => {
    nodes[2].witnessed.splice(0)
    nodes[2].finder.add(stream)
    await isWhole()
    for (const number of [0, 1, 2]) {
      const segment = world.segment(stream, number)
      expect(nodes[2].witnessed.filter(certificate => certificate.segment === segment)).to.have.length.above(1)
    }
  })

  it('is copied though the earlier segments do not belong on this node', async () => {
    nodes[2].finder.add(stream)
    await isWhole()
    await world.fill(stream, 4, [nodes[0], nodes[1], nodes[3]])
    let asks = 0
    world.listLies.set(nodes[3].peerId, answer => {
      asks++
      return answer
    })
    nodes[2].finder.add(stream)
    await inTime('the node has looked at those', () => asks === 1)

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
    nodes[2].finder.add(stream)
    await inTime('it is here', () => nodes[2].state(world.segment(stream, named)) === 'sealed')
    nodes[2].runtime.traffic.open = open
  })

  it('is copied though it was still open when its list was requested', async () => {
    let isOpen = true
    let asks = 0
    for (const node of [nodes[0], nodes[1], nodes[3]]) {
      world.listLies.set(
        node.peerId,
        answer =>
          ++asks > 0 && isOpen
            ? { ...answer, segments: answer.segments.slice(0, 1).map(segment => ({ ...segment, sealed: false })) }
            : answer
      )
    }
    nodes[2].finder.add(stream)
    await inTime('all were asked', () => asks === 3)
    expect(numbers()).to.deep.equal([])
    isOpen = false
    await isWhole()
  })
})

describe('a segment that a node holds in place of a leaving one', () => {
  it("is found although the other nodes didn't know about the departure yet when they were asked", async () => {
    const clock = new ManualClock()
    const world = await ShardWorld.start(5, { repairDelayMs: 300, finderClock: clock })
    const nodes = world.nodes
    try {
      const stream = await world.createStream('orders', 3)
      await world.fill(stream, 5, nodes.slice(0, 3))
      const asked = new Set<string>()
      let isOld = true
      for (const { peerId } of nodes) {
        world.listLies.set(peerId, answer => {
          asked.add(peerId)
          const segments = answer.segments.map(segment => ({
            ...segment,
            shards: segment.shards.filter(shard => nodes.slice(0, 3).some(node => node.peerId === shard.peerId))
          }))
          return isOld ? { ...answer, membersAsOf: 0, segments } : answer
        })
      }
      nodes.slice(3).forEach(({ finder }) => {
        finder.add(stream)
      })
      world.drain(nodes[0]!, true)
      await eventually('those that go by the old members were asked', async () => {
        await clock.advance(500)
        return asked.size > 2
      })
      isOld = false

      await eventually('all its assigned nodes hold it', async () => {
        await clock.advance(500)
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

describe('a search for missing segments', () => {
  const [self, other] = [signer(0).peerId, signer(1).peerId]
  let clock: ManualClock
  let log: ReturnType<typeof memoryLog>
  let storage: MemoryStorage
  let finder: MissingSegmentFinder
  let isUp: boolean
  let isQueued: boolean
  let predatesRestore: boolean
  let removal: Error | undefined
  let lookup: ShardPeers['lookup']

  let members: string[]
  let copy: (segment: string) => void
  let waiting: ReturnType<MissingSegmentFinderOptions['shards']['masterless']>

  beforeEach(async () => {
    clock = new ManualClock()
    log = memoryLog()
    storage = await MemoryStorage.make()
    isUp = true
    isQueued = false
    predatesRestore = false
    removal = undefined
    members = [self, other]
    waiting = []
    finder = new MissingSegmentFinder({
      self,
      segments: new SegmentList(storage),
      peers: {
        ...noPeers,
        lookup: async (...asked) => await lookup(...asked),
        cells: () => members.map(peerId => ({ peerId, zone: '', incarnation: '' })),
        isUp: () => isUp,
        copy: (_, segment) => {
          copy(segment)
          return noPeers.copy('', segment, 0, new AbortController().signal)
        }
      },
      sealHistory: {
        segment: async () => {
          throw new Error('no gap is expected')
        },
        learnNewest: async () => false
      },
      certificateVerifier: { verify: async () => true, checkForFork: async () => {} },
      shards: { takesPart: () => false, isLocked: () => false, isQueued: () => isQueued, masterless: () => waiting },
      repairer: { wake: () => {} },
      catalog: { predatesRestore: () => predatesRestore, whyGone: () => removal },
      catalogStream: { isRead: false },
      events: new Events(),
      clock,
      log
    })
    finder.start()
  })

  afterEach(async () => {
    await finder.stop()
    await storage.close()
  })

  describe('of streams that wait for a restore', () => {
    const streams = Array.from({ length: 100 }, (_, index) => streamIdOf(Uint8Array.of(index)))
    let asked: unknown[]

    async function pass (ms: number): Promise<void> {
      for (let passed = 0; passed < ms; passed += 100) {
        await clock.advance(100)
      }
    }

    beforeEach(() => {
      asked = []
      predatesRestore = true
      lookup = async (_, { key }) => {
        asked.push(key)
        throw new StreamUnavailableError('orders')
      }
      streams.forEach(stream => finder.add(stream))
    })

    it('asks about one stream each second, in turn, and lets the node become ready after a minute', async () => {
      await pass(20_000)
      expect(asked).to.deep.equal(streams.slice(0, 20).map(stream => ({ stream })))
      expect(finder.countUnrestored()).to.equal(100)

      await pass(46_000)
      expect(finder.unsure).to.equal(0)
    })

    it('does not wait for removed streams, which a restore skips', async () => {
      removal = new Error('removed')
      await pass(1_000)

      expect(finder.unsure).to.equal(0)
    })

    it('does not pause while the other nodes answer, as they do for locked streams that were restored', async () => {
      lookup = async () => {
        throw new StreamNotFoundError('orders')
      }
      await pass(11_000)

      expect(finder.unsure).to.equal(0)
    })
  })

  it('asks no other node about a stream while its shard waits to be opened', async () => {
    const stream = streamIdOf(Uint8Array.of(1))
    let lookups = 0
    lookup = async () => {
      lookups++
      throw new StreamNotFoundError(stream)
    }
    isQueued = true
    finder.add(stream)
    await clock.advance(1_000)
    expect({ lookups, unsure: finder.unsure }).to.deep.equal({ lookups: 0, unsure: 1 })

    isQueued = false
    await clock.advance(1_000)
    expect({ lookups, unsure: finder.unsure }).to.deep.equal({ lookups: 1, unsure: 0 })
  })

  it('checks streams one by one again after it has given up those without an answer', async () => {
    let [now, most] = [0, 0]
    lookup = async (_, { key }) => {
      if ('stream' in key && key.stream === lost) {
        throw new StreamNotFoundError(lost)
      }
      most = Math.max(most, ++now)
      await new Promise(resolve => {
        setImmediate(resolve)
      })
      now--
      throw new Error('not now')
    }
    const [lost, ...others] = Array.from({ length: 9 }, (_, index) => streamIdOf(Uint8Array.of(index))) as [
      StreamId,
      ...StreamId[]
    ]
    isUp = false
    finder.add(lost)
    await clock.advance(100)
    expect(finder.unsure).to.equal(1)
    for (let seconds = 0; seconds < 70; seconds++) {
      await clock.advance(1_000)
    }
    expect(finder.unsure).to.equal(0)
    isUp = true
    others.forEach(stream => {
      finder.missed(stream)
    })
    await clock.advance(6_000)
    expect(most).to.equal(1)
  })

  it('without other nodes logs nothing at first, and asks again', async () => {
    const asked: string[] = []
    lookup = async peer => {
      asked.push(peer)
      throw new StreamNotFoundError('it')
    }
    isUp = false
    finder.add('a stream')
    await clock.advance(1_000)
    expect(asked).to.deep.equal([])

    isUp = true
    await clock.advance(6_000)
    // once because it is no longer cut off, and once because the check had failed
    expect(asked).to.deep.equal([other, other])
    expect(log.lines).to.deep.equal([])
  })

  it('logs without a stack that a stream stays unavailable', async () => {
    isUp = false
    finder.add('a stream')
    await clock.advance(300_000)

    expect(log.lines[0]).to.match(/could not .* a stream Stream a stream is unavailable$/)
  })

  it('soon checks again a stream whose shard could not be opened here', async () => {
    let asks = 0
    lookup = async () => {
      asks++
      return { segments: [], tail: { shards: [] } } as unknown as LookupAnswer
    }
    finder.add('a stream')
    await clock.advance(60_000)
    expect(asks).to.equal(1)

    finder.missed('a stream')
    await clock.advance(6_000)
    expect(asks).to.equal(2)
  })

  it('checks a shard without a master, if other nodes list its segment as sealed', async () => {
    const copied: string[] = []
    let sealed = false
    lookup = async () =>
      ({
        segments: [{ segment: 'its segment', number: 7, shards: [], sealed }],
        tail: { shards: [] }
      }) as unknown as LookupAnswer
    copy = segment => {
      copied.push(segment)
    }
    waiting = [{
      segment: 'its segment',
      descriptor: { number: 7 },
      learnSealed: () => {}
    }] as unknown as typeof waiting
    finder.add('a stream')
    await clock.advance(1_000)
    expect(copied).to.deep.equal([])

    sealed = true
    finder.missed('a stream')
    await clock.advance(6_000)
    expect(copied).to.deep.equal(['its segment'])
  })

  it('finds sealed segments of a stream that has had very many, and lost the first ones by its retention', async () => {
    const copied: string[] = []
    lookup = async () =>
      ({
        segments: [{ segment: 'its segment', number: 1_000_000, shards: [], sealed: true }],
        tail: { shards: [] }
      }) as unknown as LookupAnswer
    copy = segment => {
      copied.push(segment)
    }
    waiting = [{
      segment: 'its segment',
      descriptor: { number: 1_000_000 },
      learnSealed: () => {}
    }] as unknown as typeof waiting
    finder.add('a stream')
    await clock.advance(1_000)

    expect(copied).to.deep.equal(['its segment'])
  })

  it('asks only a few of many nodes, including some that have the stream', async () => {
    const asked: string[] = []
    const holders = ['node 7', 'node 8', 'node 9']
    members = [self, ...Array.from({ length: 99 }, (_, index) => `node ${index}`)]
    lookup = async peer => {
      asked.push(peer)
      return { segments: [], tail: { shards: holders.map(peerId => ({ peerId })) } } as unknown as LookupAnswer
    }
    finder.add('a stream')
    await clock.advance(1_000)

    expect(asked).to.have.length(5)
    expect(asked.filter(peer => holders.includes(peer))).to.deep.equal(['node 7', 'node 8'])
  })

  it('starts again with the first segment if the cluster has changed meanwhile, and otherwise continues', async () => {
    const asked: number[] = []
    let meanwhile = (): void => {
      finder.again()
    }
    lookup = async (_, { fromNumber = 0 }) => {
      asked.push(fromNumber)
      meanwhile()
      meanwhile = () => {}
      const segments = fromNumber > 0
        ? []
        : [{ segment: 'the first', number: 0, baseHeight: 0, baseTimestamp: 0, shards: [], sealed: true }]
      return { segments, tail: { shards: [] } } as unknown as LookupAnswer
    }
    finder.add('a stream')
    await clock.advance(15_000)

    expect(asked.slice(0, 3)).to.deep.equal([0, 0, 1])
  })
})
