import { expect } from 'chai'
import { ArchiveCache } from '../../../src/features/archive/store/archive-cache.js'
import { ArchivedStore, ArchiveSlowError } from '../../../src/features/archive/store/archived-store.js'
import { ArchiveDamagedError, ArchiveUnavailableError } from '../../../src/base/errors.js'
import { endOfFrames, framesOf, verifyAnchor } from '../../../src/chain/index.js'
import { tokenTableBytes } from '../../../src/storage/segments/token-table.js'
import { verifySignature } from '../../chain/examples.js'
import { SignedStream } from '../../chain/signed-stream.js'
import { ManualClock } from '../../manual-clock.js'
import { systemClock } from '../../../src/base/clock.js'
import { expectFailure } from './expect-failure.js'
import { MemoryStore } from './memory-store.js'
import { footerOf, upload, withFooter } from './objects.js'
import type { Clock } from '../../../src/base/clock.js'
import type { HeightRange } from '../../../src/chain/index.js'
import type { ColdReader } from '../../../src/actors/sealed/cold-storage.js'

describe('cold reads', () => {
  /** segment 0 has 16 chunks of two frames, with 9 blocks each */
  const stream = new SignedStream(16 * 1024 * 1024, undefined, { erasable: true })
  const CHUNK_BLOCKS = 18
  let key: string
  let object: Uint8Array
  let store: MemoryStore
  /** controls the time and the timers */
  let time: ManualClock
  let clock: Clock
  let cache: ArchiveCache
  let due: HeightRange[]

  before(async () => {
    for (let frame = 0; frame < 32; frame++) {
      stream.append(Array(9).fill('x'.repeat(40_000)))
    }
    await stream.seal([0, 1, 2])
    store = new MemoryStore()
    ;({ key } = await upload(store, stream, 0))
    object = store.objects.get(key)!.data
  })

  beforeEach(() => {
    store = new MemoryStore()
    store.objects.set(key, { data: object, modifiedMs: 0 })
    time = new ManualClock()
    clock = { ...systemClock, nowMs: () => time.nowMs(), after: (ms, call) => time.after(ms, call) }
    due = []
    cache = new ArchiveCache({ store, verify: verifySignature, clock, notDue: archived => archived.notDue(due) })
  })

  afterEach(() => {
    cache.close()
  })

  const storeOf = (reader: Partial<ColdReader> = {}): ArchivedStore =>
    new ArchivedStore(cache, { ...stream.segments[0]!, seal: stream.seals[0]! }, { peer: 'a', ...reader }, clock)
  const read = async (from: number, segment = storeOf()): Promise<Uint8Array> => {
    await segment.load(from, segment.end)
    return segment.read(from, segment.end, 1)[0]!
  }
  const requests = (): number => store.requests.list + store.requests.get
  const replace = (data: Uint8Array): void => {
    store.objects.set(key, { data, modifiedMs: 0 })
  }
  /** Makes requests wait, and returns the function that ends this. */
  const stall = (): () => void => {
    const { promise, resolve } = Promise.withResolvers<void>()
    store.before = async () => await promise
    return resolve
  }

  it('take four requests for a token with its anchor and its path', async () => {
    const frame = stream.frames[11]! // the last one of its chunk
    const { certificate } = stream.seals[0]!
    const segment = storeOf()
    await segment.loadBlock(frame.hashOf(4))

    expect(segment.heightOf(frame.hashOf(4))).to.equal(frame.height + 4)
    expect(Buffer.from(await read(frame.height + 4)).equals(frame.bytes)).to.equal(true)
    for (const { end, lastHash } of [frame, stream.frames[10]!]) {
      const anchor = await segment.anchorOf(end)
      verifyAnchor({ from: end, to: end, prevHash: lastHash }, anchor, certificate, 0)
      expect(Buffer.concat(await segment.pathOf(end, certificate))).to.deep.equal(Buffer.concat(anchor.path))
    }
    expect(store.requests).to.include({ list: 1, get: 3 })
  })

  it('take no request for the seal', async () => {
    expect(await read(storeOf().end - 1)).to.deep.equal(stream.seals[0]!.frameBytes)
    expect(requests()).to.equal(0)
  })

  it('double their requests in order, also for a reader that returns for each frame', async () => {
    const sizes: number[] = []
    const get = store.get.bind(store)
    store.get = async (key, options) => {
      sizes.push(Math.round((options!.range!.to - options!.range!.from) / 720_000))
      return await get(key, options)
    }
    for (let next = 0; next < storeOf().end;) {
      next = endOfFrames(await read(next))
    }

    expect(sizes, 'the footer, and then chunks').to.deep.equal([0, 1, 2, 4, 8, 1])
  })

  it('continue after their reader has waited for two seconds', async () => {
    const resume = stall()
    const reading = read(0).catch((err: unknown) => err)
    await time.advance(2_000)
    const err = await reading as ArchiveSlowError
    expect(err).to.be.instanceOf(ArchiveSlowError).and.include({ retryable: true })
    resume()
    await err.loading

    expect(storeOf().load(0, 1)).to.equal(undefined)
  })

  it('have four requests for each peer, and eight in all', async () => {
    await read(0)
    const resume = stall()
    const before = requests()
    const readAs = (peer: string, chunks: number[]): Array<Promise<unknown>> =>
      chunks.map(async chunk => await cache.chunk(cache.chunkAt(storeOf().header, 0)!.archived, chunk, { peer }))
    const reads = readAs('a', [1, 2, 3, 4, 5, 5])
    await time.advance(1)
    expect(requests() - before).to.equal(4)
    reads.push(...readAs('b', [6, 7, 8]), ...readAs('c', [9, 10]))
    await time.advance(1)
    expect(requests() - before).to.equal(8)
    resume()
    await Promise.all(reads)

    expect(requests() - before, 'one for each chunk').to.equal(10)
  })

  it('repeat a failure of the store for a second', async () => {
    store.isDown = true
    await expectFailure(read(0), ArchiveUnavailableError)
    store.isDown = false
    await expectFailure(read(0), ArchiveUnavailableError)
    expect(requests()).to.equal(1)
    await time.advance(1_000)

    expect(await read(0)).to.have.length(stream.frames[0]!.length)
  })

  it('continue in the object that has replaced theirs', async () => {
    await read(0)
    due = [{ from: 100, to: 101 }]
    await upload(store, stream, 0, { due })
    store.objects.delete(key)

    expect([...framesOf(await read(100))].map(({ hasErased }) => hasErased)).to.deep.equal([true])
  })

  it('use an earlier object if the greatest one lacks data that is not due, and fail without one', async () => {
    const stripped = await upload(store, stream, 0, { due: [{ from: 100, to: 101 }] })
    expect([...framesOf(await read(100))].map(({ hasErased }) => hasErased)).to.deep.equal([false])
    store.objects.delete(key)
    cache.clear()

    await expectFailure(read(0), ArchiveDamagedError, `${stripped.key} with the heights 0 to 288`)
  })

  it('fail at a damaged chunk, and at a missing object', async () => {
    const damaged = Uint8Array.from(object)
    damaged[4096 + 3 * 2 * stream.frames[0]!.length + 500]! ^= 1
    replace(damaged)
    await read(2 * CHUNK_BLOCKS)
    await expectFailure(read(3 * CHUNK_BLOCKS), ArchiveDamagedError, key)
    await time.advance(1_000)
    store.objects.clear()

    await expectFailure(read(0), ArchiveDamagedError, 'has no such object')
  })

  it("report a token as missing only after they have verified the object once, at its reader's cost", async () => {
    const charged: number[] = []
    const segment = storeOf({ charge: bytes => charged.push(bytes) })
    for (const hash of [new Uint8Array(32), new Uint8Array(32).fill(1)]) {
      await segment.loadBlock(hash)
      expect(segment.heightOf(hash)).to.equal(undefined)
    }

    expect(charged).to.deep.equal([object.length])
  })

  describe('with a token table that hides a block', () => {
    const hashOf = (frame: number): Uint8Array => stream.frames[frame]!.hashOf(0)
    /** Empties all buckets of the table's only page. */
    const hiding = (): Uint8Array => {
      const page = object.length - footerOf(object).length - 8 - tokenTableBytes(289)
      return Buffer.from(object).fill(0, page, page + 256)
    }

    it('report damage', async () => {
      replace(hiding())

      await expectFailure(storeOf().loadBlock(hashOf(3))!, ArchiveDamagedError, 'token table')
    })

    it('report damage if it was honest while they verified the object', async () => {
      await storeOf().loadBlock(new Uint8Array(32))
      replace(hiding())

      await expectFailure(storeOf().loadBlock(hashOf(3))!, ArchiveDamagedError, 'token table')
    })

    it('find the block if it is honest from the moment that they verify the object', async () => {
      replace(hiding())
      const segment = storeOf({ charge: () => replace(object) })
      await segment.loadBlock(hashOf(3))

      expect(segment.heightOf(hashOf(3))).to.equal(stream.frames[3]!.height)
    })
  })

  it('report damage if the footer that they have kept is not the one that they verify', async () => {
    replace(withFooter(object, ({ dataEnd }) => ({ dataEnd: dataEnd - 1 })))
    await read(0)
    replace(object)

    await expectFailure(storeOf().loadBlock(new Uint8Array(32))!, ArchiveDamagedError, 'footer')
  })

  it('find a time between verified blocks, and report a footer that would skip some', async () => {
    const { timestamp, height } = stream.frames[6]! // the first one of its chunk
    expect([await storeOf().findTime(timestamp), await storeOf().findTime(timestamp + 1)]).to.deep.equal([
      height,
      height + 9
    ])
    expect([await storeOf().findTime(0), await storeOf().findTime(timestamp + 99)]).to.deep.equal([0, undefined])
    cache.clear()
    replace(withFooter(object, ({ chunks }) => ({ chunks: chunks.with(4, { ...chunks[4]!, timestamp }) })))

    await expectFailure(storeOf().findTime(timestamp + 1), ArchiveDamagedError, 'times')
  })
})
