import { expect } from 'chai'
import { decodeDescriptor, SealReason } from '../../src/chain/index.js'
import { trimmedTo } from '../../src/actors/maintenance/trimmer.js'
import { trimBefore } from '../../src/node/services/stream-changes.js'
import { producer, unplacedFrame } from '../chain/examples.js'
import { systemClock } from '../../src/base/clock.js'
import { NoSpaceError, NotMasterError, TrimmedError } from '../../src/base/errors.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { SEGMENT_BYTES, ShardWorld } from './shard-world.js'
import type { Clock } from '../../src/base/clock.js'
import type { SegmentId, Settings, StreamId } from '../../src/chain/index.js'
import type { WorldNode, WorldOptions } from './shard-world.js'

const DAY_MS = 86_400_000
const WEEK = { bytes: 0, ageMs: 7 * DAY_MS, segments: 0 }

describe('expired data', () => {
  let world: ShardWorld
  let stream: StreamId
  let nodes: readonly WorldNode[]
  /** by how much each node's clock on the wall is wrong, and the days that have gone by */
  let wrongMs: number[]
  let days: number

  async function begin (count: number, retention: Settings['retention'], options: WorldOptions = {}): Promise<void> {
    wrongMs = []
    days = 0
    const clockOf = (index: number): Clock => ({
      ...systemClock,
      nowMicros: () => systemClock.nowMicros() + 1000 * (days * DAY_MS + (wrongMs[index] ?? 0))
    })
    world = await ShardWorld.start(count, { clockOf, trimDelayMs: 50, ...options })
    nodes = world.nodes
    stream = await world.createStream('orders', Math.min(3, count), retention)
    await world.append(stream, 'block 0')
  }

  const newest = (node: WorldNode): number => node.runtime.segments.newest(stream)!.number
  const files = (node: WorldNode): number[] =>
    node.storage.memory.paths
      .filter(path => path.startsWith(`streams/${stream}/`) && path.endsWith('.data')).map(path =>
        Number(path.split('/')[2]!.slice(0, 10))
      ).sort((a, b) => a - b)
  const trim = async (number: number): Promise<void> => {
    await eventually('a master that stays one until it is sealed', async () => {
      const master = world.masterOf(stream)
      const owner = master?.tail(stream)
      try {
        await owner?.seal(SealReason.trimmed, {
          request: await master!.request(stream, { trimBefore: owner.store.end }),
          firstKept: number > owner.descriptor.number
            ? { allBefore: owner.store.end }
            : trimmedTo(owner, await master!.runtime.sealHistory.find(stream, { number }))
        })
        return owner != null
      } catch (err) {
        if (err instanceof NotMasterError) {
          return false
        }
        throw err
      }
    })
  }

  /**
   * Resolves after one of the first two nodes, whichever is master, has asked the other one for its time again and
   * again.
   */
  async function clocksCompared (): Promise<void> {
    let asked = 0
    for (const { runtime: { traffic } } of nodes.slice(0, 2)) {
      const room = traffic.room.bind(traffic)
      traffic.room = async () => {
        asked++
        return await room()
      }
    }
    await eventually('the clocks were compared', () => asked > 3)
  }

  afterEach(async () => {
    await world.stop()
  })

  it('is looked for twenty times a second at most, even without a delay', async () => {
    const intervalsMs: number[] = []
    const every: Clock['every'] = (ms, call) => {
      intervalsMs.push(ms)
      return systemClock.every(ms, call)
    }
    await begin(1, undefined, { trimDelayMs: 0, clockOf: () => ({ ...systemClock, every }) })

    expect(Math.min(...intervalsMs)).to.equal(50)
  })

  it('is trimmed without a write: its segment is sealed early, once, and the empty one after it never', async () => {
    await begin(3, WEEK)
    days = 6
    await world.append(stream, 'block 1')
    const old = world.segment(stream, 0)
    days = 14
    await eventually('only an empty segment is left everywhere', () => nodes.every(node => files(node).join() === '1'))
    expect(await failureOf(nodes[1]!.runtime.shards.readable(old))).to.be.instanceOf(TrimmedError).and.include({
      height: 4
    })

    days = 100
    await systemClock.delay(500)
    expect(nodes.map(newest)).to.deep.equal([1, 1, 1])
    await world.append(stream, 'block 2')
    expect(await world.texts(world.masterOf(stream)!, world.segment(stream, 1))).to.deep.equal(['block 2'])
  })

  it('is trimmed from a stream with few writes, too, and completely once they end', async () => {
    await begin(3, WEEK)
    for (days = 1; days <= 15; days++) {
      await world.append(stream, `day ${days}`)
      await systemClock.delay(60)
    }
    await eventually('what was written two weeks ago is gone', () => nodes.every(node => !files(node).includes(0)))

    days = 30
    await eventually(
      'only an empty segment is left everywhere',
      () => nodes.every(node => files(node).join() === `${newest(node)}` && node.tail(stream)?.store.usedBytes === 0)
    )
    const last = newest(nodes[0]!)
    days = 100
    await systemClock.delay(500)
    expect(nodes.map(newest)).to.deep.equal([last, last, last])
  })

  it('does not end an open segment if there is no disk space for the next one', async () => {
    await begin(3, WEEK, { roomBytes: SEGMENT_BYTES })
    days = 6
    await world.append(stream, 'block 1')
    days = 8
    await clocksCompared()
    await world.append(stream, 'block 2')

    expect(nodes.map(newest)).to.deep.equal([0, 0, 0])
    days = 16
    await eventually('what has to go makes the room', () => nodes.every(node => newest(node) === 1))
  })

  it('does not end a segment whose master has changed during the preparation, and that accepts appends when it is master again', async () => {
    await begin(3, WEEK)
    const [first, ...others] = nodes as [WorldNode, ...WorldNode[]]
    const asked = Promise.withResolvers<void>()
    const answered = Promise.withResolvers<void>()
    for (const { runtime: { traffic } } of others) {
      const reserve = traffic.reserve.bind(traffic)
      traffic.reserve = async request => {
        asked.resolve()
        await answered.promise
        return await reserve(request)
      }
    }
    days = 8
    await asked.promise
    days = 0 // the next master has no reason to end it
    const owner = first.tail(stream)!
    const seal = owner.seal.bind(owner)
    const sealing = new Promise<unknown>(resolve => {
      owner.seal = async (...how) => {
        const sealed = seal(...how)
        resolve(sealed.catch(() => {}))
        await sealed
      }
    })
    owner.post({ type: 'resign' })
    const next = await eventually(
      'another node is master',
      () => others.find(node => node.tail(stream)?.role === 'master')
    )
    answered.resolve()
    await sealing

    next.tail(stream)!.post({ type: 'resign', next: owner.self })
    await eventually('it is master again', () => owner.role === 'master')
    await world.append(stream, 'block 1')
    expect(nodes.map(newest)).to.deep.equal([0, 0, 0])
  })

  it('is determined by nodes with correct clocks: one with a wrong clock trims nothing, and another node becomes master', async () => {
    await begin(3, WEEK)
    wrongMs = [365 * DAY_MS]
    await eventually('another node is master', () => {
      const master = world.masterOf(stream)
      return master != null && master !== nodes[0]
    })

    expect(nodes.map(newest)).to.deep.equal([0, 0, 0])
    expect(nodes[0]!.log.lines.join('\n')).to.contain("this node's clock is %d s from the clocks of the other nodes")
  })

  it('is not trimmed by a clock that was correct a moment ago and has jumped since', async () => {
    await begin(3, WEEK)
    const { runtime: { trimmer } } = nodes[0]!
    const owner = nodes[0]!.tail(stream)!
    await clocksCompared()

    wrongMs = [365 * DAY_MS]
    expect(trimmer.keptAfter(owner, SealReason.full, owner.descriptor.settings)).to.equal(undefined)
  })

  it('is not trimmed as long as it is unknown which of two clocks is correct', async () => {
    await begin(3, WEEK)
    await nodes[2]!.stop()
    // both jump, so that each of them, as master, compares its clock again
    wrongMs = [365 * DAY_MS, 730 * DAY_MS]
    await clocksCompared()

    expect(nodes.slice(0, 2).map(newest)).to.deep.equal([0, 0])
    await world.append(stream, 'block 1')
  })

  it('is not copied to a lost data directory again, which gets the remaining segments and the seals of the others', async () => {
    await begin(3, undefined)
    await world.fill(stream, 2, nodes)
    await trim(2)
    await eventually('it is removed everywhere', () => nodes.every(node => files(node)[0] === 2))
    await nodes[2]!.wipe()
    await nodes[2]!.start()
    await eventually('the node has what is kept', () => nodes[2]!.state(world.segment(stream, 2)) === 'sealed')

    expect(files(nodes[2]!)[0]).to.equal(2)
    await eventually(
      'the node has the seals of the rest',
      async () => (await nodes[2]!.storage.keptSeals(stream, 0, 2)).length === 2
    )
    expect(await nodes[2]!.storage.keptSeals(stream, 0, 2)).to.deep.equal(
      await nodes[0]!.storage.keptSeals(stream, 0, 2)
    )
  })

  it('is not opened again for a shard that was away: it learns that its segment has ended', async () => {
    await begin(3, undefined)
    await nodes[2]!.stop()
    const first: SegmentId = world.segment(stream, 0)
    await world.fill(stream, 1, nodes.slice(0, 2))
    await trim(2)
    await eventually('it is removed', () => nodes.slice(0, 2).every(node => files(node)[0] === 2))
    await nodes[2]!.start()
    await eventually(
      'the shard no longer takes part',
      () => nodes[2]!.tail(stream)?.segment !== first && nodes[2]!.state(first) !== 'opened'
    )
    await eventually('the node follows the stream', () => newest(nodes[2]!) === newest(nodes[0]!))

    expect(nodes.slice(0, 2).map(node => node.state(first))).to.deep.equal([undefined, undefined])
  })

  it('is no damage for a shard that was away, which is deleted without the usual delay', async () => {
    await begin(3, undefined, { trimDelayMs: 3_600_000 })
    const away = nodes[2]!
    await away.stop()
    const first: SegmentId = world.segment(stream, 0)
    await world.fill(stream, 1, nodes.slice(0, 2))
    await trim(2)
    // while the former master still has the segment open, it completes the shard, which then waits like any other
    await eventually(
      'the trim is known, and the trimmed segment is closed',
      () => nodes.slice(0, 2).every(node => newest(node) === 3 && node.state(first) === 'sealed')
    )
    await away.start()
    await eventually('the shard has ended', () => away.state(first) !== 'opened' && newest(away) === 3)
    await eventually('it is deleted', () => {
      away.runtime.trimmer.wake()
      return !files(away).includes(0)
    })

    expect(away.log.errors.filter(line => line.includes('quarantined'))).to.deep.equal([])
  })

  it("is not opened again as the successor of a node's last segment", async () => {
    await begin(3, undefined, { trimDelayMs: 3_600_000 })
    const node = nodes[2]!
    await world.fill(stream, 1, nodes)
    const later = [1, 2].map(number => world.segment(stream, number))
    await trim(2)
    await eventually('the trim is known', () => newest(node) === 3)
    later.push(world.segment(stream, 3))
    const isWhole = (): boolean => node.state(later[1]!) === 'sealed' && node.state(later[2]!) === 'opened'
    await eventually(
      'all are sealed',
      () => isWhole() && [stream, later[0]!].every(one => node.state(one) === 'sealed')
    )
    await node.stop()
    // as if the stream had moved to other nodes after its first segment
    for (const segment of later) {
      await node.storage.remove(segment)
    }
    await node.start()
    await eventually('it has what is kept again', isWhole)

    expect(node.log.errors.filter(line => line.includes('TrimmedError'))).to.deep.equal([])
  })

  it('does not include blocks that were appended at the moment of the decision', async () => {
    await begin(1, undefined)
    const [{ runtime }] = nodes as [WorldNode]
    const owner = runtime.shards.tail(stream)!
    const end = owner.commitEnd
    const frame = unplacedFrame([Buffer.from('new')], { producer, sequence: 2 })

    const request = await nodes[0]!.request(stream, { trimBefore: end })
    const appending = owner.append({ stream, frame, ack: 'quorum', follows: 1, producerName: '', ackTimeoutMs: 1000 })
    const [, descriptorBytes] = await Promise.all([appending, trimBefore(owner, end, runtime, request)])
    expect(decodeDescriptor(descriptorBytes).firstKept).to.equal(undefined)
    expect(await world.texts(nodes[0]!, owner.segment)).to.deep.equal(['block 0', 'new'])
  })

  it('does not include segments within the size limit, even if later ones are small', async () => {
    await begin(3, { bytes: SEGMENT_BYTES / 2, ageMs: 0, segments: 0 }, { trimDelayMs: 60_000 })
    await world.fill(stream, 0, nodes)
    for (const number of [1, 2, 3]) {
      const master = await eventually(
        'a master',
        () => world.masterOf(stream)?.tail(stream)?.descriptor.number === number ? world.masterOf(stream) : undefined
      )
      await master.tail(stream)!.seal(SealReason.moved)
    }
    await eventually('the last one is open', () => nodes.every(node => newest(node) === 4))

    expect(nodes.map(node => node.runtime.segments.firstKept(stream))).to.deep.equal([undefined, undefined, undefined])
  })

  it('is found without a check of every open segment of the node', async () => {
    await begin(1, { bytes: 1, ageMs: 0, segments: 0 })
    const { runtime } = nodes[0]!
    const owner = runtime.shards.tail(stream)!
    let looks = 0
    Object.defineProperty(runtime.shards, 'owners', {
      configurable: true,
      get: () => {
        looks++
        return []
      }
    })
    runtime.trimmer.keptAfter(owner, SealReason.full, owner.descriptor.settings)
    Reflect.deleteProperty(runtime.shards, 'owners')

    expect(looks).to.equal(0)
  })

  it('makes space for the segment whose seal trims it', async () => {
    await begin(3, { bytes: 0, ageMs: 0, segments: 2 }, { roomBytes: 3 * SEGMENT_BYTES, trimDelayMs: 60_000 })
    await world.fill(stream, 4, nodes)

    await eventually('no node has more than it has room for', () => nodes.every(node => files(node).length <= 3))
    expect(Math.min(...nodes.map(newest))).to.be.at.least(5)
  })

  it('makes space on a node that has missed the reservation of that segment', async () => {
    await begin(3, { bytes: 0, ageMs: 0, segments: 2 }, { roomBytes: 3 * SEGMENT_BYTES, trimDelayMs: 86_400_000 })
    await world.fill(stream, 2, nodes)
    const late = nodes.find(node => node !== world.masterOf(stream))!
    late.runtime.trimmer.reserve = async () => {
      throw new NoSpaceError(SEGMENT_BYTES, 0)
    }
    await world.fill(stream, 4, nodes)

    await eventually('it has opened the next segment', () => files(late).includes(5))
  })

  it('is trimmed if there is no disk space for another segment in addition', async () => {
    await begin(1, WEEK, { roomBytes: SEGMENT_BYTES, trimDelayMs: 50 })
    days = 14
    await eventually('only an empty segment is left', () => files(nodes[0]!).join() === '1')

    await world.append(stream, 'block 1')
    expect(await world.texts(nodes[0]!, world.segment(stream, 1))).to.deep.equal(['block 1'])
  })

  it('is deleted immediately if there is no disk space for another segment', async () => {
    await begin(1, undefined, { roomBytes: 4 * SEGMENT_BYTES, trimDelayMs: 60_000 })
    await world.fill(stream, 1, nodes)
    const [{ runtime: { trimmer } }] = nodes as [WorldNode]
    const reservation = {
      stream,
      number: 99,
      nonce: 'ab'.repeat(16),
      capacity: 2 * SEGMENT_BYTES,
      expiresAtMs: Number.MAX_SAFE_INTEGER
    }
    expect(await failureOf(trimmer.reserve(reservation))).to.be.instanceOf(NoSpaceError)
    expect(files(nodes[0]!)).to.deep.equal([0, 1, 2])

    await trim(2)
    await eventually('the segment that records the trim is open', () => newest(nodes[0]!) === 3)
    await trimmer.reserve(reservation)
    expect(files(nodes[0]!)[0]).to.be.greaterThan(0)
  })
})
