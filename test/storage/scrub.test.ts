import { expect } from 'chai'
import { parseFrame } from '../../src/chain/index.js'
import { CorruptSegmentError } from '../../src/base/errors.js'
import { INDEX_HEADER_BYTES } from '../../src/storage/segments/sealed-index.js'
import { MemoryStorage } from './memory-storage.js'
import { NEVER_DIRECT } from './contract.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import type { SegmentStore, Verified } from '../../src/storage/segment-store.js'

const PAGE_BYTES = 4096

describe('verifying a sealed segment', () => {
  const header = segmentHeader()
  let storage: MemoryStorage
  let store: SegmentStore

  async function verifyAgain (): Promise<Verified[]> {
    const all: Verified[] = []
    for await (const verified of store.verify()) {
      all.push(verified)
    }

    return all
  }

  async function fault (): Promise<unknown> {
    return await verifyAgain().then(() => undefined, (err: unknown) => err)
  }

  function file (kind: 'data' | 'index'): Buffer {
    return storage.memory.bytes(storage.memory.paths.find(path => path.endsWith(`.${kind}`))!)
  }

  beforeEach(async () => {
    storage = await MemoryStorage.make()
    store = await storage.create(header)
    append(store, 'one', 'and two')
    append(store, 'three, which is longer and needs no padding')
    appendSeal(store)
    await store.sync()
    await store.seal()
  })
  afterEach(async () => {
    await storage.close()
  })

  it('succeeds as long as it is intact', async () => {
    const all = await verifyAgain()

    expect(all.at(-1)?.end).to.equal(store.end)
    expect(all.reduce((sum, { bytes }) => sum + bytes, 0)).to.equal(PAGE_BYTES + store.usedBytes)
  })

  it('fails after any bit has changed: header, frames, padding or the last page', async () => {
    const bytes = file('data')
    expect(bytes.length).to.equal(2 * PAGE_BYTES)

    for (let at = 0; at < bytes.length; at++) {
      const bit = 1 << (at * 5 % 8)
      bytes[at]! ^= bit
      const found = await fault()
      bytes[at]! ^= bit
      if (!(found instanceof CorruptSegmentError)) {
        expect.fail(`a bit that has changed at byte ${at} gave ${String(found)}`)
      }
    }
    expect(await fault()).to.equal(undefined)
  })

  it('fails after its file was truncated or removed', async () => {
    const path = storage.memory.paths.find(path => path.endsWith('.data'))!
    const handle = await storage.memory.open(path, 'write')
    await handle.truncate(PAGE_BYTES + 8)

    expect(await fault()).to.be.instanceOf(CorruptSegmentError)
    expect(() => store.read(0, store.end, 1024)).to.throw(CorruptSegmentError, 'shorter')
    expect(() => store.heightAt(0)).to.throw(CorruptSegmentError, 'shorter')
    await storage.memory.remove(path)
    expect(await fault()).to.be.instanceOf(CorruptSegmentError).with.property('reason', 'the file is missing')
    expect(() => store.frameAt(0)).to.throw(CorruptSegmentError, 'shorter')
  })

  it('rebuilds its index from the data if that is damaged or missing', async () => {
    const whole = Buffer.from(file('index'))
    for (let at = 0; at < whole.length; at += 7) {
      file('index')[at]! ^= 1 << (at % 8)
      expect((await verifyAgain()).at(-1)).to.include({ indexMade: true })
      expect(file('index').equals(whole), `byte ${at}`).to.equal(true)
    }

    await storage.memory.remove(storage.memory.paths.find(path => path.endsWith('.index'))!)
    expect((await verifyAgain()).at(-1)).to.include({ indexMade: true })
    expect(texts(store)).to.have.length(4)
    expect((await verifyAgain()).some(({ indexMade }) => indexMade)).to.equal(false)
  })

  it('refuses to read a frame with any changed byte, and reads the others', () => {
    const { offset, length, end } = store.frameAt(0)!
    const rest = Buffer.concat(store.read(end, store.end, Infinity))
    for (let at = offset; at < offset + length; at++) {
      file('data')[at]! ^= 1 << (at % 8)
      expect(() => store.read(0, store.end, Infinity), `byte ${at}`).to.throw(CorruptSegmentError)
      expect(() => [...store.frames()], `byte ${at}`).to.throw(CorruptSegmentError)
      expect(Buffer.concat(store.read(end, store.end, Infinity))).to.deep.equal(rest)
      file('data')[at]! ^= 1 << (at % 8)
    }
    expect(texts(store)).to.have.length(4)
  })

  it('refuses to begin a read with another frame than the one asked for, if its index has changed', () => {
    // the frames begin at heights 0, 2 and 3. The second one moves down, and the third one up
    for (const { frame, ordinal, from } of [{ frame: 1, ordinal: 0, from: 0 }, { frame: 2, ordinal: 7, from: 3 }]) {
      file('index').writeUInt32LE(ordinal, INDEX_HEADER_BYTES + 4 * frame)
      const reason = `it leads to the frame at height 2 for height ${from}`

      expect(() => store.read(from, Infinity, 1)).to.throw(CorruptSegmentError, reason)
      expect(() => [...store.frames(from)]).to.throw(CorruptSegmentError, reason)
    }
  })

  it('moves damaged files to quarantine with all their bytes, and frees their name', async () => {
    const damaged = Buffer.from(file('data'))
    await storage.quarantine(header.segment)
    await storage.quarantine(header.segment)

    const kept = storage.memory.paths.filter(path => path.startsWith('quarantined/'))
    expect(kept.map(path => path.slice(path.lastIndexOf('.')))).to.have.members(['.data', '.index'])
    expect(storage.memory.bytes(kept.find(path => path.endsWith('.data'))!).equals(damaged)).to.equal(true)
    const roomBytes = storage.roomBytes

    store = await storage.create(header)
    expect(store.sealed).to.equal(false)
    expect(store.end).to.equal(0)
    storage = await storage.reopen()
    expect(storage.roomBytes).to.equal(roomBytes - header.descriptor.capacity)
  })
})

describe('a damaged database of a node', () => {
  it('names the invalid record', async () => {
    const storage = await MemoryStorage.make()
    const header = segmentHeader()
    const { stream, segment } = header
    await storage.create(header)
    await storage.putShard({
      stream,
      segment,
      number: 0,
      hardState: { epoch: 1, logEpoch: 1 },
      state: 'opened',
      openProof: Buffer.from('opening')
    })
    await storage.putSegmentEntries([{ stream, segment, number: 0, descriptorBytes: header.descriptorBytes }])

    for (
      const [key, read] of [
        [`shard/${segment}`, async () => await storage.shards()],
        [`entry/${stream}/0000000000000000`, async () => await storage.segmentEntries(stream, 0, 1)]
      ] as const
    ) {
      const whole = storage.values.get(key)
      storage.values.set(key, Buffer.from('0a05', 'hex'))
      const err = await read().then(() => undefined, (err: Error) => err)
      expect(err).to.have.property('name', 'StorageError')
      expect(err?.message).to.contain(key)
      storage.values.set(key, whole!)
      expect(await read()).to.have.length(1)
    }
    await storage.close()
  })
})

describe('a sealed segment that is opened', () => {
  const header = segmentHeader({ capacity: 1024 * 1024 })
  let storage: MemoryStorage
  let store: SegmentStore
  let reads: number
  let isBad: boolean
  let indexReads: number

  beforeEach(async () => {
    storage = await MemoryStorage.make({ tailCache: NEVER_DIRECT })
    store = await storage.create(header)
    for (let count = 0; count < 8; count++) {
      append(store, Buffer.alloc(100_000, count))
    }
    appendSeal(store)
    await store.seal()
    reads = 0
    isBad = false
    indexReads = 0
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) => {
      const file = await open(path, mode)
      const read = file.read.bind(file)
      file.read = async (target, at) => {
        if (path.endsWith('.index')) {
          indexReads++
          return await read(target, at)
        }
        reads++
        if (isBad && at <= 300_000 && at + target.length > 300_000) {
          throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' })
        }
        return await read(target, at)
      }
      return file
    }
  })
  afterEach(async () => {
    await storage.close()
  })

  const found = async (): Promise<void> => {
    await store.close()
    store = await storage.open(header.segment)
    reads = 0
  }
  const failure = async (load: Promise<void> | undefined): Promise<unknown> =>
    await load?.then(() => undefined, (err: unknown) => err)

  it('is read once from the disk before any access to a map of it', async () => {
    expect(store.load(0, 9, Infinity)).to.equal(undefined) // this process has written it
    await found()

    await store.load(0, 2, 1000)
    expect(reads).to.equal(1)
    expect(store.load(0, 2, 1000)).to.equal(undefined)
    await store.load(0, store.end, Infinity)
    expect(reads).to.equal(4)
    expect(store.load(3, store.end, Infinity)).to.equal(undefined)
    expect(store.read(0, store.end, Infinity).reduce((sum, { length }) => sum + length, 0)).to.equal(store.usedBytes)
    expect(store.load(9, 20, 1)).to.equal(undefined)
  })

  it('is read from the disk again before an access to a map if it is no longer in memory, even if this process wrote it', async () => {
    let isInMemory = false
    storage.memory.isInMemory = () => isInMemory
    await store.load(0, store.end, Infinity)
    expect(reads).to.equal(4)

    isInMemory = true
    expect(store.load(0, store.end, Infinity)).to.equal(undefined)
    isInMemory = false
    isBad = true
    expect(await failure(store.load(3, 4, 1))).to.be.instanceOf(CorruptSegmentError)
    expect(await failure(store.load(7, 8, 1))).to.equal(undefined)
  })

  it('answers lookups in its index once that is in memory, too', async () => {
    const hash = parseFrame(store.read(3, 4, 1)[0]!).lastHash
    await found()
    const before = indexReads
    storage.memory.isInMemory = () => false
    const loading = store.load(0, 1, 1)
    storage.memory.isInMemory = () => true
    await loading
    expect([indexReads - before, reads]).to.deep.equal([1, 1])

    storage.memory.isInMemory = () => false
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async path => {
      throw Object.assign(new Error(`EIO: i/o error, read ${path}`), { code: 'EIO', syscall: 'read' })
    }
    expect(await failure(store.loadBlock(hash))).to.be.instanceOf(CorruptSegmentError).with.property('message').that
      .includes('.index')
    storage.memory.open = open
  })

  it("is read from the disk once if the system can't report what is in memory", async () => {
    storage.memory.isInMemory = () => false
    await store.load(0, 1, 1)
    expect(store.load(0, 1, 1)).to.equal(undefined)
    expect(store.load(0, store.end, Infinity)).to.equal(undefined)
    expect(reads).to.equal(1)
  })

  it('is reported as damaged if a sector becomes unreadable', async () => {
    const [third] = store.read(3, 4, 1)
    const hash = parseFrame(third!).lastHash
    await found()
    isBad = true

    expect(await failure(store.load(0, 1, 1000))).to.equal(undefined)
    expect(store.read(0, 1, 1000)).to.have.length(1)
    for (const load of [store.load(0, 9, Infinity), store.load(3, 4, 1), store.loadBlock(hash)]) {
      const err = await failure(load)
      expect(err).to.be.instanceOf(CorruptSegmentError)
      expect((err as Error).message).to.match(/\.data: can't be read: EIO/)
    }
    expect(store.load(3, 4, 1)).to.not.equal(undefined)

    isBad = false
    await Promise.all([store.load(3, 4, 1), store.loadBlock(hash)])
    expect(store.loadBlock(hash)).to.equal(undefined)
    expect(store.heightOf(hash)).to.equal(3)
  })
})
