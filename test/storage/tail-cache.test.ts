import { constants } from 'node:fs'
import { mkdtemp, open, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { CorruptSegmentError, FileFailedError, StorageError } from '../../src/base/errors.js'
import { FileDisk, HandleFile } from '../../src/storage/disk/file-disk.js'
import { MemoryDisk } from './memory-disk.js'
import { initFolder, openFileStorage } from '../../src/storage/file-storage.js'
import { MemoryStorage } from './memory-storage.js'
import { PAGE_BYTES } from '../../src/storage/segments/segment-header.js'
import { SegmentTail, TailCache } from '../../src/storage/segments/tail-cache.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import { lacks } from '../needs.js'
import type { DiskFile } from '../../src/storage/disk/disk.js'
import type { Handle } from '../../src/storage/disk/file-disk.js'
import type { SegmentStore } from '../../src/storage/segment-store.js'

/** Writes of 4 to 16 KiB bypass the page cache. */
const SMALL = { writeBytesMin: PAGE_BYTES, bytes: 16 * PAGE_BYTES }
const header = segmentHeader({ capacity: 4 * 1024 * 1024, erasable: true })

/** Returns the data of a block that is large enough for `SMALL`. */
function large (letter: string): string {
  return letter.repeat(6000)
}

async function written (store: SegmentStore, ...blocks: string[]): Promise<void> {
  for (const block of blocks) {
    append(store, block)
    await store.sync()
  }
}

async function scrubbedEnd (store: SegmentStore): Promise<number> {
  let verified = 0
  for await (const { end } of store.verify()) {
    verified = end
  }

  return verified
}

async function failureOf (call: Promise<unknown>): Promise<unknown> {
  return await call.then(() => undefined, (err: unknown) => err)
}

describe('the tail cache', () => {
  let disk: MemoryDisk

  const fileOf = async (path: string): Promise<DiskFile> => {
    const file = await disk.open(path, 'make')
    await file.truncate(1024 * 1024)

    return file
  }

  beforeEach(() => {
    disk = new MemoryDisk()
  })

  it('returns what the files have, and keeps the latest writes within its size', async () => {
    const write = fc.record({ segment: fc.nat(2), bytes: fc.integer({ min: 1, max: 4 * PAGE_BYTES }) })
    await fc.assert(fc.property(fc.array(write, { maxLength: 40, size: 'max' }), async writes => {
      const cache = new TailCache(disk, SMALL)
      const segments = await Promise.all(
        ['a', 'b', 'c'].map(async path => ({ file: await fileOf(path), tail: new SegmentTail(cache), end: 0 }))
      )
      const all = []

      for (const [index, { segment, bytes }] of writes.entries()) {
        const { file, tail, end } = segments[segment]!
        const range = { from: end, to: segments[segment]!.end += bytes }
        const data = Buffer.alloc(bytes, index + 1)
        all.push({ file, tail, range, data })
        expect(await tail.write(file, [data], range)).to.equal(true)

        expect(all.slice(-2).every(({ tail, range }) => tail.has(range))).to.equal(true)
        expect(all.reduce((sum, { tail, range, data }) => sum + (tail.has(range) ? data.length : 0), 0))
          .to.be.at.most(SMALL.bytes)
        expect(all.every(({ tail, range, data }) => tail.read(range)?.equals(data) ?? true)).to.equal(true)
      }
      for (const { file, end } of segments) {
        const expected = Buffer.concat(all.filter(one => one.file === file).map(({ data }) => data), end + PAGE_BYTES)
        expect(disk.bytes(file.path).subarray(0, expected.length).equals(expected)).to.equal(true)
      }
    }))
  })

  it('gives up its memory, but not during a write, and then works again', async () => {
    let rings = 0
    const cache = new TailCache({ alignedMemory: bytes => (rings++, disk.alignedMemory(bytes)) }, SMALL)
    const [file, tail] = [await fileOf('a'), new SegmentTail(cache)]
    const [first, second] = [{ from: 0, to: 5000 }, { from: 5000, to: 9000 }]
    const writeDirect = file.writeDirect.bind(file)
    file.writeDirect = async (pages, at) => {
      cache.release()
      return await writeDirect(pages, at)
    }
    await tail.write(file, [Buffer.alloc(5000, 1)], first)
    expect(tail.has(first)).to.equal(true)
    cache.release()
    expect(tail.has(first)).to.equal(false)
    await tail.write(file, [Buffer.alloc(4000, 2)], second)

    expect([rings, tail.read(second)]).to.deep.equal([2, Buffer.alloc(4000, 2)])
    expect(disk.bytes('a').subarray(0, 9000)).to.deep.equal(Buffer.concat([Buffer.alloc(5000, 1), tail.read(second)!]))
  })

  it('overwrites its memory for an erasure, except for a write in progress', async () => {
    const ring = disk.alignedMemory(SMALL.bytes)
    const cache = new TailCache({ alignedMemory: () => ring }, SMALL)
    const [before, slow, after] = [new SegmentTail(cache), new SegmentTail(cache), new SegmentTail(cache)]
    const [file, range] = [await fileOf('slow'), { from: 0, to: 5000 }]
    const writeDirect = file.writeDirect.bind(file)
    file.writeDirect = async (pages, at) => {
      await after.write(await fileOf('after'), [Buffer.alloc(5000, 3)], range)
      cache.wipe()
      return await writeDirect(pages, at)
    }
    await before.write(await fileOf('before'), [Buffer.alloc(5000, 1)], range)
    await slow.write(file, [Buffer.alloc(5000, 2)], range)

    expect(new Set(ring)).to.deep.equal(new Set([0, 2]))
    expect([before, slow, after].map(tail => tail.read(range))).to.deep.equal([
      undefined,
      Buffer.alloc(5000, 2),
      undefined
    ])
    expect(disk.bytes('slow').subarray(0, 5000)).to.deep.equal(Buffer.alloc(5000, 2))
  })

  it("doesn't reuse memory that the disk is still reading", async () => {
    const cache = new TailCache(disk, SMALL)
    const [slow, fast] = [await fileOf('slow'), await fileOf('fast')]
    const released = Promise.withResolvers<void>()
    const writeDirect = slow.writeDirect.bind(slow)
    slow.writeDirect = async (pages, at) => await released.promise.then(async () => await writeDirect(pages, at))
    const bytes = SMALL.bytes / 4
    const tail = new SegmentTail(cache)
    const write = async (index: number): Promise<boolean> =>
      await tail.write(fast, [Buffer.alloc(bytes, 2)], { from: index * bytes, to: (index + 1) * bytes })

    const waiting = new SegmentTail(cache).write(slow, [Buffer.alloc(bytes, 1)], { from: 0, to: bytes })
    expect([await write(0), await write(1), await write(2), await write(3)]).to.deep.equal([true, true, true, false])
    released.resolve()
    await waiting

    expect(new Set(disk.bytes('slow').subarray(0, bytes))).to.deep.equal(new Set([1]))
    expect(await write(3)).to.equal(true)
  })
})

describe('a segment with large writes', () => {
  let storage: MemoryStorage
  let store: SegmentStore
  /** replaces the direct writes of data files */
  let instead: ((write: () => Promise<boolean>) => Promise<boolean>) | undefined
  let directWrites: number

  const dataFile = (): Buffer => storage.memory.bytes(storage.memory.paths.find(path => path.endsWith('.data'))!)

  beforeEach(async () => {
    instead = undefined
    directWrites = 0
    storage = await MemoryStorage.make({ tailCache: SMALL })
    const openFile = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) => {
      const file = await openFile(path, mode)
      const writeDirect = file.writeDirect.bind(file)
      file.writeDirect = async (pages, at) => {
        directWrites++
        return await (instead ?? (async write => await write()))(async () => await writeDirect(pages, at))
      }
      return file
    }
    store = await storage.create(header)
  })
  afterEach(async () => {
    await storage.close()
  })

  it('bypasses the page cache only for large writes that wait for the disk', async () => {
    await written(store, 'small')
    append(store, large('a'))
    await store.write()
    await store.sync()
    expect(directWrites).to.equal(0)

    await written(store, large('b'))
    expect(directWrites).to.equal(1)
  })

  it('reads the latest frames from memory, while the scrubber reads them from the disk', async () => {
    await written(store, large('a'), large('b'))
    expect(await scrubbedEnd(store)).to.equal(2)
    const frames = Buffer.concat(store.read(0, 2, Infinity))
    dataFile().write('damage', dataFile().indexOf('bbbbbb'))
    storage.memory.isInMemory = () => false

    expect(store.load(0, 2, Infinity)).to.equal(undefined)
    expect(Buffer.concat(store.read(0, 2, Infinity)).equals(frames)).to.equal(true)
    expect(await failureOf(scrubbedEnd(store))).to.be.instanceOf(CorruptSegmentError)
  })

  it('verifies frames from the file that lie between frames in memory', async () => {
    // too large for the ring
    const between = 'x'.repeat(SMALL.bytes)
    await written(store, large('a'), between, large('b'))
    dataFile().write('damage', dataFile().indexOf(between))

    expect(() => store.read(0, 3, Infinity)).to.throw(CorruptSegmentError)
  })

  it('returns frames that stay the same when the memory is reused', async () => {
    await written(store, large('a'))
    const [piece] = store.read(0, 1, Infinity)
    const copy = Buffer.from(piece!)
    const later = Array.from({ length: 20 }, (_, index) => large(String(index % 10)))
    await written(store, ...later)

    expect(copy.equals(piece!)).to.equal(true)
    expect(texts(store)).to.deep.equal([large('a'), ...later])
  })

  it('forgets frames that are cut while they are written', async () => {
    await written(store, large('a'))
    instead = async write => {
      instead = undefined
      store.cut(1)
      return await write()
    }
    await written(store, large('b'), 'other', large('c'))

    expect(texts(store)).to.deep.equal([large('a'), 'other', large('c')])
    storage = await storage.crash()
    expect(texts(await storage.open(header.segment))).to.deep.equal([large('a'), 'other', large('c')])
  })

  it('forgets erased data', async () => {
    await written(store, large('a'), large('b'))
    appendSeal(store)
    await store.seal()
    await (await storage.erase(header.segment, [{ from: 0, to: 1 }]))!()

    expect(Buffer.concat(store.read(0, 2, Infinity)).includes('aaaaaa')).to.equal(false)
  })

  for (const keptBytes of [0, 512, 2048, PAGE_BYTES + 512]) {
    it(`keeps the frame before a write that is torn after ${keptBytes} bytes of their common page`, async () => {
      await written(store, large('a'))
      instead = async write => {
        storage.memory.fail('the machine has no power', 'file syncs')
        return await write()
      }
      expect(await failureOf(written(store, large('b')))).to.be.instanceOf(FileFailedError)

      storage = await storage.crash(keptBytes)
      expect(texts(await storage.open(header.segment))).to.deep.equal([large('a')])
    })
  }

  it('reports a full disk, and keeps the earlier frames', async () => {
    await written(store, large('a'))
    storage.fail('no space left', 'everything', 'ENOSPC')

    expect(await failureOf(written(store, large('b')))).to.be.instanceOf(StorageError)
    storage = await storage.crash()
    expect(texts(await storage.open(header.segment))).to.deep.equal([large('a')])
  })

  it('writes through the page cache once the file system has refused a direct write', async () => {
    instead = async () => false
    await written(store, large('a'), large('b'))

    expect(directWrites).to.equal(1)
    storage = await storage.crash()
    expect(texts(await storage.open(header.segment))).to.deep.equal([large('a'), large('b')])
  })
})

describe('direct writes to real files', () => {
  let folder: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('use memory that the system accepts', async function () {
    const disk = new FileDisk(folder)
    const pages = disk.alignedMemory(2 * PAGE_BYTES)?.fill(7)
    if (pages == null || !await acceptsDirectFlag(folder)) {
      lacks(this, 'direct writes to files')
    }
    const file = await disk.open('file', 'make')
    try {
      expect(await file.writeDirect(pages, PAGE_BYTES)).to.equal(true)
    } finally {
      await file.close()
    }

    expect(await readFile(join(folder, 'file'))).to.deep.equal(Buffer.concat([Buffer.alloc(PAGE_BYTES), pages]))
  })

  it('return false if the file system rejects the flag, and pass other errors on', async () => {
    const failingWith = (code: string): DiskFile =>
      new HandleFile('file', {} as Handle, async () => await Promise.reject(Object.assign(new Error(code), { code })))

    expect(await failingWith('EINVAL').writeDirect(Buffer.alloc(PAGE_BYTES), 0)).to.equal(false)
    expect(await failureOf(failingWith('EIO').writeDirect(Buffer.alloc(PAGE_BYTES), 0))).to.include({ code: 'EIO' })
  })

  it('share pages with writes through the page cache and the journal, while maps are read', async () => {
    await initFolder(folder)
    const options = { tailCache: SMALL, journal: { directWrites: 0, halfBytes: 64 * 1024 } }
    const blocks = Array.from({ length: 60 }, (_, index) => index % 3 === 0 ? `small ${index}` : large(`${index % 10}`))
    for (const some of [blocks.slice(0, 31), blocks]) {
      const storage = await openFileStorage(folder, options)
      try {
        const store = await storage.create(header)
        for (const block of some.slice(store.end)) {
          await written(store, block)
          expect(texts(store)).to.deep.equal(blocks.slice(0, store.end))
        }
        expect(await scrubbedEnd(store)).to.equal(some.length)
      } finally {
        await storage.close()
      }
    }
  })
})

async function acceptsDirectFlag (folder: string): Promise<boolean> {
  try {
    await (await open(join(folder, 'probe'), constants.O_CREAT | constants.O_RDWR | constants.O_DIRECT)).close()
    return true
  } catch {
    return false
  }
}
