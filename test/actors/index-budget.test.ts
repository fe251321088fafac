import { expect } from 'chai'
import { IndexBudget } from '../../src/actors/maintenance/index-budget.js'
import { systemClock } from '../../src/base/clock.js'
import { QuotaError } from '../../src/base/errors.js'
import { BlockKind, decodeSealFrame, SealReason } from '../../src/chain/index.js'
import { memoryLog } from './fixtures.js'
import { ShardWorld } from './shard-world.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { StreamId } from '../../src/chain/index.js'

/** what a frame with one block takes on three shards */
const FRAME_BYTES = 3 * (98 + 12)
const FRAMES = [2, 12, 6]

class OneRun extends IndexBudget {
  async once (): Promise<void> {
    await this.run(this.signal)
  }
}

describe('the budget for the indexes of open segments', () => {
  let world: ShardWorld
  let streams: StreamId[]
  let masters: SegmentOwner[]

  beforeEach(async () => {
    world = await ShardWorld.start(3)
    streams = []
    for (const frames of FRAMES) {
      const stream = await world.createStream(`of-${frames}`, 3)
      for (let frame = 0; frame < frames; frame++) {
        await world.append(stream, `block ${frame}`)
      }
      streams.push(stream)
    }
    masters = streams.map(stream => world.masterOf(stream)!.tail(stream)!)
  })

  afterEach(async () => {
    await world.stop()
  })

  /** Returns the reason of each stream's seal after a run. Followers are among the owners, and must not count. */
  async function sealedWith (indexMemoryBytes: number, laterMs = 0): Promise<Array<string | undefined>> {
    const owners = world.nodes.flatMap(node => streams.flatMap(stream => node.tail(stream) ?? []))
    const seals = masters.map(master => {
      const append = master.store.append.bind(master.store)
      const seal: { reason?: string } = {}
      master.store.append = frame => {
        seal.reason = frame.kind === BlockKind.seal ? SealReason[decodeSealFrame(frame).reason] : undefined
        append(frame)
      }
      return seal
    })
    const clock = { ...systemClock, nowMicros: () => systemClock.nowMicros() + 1000 * laterMs }
    await new OneRun({ shards: { owners }, nodeOptions: { indexMemoryBytes }, clock, log: memoryLog() })
      .once()

    return seals.map(({ reason }) => reason)
  }

  it('seals nothing while it suffices', async () => {
    expect(await sealedWith(20 * FRAME_BYTES)).to.deep.equal([undefined, undefined, undefined])
  })

  it('seals a segment with a large index once it has been idle for a minute', async () => {
    Object.defineProperty(masters[0], 'indexBytes', { value: 2 * 1024 * 1024 })

    expect(await sealedWith(Infinity)).to.deep.equal([undefined, undefined, undefined])
    expect(await sealedWith(Infinity, 60_000)).to.deep.equal(['memory', undefined, undefined])
  })

  it('seals the largest segments until a quarter of it is free, and their streams continue', async () => {
    expect(await sealedWith(10 * FRAME_BYTES)).to.deep.equal([undefined, 'memory', 'memory'])
    await world.append(streams[1]!, 'after the seal')
    expect(world.masterOf(streams[1]!)!.tail(streams[1]!)!.descriptor.number).to.equal(1)
  })

  it('leaves a stream writable whose quota allows no other segment, and seals no smaller ones in its place', async () => {
    masters[1]!.sealing.checkQuota = async () => {
      throw new QuotaError('disk space', 1, 'somebody', '*')
    }

    expect(await sealedWith(19 * FRAME_BYTES)).to.deep.equal([undefined, undefined, undefined])
    expect(masters[1]!.sealing.isOn).to.equal(false)
  })
})
