import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { SealedSegments } from '../../src/actors/sealed/sealed-segments.js'
import { SegmentOffers } from '../../src/actors/sealed/segment-offers.js'
import { BusyError, CorruptSegmentError } from '../../src/base/errors.js'
import { decodeOpenProof, encodeOpenProof } from '../../src/protocols/open/codec.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { ManualClock } from '../manual-clock.js'
import { append, appendSeal, segmentHeader } from '../storage/frames.js'
import { memoryLog } from './fixtures.js'
import type { ShardRecord } from '../../src/storage/segment-store.js'

const { stream, segment, ...header } = segmentHeader()
const RECORD: ShardRecord = {
  stream,
  segment,
  number: 0,
  hardState: { epoch: 1, logEpoch: 1 },
  state: 'sealed',
  openProof: new Uint8Array(0)
}
const FAILED = new CorruptSegmentError('the file', 'a sync failed', 0)

describe('the sealed segments of a node', () => {
  let storage: MemoryStorage
  let clock: ManualClock
  let log: ReturnType<typeof memoryLog>
  let quarantined: ShardRecord[]
  let sealedSegments: SealedSegments

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    clock = new ManualClock()
    log = memoryLog()
    quarantined = []
    const events = new Events<{ 'shard:quarantined': ShardRecord }>()
    events.on('shard:quarantined', record => {
      quarantined.push(record)
    })
    sealedSegments = new SealedSegments({ storage, clock, log, events })
    const store = await storage.create({ stream, segment, ...header })
    append(store, 'block')
    appendSeal(store)
    await store.seal()
    await storage.putShard(RECORD)
    sealedSegments.hold(RECORD, store)
  })

  afterEach(async () => {
    storage.fail(undefined)
    await sealedSegments.stop()
    await storage.close()
  })

  const refusal = async (): Promise<unknown> =>
    await sealedSegments.store(segment).then(() => undefined, (err: unknown) => err)
  const stored = async (): Promise<string | undefined> => (await storage.shards())[0]?.state

  it('never serves a quarantined segment, and retries when the database rejects the change', async () => {
    storage.fail('EIO: i/o error', 'everything')
    await sealedSegments.quarantine(RECORD, FAILED)

    expect(await refusal()).to.be.instanceOf(CorruptSegmentError)
    expect(sealedSegments.serves(segment)).to.equal(false)
    expect(quarantined.map(({ state }) => state)).to.deep.equal(['quarantined'])
    expect(await stored()).to.equal('sealed')
    const complaints = (): number =>
      log.lines.filter(line => line.includes('could not record') && line.includes('EIO')).length
    expect(complaints()).to.equal(1)

    await clock.advance(500)
    expect(complaints()).to.equal(2)
    storage.fail(undefined)
    await clock.advance(1_000)
    expect(await stored()).to.equal('quarantined')
    await clock.advance(60_000)
    expect(complaints()).to.equal(2)
    expect(await refusal()).to.be.instanceOf(CorruptSegmentError)
  })

  it('closes the files of the least recently used segment beyond 512, and opens them again for a read', async () => {
    const first = await sealedSegments.store(segment)
    for (let number = 1; number <= 512; number++) {
      const next = segmentHeader({ number })
      const store = await storage.create(next)
      appendSeal(store)
      await store.seal()
      sealedSegments.hold({ ...RECORD, segment: next.segment, number }, store)
    }
    const again = await sealedSegments.store(segment)

    expect(again).to.not.equal(first)
    expect(again.end).to.equal(2)
  })

  it('retries removing a shard after a disk error', async () => {
    storage.fail('ENOSPC: no space', 'everything')
    expect(await sealedSegments.remove(segment).catch((err: unknown) => err)).to.have.property('message').that.includes(
      'ENOSPC'
    )
    expect(sealedSegments.record(segment)).to.include({ number: 0, state: 'sealed' })
    storage.fail(undefined)
    await sealedSegments.remove(segment)

    expect([sealedSegments.record(segment), await stored()]).to.deep.equal([undefined, undefined])
  })

  it("leaves the producers in a segment's opening to the database", async () => {
    const openProof = encodeOpenProof({ producersFrames: [Buffer.alloc(50_000, 1)] })
    await storage.putShard({ ...RECORD, openProof })
    sealedSegments.hold({ ...RECORD, openProof })
    await sealedSegments.quarantine((await sealedSegments.readRecord(segment))!, FAILED)

    expect((await storage.shard(segment))!.openProof).to.deep.equal(openProof)
    expect(await stored()).to.equal('quarantined')
  })

  it('does not open a segment that is quarantined while its record is read from the database', async () => {
    sealedSegments.drop(segment)
    sealedSegments.hold(RECORD)
    const read = storage.shard.bind(storage)
    storage.shard = async () => {
      storage.shard = read
      await sealedSegments.quarantine(RECORD, FAILED)
      return RECORD
    }

    expect(await sealedSegments.open(segment).catch((err: unknown) => err)).to.be.instanceOf(CorruptSegmentError)
  })

  it('does not save a record that is outdated', async () => {
    storage.fail('EIO: i/o error', 'everything')
    await sealedSegments.quarantine(RECORD, FAILED)
    storage.fail(undefined)
    sealedSegments.hold(RECORD)
    await clock.advance(60_000)
    expect(await stored()).to.equal('sealed')
  })

  it('keeps no more of a message in memory than the record that it contained', async () => {
    const lastData = Buffer.alloc(32, 7)
    const opened = encodeOpenProof({ lastData, producersFrames: [Buffer.alloc(50_000, 1)] })
    const message = new Uint8Array(100_000)
    message.set(opened, 100)
    const view = (from: number, to: number): Uint8Array => message.subarray(from, to)
    const certificate = {
      stream,
      segment,
      epoch: 1,
      end: 2,
      hash: view(0, 32),
      root: Buffer.alloc(32),
      signatures: [{ peerId: 'p', incarnation: 'a'.repeat(32), signature: view(32, 96) }]
    }
    sealedSegments.hold({ ...RECORD, state: 'copying', openProof: view(100, 100 + opened.length), certificate })

    const kept = (await sealedSegments.readRecord(segment))!
    expect(kept.certificate).to.deep.equal(certificate)
    expect(decodeOpenProof(kept.openProof)).to.deep.include({ lastData, producersFrames: [] })
    for (const bytes of [kept.openProof, kept.certificate!.hash, kept.certificate!.signatures[0]!.signature]) {
      expect(bytes.buffer.byteLength).to.be.below(1_000)
    }
  })
})

describe('offers of segments', () => {
  it('are refused beyond 1,024, until earlier ones have expired', async () => {
    const clock = new ManualClock()
    const offers = new SegmentOffers({ peers: {} as never, events: new Events(), clock })
    const open = (nonce: number): unknown => offers.open({ stream, nonce: `${nonce}`, from: 0, to: 1 }, 'a client')
    for (let nonce = 0; nonce < 1_024; nonce++) {
      open(nonce)
    }

    expect(() => open(1_024)).to.throw(BusyError)
    await clock.advance(10_001)
    expect(() => open(1_024)).to.not.throw()
  })
})
