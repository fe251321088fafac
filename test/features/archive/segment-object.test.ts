import { expect } from 'chai'
import { ArchivedSegment, ObjectGoneError } from '../../../src/features/archive/store/archived-segment.js'
import { SegmentFooter } from '../../../src/features/archive/store/footer.pb.js'
import { listSegment, parseSegmentObject, supersedes } from '../../../src/features/archive/store/layout.js'
import { writeSegmentObject } from '../../../src/features/archive/store/write-segment-object.js'
import { systemClock } from '../../../src/base/clock.js'
import { ArchiveDamagedError, ArchiveUnavailableError, BrokenChainError } from '../../../src/base/errors.js'
import {
  anchorPathOf,
  canPack,
  Codec,
  concat,
  fillFrame,
  firstSegment,
  framesOf,
  HashTree,
  parseFrame,
  seedOf,
  sha256,
  verifyFrame,
  withoutData
} from '../../../src/chain/index.js'
import { toParts } from '../../../src/storage/segments/packed-format.js'
import { encodeSegmentHeader } from '../../../src/storage/segments/segment-header.js'
import { verifySignature } from '../../chain/examples.js'
import { SignedStream } from '../../chain/signed-stream.js'
import { contains } from '../../cluster/data-files.js'
import { lacks } from '../../needs.js'
import { expectFailure } from './expect-failure.js'
import { MemoryStore } from './memory-store.js'
import { footerOf, framesOfSegment, GOLDEN_KEY, goldenObject, opened, upload, withFooter } from './objects.js'
import type { SegmentObject } from '../../../src/features/archive/store/layout.js'
import type { Certificate } from '../../../src/chain/index.js'

const texts = (count: number, bytes: number): string[] => Array.from({ length: count }, () => 'x'.repeat(bytes))

describe("a segment's object", () => {
  /** segment 1 has 7 chunks, some with thousands of blocks and some with one */
  let stream: SignedStream
  let earlierReceipt: Certificate
  let store: MemoryStore
  let object: SegmentObject
  let bytes: Uint8Array

  before(async () => {
    stream = new SignedStream(16 * 1024 * 1024, undefined, { erasable: true })
    stream.append(texts(6, 1))
    await stream.seal([0, 1, 2])
    stream.append(texts(5_000, 100))
    stream.append(texts(4_009, 100)) // ends at a multiple of 16
    stream.append(texts(37, 16_000))
    stream.append(texts(1, 600_000))
    stream.append(texts(2, 300_000))
    earlierReceipt = await stream.receipt()
    stream.append(texts(100, 6_000))
    stream.append(texts(20, 10))
    stream.append(texts(2, 300_000))
    await stream.seal([0, 1, 2])
    store = new MemoryStore()
    object = await upload(store, stream, 1)
    bytes = store.objects.get(object.key)!.data
  })

  /** Opens a copy of the object with other contents. */
  async function openedAs (data: Uint8Array, change: Partial<SegmentObject> = {}): Promise<ArchivedSegment> {
    const other = new MemoryStore()
    other.objects.set(object.key, { data, modifiedMs: 0 })

    return await opened(other, stream, { ...object, bytes: data.length, ...change })
  }

  it('begins with the data file, and is opened with one request', async () => {
    const file = Buffer.concat([
      encodeSegmentHeader(stream.segments[1]!),
      ...framesOfSegment(stream, 1).map(({ bytes }) => bytes)
    ])
    const before = store.requests.get
    const archived = await opened(store, stream, object)

    expect(store.requests.get - before).to.equal(1)
    expect(file.equals(bytes.subarray(0, file.length))).to.equal(true)
    expect((await listSegment(store, stream.stream, 1)).objects.map(({ key }) => key)).to.deep.equal([object.key])
    expect(archived.chunks.map(({ height }) => height)).to.deep.equal([7, 5007, 9016, 9053, 9054, 9056, 9176])
    expect(archived.usedBytes).to.equal(file.length - 4096)
    expect(archived.next?.segment).to.equal(stream.segments[2]!.segment)
    await archived.verify({ due: [] })
  })

  it('finds the chunk of each token', async () => {
    const archived = await opened(store, stream, object)
    for (const frame of framesOfSegment(stream, 1)) {
      for (let index = 0; index < frame.count; index += frame.count > 100 ? 23 : 1) {
        expect(await archived.chunksWith(frame.hashOf(index))).to.include(archived.chunkAt(frame.height + index))
      }
    }
    expect(SegmentFooter.decode(footerOf(bytes)).pageLengths).to.have.length(4 * 4)
    const inVain = await Promise.all(
      Array.from({ length: 200 }, async (_, index) => await archived.chunksWith(sha256(Uint8Array.of(index))))
    )
    expect(inVain.flat().length).to.be.below(15)
  })

  it('computes the path of any block from its chunk, also for an earlier receipt', async () => {
    const archived = await opened(store, stream, object)
    const chunks = await archived.readChunks(0, 7)
    const tree = new HashTree()
    framesOfSegment(stream, 1).forEach(({ leaves }) => tree.append(leaves!))
    const ends = archived.chunks.flatMap((
      { height, end }
    ) => [height + 1, height + 17, (height + end) >> 1, end - 16, end])

    for (const receipt of [archived.seal.certificate, earlierReceipt]) {
      for (const end of ends.filter(end => end > 7 && end <= receipt.end)) {
        const path = archived.pathOf(end, receipt, archived.chunksForPath(end, receipt).map(index => chunks[index]!))
        expect(Buffer.concat(path), `${end}`).to.deep.equal(Buffer.concat(anchorPathOf(end, receipt, tree, 7)))
      }
    }
  })

  it('leaves out data that is due, and can be rewritten for a later erasure', async () => {
    const store = new MemoryStore()
    const due = [{ from: 0, to: 9 }, { from: 5_000, to: 5_010 }]
    const later = [...due, { from: 9_177, to: 20_000 }]
    const first = await opened(store, stream, await upload(store, stream, 1, { due }))
    const second = await opened(
      store,
      stream,
      await upload(store, stream, 1, { due: later, frames: () => first.frames() })
    )

    expect([first.object.form, second.object.form]).to.deep.equal([12, 13])
    expect([supersedes(second.object, first.object), supersedes(first.object, second.object)]).to.deep.equal([
      true,
      false
    ])
    expect(first.erased).to.deep.equal([{ from: 7, to: 9 }, { from: 5_000, to: 5_010 }])
    expect(first.notErased(later), 'the seal has no data to erase').to.deep.equal([{ from: 9_177, to: 9_178 }])
    expect(second.notErased(later)).to.deep.equal([])
    expect(second.notDue(due)).to.deep.equal([{ from: 9_177, to: 9_178 }])
    await second.verify({ due: later })
    await expectFailure(second.verify({ due }), ArchiveDamagedError, 'erasure is not due')
    await expectFailure(second.verifySample(systemClock, { due }), ArchiveDamagedError, 'erasure is not due')
  })

  it('keeps packs, and makes only those again that have data which is due', async function () {
    if (!canPack) {
      lacks(this, 'the addon')
    }
    const store = new MemoryStore()
    const frames = framesOfSegment(stream, 1)
    const parts = frames.flatMap(({ bytes }) => toParts(bytes, stream.segments[1]!.descriptor.settings, Codec.lz4))
    const packed = await opened(
      store,
      stream,
      await upload(store, stream, 1, { frames: () => parts.map(({ bytes }) => bytes) })
    )
    const due = [{ from: 5_010, to: 5_011 }]
    const erased = await opened(store, stream, await upload(store, stream, 1, { due, frames: () => packed.frames() }))
    const [before, after] = [packed, erased].map(({ object }) => Buffer.from(store.objects.get(object.key)!.data))

    expect(packed.object.bytes).to.be.below(object.bytes / 20)
    expect(packed.usedBytes).to.equal(frames.reduce((sum, { length }) => sum + length, 0))
    expect(sha256(concat((await packed.readChunks(0, 7)).map(({ bytes }) => bytes))))
      .to.deep.equal(sha256(concat(frames.map(({ bytes }) => bytes))))
    expect(await packed.chunksWith(frames[1]!.lastHash)).to.include(1)
    await packed.verify({ due: [] })
    await erased.verify({ due })
    expect([before!, after!].map(file => contains(file, seedOf(frames[1]!)))).to.deep.equal([true, false])
    expect(after!.includes(Buffer.from(parts[0]!.bytes))).to.equal(true)

    const lying = withFooter(before!, ({ chunks }) => ({ chunks: chunks.with(0, { ...chunks[0]!, savedBytes: 8 }) }))
    await expectFailure((await openedAs(lying)).readChunks(0, 1), ArchiveDamagedError, 'over the limit')
  })

  it("isn't written from frames that don't match the certificate", async () => {
    const store = new MemoryStore()
    const frames = framesOfSegment(stream, 0).map(({ bytes }) => bytes)
    const flipped = Uint8Array.from(frames[0]!, (byte, at) => at === 140 ? byte ^ 1 : byte)

    for (const pieces of [frames.slice(0, 1), frames.slice(1), [flipped, frames[1]!], [...frames, frames[1]!]]) {
      await expectFailure(upload(store, stream, 0, { frames: () => pieces }), BrokenChainError)
    }
    expect(store.requests.put).to.equal(0)
  })

  it('rejects a forged chunk whose hashes were computed again', async () => {
    const forged = Uint8Array.from(bytes)
    const frame = parseFrame(forged.subarray(4096))
    frame.bytes[200]! ^= 1
    fillFrame(frame, { height: frame.height, timestamp: frame.timestamp, prevHash: Uint8Array.from(frame.prevHash) })
    expect(verifyFrame(parseFrame(forged.subarray(4096)))).to.equal(true)
    const archived = await openedAs(forged)

    const err = await archived.readChunks(0, 1).catch((err: unknown) => err)
    expect(err).to.be.instanceOf(ArchiveDamagedError).and.include({ key: object.key, from: 7, to: 9179 })
    expect(await archived.readChunks(1, 2)).to.have.length(1)
  })

  it('rejects a chunk whose data was stripped without saying so', async () => {
    const stripped = Uint8Array.from(bytes)
    stripped.set(withoutData(framesOfSegment(stream, 1)[0]!.bytes, [{ from: 20, to: 21 }]), 4096)

    await expectFailure((await openedAs(stripped)).readChunks(0, 1), ArchiveDamagedError, 'lacks other data')
  })

  it('rejects a footer with a false time, and a false anchor of the previous chunk', async () => {
    const changed = async (change: object): Promise<ArchivedSegment> =>
      await openedAs(withFooter(bytes, ({ chunks }) => ({ chunks: chunks.with(0, { ...chunks[0]!, ...change }) })))
    await expectFailure((await changed({ timestamp: 5 })).readChunks(0, 1), ArchiveDamagedError, 'times')

    const archived = await changed({
      path: new Uint8Array(SegmentFooter.decode(footerOf(bytes)).chunks[0]!.path.length)
    })
    const chunks = await archived.readChunks(1, 2)
    expect(() => archived.pathOf(5_100, archived.seal.certificate, chunks)).to.throw(ArchiveDamagedError)
  })

  it('rejects footers beyond the limits, and names that do not match', async () => {
    const withChunk = (index: number, change: object): Uint8Array =>
      withFooter(bytes, ({ chunks }) => ({ chunks: chunks.with(index, { ...chunks[index]!, ...change }) }))
    const huge = Buffer.from(bytes)
    huge.writeUint32LE(4 * 1024 * 1024 + 1, huge.length - 8)
    const cases: Array<[Uint8Array, string, Partial<SegmentObject>?]> = [
      [huge, "footer can't have"],
      [withFooter(bytes, ({ chunks }) => ({ chunks: Array(4_097).fill(chunks.at(-1)) })), 'SegmentFooter.chunks'],
      [withChunk(0, { length: 1024 * 1024 + 8 }), 'impossible chunk'],
      [withChunk(2, { height: 5_007 }), 'impossible chunk'],
      [withChunk(0, { height: 8 }), "doesn't describe the heights"],
      [withChunk(0, { length: 4096 }), 'its footer describes'],
      [withFooter(bytes, () => ({ genesisBytes: new SignedStream().genesisBytes })), 'another stream'],
      [bytes.subarray(0, -1), 'CTNA'],
      [new Uint8Array(0), 'CTNA'],
      [bytes, 'its name', { form: 1 }],
      [bytes, 'its name', { seal: '0'.repeat(16) }]
    ]

    for (const [data, reason, name] of cases) {
      await expectFailure(openedAs(data, name), ArchiveDamagedError, reason)
    }
  })

  it('tells a missing object from a store that fails', async () => {
    const store = new MemoryStore()
    const archived = await opened(store, stream, await upload(store, stream, 0))
    store.isDown = true
    await expectFailure(archived.verify(), ArchiveUnavailableError)
    store.isDown = false
    store.objects.clear()
    await expectFailure(archived.verify(), ObjectGoneError)
  })

  describe('in its golden file', () => {
    const golden = goldenObject()
    const listed = parseSegmentObject({ key: GOLDEN_KEY, bytes: golden.length, modifiedMs: 0 })!
    const segment = firstSegment(SegmentFooter.decode(footerOf(golden)).genesisBytes)
    const open = async (data: Uint8Array): Promise<ArchivedSegment> => {
      const store = new MemoryStore()
      store.objects.set(GOLDEN_KEY, { data, modifiedMs: 0 })
      return await ArchivedSegment.open(store, listed, segment, verifySignature)
    }

    it('has the blocks, and is written again with the same bytes', async () => {
      const archived = await open(golden)
      const [chunk] = await archived.readChunks(0, 1)
      const store = new MemoryStore()
      const { key } = await writeSegmentObject(store, {
        segment,
        genesisBytes: archived.genesisBytes,
        certificate: archived.seal.certificate,
        frames: () => archived.frames(),
        clock: systemClock
      })

      expect([...[...framesOf(chunk!.bytes)][0]!.data()].slice(2, 6).map(data => Buffer.from(data).toString()))
        .to.deep.equal(['block 2', '', '', 'block 5'])
      expect(golden.equals(store.objects.get(key)!.data)).to.equal(true)
      expect(key.slice(0, -38)).to.equal(GOLDEN_KEY.slice(0, -38))
    })

    it('is damaged by a flipped bit in any part', async () => {
      for (let at = 0; at < golden.length; at += golden[at] === 0 ? 61 : 13) {
        const flipped = Uint8Array.from(golden)
        flipped[at]! ^= 1 << at % 8
        await expectFailure(open(flipped).then(async archived => await archived.verify()), ArchiveDamagedError)
      }
    })
  })
})
