import { expect } from 'chai'
import { CorruptSegmentError } from '../../src/base/errors.js'
import { JOURNAL_FILE } from '../../src/storage/disk/journal.js'
import { LOST_BOOT } from '../../src/storage/segment-store.js'
import { failureOf } from '../cluster/eventually.js'
import { append, segmentHeader, texts } from './frames.js'
import { MemoryStorage } from './memory-storage.js'
import type { SegmentHeader, SegmentStore } from '../../src/storage/segment-store.js'
import type { MemoryStorageOptions } from './memory-storage.js'

const header = segmentHeader()
const FRAMES_AT = 4096

describe('a storage that may have lost synced writes', () => {
  let storage: MemoryStorage
  let store: SegmentStore
  let path: string

  async function shard (of: SegmentHeader): Promise<SegmentStore> {
    const { stream, segment } = of
    const hardState = { epoch: 1, logEpoch: 1 }
    await storage.putShard({ stream, segment, number: 0, hardState, state: 'opened', openProof: new Uint8Array(0) })

    return await storage.create(of)
  }

  async function begin (options?: MemoryStorageOptions): Promise<void> {
    storage = await MemoryStorage.make(options)
    store = await shard(header)
    path = storage.memory.paths.find(name => name.endsWith('.data'))!
    for (const text of ['one', 'two', 'three', 'four', 'five']) {
      append(store, text)
      await store.sync()
    }
  }

  async function isInDoubt ({ segment } = header): Promise<boolean> {
    return (await storage.shard(segment))?.unsyncedBoot === LOST_BOOT
  }

  function flip (file: string, text: string): void {
    const bytes = storage.memory.bytes(file)
    bytes[bytes.lastIndexOf(text)]! ^= 1
  }

  afterEach(async () => {
    await storage.close()
  })

  it('has no doubt after a power cut that tore nothing', async () => {
    await begin()
    append(store, 'never written')
    storage = await storage.crash()

    expect(texts(await storage.open(header.segment))).to.have.length(5)
    expect(await isInDoubt()).to.equal(false)
  })

  it('records its doubt before it removes the evidence', async () => {
    await begin()
    storage = await storage.crash()
    flip(path, 'three')
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (name, mode) => Object.assign(await open(name, mode), {
      truncate: async () => await Promise.reject(new Error('the power is cut'))
    })

    expect((await failureOf(storage.open(header.segment))).message).to.contain('the power is cut')
    storage = await storage.crash()
    expect(await isInDoubt()).to.equal(true)
  })

  it('has no doubt about an invalid end that this process never synced', async () => {
    await begin()
    const end = FRAMES_AT + store.usedBytes
    await store.close()
    storage.memory.bytes(path).write('CTN2, and then the disk was full', end)

    expect((await storage.open(header.segment)).cutAtOpen?.bytes).to.equal(32)
    expect(await isInDoubt()).to.equal(false)
  })

  it('never cuts the blocks with which a shard has adopted an epoch', async () => {
    await begin()
    await storage.putHardState(header.segment, { epoch: 2, logEpoch: 2 })
    storage = await storage.crash()
    flip(path, 'five')

    const err = await failureOf(storage.open(header.segment))
    expect(err).to.be.instanceOf(CorruptSegmentError)
    expect(err.message).to.contain('at height 4, though synced up to 5')
  })

  for (const [what, text] of [['data', 'five'], ['path', '.data']] as const) {
    it(`doubts the shards in its journal if the ${what} of a write is damaged there`, async () => {
      await begin({ journal: { directWrites: 0, halfBytes: 64 * 1024 } })
      const idle = segmentHeader({ name: 'idle' })
      await shard(idle)
      flip(JOURNAL_FILE, text)
      storage = await storage.crash()

      expect(texts(await storage.open(header.segment))).to.deep.equal(['one', 'two', 'three', 'four'])
      expect([await isInDoubt(), await isInDoubt(idle)]).to.deep.equal([true, false])
    })
  }
})
