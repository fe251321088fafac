import { expect } from 'chai'
import { ClosedError, CommittedRecordsLostError, CorruptSegmentError, FileFailedError } from '../../src/base/errors.js'
import { SealReason } from '../../src/chain/index.js'
import { INDEX_HEADER_BYTES } from '../../src/storage/segments/sealed-index.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { SEGMENT_BYTES, ShardWorld } from './shard-world.js'
import type { StreamId } from '../../src/chain/index.js'
import type { WorldOptions } from './shard-world.js'

/** where a sealed file has frames for sure */
const IN_FRAMES = 20_000

describe('a damaged sealed shard', () => {
  let world: ShardWorld
  let stream: StreamId
  let texts: string[]

  async function begin (nodes = 3, options?: WorldOptions): Promise<void> {
    world = await ShardWorld.start(nodes, options)
    stream = await world.createStream('orders', 3)
    const written = await world.fill(stream, 0, world.nodes.slice(0, 3))
    texts = await world.texts(world.nodes[0]!, world.segment(stream, 0))
    expect(texts).to.have.length.above(5)
    expect(written.slice(0, texts.length)).to.deep.equal(texts)
  }

  async function isWhole (node = world.nodes[2]!): Promise<void> {
    const segment = world.segment(stream, 0)
    await eventually(
      'the damage is found',
      () => node.log.lines.some(line => line.includes(`quarantined segment %s: %e ${segment}`))
    )
    await eventually('the shard is whole again', () => node.state(segment) === 'sealed')
    expect(await world.texts(node, segment)).to.deep.equal(texts)
    expect(node.file(stream, 0).equals(world.nodes[0]!.file(stream, 0))).to.equal(true)
  }

  afterEach(async () => {
    await world.stop()
  })

  it('is found by a changed bit, quarantined, kept, and copied again', async () => {
    await begin()
    const [, , node] = world.nodes as [never, never, typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    node.file(stream, 0)[IN_FRAMES]! ^= 4
    const damaged = Buffer.from(node.file(stream, 0))
    node.runtime.scrubber.now()
    await eventually('the run is over', () => !node.runtime.scrubber.progress.running)

    expect(node.runtime.scrubber.progress).to.include({ segments: 1, damaged: 1 })
    await isWhole()
    expect(node.log.lines.filter(line => line.includes('quarantined segment'))).to.have.length(1)
    const aside = node.storage.memory.paths.filter(path => path.startsWith('quarantined/') && path.endsWith('.data'))
    expect(aside).to.have.length(1)
    expect(node.storage.memory.bytes(aside[0]!).equals(damaged)).to.equal(true)
    expect(node.runtime.sealedSegments.record(segment)?.state).to.equal('sealed')
  })

  it('is deleted after its repair if a new segment needs its space', async () => {
    await begin(3, { roomBytes: 10 * SEGMENT_BYTES })
    const node = world.nodes[2]!
    node.file(stream, 0)[IN_FRAMES]! ^= 4
    node.runtime.scrubber.now()
    await isWhole()
    expect(await node.storage.quarantined()).to.have.length(1)

    const capacity = node.storage.roomBytes + SEGMENT_BYTES / 2
    await node.runtime.trimmer.reserve({ stream, number: 99, nonce: 'ab', capacity, expiresAtMs: 2 ** 50 })
    expect(await node.storage.quarantined()).to.deep.equal([])
  })

  it('is missing from the moment of its quarantine, when its failed shard still counts as open', async () => {
    await begin()
    const { shards, sealedSegments, repairer } = world.nodes[2]!.runtime
    const segment = world.segment(stream, 0)
    const isOpen = shards.isOpen.bind(shards)
    shards.isOpen = () => true
    await sealedSegments.quarantine(
      (await sealedSegments.readRecord(segment))!,
      new CorruptSegmentError(segment, 'a test', 0)
    )
    shards.isOpen = isOpen

    expect(repairer.missing).to.deep.equal({ soon: 1, inVain: 0 })
    await isWhole()
  })

  it("isn't served without its files if it is deleted while its repair ends", async () => {
    await begin()
    const node = world.nodes[2]!
    const { sealedSegments } = node.runtime
    const segment = world.segment(stream, 0)
    const putShard = node.storage.putShard.bind(node.storage)
    let isDeleted = false
    node.storage.putShard = async record => {
      if (record.segment === segment && record.state === 'sealed' && !isDeleted) {
        isDeleted = true
        await sealedSegments.remove(segment) // That happens if the segment has just been archived.
      }
      await putShard(record)
    }
    await sealedSegments.quarantine(
      (await sealedSegments.readRecord(segment))!,
      new CorruptSegmentError(segment, 'a test', 0)
    )

    await isWhole()
    expect(isDeleted).to.equal(true)
  })

  it('is sealed though only the next segment has its certificate', async () => {
    await begin()
    const segment = world.segment(stream, 0)
    const [first, second, third] = world.nodes as [typeof world.nodes[0], typeof world.nodes[0], typeof world.nodes[0]]
    await third.wipe()
    await Promise.all([first, second].map(async node => {
      await node.stop()
    }))
    for (const { storage } of [first, second]) {
      const record = await storage.shard(segment)
      // neither may vote: each may have lost what it had acknowledged
      await storage.putShard({
        ...record!,
        state: 'opened',
        certificate: undefined,
        hardState: { ...record!.hardState, doubt: record!.hardState.epoch }
      })
    }
    await Promise.all([first, second].map(async node => {
      await node.start()
    }))

    await eventually('it is sealed again', () => [first, second].every(node => node.state(segment) === 'sealed'))
    expect(await world.texts(second, segment)).to.deep.equal(texts)
  })

  it('without other copies is read again, and served if only the disk had failed', async () => {
    await begin()
    const [first, second, node] = world.nodes as [typeof world.nodes[0], typeof world.nodes[0], typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    await Promise.all([first.wipe(), second.wipe()])
    await node.runtime.sealedSegments.quarantine(
      (await node.runtime.sealedSegments.readRecord(segment))!,
      new FileFailedError('a sync failed')
    )
    expect(node.state(segment)).to.equal('quarantined')

    await eventually('it is served again', () => node.state(segment) === 'sealed')
    expect(await world.texts(node, segment)).to.deep.equal(texts)
    expect((await node.storage.shard(segment))!).to.include({ state: 'sealed', reason: undefined })
  })

  it('is kept in its file until an operator moves it, if it has committed blocks that the others have lost', async () => {
    await begin()
    const node = world.nodes[2]!
    const segment = world.segment(stream, 0)
    const isRefused = (): boolean =>
      node.log.lines.some(line =>
        line.includes('will retry: %e copy segment') && line.includes('have lost committed records')
      )
    await node.runtime.sealedSegments.quarantine(
      (await node.runtime.sealedSegments.readRecord(segment))!,
      new CommittedRecordsLostError(segment, 0, 5)
    )
    await eventually('the others have a copy', isRefused)
    await node.stop()
    node.log.lines.length = 0
    await node.start()
    await eventually('they still have', isRefused)
    expect(node.runtime.sealedSegments.record(segment)).to.deep.include({ state: 'quarantined', isLastCopy: true })

    await node.storage.memory.remove(
      node.storage.memory.paths.find(path => path.startsWith(`streams/${stream}/0000000000`) && path.endsWith('.data'))!
    )
    await eventually('the shard is whole again', () => node.state(segment) === 'sealed')
    expect(await world.texts(node, segment)).to.deep.equal(texts)
  })

  it('is never served while it is quarantined, and is replaced after a restart', async () => {
    await begin()
    const [first, second, node] = world.nodes as [typeof world.nodes[0], typeof world.nodes[0], typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    await first.stop()
    await second.stop()
    node.file(stream, 0)[IN_FRAMES]! ^= 1
    node.runtime.scrubber.reportDamage(segment)
    await eventually('it is quarantined', () => node.state(segment) === 'quarantined')

    expect(await failureOf(node.runtime.shards.readable(segment))).to.be.instanceOf(CorruptSegmentError)
    await node.stop()
    await node.start()
    expect(node.state(segment)).to.equal('quarantined')
    await first.start()
    await isWhole(node)
  })

  it('is copied by a node that does not know the previous segment', async () => {
    await begin(4)
    const master = world.masterOf(stream)!
    await master.tail(stream)!.seal(SealReason.locked, { request: await master.request(stream, { lock: true }) })
    const [leaving, other, , newcomer] = world.nodes as [
      typeof world.nodes[0],
      typeof world.nodes[0],
      never,
      typeof world.nodes[0]
    ]
    const segment = world.segment(stream, 1)
    await eventually('the last one is sealed', () => other.state(segment) === 'sealed')
    await newcomer.runtime.segments.learn([{
      stream,
      segment,
      number: 1,
      descriptorBytes: (await other.runtime.segments.descriptorBytesOf(segment))!
    }])
    world.drain(leaving, true)

    await eventually('it is here', () => newcomer.state(segment) === 'sealed')
    expect(newcomer.file(stream, 1).equals(other.file(stream, 1))).to.equal(true)
  })

  it('is deleted if it was partly copied and now belongs on other nodes', async () => {
    await begin(4)
    const [leaving, , , newcomer] = world.nodes as [typeof world.nodes[0], never, never, typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    world.nodes.forEach(({ peerId }) => {
      world.lies.set(peerId, event => {
        if (event.type === 'frames') {
          throw new ClosedError('the connection is gone')
        }
        return event
      })
    })
    await newcomer.runtime.segments.learn([{
      stream,
      segment,
      number: 0,
      descriptorBytes: (await leaving.runtime.segments.descriptorBytesOf(segment))!
    }])
    world.drain(leaving, true)
    await eventually('a copy has begun', () => newcomer.state(segment) === 'copying')
    world.drain(leaving, false)

    await eventually(
      'nothing of it is left',
      async () => newcomer.state(segment) == null && await newcomer.storage.shard(segment) == null
    )
  })

  for (
    const [code, refusal] of [['EIO', 'refused to sync the copy'], ['ENOSPC', 'had no room for the copy']] as const
  ) {
    it(`is copied once the disk accepts it, though it ${refusal} at first`, async () => {
      await copiedAfter(code)
    })
  }

  async function copiedAfter (code: string): Promise<void> {
    await begin()
    const [, , node] = world.nodes as [never, never, typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    node.file(stream, 0)[IN_FRAMES]! ^= 4
    const create = node.storage.create.bind(node.storage)
    node.storage.create = async header => {
      const store = await create(header)
      node.storage.fail(`${code}: refused`, 'file syncs', code)
      return store
    }
    node.runtime.scrubber.now()
    await eventually(
      'a copy fails',
      () =>
        node.log.lines.some(line =>
          line.includes('could not copy segment') && line.includes(segment) && line.includes(code)
        )
    )
    node.storage.create = create
    node.storage.fail(undefined)

    await isWhole()
  }

  it('is copied from the next holder if one sends invalid data', async () => {
    await begin()
    const [first, second, node] = world.nodes
    world.lies.set(first!.peerId, event => {
      if (event.type === 'frames') {
        event.bytes[event.bytes.length - 1]! ^= 1
        event.bytes[2000]! ^= 1
      }
      return event
    })
    node!.file(stream, 0)[IN_FRAMES]! ^= 4
    node!.runtime.scrubber.now()

    await isWhole()
    expect(world.asked).to.include.members([first!.peerId, second!.peerId])
    expect(node!.log.lines.some(line => line.includes('could not copy segment') && line.includes(first!.peerId))).to
      .equal(true)
  })

  it('does not spread: the sender of a copy verifies it, too', async () => {
    await begin()
    const [first, , node] = world.nodes
    const segment = world.segment(stream, 0)
    first!.file(stream, 0)[IN_FRAMES]! ^= 4
    node!.file(stream, 0)[IN_FRAMES]! ^= 4
    node!.runtime.scrubber.now()

    await isWhole(first)
    await isWhole(node)
    expect(first!.log.lines.some(line => line.includes('quarantined segment'))).to.equal(true)
    expect(segment).to.equal(world.segment(stream, 0))
  })

  it('with a changed bit in its index gets a new index and keeps its data', async () => {
    await begin()
    const [, , node] = world.nodes
    const before = Buffer.from(node!.file(stream, 0, 'index'))
    node!.file(stream, 0, 'index')[200]! ^= 8
    node!.runtime.scrubber.now()
    await eventually('the run is over', () => !node!.runtime.scrubber.progress.running)

    expect(node!.runtime.scrubber.progress).to.include({ segments: 1, damaged: 0, indexesMade: 1 })
    expect(node!.file(stream, 0, 'index').equals(before)).to.equal(true)
    expect(await world.texts(node!, world.segment(stream, 0))).to.deep.equal(texts)
  })

  it('with a changed bit in its index gets a new one, even if another node copies it first', async () => {
    await begin()
    const [first, , node] = world.nodes
    const segment = world.segment(stream, 0)
    const copy = async (): Promise<void> => {
      for await (
        const event of node!.runtime.traffic.copy({ segment, from: 0 }, first!.peerId, new AbortController().signal)
      ) {
        expect(event.type).to.be.oneOf(['segment', 'frames'])
      }
    }
    await copy()
    const index = node!.file(stream, 0, 'index')
    const before = Buffer.from(index)
    const frames = index.readUInt32LE(8)
    const offsets = INDEX_HEADER_BYTES + Math.ceil(frames * 4 / 8) * 8
    index[offsets + (frames >> 1) * 4]! ^= 8
    expect(await failureOf(copy())).to.be.instanceOf(CorruptSegmentError)

    await eventually('the index is rebuilt', () => node!.file(stream, 0, 'index').equals(before))
    expect(node!.state(segment)).to.equal('sealed')
    expect(node!.log.lines.some(line => line.includes('quarantined segment'))).to.equal(false)
    await copy()
  })

  for (const [what, damage] of [
    [
      'is missing',
      node =>
        node.storage.memory.remove(
          node.storage.memory.paths.find(path =>
            path.startsWith(`streams/${stream}/0000000000`) && path.endsWith('.data')
          )!
        )
    ],
    ['has a damaged seal', async node => {
      node.file(stream, 0).fill(7, node.file(stream, 0).length - 4096 - 200)
    }],
    ['has a damaged header', async node => {
      node.file(stream, 0)[60]! ^= 1
    }]
  ] as Array<[string, (node: ShardWorld['nodes'][0]) => Promise<void>]>) {
    it(`does not prevent a node from starting if the file of its newest sealed segment ${what}`, async () => {
      await begin()
      const [, , node] = world.nodes
      await node!.stop()
      // only the sealed segment is left of the stream: it is the newest
      await node!.storage.remove(world.segment(stream, 1))
      await damage(node!)
      await node!.start()

      await isWhole()
    })
  }

  it('is found by a copying node if a sector can not be read, then quarantined and copied again', async () => {
    await begin()
    const [, , node] = world.nodes as [never, never, typeof world.nodes[0]]
    const segment = world.segment(stream, 0)
    await node.stop()
    await node.start()
    const { disk } = node.storage
    const open = disk.open.bind(disk)
    disk.open = async (path, mode) => {
      const file = await open(path, mode)
      if (path.endsWith('.data') && !path.startsWith('quarantined/') && mode === 'read') {
        const read = file.read.bind(file)
        file.read = async (target, at) => {
          if (at + target.length > IN_FRAMES) {
            throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' })
          }
          return await read(target, at)
        }
      }
      return file
    }

    const copying = (async () => {
      for await (const event of node.runtime.traffic.copy(
        { segment, from: 0 },
        world.nodes[0]!.peerId,
        new AbortController().signal
      )) {
        expect(event.type).to.equal('segment')
      }
    })()
    expect(await failureOf(copying)).to.be.instanceOf(CorruptSegmentError)
    await eventually('it is quarantined', () => node.state(segment) === 'quarantined')
    disk.open = open
    await isWhole(node)
  })
})
