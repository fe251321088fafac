import { expect } from 'chai'
import { BusyError, InvalidArgumentError, NotMasterError } from '../../src/base/errors.js'
import { SealReason } from '../../src/chain/index.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { ShardWorld } from './shard-world.js'
import type { StreamId } from '../../src/chain/index.js'
import type { WorldNode, WorldOptions } from './shard-world.js'

describe('open shards that are lost', () => {
  let world: ShardWorld
  let stream: StreamId
  let nodes: readonly [WorldNode, WorldNode, WorldNode, WorldNode?, WorldNode?]

  async function begin (count: number, options?: WorldOptions): Promise<void> {
    world = await ShardWorld.start(count, options)
    nodes = world.nodes as unknown as typeof nodes
    stream = await world.createStream('orders', 3)
    for (let number = 0; number < 5; number++) {
      await world.append(stream, `block ${number}`)
    }
  }

  /** The shards of the stream's newest segment, once it is this one and all of them are open. */
  async function shardsOf (number: number): Promise<WorldNode[]> {
    return await eventually(`segment ${number} is open at all its shards`, () => {
      const tail = world.masterOf(stream)?.tail(stream)
      if (tail?.descriptor.number !== number) {
        return undefined
      }
      const shards = tail.descriptor.shards.map(({ peerId, incarnation }) =>
        world.nodes.find(node => node.peerId === peerId && node.storage.incarnation === incarnation)!
      )
      return shards.every(node => node?.state(tail.segment) === 'opened') && tail.status.lag.every(lag => lag === 0)
        ? shards
        : undefined
    })
  }

  /** Checks that these nodes have all appended blocks, in order. */
  async function holdAll (on: readonly WorldNode[], count: number): Promise<void> {
    for (const node of on) {
      await eventually(`${node.peerId} has all`, async () => {
        const texts: string[] = []
        for (const { segment } of node.runtime.segments.of(stream)) {
          texts.push(
            ...node.state(segment) == null || node.state(segment) === 'quarantined' || node.state(segment) === 'copying'
              ? []
              : await world.texts(node, segment)
          )
        }
        return texts.length === count && texts.every((text, number) => text === `block ${number}`)
      })
    }
  }

  afterEach(async () => {
    await world.stop()
  })

  it('a seal gets other recovery keys only once the catalog of a majority has those', async () => {
    await begin(3)
    const recoveryKeys = [nodes[0].peerId]
    expect(await failureOf(nodes[0].tail(stream)!.seal(SealReason.moved, { recoveryKeys }))).to.be.instanceOf(BusyError)
    expect(world.nodes.map(node => node.tail(stream)?.status.end)).to.deep.equal([5, 5, 5])
    await world.append(stream, 'block 5')

    for (const node of world.nodes.slice(0, 2)) {
      Object.assign(node.runtime.catalog, { recoveryKeys })
    }
    await eventually('the next segment is open', () => nodes[1].tail(stream)?.descriptor.number === 1)
    expect(nodes[1].tail(stream)?.descriptor.recoveryKeys).to.deep.equal(recoveryKeys)
  })

  it('a lock that no admin has signed is refused, and the writers that waited for it continue', async () => {
    await begin(3)
    const locking = failureOf(nodes[0].tail(stream)!.seal(SealReason.locked))
    await world.append(stream, 'block 5')

    expect(await locking).to.be.instanceOf(InvalidArgumentError)
    await holdAll(world.nodes, 6)
  })

  it('a full segment keeps its shards if they vote for no others', async () => {
    await begin(4)
    const { peers } = nodes[0].runtime
    Object.assign(peers, { cells: () => world.members.filter((_, index) => index !== 2 && index !== 3) })
    await nodes[0].tail(stream)!.seal(SealReason.full)
    Object.assign(peers, { cells: () => world.members })

    expect((await shardsOf(1)).map(node => node.index)).to.deep.equal([0, 1, 2])
  })

  it('followers drop a seal without votes, name its master, and elect another one', async () => {
    await begin(3)
    Object.assign(nodes[0].runtime.sealVoter, { collect: async () => [] })
    const locking = failureOf(nodes[0].tail(stream)!.seal(SealReason.locked))
    await eventually('another master', () => {
      nodes[0].beat() // its node stays alive
      return world.nodes.slice(1).some(node => node.tail(stream)?.role === 'master')
    })
    expect(await locking).to.be.instanceOf(NotMasterError)
    await world.append(stream, 'block 5')

    await holdAll(world.nodes, 6)
    for (const { log } of world.nodes.slice(1)) {
      expect(log.errors.filter(line => line.includes('refused a seal of the master'))).to.have.length(1)
      expect(log.errors.join()).to.contain(nodes[0].peerId)
    }
  })

  it('a follower whose disk fails is retired, and the stream continues with another node', async () => {
    await begin(4)
    // The shard's state wouldn't show this reliably, because its node soon begins to copy the segment again.
    const quarantined = new Set<string>()
    nodes[2].runtime.events.on('shard:quarantined', ({ segment }) => quarantined.add(segment))
    nodes[2].storage.fail('EIO: i/o error, fdatasync', 'syncs')
    await world.append(stream, 'block 5')

    expect((await shardsOf(1)).map(node => node.index)).to.deep.equal([0, 1, 3])
    await eventually('the shard is quarantined', () => quarantined.has(world.segment(stream, 0)))
    await world.append(stream, 'block 6')
    await holdAll([nodes[0], nodes[1]], 7)
  })

  it('a node lacks a shard until its disk works again, and then gets one in the next segment', async () => {
    await begin(3)
    nodes[2].storage.fail('EROFS: read-only file system')
    await world.append(stream, 'block 5')
    await eventually('a shard that failed', () => nodes[2].runtime.shards.failedShards === 1)
    expect(nodes[0].runtime.shards.failedShards).to.equal(0)

    nodes[2].storage.fail(undefined)
    await eventually('a shard in place of it', () => nodes[2].runtime.shards.failedShards === 0)
    expect((await shardsOf(1)).map(node => node.index)).to.have.members([0, 1, 2])
  })

  it('a master whose disk fails is replaced by another one, which replaces the shard', async () => {
    await begin(4)
    nodes[0].storage.fail('EIO: i/o error, fdatasync', 'syncs')
    await world.append(stream, 'block 5')

    expect((await shardsOf(1)).map(node => node.index)).to.have.members([1, 2, 3])
    await holdAll([nodes[1], nodes[2]], 6)
  })

  it('a master that reads an invalid block stops itself, and the shard returns in the next segment', async () => {
    await begin(3)
    await nodes[2].stop()
    await world.append(stream, 'block 5')
    await world.append(stream, 'block 6')
    const file = nodes[0].file(stream, 0)
    file[file.indexOf('block 6')]! ^= 1
    await nodes[2].start()

    const [first] = [world.segment(stream, 0)]
    await eventually(
      'the master is quarantined',
      () => nodes[0].log.lines.some(line => line.includes(`quarantined segment %s: %e ${first}`))
    )
    expect((await shardsOf(1)).map(node => node.index)).to.have.members([0, 1, 2])
    await world.append(stream, 'block 7')
    await holdAll(world.nodes, 8)
    expect(nodes[0].state(first)).to.equal('sealed')
  })

  it('a node that returns with another data directory has lost its shard, and gets its data back', async () => {
    await begin(3)
    const filled = await world.fill(stream, 0, world.nodes, 5)
    const before = world.segment(stream, 1)
    await nodes[2].wipe()
    await nodes[2].start()

    expect((await shardsOf(2)).map(node => node.index)).to.have.members([0, 1, 2])
    expect(nodes[2].runtime.shards.owner(before)).to.equal(undefined)
    for (const number of [0, 1]) {
      // it may be copied before the file it is copied from is finished
      await eventually(
        `segment ${number} is copied`,
        () => [nodes[0], nodes[2]].every(node => node.state(world.segment(stream, number)) === 'sealed')
      )
      expect(nodes[2].file(stream, number).equals(nodes[0].file(stream, number))).to.equal(true)
    }
    expect(filled.length).to.be.above(5)
    expect(nodes[2].runtime.segments.of(stream).map(({ number }) => number)).to.deep.equal([0, 1, 2])
  })

  it('a shard of another data directory has no vote and does not count', async () => {
    await begin(3)
    const segment = world.segment(stream, 0)
    await nodes[1].stop()
    await nodes[2].wipe()
    await nodes[2].start()

    // one shard of three: no majority, whatever the node with the other data directory answers
    await eventually('the master steps down', () => nodes[0].tail(stream)?.role !== 'master')
    const tail = nodes[0].tail(stream)!
    const epoch = tail.epoch
    nodes[0].runtime.traffic.onMessage(nodes[2].peerId, segment, {
      type: 'vote',
      epoch: 1000,
      logEpoch: epoch,
      end: tail.store.end
    })
    nodes[0].runtime.traffic.onMessage(nodes[2].peerId, segment, {
      type: 'appendAnswer',
      epoch,
      adopted: true,
      durableEnd: tail.store.end,
      durableHash: tail.store.lastHash,
      round: 1
    })
    await tail.settled()
    for (const type of ['vote', 'appendAnswer']) {
      expect(nodes[0].log.lines.some(line => line.includes('has no copy of segment') && line.includes(type)), type)
        .to.equal(true)
    }
    expect(tail.epoch).to.be.below(1000)
    expect(tail.lost.size).to.equal(1)

    await nodes[1].start()
    expect((await shardsOf(1)).map(node => node.index)).to.have.members([0, 1, 2])
    await holdAll(world.nodes, 5)
  })

  it('a failed shard counts again after its node was restarted, unless the data directory has changed', async () => {
    await begin(3)
    const tail = nodes[0].tail(stream)!
    const { runtime: { traffic } } = nodes[0]
    const { peerId, storage } = nodes[2]
    const fail = (): void => {
      traffic.onMessage(peerId, tail.segment, { type: 'quarantined', epoch: tail.epoch })
    }
    const posted: string[] = []
    const post = tail.post.bind(tail)
    tail.post = event => {
      posted.push(event.type)
      post(event)
    }
    fail()
    expect([...tail.lost]).to.deep.equal([[tail.shardIndexOf(peerId), 'is quarantined']])
    // it answers each Append with that, and a master that treated it as news would send the next one immediately
    fail()
    expect(posted).to.deep.equal(['disconnected'])
    traffic.onUp(peerId, 'another start', storage.incarnation)
    expect(tail.lost.size).to.equal(0)

    fail()
    await nodes[2].wipe()
    await nodes[2].start()
    expect(tail.lost.get(tail.shardIndexOf(peerId))).to.contain('another data directory')
  })

  it('a shard that is away for long is replaced by a node with disk space, preferably in another zone', async () => {
    await begin(5, { repairDelayMs: 700, zones: ['a', 'b', 'c', 'b', 'c'] })
    await nodes[2].stop()

    expect((await shardsOf(1)).map(node => node.index)).to.deep.equal([0, 1, 4])
    const { store, certificate } = await eventually('segment 0 is sealed', async () => {
      const record = await nodes[0].runtime.sealedSegments.readRecord(world.segment(stream, 0))
      return record?.certificate == null
        ? undefined
        : { certificate: record.certificate, store: nodes[0].runtime.sealedSegments.store(record.segment) }
    })
    const [seal] = (await store).frames(certificate.end - 1)
    expect([...seal!.data()][0]!.includes(SealReason.moved)).to.equal(true)
  })

  it('a small cluster keeps the place of a missing shard, and reports it', async () => {
    await begin(3, { repairDelayMs: 300 })
    await nodes[2].stop()
    const tail = world.masterOf(stream)!.tail(stream)!
    const shortage = await eventually('the shard is missed', () => nodes[0].runtime.shardReplacer.shortage(tail))

    expect(shortage).to.deep.include({ wanted: 3, present: 2 })
    expect(shortage.missing.join()).to.equal(`${nodes[2].peerId} is gone`)
    await eventually('it rests, though a shard is away', () => tail.isQuiesced)
    await eventually(
      'the shard is missed all the same',
      () => nodes[0].runtime.shardReplacer.shortage(tail)?.present === 2 && tail.isQuiesced
    )
    await world.append(stream, 'block 5')
    expect(world.masterOf(stream)!.tail(stream)!.descriptor.number).to.equal(0)
    await nodes[2].start()
    await eventually('no shard is missing', () => nodes[0].runtime.shardReplacer.shortage(tail) == null)
    await holdAll(world.nodes, 6)
  })

  it('a full disk stops its shard only until there is space again', async () => {
    await begin(3)
    nodes[1].storage.memory.fail('ENOSPC: no space left on device, write', 'everything', 'ENOSPC')
    await world.append(stream, 'block 5')
    const segment = world.segment(stream, 0)
    await eventually('the shard has stopped', () => nodes[1].log.lines.some(line => line.includes('ENOSPC')))
    nodes[1].storage.memory.fail(undefined)

    await holdAll(world.nodes, 6)
    expect(nodes[1].state(segment)).to.equal('opened')
  })
})
