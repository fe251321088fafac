import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { MapCache } from '../../src/storage/disk/map-cache.js'
import { ANY_HASH, KeyFiles } from '../../src/storage/segments/key-files.js'
import { KeySummaries } from '../../src/storage/segments/key-summaries.js'
import { appendSeal, segmentHeader } from './frames.js'
import { MemoryDisk } from './memory-disk.js'
import { MemoryStorage } from './memory-storage.js'

const TAG = 5
const header = segmentHeader({ number: 65, baseHeight: 37, erasable: true })
const { stream, segment } = header
const summary = { stream, first: 64, tag: 9 }
const index = async (): Promise<Uint32Array[]> => [Uint32Array.of(7, 0, 7, 1, 8, 1)]

describe('a summary of key indexes', () => {
  let storage: MemoryStorage
  const summarize = async (): Promise<void> => await storage.summarizeKeys(summary, [undefined, segment], TAG)
  const paths = (): string[] => storage.memory.paths.filter(path => path.includes('.summary'))

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    const store = await storage.create(header)
    appendSeal(store)
    await store.seal()
    await storage.indexKeys(segment, TAG, index)
    await summarize()
    expect(paths()).to.deep.equal([`streams/${stream}/0000000064.summary`])
  })
  afterEach(async () => {
    await storage.close()
  })

  it('lists each hash of a segment once, and a segment that the node lacks for any hash', async () => {
    storage = await storage.reopen()

    expect([...(await storage.searchSummary(summary, [7]))!(7)]).to.deep.equal([ANY_HASH, 0, 7, 1, 8, 1])
  })

  it('counts as missing if it has another tag, or is damaged', async () => {
    expect(await storage.searchSummary({ ...summary, tag: 10 }, [7])).to.equal(undefined)
    const file = storage.memory.bytes(paths()[0]!)
    file[file.length - 8]! ^= 1

    expect(await storage.searchSummary(summary, [7])).to.equal(undefined)
  })

  const CHANGES: Record<string, () => Promise<unknown>> = {
    erased: async () => await storage.erase(segment, []),
    removed: async () => await storage.remove(segment),
    quarantined: async () => await storage.quarantine(segment),
    'indexed with other headers': async () => await storage.indexKeys(segment, TAG + 1, index)
  }
  for (const [name, change] of Object.entries(CHANGES)) {
    it(`is removed when a segment is ${name}, even while the summary is being built`, async () => {
      await Promise.all([summarize(), change()])

      expect([paths(), await storage.searchSummary(summary, [7])]).to.deep.equal([[], undefined])
    })
  }

  it('gives way before the indexes if the disk has no other room', async () => {
    Object.assign(storage.memory, { room: () => ({ freeBytes: 0, totalBytes: 0 }) })
    storage = await storage.reopen()
    await storage.giveWay(1)
    expect(await storage.searchKeys(segment, TAG, [])).to.be.a('function')
    await summarize()

    expect(paths()).to.deep.equal([])
  })

  it('lists a segment for any hash if its hashes exceed the limit', async () => {
    const options = { disk: new MemoryDisk(), maps: new MapCache(), clock: systemClock }
    const indexes = new KeyFiles('.keys', options)
    const summaries = new KeySummaries(indexes, options, 3)
    await indexes.write('index', TAG, () => [Uint32Array.of(7, 0, 8, 1)])
    await summaries.build('all', 1, { tag: TAG, paths: ['index', 'index'] })

    expect([...(await summaries.files.search('all', 1, [7]))!(7)]).to.deep.equal([7, 0, 8, 0, ANY_HASH, 1])
  })
})
