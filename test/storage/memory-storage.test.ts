import { expect } from 'chai'
import { ClosedError, StorageError } from '../../src/base/errors.js'
import { MemoryStorage } from './memory-storage.js'
import { ALWAYS_DIRECT, NEVER_DIRECT, ROOM_BYTES, storageContract } from './contract.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import type { Bench } from './contract.js'

/** as if there were always many concurrent writes */
const ALWAYS = { directWrites: 0, halfBytes: 64 * 1024 }

function benchOf (storage: MemoryStorage): Bench {
  return {
    storage,
    reopen: async () => benchOf(await storage.reopen()),
    close: async () => {
      await storage.close()
    }
  }
}

describe('MemoryStorage', () => {
  storageContract(async clock => benchOf(await MemoryStorage.make({ roomBytes: ROOM_BYTES, clock })))
  describe('that uses its journal as much as possible', () => {
    storageContract(async clock => benchOf(await MemoryStorage.make({ roomBytes: ROOM_BYTES, clock, journal: ALWAYS })))
  })
  describe('that bypasses the page cache as much as possible', () => {
    storageContract(async clock =>
      benchOf(await MemoryStorage.make({ roomBytes: ROOM_BYTES, clock, tailCache: ALWAYS_DIRECT }))
    )
  })

  const header = segmentHeader()

  it('loses only unsynced data when it crashes', async () => {
    let storage = await MemoryStorage.make()
    let store = await storage.create(header)
    append(store, 'a')
    await store.sync()
    storage.markSynced(header.segment, 1)
    append(store, 'b')
    const late = store.sync().then(() => undefined, (err: unknown) => err)
    storage = await storage.crash()
    expect(await late).to.be.instanceOf(Error)
    store = await storage.open(header.segment)
    expect(texts(store)).to.deep.equal(['a'])
    store.cut(0)
    append(store, 'B')
    storage = await storage.crash()
    expect(texts(await storage.open(header.segment))).to.deep.equal(['a'])
    await storage.close()
  })

  it('keeps a segment that was created again after its removal had failed half-way', async () => {
    let storage = await MemoryStorage.make()
    const { stream, segment } = header
    const record = {
      stream,
      segment,
      number: 0,
      hardState: { epoch: 1, votedFor: 0, logEpoch: 1 },
      state: 'sealed',
      openProof: new Uint8Array(0)
    } as const
    const fill = async (): Promise<void> => {
      const store = await storage.create(header)
      append(store, 'a')
      appendSeal(store)
      await store.seal()
      await storage.putShard(record)
    }
    await fill()
    storage.fail('the disk has no descriptors left')
    expect(await storage.remove(segment).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(Error)
    storage.fail(undefined)
    // as a repair takes it in again
    await storage.quarantine(segment)
    await fill()
    storage = await storage.reopen()
    expect(await storage.shards()).to.have.length(1)
    expect((await storage.open(segment)).sealed).to.equal(true)
    await storage.close()
  })

  it('keeps the requested part of a torn write', async () => {
    for (
      const [keptBytes, kept] of [
        [0, 1],
        [1, 1],
        [167, 1],
        [168, 2],
        [250, 2],
        [331, 2],
        [332, 3],
        [100_000, 3]
      ] as const
    ) {
      let storage = await MemoryStorage.make()
      let store = await storage.create(header)
      append(store, 'one!')
      await store.sync()
      storage.fail('the power is going', 'syncs')
      append(store, 'two, without padding')
      append(store, 'three')
      expect(await store.sync().then(() => undefined, (err: unknown) => err)).to.be.instanceOf(StorageError)
      storage = await storage.crash(keptBytes)
      store = await storage.open(header.segment)
      expect(texts(store), String(keptBytes)).to.deep.equal(['one!', 'two, without padding', 'three'].slice(0, kept))
      expect(store.cutAtOpen == null, String(keptBytes)).to.equal([0, 168, 332, 100_000].includes(keptBytes))
      await storage.close()
    }
  })

  it("writes marks automatically, and warns if it can't", async () => {
    const warned = Promise.withResolvers<Error>()
    const storage = await MemoryStorage.make({ markIntervalMs: 1, onWarning: warned.resolve })
    const store = await storage.create(header)
    append(store, 'a')
    await store.sync()
    storage.fail('the disk is gone')
    storage.markSynced(header.segment, 1)
    expect((await warned.promise).message).to.equal('the disk is gone')
    storage.fail(undefined)
    await storage.close()
    storage.markSynced(header.segment, 1)
  })

  it('removes unfinished files of an earlier process', async () => {
    let storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES })
    for (const name of ['making.0123456789abcdef', 'who knows']) {
      await (await storage.memory.open(`reserved/${name}`, 'make')).truncate(65536)
    }
    storage = await storage.reopen()
    expect(storage.memory.paths).to.deep.equal([])
    expect(storage.roomBytes).to.equal(ROOM_BYTES)
    await storage.close()
  })

  it('creates a segment in its reservation, over anything that an interrupted attempt left there', async () => {
    let storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES })
    await storage.reserve({
      stream: header.stream,
      number: 0,
      nonce: '0a',
      capacity: header.descriptor.capacity,
      expiresAtMs: Date.now() + 60_000
    })
    const [reserved] = storage.memory.paths
    await (await storage.memory.open(reserved!, 'write')).writeDurably([Buffer.alloc(8192, 7)], 0)
    await storage.create(header)
    expect(storage.memory.paths).to.have.length(1).and.not.include(reserved)
    storage = await storage.reopen()
    const store = await storage.open(header.segment)
    expect(store.end).to.equal(0)
    expect(store.cutAtOpen).to.equal(undefined)
    await storage.close()
  })

  it('leaves no partial index on a disk that is too full for it', async () => {
    const storage = await MemoryStorage.make()
    const store = await storage.create(header)
    append(store, 'a')
    appendSeal(store)
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) => {
      const file = await open(path, mode)
      const write = file.write.bind(file)
      return Object.assign(file, {
        write: async (pieces: readonly Uint8Array[], at: number) => {
          if (mode === 'make') {
            await write([pieces[0]!.subarray(0, 100)], at)
            throw Object.assign(new Error('ENOSPC: no space left on device, write'), {
              code: 'ENOSPC',
              syscall: 'write'
            })
          }
          await write(pieces, at)
        }
      })
    }
    expect(await store.seal().then(() => undefined, (err: unknown) => err)).to.be.instanceOf(StorageError)
    expect(storage.memory.paths).to.have.length(1)
    storage.memory.open = open
    await store.seal()
    await storage.close()
  })

  it('checks once whether an index is in memory, however large that is', async () => {
    const storage = await MemoryStorage.make({ tailCache: NEVER_DIRECT })
    const store = await storage.create(segmentHeader({ capacity: 8 * 1024 * 1024 }))
    for (let frame = 0; frame < 20; frame++) {
      append(store, ...Array.from({ length: 4_000 }, () => 'x'))
    }
    appendSeal(store)
    await store.seal()
    let asked = 0
    storage.memory.isInMemory = () => {
      asked++
      return true
    }
    expect(store.load(0, 1, 1)).to.equal(undefined)
    asked = 0
    expect(store.loadBlock(Uint8Array.from(store.lastHash))).to.equal(undefined)
    // of all of it, of what leads to the frame, and of the frame
    expect(asked).to.equal(3)
    await storage.close()
  })

  it('completes an interrupted removal', async () => {
    let storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES })
    const { disk } = storage
    await (await storage.create(header)).close()
    const remove = disk.remove.bind(disk)
    disk.remove = async () => {
      throw new Error('not now')
    }
    expect(await storage.remove(header.segment).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(
      StorageError
    )
    disk.remove = remove
    storage = await storage.reopen()
    expect(storage.memory.paths).to.deep.equal([])
    expect(storage.roomBytes).to.equal(ROOM_BYTES)
    await storage.close()
  })

  it("releases space if a reservation or a segment can't be created", async () => {
    const storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES, onWarning: () => {} })
    storage.fail('the disk is gone')
    const reservation = {
      stream: header.stream,
      number: 0,
      nonce: '01',
      capacity: 65536,
      expiresAtMs: Number.MAX_SAFE_INTEGER
    }
    expect(await storage.reserve(reservation).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(
      StorageError
    )
    expect(await storage.create(header).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(StorageError)
    expect(storage.roomBytes).to.equal(ROOM_BYTES)
    storage.fail(undefined)
    await storage.close()
    expect(await storage.reserve(reservation).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(
      ClosedError
    )
    expect(await storage.open(header.segment).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(
      ClosedError
    )
  })

  it('leaves nothing of a segment that could not be opened after its creation, and counts its space once it exists', async () => {
    const storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES, onWarning: () => {} })
    const open = storage.memory.open.bind(storage.memory)
    storage.memory.open = async (path, mode) => {
      if (mode === 'write') {
        throw Object.assign(new Error('EMFILE: too many open files, open'), { code: 'EMFILE', syscall: 'open' })
      }
      return await open(path, mode)
    }
    expect(await storage.create(header).then(() => undefined, (err: unknown) => err)).to.be.instanceOf(StorageError)
    expect([storage.roomBytes, storage.memory.paths]).to.deep.equal([ROOM_BYTES, []])

    storage.memory.open = open
    await storage.create(header)
    expect(storage.roomBytes).to.equal(ROOM_BYTES - 64 * 1024)
    await storage.close()
  })

  it('fails on request, and a store that failed stays failed', async () => {
    const storage = await MemoryStorage.make()
    const store = await storage.create(header)
    append(store, 'a')
    storage.fail('the disk is gone')
    const failure = await store.sync().then(() => undefined, (err: unknown) => err)
    expect(failure).to.be.instanceOf(StorageError)
    expect((failure as Error).message).to.match(/\.data: the disk is gone$/)
    storage.fail(undefined)
    expect(await store.sync().then(() => undefined, (err: unknown) => err)).to.equal(failure)
    expect(texts(store)).to.deep.equal(['a'])
    await store.close()
    expect((await storage.open(header.segment)).end).to.equal(0)
    await storage.close()
  })
})
