import { expect } from 'chai'
import * as fc from 'fast-check'
import { systemClock } from '../../src/base/clock.js'
import { CorruptSegmentError } from '../../src/base/errors.js'
import {
  BlockKind,
  canPack,
  Codec,
  concat,
  Pack,
  packFrames,
  receivedFrames,
  seedOf,
  sha256,
  verifyFrame
} from '../../src/chain/index.js'
import { framesIn, MERGED_BYTES, toParts } from '../../src/storage/segments/packed-format.js'
import { contains } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { lacks } from '../needs.js'
import { MemoryStorage } from './memory-storage.js'
import { appendSeal, frameAfter, segmentHeader, texts, tipAfter, tipOf } from './frames.js'
import type { Certificate, Frame } from '../../src/chain/index.js'
import type { SegmentStore } from '../../src/storage/segment-store.js'
import type { MemoryStorageOptions } from './memory-storage.js'

const MiB = 1024 * 1024
const MARKER = 'the secret of customer 17'
const BASE = 37
const shape = { number: 1, baseHeight: BASE, capacity: 4 * MiB, erasable: true }
const header = segmentHeader(shape)
const { segment } = header

/** Appends a frame as one that arrived with a codec, and with its pack. */
function append (store: SegmentStore, blocks: readonly string[], codec: Codec | 'plain' = Codec.lz4): Frame {
  const frame = frameAfter(tipOf(store), blocks, BlockKind.data, systemClock)
  if (codec !== 'plain') {
    frame.codec = codec
    frame.pack = packFrames(frame.bytes, { content: 'bytes', codec })
  }
  store.append(frame)

  return frame
}

function lines (count: number, bytes: number): string[] {
  return Array.from({ length: count }, (_, index) => `line ${index} `.padEnd(bytes, '.'))
}

/** Appends about 750 kB: small frames, a large one, and small ones again. The second frame has the marker. */
function fill (store: SegmentStore): Frame[] {
  return [
    append(store, lines(3, 10)),
    append(store, ['before', MARKER, 'after']),
    ...Array.from({ length: 30 }, () => append(store, lines(10, 1_000))),
    append(store, lines(500, 200)),
    ...Array.from({ length: 30 }, () => append(store, lines(10, 1_000)))
  ]
}

async function seal (store: SegmentStore): Promise<void> {
  appendSeal(store)
  await store.seal()
}

function extensions ({ memory }: MemoryStorage): string[] {
  return memory.paths.filter(path => path !== 'journal').map(path => path.split('.').at(-1)!)
}

function fileOf ({ memory }: MemoryStorage, extension: string): Buffer {
  return memory.bytes(memory.paths.find(path => path.endsWith(`.${extension}`))!)
}

async function packsOf (store: SegmentStore): Promise<Pack[]> {
  return (await store.readPacks(BASE, store.end, Infinity) ?? []).filter(part => part instanceof Pack)
}

/** Verifies a segment, and returns true if its index had to be rebuilt. */
async function scrub (store: SegmentStore): Promise<boolean> {
  let last
  for await (const verified of store.verify()) {
    last = verified
  }
  expect(last?.end).to.equal(store.end)

  return last?.indexMade === true
}

/** Makes the disk fail from an operation on, while a function runs. Returns true if that didn't get so far. */
async function isDoneBefore (storage: MemoryStorage, step: number, work: () => Promise<unknown>): Promise<boolean> {
  const check = storage.memory.check.bind(storage.memory)
  let operations = 0
  storage.memory.check = doing => {
    if (++operations >= step) {
      throw Object.assign(new Error('the machine has no power'), { code: 'EIO' })
    }
    check(doing)
  }
  await Promise.allSettled([work()])
  storage.memory.check = check

  return operations < step
}

describe('a packed segment', () => {
  let storage: MemoryStorage
  let store: SegmentStore
  let warnings: string[]

  async function begin (options: MemoryStorageOptions = {}): Promise<void> {
    warnings = []
    storage = await MemoryStorage.make({ onWarning: ({ message }) => warnings.push(message), ...options })
    store = await storage.create(header)
  }

  async function commit (end = store.end): Promise<void> {
    await store.sync()
    storage.markDecided(segment, end)
    await storage.packing.onIdle()
  }

  before(function () {
    if (!canPack) {
      lacks(this, 'the addon')
    }
  })
  beforeEach(async () => await begin())
  afterEach(async () => await storage.close())

  it('answers every question like the plain segment with the same frames', async () => {
    const frames = fc.array(
      fc.record({
        count: fc.integer({ min: 1, max: 300 }),
        bytes: fc.constantFrom(0, 20, 300),
        isCommitted: fc.boolean()
      }),
      { minLength: 1, maxLength: 30, size: 'max' }
    )
    await fc.assert(
      fc.property(
        frames,
        fc.array(fc.tuple(fc.nat(), fc.nat(), fc.nat(MiB)), { minLength: 8 }),
        async (all, asked) => {
          await storage.close()
          await begin()
          const other = await MemoryStorage.make()
          const plain = await other.create(header)
          for (const { count, bytes, isCommitted } of all) {
            plain.append(Object.assign(append(store, lines(count, bytes)), { codec: undefined }))
            if (isCommitted) {
              await commit()
            }
          }
          plain.append(appendSeal(store))
          await Promise.all([store.seal(), plain.seal()])
          expect([extensions(storage), extensions(other)]).to.deep.equal([['packed'], ['data', 'index']])
          storage = await storage.reopen()
          store = await storage.open(segment)

          for (const [first, second, maxBytes] of asked) {
            const [from, last] = [first, second].map(at => BASE + at % (store.end - BASE)).sort((a, b) => a - b) as [
              number,
              number
            ]
            const [frame] = plain.frames(from)
            verifyFrame(frame!)
            const answers = await Promise.all([store, plain].map(async each => ({
              read: concat(each.read(from, last + 1, maxBytes)),
              place: each.frameAt(from),
              byTime: [0, 1].map(later => each.heightAt(frame!.timestamp + later)),
              byHash: [frame!.hashOf(from - frame!.height), sha256(frame!.bytes)].map(hash => each.heightOf(hash)),
              path: concat(await each.pathOf(from + 1, { end: last + 1 } as Certificate))
            })))
            expect(answers[0]).to.deep.equal(answers[1])
          }
          expect([store.usedBytes, await scrub(store), warnings]).to.deep.equal([plain.usedBytes, false, []])
          await other.close()
        }
      ),
      { numRuns: 4 }
    )
  })

  it('gets only committed frames, keeps large packs, and merges small frames', async () => {
    const frames = fill(store)
    const large = frames[32]!
    await commit(large.height)
    expect((await packsOf(store)).map(({ end }) => end < large.height)).to.deep.equal([true])

    await commit()
    const packs = await packsOf(store)
    expect(packs.map(({ codec }) => codec)).to.deep.equal([Codec.lz4, Codec.lz4, Codec.lz4, Codec.lz4])
    expect(Buffer.from(packs[2]!.bytes).equals(large.pack!.bytes)).to.equal(true)
    expect(concat(packs.map(framesIn))).to.deep.equal(concat(store.read(BASE, packs.at(-1)!.end, Infinity)))
    expect(store.readPacks(store.end - 1, store.end, Infinity)).to.equal(undefined)
  })

  it('merges as many frames as fit the limit of a pack, and no more', () => {
    const frames = Array.from({ length: 5 }, () => append(store, lines(1, MERGED_BYTES * 3 / 8), 'plain'))
    const parts = toParts(concat(frames.map(({ bytes }) => bytes)), header.descriptor.settings, Codec.lz4)

    expect(parts.map(({ count }) => count)).to.deep.equal([2, 2, 1])
  })

  it('merges the frames of a shared pack again', async () => {
    const first = frameAfter(tipOf(store), lines(200, 200))
    const second = frameAfter(tipAfter(first), lines(200, 200))
    const pack = packFrames(concat([first.bytes, second.bytes]), { content: undefined, codec: Codec.lz4 })
    store.append(Object.assign(first, { codec: Codec.lz4, pack }))
    await seal(store)

    expect((await packsOf(store)).map(({ count, codec }) => [count, codec])).to.deep.equal([[200, Codec.lz4]])
  })

  it("doesn't keep the pack of a frame that was cut", async () => {
    const { height } = append(store, lines(500, 200))
    store.cut(height)
    append(store, lines(500, 201), 'plain')
    await seal(store)

    expect(texts(store).slice(0, -1)).to.deep.equal(lines(500, 201))
    expect((await packsOf(store))[0]!.codec).to.equal(Codec.none)
  })

  const wrongPacks: Record<string, (own: Pack, other: Pack) => Pack | undefined> = {
    'has other data': (_own, other) => other,
    'another frame came out of': (_own, other) => receivedFrames(other.bytes, Infinity)[0]!.pack,
    'was damaged after its frame came out': own => {
      const pack = receivedFrames(own.bytes, Infinity)[0]!.pack!
      pack.bytes[pack.length - 1]! ^= 1
      return pack
    }
  }
  for (const [fault, wrongPack] of Object.entries(wrongPacks)) {
    it(`doesn't keep a pack that ${fault}`, async () => {
      const frame = frameAfter(tipOf(store), lines(500, 200), BlockKind.data, systemClock)
      const other = frameAfter(tipOf(store), lines(500, 200).reverse(), BlockKind.data, systemClock)
      const packOf = ({ bytes }: Frame): Pack => packFrames(bytes, { content: 'bytes' })!
      store.append(Object.assign(frame, { codec: Codec.zstd, pack: wrongPack(packOf(frame), packOf(other)) }))
      await seal(store)

      expect([extensions(storage), await scrub(store), warnings]).to.deep.equal([['packed'], false, []])
      expect(texts(store).slice(0, -1)).to.deep.equal(lines(500, 200))
    })
  }

  it('leaves its seal out of packs, so that readers of packs find the next segment', async () => {
    append(store, lines(10, 100))
    store.append(frameAfter(tipOf(store), lines(1, 1_000), BlockKind.seal))
    await store.seal()

    const parts = await store.readPacks(BASE, store.end, Infinity)
    expect(parts!.map(part => part instanceof Pack)).to.deep.equal([true, false])
  })

  it('gives a pack no codec that one of its frames lacked', async () => {
    append(store, lines(10, 100), Codec.zstd)
    append(store, lines(10, 100), 'plain')
    await seal(store)

    expect((await packsOf(store))[0]!.codec).to.equal(Codec.none)
  })

  it('is made of plain frames with the setting zstd, and not without it', async () => {
    const other = await storage.create(segmentHeader({ name: 'other', compression: 'zstd' }))
    for (const each of [store, other]) {
      append(each, lines(10, 100), 'plain')
      await seal(each)
    }

    expect(extensions(storage).sort()).to.deep.equal(['data', 'index', 'packed'])
  })

  it('counts both files while it is open, and only the packed one afterwards', async () => {
    const free = storage.roomBytes
    fill(store)
    await commit()
    expect(free - storage.roomBytes).to.equal(fileOf(storage, 'packing').length)

    await seal(store)
    const { length } = fileOf(storage, 'packed')
    expect(length).to.be.below(store.usedBytes / 20)
    expect([storage.fileBytes(segment), storage.storedBytes(segment)]).to.deep.equal([length, length])
    storage = await storage.reopen()
    expect(storage.roomBytes).to.equal(free + 4 * MiB - length)
    await storage.remove(segment)
    expect([storage.roomBytes, extensions(storage)]).to.deep.equal([free + 4 * MiB, []])
  })

  it('takes no space that is reserved, and is packed once the seal has freed some', async () => {
    await storage.close()
    await begin({ roomBytes: 4 * MiB })
    fill(store)
    await commit()
    expect(extensions(storage)).to.deep.equal(['data'])
    expect(warnings).to.have.length(1)

    await seal(store)
    expect(extensions(storage)).to.deep.equal(['packed'])
  })

  it('gives its second file up if that makes enough room, and is packed at the seal', async () => {
    fill(store)
    await commit()
    const bytes = storage.roomBytes + fileOf(storage, 'packing').length
    expect([await storage.giveWay(bytes + 1), extensions(storage)]).to.deep.equal([false, ['data', 'packing']])
    expect([await storage.giveWay(bytes), storage.roomBytes]).to.deep.equal([true, bytes])
    fill(store)
    await commit()
    expect(extensions(storage)).to.deep.equal(['data'])

    const expected = texts(store)
    await seal(store)
    expect([extensions(storage), texts(store).slice(0, -1), warnings]).to.deep.equal([['packed'], expected, []])
  })

  it('gives its key index up if the disk has no other room', async () => {
    fill(store)
    await seal(store)
    await storage.keys.write(segment, { tag: 0, hasTimes: false }, async () => ({
      chunks: [new Uint32Array(3_000).fill(7)]
    }))
    const { length } = fileOf(storage, 'keys')
    Object.assign(storage.memory, { room: () => ({ freeBytes: 0, totalBytes: 0 }) })
    storage = await storage.reopen()

    expect([await storage.giveWay(length + 1), await storage.keys.search(segment, 0, []) != null]).to.deep.equal([
      false,
      true
    ])
    expect([await storage.giveWay(length), extensions(storage)]).to.deep.equal([true, ['packed']])
  })

  it('leaves no frames in memory when it is removed', async () => {
    append(store, [MARKER])
    await seal(store)
    texts(store)
    await storage.remove(segment)

    expect(storage.unpacked.size).to.equal(0)
  })

  it('stays plain if its second file fails', async () => {
    fill(store)
    await commit()
    const expected = texts(store)
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) =>
      path.endsWith('.packing') ? await Promise.reject(new Error('no space left')) : await open(path, mode)
    await seal(store)

    expect(extensions(storage)).to.deep.equal(['data', 'index'])
    expect(texts(store).slice(0, -1)).to.deep.equal(expected)
    expect(warnings.join()).to.contain('no space left')
  })

  it('continues its second file after a restart, where that is damaged', async () => {
    fill(store)
    await commit()
    const [first, second] = await packsOf(store)
    storage = await storage.reopen()
    fileOf(storage, 'packing')[4096 + first!.length + 100]! ^= 1
    store = await storage.open(segment)

    const packs = await eventually('it is rebuilt', async () => {
      const packs = await packsOf(store)
      return packs.length > 1 ? packs : undefined
    })
    expect(packs.slice(0, 2).map(({ height, codec }) => [height, codec]))
      .to.deep.equal([[BASE, Codec.lz4], [second!.height, Codec.none]])
  })

  it("doesn't replace the data file by a second file that was damaged meanwhile", async () => {
    fill(store)
    await commit()
    const expected = texts(store)
    fileOf(storage, 'packing')[4096 + 100]! ^= 1
    await seal(store)

    expect([extensions(storage), await scrub(store)]).to.deep.equal([['packed'], false])
    expect(texts(store).slice(0, -1)).to.deep.equal(expected)
  })

  it('has all frames, and one kind of file, after a power cut at any operation of its seal', async () => {
    for (let step = 1, isDone = false; !isDone; step++) {
      await storage.close()
      await begin()
      append(store, lines(500, 200))
      await commit()
      append(store, ['last'])
      appendSeal(store)
      await store.sync()
      const expected = texts(store)
      isDone = await isDoneBefore(storage, step, async () => await store.seal())

      storage = await storage.crash(step * 300)
      store = await storage.open(segment)
      await store.seal()
      expect(texts(store), `operation ${step}`).to.deep.equal(expected)
      expect([extensions(storage), await scrub(store)], `operation ${step}`).to.deep.equal([['packed'], false])
    }
  })

  it('leaves the text, the salt and the seed of an erased block in no file, whenever the power fails', async () => {
    for (let step = 1, isDone = false; !isDone; step++) {
      await storage.close()
      await begin()
      const frame = append(store, ['before', MARKER, 'after'.padEnd(500)])
      append(store, lines(500, 200))
      await seal(store)
      const cursor = frame.cursor()
      const secrets = [MARKER, cursor.next() && cursor.next() ? cursor.salt : '', seedOf(frame)]
      const old = fileOf(storage, 'packed')
      expect(secrets.map(secret => contains(old, secret))).to.deep.equal([true, true, true])
      const erase = async (): Promise<void> =>
        await (await storage.erase(segment, [{ from: BASE + 1, to: BASE + 2 }]))?.()
      isDone = await isDoneBefore(storage, step, erase)

      if (!isDone) {
        storage = await storage.crash(step * 100)
        store = await storage.open(segment)
        await erase()
      }
      const files = [...isDone ? [old] : [], ...storage.memory.paths.map(path => storage.memory.bytes(path))]
      expect(secrets.filter(secret => files.some(file => contains(file, secret))), `operation ${step}`).to.deep.equal(
        []
      )
      expect(texts(store).slice(0, 4)).to.deep.equal(['before', '', 'after'.padEnd(500), lines(1, 200)[0]])
      expect([store.heightOf(frame.hashOf(1)), await scrub(store)]).to.deep.equal([BASE + 1, false])
    }
  })

  it('is read while an erasure replaces its file', async () => {
    fill(store)
    await seal(store)
    const rename = storage.memory.rename.bind(storage.memory)
    let read: string[] = []
    storage.memory.rename = async (from, to) => {
      await rename(from, to)
      storage.dropCaches()
      read = texts(store)
    }
    await storage.erase(segment, [{ from: BASE + 4, to: BASE + 5 }])

    expect(read).to.deep.equal(texts(store))
    expect(read.slice(3, 6)).to.deep.equal(['before', '', 'after'])
  })

  it('reports a flipped bit in its header or its parts, and rebuilds its ending after one there', async () => {
    const frame = append(store, lines(100, 50))
    await seal(store)
    const original = Buffer.from(fileOf(storage, 'packed'))
    const partsEnd = (await store.readPacks(BASE, store.end, Infinity))!.reduce((sum, { length }) => sum + length, 4096)

    for (const isOpen of [true, false]) {
      for (let at = 20; at < original.length; at += at < 4096 ? 4_080 : at < original.length - 80 ? 61 : 7) {
        if (!isOpen) {
          await store.close()
        }
        fileOf(storage, 'packed')[at]! ^= 1 << at % 8
        const result = await storage.open(segment).then(scrub).catch((err: unknown) => err)
        if (at < partsEnd) {
          expect(result, `byte ${at}`).to.be.instanceOf(CorruptSegmentError)
          fileOf(storage, 'packed').set(original)
        }
        store = await storage.open(segment)
        expect(fileOf(storage, 'packed').equals(original), `byte ${at}`).to.equal(true)
        expect(store.heightOf(frame.lastHash)).to.equal(frame.end - 1)
      }
    }
  })

  it('fails reads of a damaged pack, and is moved to quarantine', async () => {
    fill(store)
    await seal(store)
    fileOf(storage, 'packed')[4096 + 100]! ^= 1

    expect(() => store.read(BASE, store.end, 1)).to.throw(CorruptSegmentError)
    for (const reading of [store.load(BASE, store.end, 1)!, store.readPacks(BASE, store.end, 1)!]) {
      expect(await reading.catch((err: unknown) => err)).to.be.instanceOf(CorruptSegmentError)
    }
    await storage.quarantine(segment)
    storage = await storage.reopen()
    const [{ name, header: found }] = await storage.quarantined() as [{ name: string, header?: typeof header }]
    expect(found?.segment).to.equal(segment)
    await storage.removeQuarantined(name)
    expect(extensions(storage)).to.deep.equal([])
  })

  it("reads its directory ahead when it is opened, so that the event loop doesn't wait for the disk", async () => {
    fill(store)
    await seal(store)
    storage = await storage.reopen()
    const disk = storage.memory
    const open = disk.open.bind(disk)
    const readNow = disk.readNow.bind(disk)
    const readAhead: Array<{ from: number, to: number }> = []
    const wereReadAhead: boolean[] = []
    disk.open = async (path, mode) => {
      const file = await open(path, mode)
      const read = file.read.bind(file)
      file.read = async (target, from) => {
        readAhead.push({ from, to: from + target.length })
        return await read(target, from)
      }
      return file
    }
    disk.readNow = (path, from, to) => {
      wereReadAhead.push(readAhead.some(range => range.from <= from && to <= range.to))
      return readNow(path, from, to)
    }
    await storage.open(segment)

    expect(wereReadAhead).to.deep.equal([true, true])
  })

  it("is verified and opened if the database doesn't know its seal", async () => {
    fill(store)
    await seal(store)
    const expected = texts(store)
    storage.values.delete([...storage.values.keys()].find(key => key.startsWith('seal/'))!)
    storage = await storage.reopen()
    store = await storage.open(segment)

    expect([store.sealed, texts(store)]).to.deep.equal([true, expected])
  })
})
