import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'chai'
import { CorruptSegmentError, NotErasableError, StorageError, UnknownSegmentError } from '../../src/base/errors.js'
import { MemoryStorage } from './memory-storage.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import type { Frame } from '../../src/chain/index.js'
import type { SegmentHeader, SegmentStore } from '../../src/storage/segment-store.js'

const MiB = 1024 * 1024
const HOUR_MS = 3_600_000
const MARKER = 'the secret of customer 17'
const header = segmentHeader({ erasable: true })
/** the heights of the blocks with the marker */
const RANGES = [{ from: 1, to: 2 }, { from: 3, to: 4 }]
const KEPT = ['before', '', 'between', '', 'after', 'the seal']

/** The files that contain the marker. */
function found ({ memory }: MemoryStorage): string[] {
  return memory.paths.filter(path => memory.bytes(path).includes(MARKER))
}

async function sealed (storage: MemoryStorage): Promise<{ store: SegmentStore, frame: Frame }> {
  const store = await storage.create(header)
  const frame = append(store, 'before', MARKER, 'between')
  append(store, MARKER, 'after')
  appendSeal(store)
  await store.seal()

  return { store, frame }
}

/** Creates a sealed segment with seven frames of a megabyte. */
async function sealedLarge (storage: MemoryStorage): Promise<{ large: SegmentHeader, path: string }> {
  const large = segmentHeader({ erasable: true, capacity: 8 * MiB })
  const store = await storage.create(large)
  for (let frame = 0; frame < 7; frame++) {
    append(store, Buffer.alloc(1_000_000, MARKER))
  }
  appendSeal(store)
  await store.seal()

  return { large, path: storage.memory.paths.find(name => name.endsWith('.data'))! }
}

async function isWhole (store: SegmentStore): Promise<boolean> {
  let end = 0
  for await (const verified of store.verify()) {
    ;({ end } = verified)
  }
  return end === store.end
}

describe('erasing data of a sealed segment', () => {
  let storage: MemoryStorage

  beforeEach(async () => {
    storage = await MemoryStorage.make({ journal: { directWrites: 0 } })
  })
  afterEach(async () => {
    await storage.close()
  })

  it('leaves it in no file, also not in the one that readers still have, and keeps the chain', async () => {
    const { store, frame } = await sealed(storage)
    const path = storage.memory.paths.find(name => name.endsWith('.data'))!
    const old = storage.memory.bytes(path)
    const finish = await storage.erase(header.segment, RANGES)

    expect(texts(store)).to.deep.equal(KEPT)
    expect(old.includes(MARKER)).to.equal(true)
    await finish!()
    expect(await storage.wipeJournal()).to.equal(true)
    expect(old.includes(MARKER)).to.equal(false)
    expect(found(storage)).to.deep.equal([])
    expect(await isWhole(store)).to.equal(true)
    expect(store.heightOf(frame.hashOf(1))).to.equal(1)

    storage = await storage.reopen()
    const reopened = await storage.open(header.segment)
    expect(texts(reopened)).to.deep.equal(KEPT)
    expect(await isWhole(reopened)).to.equal(true)
    expect(await storage.erase(header.segment, RANGES)).to.equal(undefined)
  })

  it('overwrites only the pages of the old file that held the data', async () => {
    const large = segmentHeader({ erasable: true, capacity: 1024 * 1024 })
    const store = await storage.create(large)
    const [other, long] = ['.'.repeat(300_000), MARKER.repeat(400)]
    append(store, other, long, other, MARKER)
    appendSeal(store)
    await store.seal()
    const path = storage.memory.paths.find(name => name.endsWith('.data'))!
    const old = storage.memory.bytes(path)
    let written = 0
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (name, mode) => {
      const file = await open(name, mode)
      const write = file.write.bind(file)
      file.write = async (pieces, at) => {
        written += name === path ? pieces[0]!.length : 0
        await write(pieces, at)
      }
      return file
    }
    await (await storage.erase(large.segment, RANGES))!()

    expect(old.equals(storage.memory.bytes(path))).to.equal(true)
    expect(old.includes(MARKER)).to.equal(false)
    expect(written).to.be.within(long.length, 32 * 1024)
  })

  for (const durability of ['sync', 'interval'] as const) {
    it(`can wait for the next append with durability ${durability}, and doesn't wait on an idle node`, async () => {
      const store = await storage.create(segmentHeader({ durability }))
      await storage.afterNextSync(HOUR_MS)
      append(store, 'first')
      await store.sync()
      let isWaiting = true
      const waiting = storage.afterNextSync(HOUR_MS).then(() => {
        isWaiting = false
      })
      await delay(10)
      expect(isWaiting).to.equal(true)

      append(store, 'second')
      await store.sync()
      await waiting
    })
  }

  for (const damagedFrame of [0, 6]) {
    it(`doesn't replace a large file whose frame ${damagedFrame} of 7 is damaged`, async () => {
      const { large, path } = await sealedLarge(storage)
      storage.memory.bytes(path).write('damage', 500_000 + damagedFrame * 1_000_000)

      expect(await storage.erase(large.segment, RANGES).catch((err: unknown) => err))
        .to.be.instanceOf(CorruptSegmentError)
      expect(storage.memory.paths.filter(name => name.includes('erasing'))).to.deep.equal([])
    })
  }

  for (const isMapped of [false, true]) {
    it(isMapped ? "doesn't truncate an old file that is still mapped" : 'frees the old file in steps', async () => {
      const { large, path } = await sealedLarge(storage)
      const old = await storage.memory.open(path, 'read')
      const sizes = new Set<number>()
      storage.memory.watchUse = () => () => isMapped
      const finish = await storage.erase(large.segment, RANGES, async () => {
        sizes.add(Math.ceil(await old.size() / MiB))
      })
      await finish!()

      expect([...sizes]).to.deep.equal(isMapped ? [7] : [7, 5, 3, 1])
    })
  }

  it('gives the old or the new file after a power cut at any operation, and can be repeated', async () => {
    for (let step = 1, isDone = false; !isDone; step++) {
      const cut = await MemoryStorage.make({ journal: { directWrites: 0 } })
      await sealed(cut)
      const check = cut.memory.check.bind(cut.memory)
      let operations = 0
      cut.memory.check = doing => {
        if (++operations >= step) {
          throw Object.assign(new Error('the machine has no power'), { code: 'EIO' })
        }
        check(doing)
      }
      const failure = await cut.erase(header.segment, RANGES).then(async finish => {
        await finish?.()
      }).catch((err: unknown) => err)
      isDone = failure == null
      cut.memory.check = check

      const next = await cut.crash(step * 100)
      const store = await next.open(header.segment)
      expect(await isWhole(store), `operation ${step}`).to.equal(true)
      expect(texts(store).join()).to.be.oneOf([
        KEPT.join(),
        ['before', MARKER, 'between', MARKER, 'after', 'the seal'].join()
      ])
      await (await next.erase(header.segment, RANGES))?.()
      expect(await next.wipeJournal()).to.equal(true)
      expect(found(next), `operation ${step}`).to.deep.equal([])
      expect(texts(store)).to.deep.equal(KEPT)
      await next.close()
    }
  })

  it('can be repeated for the file that readers still have, even if the segment was removed meanwhile', async () => {
    await sealed(storage)
    const old = storage.memory.bytes(storage.memory.paths.find(name => name.endsWith('.data'))!)
    const finish = await storage.erase(header.segment, RANGES)
    storage.fail('the disk failed', 'everything')
    expect(await finish!().catch((err: unknown) => err)).to.be.instanceOf(StorageError)
    storage.fail(undefined)
    expect(old.includes(MARKER)).to.equal(true)
    await storage.remove(header.segment)
    await finish!()
    expect(old.includes(MARKER)).to.equal(false)
  })

  it("changes nothing if the segment's settings guarantee its data", async () => {
    const kept = segmentHeader({ erasable: false })
    const store = await storage.create(kept)
    append(store, MARKER)
    appendSeal(store)
    await store.seal()
    const failure = await storage.erase(kept.segment, [{ from: 0, to: 1 }]).catch((err: unknown) => err)
    expect(failure).to.be.instanceOf(NotErasableError)
    expect(texts(store)).to.deep.equal([MARKER, 'the seal'])
    expect(await isWhole(store)).to.equal(true)
  })

  it('does not replace a file that is damaged, whether in a block that is erased or in another one', async () => {
    await sealed(storage)
    const file = storage.memory.bytes(storage.memory.paths.find(name => name.endsWith('.data'))!)
    for (const at of [file.indexOf(MARKER), file.indexOf('between')]) {
      file[at]! ^= 1
      expect(await storage.erase(header.segment, RANGES).catch((err: unknown) => err)).to.be.instanceOf(
        CorruptSegmentError
      )
      file[at]! ^= 1
    }
    expect(await storage.erase(header.segment, RANGES)).to.be.a('function')
  })

  it('deletes damaged files in quarantine, and reports what they are', async () => {
    await sealed(storage)
    await storage.quarantine(header.segment)
    const [file, ...more] = await storage.quarantined()
    expect(more).to.deep.equal([])
    expect(file!.header!.segment).to.equal(header.segment)
    await storage.removeQuarantined(file!.name)
    expect(await storage.quarantined()).to.deep.equal([])
    expect(found(storage)).to.deep.equal([])
  })

  it('fails if the segment is not here or not sealed, and on a full disk without changing anything', async () => {
    const failed = async (): Promise<unknown> => storage.erase(header.segment, RANGES).catch((err: unknown) => err)
    expect(await failed()).to.be.instanceOf(UnknownSegmentError)
    const { store } = await sealed(storage)
    storage.fail('no space left', 'everything', 'ENOSPC')
    expect(await failed()).to.be.instanceOf(StorageError)
    storage.fail(undefined)
    expect(texts(store)).to.include(MARKER)
  })
})
