import { expect } from 'chai'
import { nextTurn, systemClock } from '../../src/base/clock.js'
import { fromText } from '../../src/chain/index.js'
import { keyTerm } from '../../src/chain/records/selector.js'
import { MapCache } from '../../src/storage/disk/map-cache.js'
import { KeyFiles } from '../../src/storage/segments/key-files.js'
import { ANY_HASH, hashAt, indexHashOf, ordinalAt, pairOf } from '../../src/storage/segments/key-pairs.js'
import { KeySummaries } from '../../src/storage/segments/key-summaries.js'
import { appendSeal, segmentHeader } from './frames.js'
import { MemoryDisk } from './memory-disk.js'
import { MemoryStorage } from './memory-storage.js'
import { TIME_END } from '../../src/chain/records/records.js'
import type { IndexContent } from '../../src/storage/segment-store.js'

const TAG = 5
const header = segmentHeader({ number: 65, baseHeight: 37, erasable: true })
const { stream, segment } = header
const summary = { stream, first: 64, tag: 9 }
const pairs = (...all: Array<[hash: number, ordinal: number]>): Uint32Array =>
  Uint32Array.from(all.flatMap(([hash, ordinal]) => pairOf(hash, ordinal)))
const FORM = { tag: TAG, hasTimes: true }
/** The record with the ordinal 1 has the greatest time. */
const index = async (): Promise<IndexContent> => ({
  chunks: [pairs([7, 0], [7, 1], [8, 1])],
  times: pairs([1_000, 0], [2_000, 1])
})

describe('a summary of key indexes', () => {
  let storage: MemoryStorage
  const summarize = async (): Promise<void> => await storage.keys.summarize(summary, [undefined, segment], TAG)
  const paths = (): string[] => storage.memory.paths.filter(path => path.includes('.summary'))

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    const store = await storage.create(header)
    appendSeal(store)
    await store.seal()
    await storage.keys.write(segment, FORM, index)
    await summarize()
    expect(paths()).to.deep.equal([`streams/${stream}/0000000064.summary`])
  })
  afterEach(async () => {
    await storage.close()
  })

  it('lists each hash of a segment once, and a segment that the node lacks for any hash', async () => {
    storage = await storage.reopen()

    expect((await storage.keys.searchSummary(summary, [7]))!(7)).to.deep.equal(pairs([ANY_HASH, 0], [7, 1], [8, 1]))
  })

  it('counts as missing if it has another tag, or is damaged', async () => {
    expect(await storage.keys.searchSummary({ ...summary, tag: 10 }, [7])).to.equal(undefined)
    const file = storage.memory.bytes(paths()[0]!)
    file[24]! ^= 1

    expect(await storage.keys.searchSummary(summary, [7])).to.equal(undefined)
  })

  it('loses the hashes that only erased blocks had, and can be searched during the whole erasure', async () => {
    let isErasing = true
    const erasing = storage.erase(segment, [{ from: 38, to: 39 }]).finally(() => {
      isErasing = false
    })
    while (isErasing) {
      expect(await storage.keys.searchSummary(summary, [7])).to.be.a('function')
      expect(await storage.keys.search(segment, TAG, [7])).to.be.a('function')
      await nextTurn(systemClock)
    }
    await erasing
    storage = await storage.reopen()

    expect((await storage.keys.searchSummary(summary, [7]))!(7)).to.deep.equal(pairs([ANY_HASH, 0], [7, 1]))
    expect((await storage.keys.search(segment, TAG, [7]))!(7)).to.deep.equal(pairs([7, 0]))
  })

  it('has the times of each segment, and loses that of an erased record together with the index', async () => {
    const timesIn = (bounds: Uint32Array | undefined): number[] =>
      [...bounds!.keys()].filter(at => at % 3 === 0).map(at => hashAt(bounds!, at))
    expect(timesIn(await storage.keys.timesOfSummary(summary))).to.deep.equal([0, TIME_END, 1_000, 2_000])
    await storage.erase(segment, [{ from: 38, to: 39 }])
    storage = await storage.reopen()

    expect(timesIn(await storage.keys.timesOfSummary(summary))).to.deep.equal([0, TIME_END, 1_000, TIME_END])
    expect(timesIn(await storage.keys.timesOf(segment))).to.deep.equal([1_000, TIME_END])
  })

  it('loses the time of an erased record that has no key', async () => {
    await storage.keys.write(segment, { ...FORM, tag: 6 }, async () => ({ ...await index(), chunks: [] }))
    await storage.keys.summarize(summary, [undefined, segment], 6)
    await storage.erase(segment, [{ from: 38, to: 39 }])
    const time = Buffer.from(pairs([2_000, 1]).buffer)

    expect(storage.memory.paths.filter(path => Buffer.from(storage.memory.bytes(path)).includes(time))).to.be.empty
  })

  it('has no times while an index lacks them, which is then written again', async () => {
    const withoutTimes = { tag: 6, hasTimes: false }
    await storage.keys.write(segment, withoutTimes, async () => ({ chunks: (await index()).chunks }))
    await storage.keys.summarize(summary, [undefined, segment], 6)
    storage = await storage.reopen()
    expect(await storage.keys.searchSummary(summary, [7])).to.be.a('function')
    expect([await storage.keys.timesOfSummary(summary), await storage.keys.timesOf(segment)])
      .to.deep.equal([undefined, undefined])
    await storage.keys.write(segment, { tag: 6, hasTimes: true }, index)

    expect([paths(), await storage.keys.timesOf(segment)]).to.deep.equal([[], (await index()).times])
  })

  for (const [name, damage] of Object.entries({ changed: 4, 'counted wrongly': 32 })) {
    it(`is removed by an erasure if the index's times are ${name}`, async () => {
      const file = storage.memory.bytes(storage.memory.paths.find(path => path.endsWith('.keys'))!)
      file[file.length - damage]! ^= 6
      storage = await storage.reopen()
      await storage.erase(segment, [{ from: 38, to: 39 }])

      expect(storage.memory.paths.filter(path => /keys|summary/.test(path))).to.deep.equal([])
    })
  }

  it('is removed by an erasure if the index is damaged, which alone tells the erased hashes', async () => {
    storage.memory.bytes(storage.memory.paths.find(path => path.endsWith('.keys'))!).fill(0, 24)
    await storage.erase(segment, [{ from: 38, to: 39 }])

    expect(storage.memory.paths.filter(path => /keys|summary/.test(path))).to.deep.equal([])
  })

  const CHANGES: Record<string, () => Promise<unknown>> = {
    removed: async () => await storage.remove(segment),
    quarantined: async () => await storage.quarantine(segment),
    'indexed with other headers': async () => await storage.keys.write(segment, { ...FORM, tag: TAG + 1 }, index)
  }
  for (const [name, change] of Object.entries(CHANGES)) {
    it(`is removed when a segment is ${name}, even while the summary is being built`, async () => {
      await Promise.all([summarize(), change()])

      expect([paths(), await storage.keys.searchSummary(summary, [7])]).to.deep.equal([[], undefined])
    })
  }

  it('gives way before the indexes if the disk has no other room', async () => {
    Object.assign(storage.memory, { room: () => ({ freeBytes: 0, totalBytes: 0 }) })
    storage = await storage.reopen()
    await storage.giveWay(1)
    expect(await storage.keys.search(segment, TAG, [])).to.be.a('function')
    await summarize()

    expect(paths()).to.deep.equal([])
  })

  describe('with a kept index', () => {
    const files = (): string[] =>
      storage.memory.paths.filter(path => path.startsWith('streams/')).map(path => path.split('.').at(-1)!).sort()

    beforeEach(async () => {
      await storage.remove(segment, { stream, number: 65 })
      storage = await storage.reopen()
      expect(files()).to.deep.equal(['keys', 'summary'])
    })

    it('loses erased hashes without the data, and remembers how far it has come', async () => {
      await storage.keys.erase(segment, 37, [{ from: 38, to: 39 }])
      await storage.keys.markErased(stream, 12)
      storage = await storage.reopen()

      expect((await storage.keys.searchSummary(summary, [7]))!(7)).to.deep.equal(pairs([ANY_HASH, 0], [7, 1]))
      expect((await storage.keys.search(segment, TAG, [7]))!(7)).to.deep.equal(pairs([7, 0]))
      expect(await storage.keys.erasedTo(stream)).to.equal(12)
    })

    it('gives way alone if the disk has no other room', async () => {
      Object.assign(storage.memory, { room: () => ({ freeBytes: 0, totalBytes: 0 }) })
      storage = await storage.reopen()

      expect([await storage.giveWay(1), await storage.giveWay(1), files()]).to.deep.equal([true, false, ['keys']])
    })

    it('is removed with that index by a recovery of its segment, but not of a later one', async () => {
      await storage.forgetStream(stream, 66)
      expect(files()).to.deep.equal(['keys', 'summary'])
      await storage.forgetStream(stream, 65)

      expect([files(), [...storage.keys.streamsWithKept]]).to.deep.equal([[], []])
    })

    it('is removed with that index when the segment returns to the node', async () => {
      await storage.create(header)

      expect(files()).to.deep.equal(['data'])
    })
  })

  it('has every hash of large and small indexes when it is built in many passes', async () => {
    const options = { disk: new MemoryDisk(), maps: new MapCache(), clock: systemClock }
    const indexes = new KeyFiles('.keys', options)
    const summaries = new KeySummaries(indexes, options, 4_096)
    const hashes = Array.from({ length: 5_000 }, (_, at) => indexHashOf(keyTerm(fromText(`key ${at}`)).digest))
    await indexes.write('large', FORM, () => [...hashes, ...hashes].map((hash, at) => pairs([hash, at])))
    await indexes.write('small', FORM, () => hashes.slice(0, 10).map((hash, at) => pairs([hash, at])))
    await summaries.build('all', 1, { tag: TAG, paths: ['small', 'large'] })
    const bucketOf = (await summaries.files.search('all', 1, hashes))!
    const segmentsWith = (hash: number): number[] => {
      const bucket = bucketOf(hash)
      const places = [...bucket.keys()].filter(at => at % 3 === 0 && hashAt(bucket, at) === hash)
      return places.map(at => ordinalAt(bucket, at))
    }

    expect(hashes.map(segmentsWith)).to.deep.equal(hashes.map((_, at) => at < 10 ? [0, 1] : [1]))
  })
})
