import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { StreamUnavailableError } from '../../src/base/errors.js'
import { SegmentList } from '../../src/actors/sealed/segment-list.js'
import { SealHistory } from '../../src/actors/sealed/seal-history.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { verifySignature } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { HeldShards } from '../../src/actors/sealed/held-shards.js'
import type { StreamPosition } from '../../src/actors/sealed/seal-history.js'
import type { ShardPeers } from '../../src/actors/ports.js'

/** Segments on these shards, one after the other. */
async function streamOver (...shards: ReadonlyArray<readonly number[]>): Promise<SignedStream> {
  const stream = new SignedStream()
  for (const [index, next] of shards.entries()) {
    stream.append([`block ${index}`])
    await stream.seal(next)
  }

  return stream
}

describe('the newest segment, found by the seals', () => {
  let ours: SignedStream
  let forged: SignedStream
  /** whose chain each peer shows */
  let shown: Map<string, SignedStream>
  /** the first seal that a peer has, if it lacks some */
  let from: Map<string, number>
  let asked: string[]
  let sealHistory: SealHistory
  let makeSealHistory: (segments?: SegmentList) => SealHistory
  let storage: MemoryStorage
  const { signal } = new AbortController()

  beforeEach(async () => {
    ours = await streamOver([1, 2, 3], [2, 3, 4], [1, 3, 4])
    // by the same shards, which were asked to leave the stream after its first segment
    forged = await streamOver([0, 1, 2], [0, 1, 2], [0, 1, 2])
    shown = new Map()
    from = new Map()
    asked = []
    storage = await MemoryStorage.make({})
    const peers: Pick<ShardPeers, 'cells' | 'isUp' | 'seals'> = {
      cells: () => [...shown.keys()].map(peerId => ({ peerId, incarnation: '', zone: '', addresses: [] })),
      isUp: () => true,
      seals: async (peer, request) => {
        asked.push(peer)
        if (peer === 'stalled') {
          return await new Promise<never>(() => {})
        }
        return request.from < (from.get(peer) ?? 0)
          ? []
          : shown.get(peer)!.seals.slice(request.from, request.from + request.limit)
      }
    }
    makeSealHistory = (segments = new SegmentList(storage)) => new SealHistory({
      self: 'nobody',
      features: { coldStorage: undefined },
      storage,
      segments,
      sealedSegments: { held: new HeldShards(), readRecord: async () => undefined } as never,
      shards: { owner: () => undefined },
      heads: { of: () => undefined },
      catalog: { genesisOf: () => ours.genesisBytes, archivedBelow: () => 2 },
      peers,
      offers: { ...peers, namesOf: () => [] },
      verify: verifySignature,
      clock: systemClock
    })
    sealHistory = makeSealHistory()
  })

  it('is the last one that certified seals lead to', async () => {
    shown.set('one', ours)
    expect((await sealHistory.newestOf(ours.stream, signal)).segment).to.equal(ours.segment.segment)
  })

  it('leaves seals in which earlier segments are found by their number, height, time and id', async () => {
    const { stream, segments } = ours
    const list = new SegmentList(storage)
    await list.learn([{ ...segments[3]!, number: 3 }])
    sealHistory = makeSealHistory(list)
    const find = async (position: StreamPosition): Promise<number | undefined> =>
      (await sealHistory.find(stream, position))?.number
    expect(await find({ number: 2 }), 'without the seals').to.equal(0)
    shown.set('one', ours)
    await sealHistory.fill(stream, 3, signal)
    const { baseHeight, baseTimestamp } = segments[2]!.descriptor

    expect([await find({ number: 1 }), await find({ number: 9 })]).to.deep.equal([1, 3])
    expect([await find({ height: baseHeight - 1 }), await find({ height: baseHeight })]).to.deep.equal([1, 2])
    // the previous segment may have blocks of the same time
    expect([await find({ time: 0 }), await find({ time: baseTimestamp }), await find({ time: baseTimestamp + 1 })])
      .to.deep.equal([0, 1, 2])
    expect((await sealHistory.archived(segments[1]!.segment))?.seal.certificate.end).to.equal(baseHeight)
    expect(await sealHistory.archived(segments[2]!.segment), 'not archived').to.equal(undefined)
    expect(await makeSealHistory().archived(segments[1]!.segment), 'with only the seals').to.equal(undefined)
  })

  it('is found through the known segment, whatever chain removed nodes present', async () => {
    const { segment, descriptor: { number } } = ours.segments[2]!
    shown.set('removed', forged).set('behind', await streamOver([1, 2, 3])).set('one', ours)

    // what they signed is valid, but for what came later
    expect((await sealHistory.newestOf(ours.stream, signal)).segment).to.equal(forged.segment.segment)
    asked = []
    expect((await sealHistory.newestOf(ours.stream, signal, { number, segment })).segment).to.equal(
      ours.segment.segment
    )
    expect([...new Set(asked)]).to.deep.equal(['removed', 'behind', 'one'])
  })

  it('is found through the known segment, though no node has all seals up to it', async () => {
    const { segment, descriptor: { number } } = ours.segments[3]!
    shown.set('late', ours).set('behind', await streamOver([1, 2, 3], [2, 3, 4]))
    from.set('late', 2)

    expect((await sealHistory.newestOf(ours.stream, signal, { number, segment })).segment).to.equal(segment)
  })

  it("is found with the next node's seals when one is stalled", async () => {
    shown.set('stalled', ours).set('one', ours)
    await sealHistory.fill(ours.stream, 3, AbortSignal.timeout(60_000))

    expect(await sealHistory.list(ours.stream, 0, 9)).to.have.length(3)
  })

  it('is not found if no node presents the known segment, and the error describes their chains', async () => {
    shown.set('removed', forged)
    const { segment, descriptor: { number } } = ours.segments[2]!
    const err = await sealHistory.newestOf(ours.stream, signal, { number, segment }).catch((err: unknown) => err)

    expect(err).to.be.instanceOf(StreamUnavailableError).with.property('message').that.includes(
      `is known to be ${segment}`
    )
    expect((err as StreamUnavailableError).tried).to.deep.equal(['removed'])
  })

  it("is found again after a node's disk has damaged a seal on the way", async () => {
    shown.set('one', ours)
    await sealHistory.fill(ours.stream, 3, signal)
    expect(await sealHistory.list(ours.stream, 0, 9)).to.have.length(3)
    storage.values.set(`trimmed/${ours.stream}/${'0'.repeat(16)}`, Buffer.from('damaged'))
    expect(await sealHistory.addToList(ours.stream, 0, 3).catch((err: unknown) => err)).to.be.instanceOf(
      StreamUnavailableError
    )
    await sealHistory.fill(ours.stream, 3, signal)
    expect(await sealHistory.list(ours.stream, 0, 9)).to.have.length(3)

    storage.values.set(`trimmed/${ours.stream}/${'0'.repeat(16)}`, Buffer.from('damaged'))
    const again = makeSealHistory()
    await again.fill(ours.stream, 3, signal)
    // a caller that asks for it gets it from another node, and the next one from here
    expect(await again.list(ours.stream, 0, 9)).to.have.length(0)
    await again.fill(ours.stream, 3, signal)
    expect(await again.list(ours.stream, 0, 9)).to.have.length(3)
    await again.addToList(ours.stream, 0, 3)
    expect((await storage.segmentEntries(ours.stream, 0, 9)).map(({ segment }) => segment)).to.deep.equal(
      ours.segments.slice(0, 3).map(({ segment }) => segment)
    )
  })

  it('needs only a few reads of seals after a start, however many are on disk', async () => {
    const seals = Array.from({ length: 1000 }, () => ours.seals[0]!)
    await storage.keepSeals(ours.stream, 0, seals)
    const keptSeals = storage.keptSeals.bind(storage)
    let read = 0
    storage.keptSeals = async (...asked) => {
      const kept = await keptSeals(...asked)
      read += kept.length
      return kept
    }
    await sealHistory.fill(ours.stream, seals.length, signal)
    expect(read).to.be.lessThan(20)
  })
})
