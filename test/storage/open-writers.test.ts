import { mkdtemp, readdir, readlink, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { CorruptSegmentError, FileFailedError, StorageError } from '../../src/base/errors.js'
import { initFolder, openFileStorage } from '../../src/storage/file-storage.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { needs } from '../needs.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import { MemoryStorage } from './memory-storage.js'
import type { DiskStorage } from '../../src/storage/disk-storage.js'
import type { SegmentStore } from '../../src/storage/segment-store.js'

const HEADERS = Array.from({ length: 6 }, (_, index) => segmentHeader({ name: `stream-${index}` }))

async function appendDurably (store: SegmentStore, text: string): Promise<void> {
  append(store, text)
  await store.sync()
}

describe('a storage with more open segments than it keeps files open', () => {
  let folder: string
  let storage: DiskStorage
  let stores: SegmentStore[]

  /** Waits until this process has descriptors for the data files of exactly these streams. */
  async function untilOpen (...indexes: number[]): Promise<void> {
    await eventually(`only the files ${indexes.join()} are open`, async () => {
      const descriptors = await readdir('/proc/self/fd')
      const paths = await Promise.all(
        descriptors.map(async fd => await readlink(`/proc/self/fd/${fd}`).catch(() => ''))
      )

      return HEADERS.every(({ stream }, index) => paths.some(path => path.includes(stream)) === indexes.includes(index))
    })
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-'))
    await initFolder(folder)
    storage = await openFileStorage(folder, { openFilesMax: 2 })
    stores = []
    for (const header of HEADERS) {
      stores.push(await storage.create(header))
    }
  })

  afterEach(async () => {
    await storage.close()
    await rm(folder, { recursive: true })
  })

  it('closes the files that were written least recently, and reads without opening them', async function () {
    needs(this, '/proc')
    await untilOpen(4, 5)
    for (const index of [0, 1, 0, 2]) {
      await appendDurably(stores[index]!, `block of ${index}`)
    }

    expect(texts(stores[1]!)).to.deep.equal(['block of 1'])
    await untilOpen(0, 2)
  })

  it('keeps a file open until its writes are synced', async function () {
    needs(this, '/proc')
    append(stores[0]!, 'not synced')
    await stores[0]!.write()
    for (const index of [1, 2, 3, 4]) {
      await appendDurably(stores[index]!, 'synced')
    }

    expect([...storage.disk.writers.keys()].filter(path => path.includes(HEADERS[0]!.stream))).to.have.length(1)
    await stores[0]!.sync()
    await appendDurably(stores[5]!, 'synced')
    await appendDurably(stores[1]!, 'synced')
    await untilOpen(1, 5)
  })

  it('lets a burst of writes to all segments take turns, instead of opening more files', async function () {
    needs(this, '/proc')
    await untilOpen(4, 5)
    const counts: number[] = []
    await Promise.all(stores.map(async store => {
      await appendDurably(store, 'block')
      counts.push(storage.disk.writers.size)
    }))

    expect(Math.max(...counts)).to.be.at.most(2)
    expect(stores.flatMap(store => texts(store))).to.deep.equal(HEADERS.map(() => 'block'))
  })

  it('writes, cuts, resizes and seals all segments, and finds their blocks after a restart', async () => {
    await Promise.all(stores.map(async store => await appendDurably(store, 'first')))
    const steps: Array<(store: SegmentStore) => Promise<void>> = [
      async store => await appendDurably(store, 'cut off'),
      async store => await store.shrink(),
      async store => {
        store.cut(1)
        appendSeal(store)
        await store.sync()
      },
      async store => await store.seal()
    ]
    for (const step of steps) {
      for (const store of stores) {
        await step(store)
      }
    }
    await storage.close()
    storage = await openFileStorage(folder, { openFilesMax: 2 })

    for (const { segment } of HEADERS) {
      const store = await storage.open(segment)
      expect([store.sealed, ...texts(store)]).to.deep.equal([true, 'first', 'the seal'])
    }
  })

  it('acknowledges nothing in a file that was deleted while it was closed', async function () {
    needs(this, '/proc')
    const { stream, segment } = HEADERS[0]!
    await untilOpen(4, 5)
    await rm(join(folder, 'streams', stream), { recursive: true })

    expect(await failureOf(appendDurably(stores[0]!, 'lost'))).to.be.instanceOf(StorageError)
    await stores[0]!.close()
    expect(await failureOf(storage.open(segment))).to.be.instanceOf(CorruptSegmentError)
  })

  it('opens at most 128 segments at a time', async () => {
    const headers = Array.from({ length: 130 }, (_, index) => segmentHeader({ name: `stream-${index}` }))
    const memory = await MemoryStorage.make()
    const released = Promise.withResolvers<void>()
    const open = memory.disk.open.bind(memory.disk)
    let calls = 0
    memory.disk.open = async (path, mode) => {
      calls++
      await released.promise
      return await open(path, mode)
    }
    const created = Promise.all(headers.map(async header => await memory.create(header)))
    await eventually('the first files are being opened', () => calls >= 128)

    expect(calls).to.equal(128)
    released.resolve()
    expect(await created).to.have.length(130)
    await memory.close()
  })

  it("reports a failed sync at a file's closing to its next write", async () => {
    const memory = await MemoryStorage.make({ openFilesMax: 1 })
    const other = await memory.create(HEADERS[1]!)
    const store = await memory.create(HEADERS[0]!)
    await appendDurably(store, 'first')
    memory.fail('the disk is broken', 'file syncs')
    await failureOf(appendDurably(other, 'closes the first file'))
    memory.fail(undefined)

    expect(await failureOf(appendDurably(store, 'second'))).to.be.instanceOf(FileFailedError)
    await memory.close()
  })
})
