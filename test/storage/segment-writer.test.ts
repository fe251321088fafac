import { expect } from 'chai'
import { StorageError } from '../../src/base/errors.js'
import { HandleFile } from '../../src/storage/disk/file-disk.js'
import { FileRoom } from '../../src/storage/segments/file-room.js'
import { OpenWriters } from '../../src/storage/segments/open-writers.js'
import { SegmentWriter } from '../../src/storage/segments/segment-writer.js'
import { SegmentTail, TailCache } from '../../src/storage/segments/tail-cache.js'
import { frameAfter, segmentHeader, tipAfter, tipBefore } from './frames.js'
import type { Frame } from '../../src/chain/index.js'
import type { Handle } from '../../src/storage/disk/file-disk.js'
import type { DiskFile } from '../../src/storage/disk/disk.js'

const FILE_BYTES = 4 * 1024 * 1024
const START = 4096

/** A file whose syncs wait until they are let go, and which counts what is asked of it. */
class SlowFile implements DiskFile {
  readonly path = 'slow.data'
  readonly memory = Buffer.alloc(FILE_BYTES)
  readonly writes: Array<{ at: number, bytes: number }> = []
  syncs = 0
  durableWrites = 0
  closed = false
  failWith: Error | undefined
  syncFailsWith: Error | undefined
  #release: Array<() => void> = []
  #arrived: Array<() => void> = []

  async write (pieces: readonly Uint8Array[], at: number): Promise<void> {
    if (this.failWith != null) {
      throw this.failWith
    }
    const bytes = Buffer.concat(pieces)
    this.writes.push({ at, bytes: bytes.length })
    bytes.copy(this.memory, at)
  }

  async writeDurably (pieces: readonly Uint8Array[], at: number): Promise<void> {
    this.durableWrites++
    await this.write(pieces, at)
    await this.datasync()
  }

  async writeDirect (): Promise<boolean> {
    return false
  }

  async datasync (): Promise<void> {
    this.syncs++
    await new Promise<void>(resolve => {
      this.#release.push(resolve)
      this.#arrived.shift()?.()
    })
    const failure = this.failWith ?? this.syncFailsWith
    if (failure != null) {
      throw failure
    }
  }

  /** Waits for a sync to begin. */
  async syncing (): Promise<void> {
    if (this.#release.length === 0) {
      await new Promise<void>(resolve => {
        this.#arrived.push(resolve)
      })
    }
  }

  async letGo (): Promise<void> {
    await this.syncing()
    this.#release.shift()?.()
  }

  async read (): Promise<number> {
    return 0
  }
  async truncate (): Promise<void> {}
  async size (): Promise<number> {
    return FILE_BYTES
  }
  async sync (): Promise<void> {}
  async close (): Promise<void> {
    this.closed = true
  }
}

function chain (count: number): Frame[] {
  const frames: Frame[] = []
  let tip = tipBefore(segmentHeader())
  for (let index = 0; index < count; index++) {
    const frame = frameAfter(tip, [`block ${index}`])
    frames.push(frame)
    tip = tipAfter(frame)
  }

  return frames
}

/** Whether a promise has settled once everything that can run has run. */
async function settled (promise: Promise<unknown>): Promise<boolean> {
  let done = false
  void promise.finally(() => {
    done = true
  }).catch(() => {})
  await new Promise<void>(resolve => {
    setImmediate(resolve)
  })

  return done
}

describe('SegmentWriter', () => {
  let file: SlowFile
  let writer: SegmentWriter
  let lowered: number[]
  let frames: Frame[]

  beforeEach(() => {
    file = new SlowFile()
    lowered = []
    frames = chain(6)
    writer = made(false)
  })

  const made = (lazy: boolean, writtenBytes = FILE_BYTES): SegmentWriter => {
    const room = new FileRoom({
      lazy,
      fileBytes: FILE_BYTES,
      writtenBytes,
      open: async () => file,
      grew: () => {}
    })

    return new SegmentWriter({
      reopen: async () => file,
      openWriters: new OpenWriters(),
      fileBytes: 0,
      onLength: () => {},
      syncs: { synced: () => {} },
      file,
      room,
      tail: new SegmentTail(new TailCache({ alignedMemory: () => undefined })),
      offset: START,
      end: 0,
      lazy,
      beforeCut: async height => {
        lowered.push(height)
      }
    })
  }

  const stage = (...indexes: number[]): void => {
    for (const index of indexes) {
      writer.append(frames[index] as Frame)
    }
  }

  it('writes zeros ahead only for writes that sync the file itself', async () => {
    let isJournaled = true
    Object.assign(file, { isJournaled: () => isJournaled, datasync: async () => {} })
    writer = made(false, START)
    stage(0)
    await writer.sync()
    isJournaled = false
    writer.append(frameAfter(tipAfter(frames[0]!), ['x'.repeat(5000)]))
    await writer.sync()

    expect(file.writes.map(({ bytes }) => Math.floor(bytes / 1024))).to.deep.equal([0, 263])
  })

  it('shares one write and one fsync among all calls that arrived during the previous one', async () => {
    stage(0)
    const first = writer.sync()
    await file.syncing()
    const others: Array<Promise<void>> = []
    for (const index of [1, 2, 3]) {
      stage(index)
      others.push(writer.sync())
    }
    expect(writer.durableEnd).to.equal(0)
    await file.letGo()
    await first
    expect(writer.durableEnd).to.equal(1)
    expect(await settled(Promise.race(others))).to.equal(false)
    await file.letGo()
    await Promise.all(others)
    expect(writer.durableEnd).to.equal(4)
    expect(file.syncs).to.equal(2)
    expect(file.writes.map(({ at }) => at)).to.deep.equal([START, START + (frames[0]?.length ?? 0)])
    await writer.sync()
    expect(file.syncs).to.equal(2)
  })

  it("doesn't delay writes for data that has to reach the disk, and syncs written data with the rest", async () => {
    writer = made(true)
    stage(0)
    await writer.write()
    const one = writer.sync()
    await file.letGo()
    await one
    writer = made(false)
    stage(0)
    await writer.write()
    stage(1)
    const both = writer.sync()
    expect(await settled(both)).to.equal(false)
    expect(writer.durableEnd).to.equal(0)
    await file.letGo()
    await both
    expect(writer.durableEnd).to.equal(2)
    expect(file.syncs).to.equal(2)
    expect(file.durableWrites).to.equal(0)
  })

  it('lets a sync with nothing staged wait for writes in progress', async () => {
    stage(0)
    const first = writer.sync()
    await file.syncing()
    const second = writer.sync()
    expect(await settled(second)).to.equal(false)
    await file.letGo()
    await Promise.all([first, second])
    expect(file.syncs).to.equal(1)
  })

  it("writes during a sync if the writers don't wait for the disk, and only counts data as durable that was written before it began", async () => {
    writer = made(true)
    stage(0)
    const first = writer.sync()
    await file.syncing()
    stage(1)
    await writer.write()
    stage(2)
    await writer.write()
    expect(file.writes.length).to.equal(3)
    expect(file.syncs).to.equal(1)
    const second = writer.sync()

    await file.letGo()
    await first
    expect(writer.durableEnd).to.equal(1)
    expect(writer.unwritten).to.equal(0)
    expect(await settled(second)).to.equal(false)
    await file.letGo()
    await second
    expect(writer.durableEnd).to.equal(3)
  })

  it('writes and syncs nothing after a failed sync, including writes in progress', async () => {
    writer = made(true)
    stage(0)
    const first = writer.sync()
    await file.syncing()
    stage(1)
    await writer.write()
    const second = writer.sync()
    stage(2)
    file.syncFailsWith = Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })
    await file.letGo()
    for (const outcome of await Promise.allSettled([first, second, writer.write()])) {
      expect(outcome.status === 'rejected' && String(outcome.reason)).to.match(/slow.data: EIO/)
    }
    expect(file.syncs).to.equal(1)
    expect(file.writes.length).to.equal(2)
    expect(writer.durableEnd).to.equal(0)
  })

  it('does not count data as durable that was cut during its sync', async () => {
    stage(0, 1, 2)
    const sync = writer.sync()
    await file.syncing()
    writer.cut(2, 1, START + (frames[0]?.length ?? 0))
    expect(writer.unwritten).to.equal(1)
    await file.letGo()
    await sync
    expect(writer.durableEnd).to.equal(1)
    const again = writer.sync()
    await file.letGo()
    await again
    expect(lowered).to.deep.equal([1])
    expect(file.memory.subarray(START + (frames[0]?.length ?? 0)).every(byte => byte === 0)).to.equal(true)
  })

  it("fails all pending writes after a failure, with the file's name and the disk's reason", async () => {
    stage(0)
    const first = writer.sync()
    await file.syncing()
    stage(1)
    const second = writer.sync()
    file.failWith = Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
    await file.letGo()
    const [one, two, three] = await Promise.allSettled([first, second, writer.sync()])
    for (const outcome of [one, two, three]) {
      expect(outcome?.status).to.equal('rejected')
      const { reason } = outcome as PromiseRejectedResult
      expect(reason).to.be.instanceOf(StorageError)
      expect((reason as Error).message).to.equal('slow.data: ENOSPC: no space left on device')
    }
    expect(writer.durableEnd).to.equal(0)
    // what wasn't acknowledged is still there to be read
    expect(writer.frame(0)).to.equal(frames[0])
    expect(writer.frame(1)).to.equal(frames[1])
    expect(file.syncs).to.equal(1)
  })

  it('completes writes in progress before it closes, and drops the rest', async () => {
    stage(0)
    const first = writer.sync()
    await file.syncing()
    stage(1)
    const second = writer.sync().then(() => 'written', (err: Error) => err.message)
    const closed = writer.close()
    expect(await settled(closed)).to.equal(false)
    await file.letGo()
    await first
    await closed
    expect(await second).to.equal('slow.data is closed')
    expect(file.closed).to.equal(true)
  })
})

describe('HandleFile', () => {
  it('continues until a partial write is complete', async () => {
    const memory = Buffer.alloc(64)
    const handle = {
      writev: async (pieces: Uint8Array[], at: number) => {
        const bytesWritten = Buffer.concat(pieces).copy(memory, at, 0, 3)
        return { bytesWritten, buffers: pieces }
      }
    } as unknown as Handle
    const file = new HandleFile('short.data', handle, async () => handle)
    await file.write([Buffer.from('ab'), Buffer.alloc(0), Buffer.from('cdef'), Buffer.from('ghij')], 5)
    expect(memory.toString('latin1', 5, 15)).to.equal('abcdefghij')
    expect(memory[15]).to.equal(0)
    await file.writeDurably([Buffer.from('klmno')], 20)
    expect(memory.toString('latin1', 20, 25)).to.equal('klmno')
  })

  it('opens the file once for all durable writes, and closes both descriptors', async () => {
    const calls: string[] = []
    const handle = (name: string): Handle =>
      ({
        writev: async (pieces: Uint8Array[]) => {
          calls.push(`${name} writes`)
          return { bytesWritten: Buffer.concat(pieces).length, buffers: pieces }
        },
        close: async () => {
          calls.push(`${name} closes`)
        }
      }) as unknown as Handle
    const file = new HandleFile('twice.data', handle('one'), async () => {
      calls.push('two opens')
      return handle('two')
    })
    await file.write([Buffer.from('a')], 0)
    await file.writeDurably([Buffer.from('b')], 1)
    await file.writeDurably([Buffer.from('c')], 2)
    await file.close()
    expect(calls).to.deep.equal(['one writes', 'two opens', 'two writes', 'two writes', 'two closes', 'one closes'])
  })

  it('fails if the system accepts no bytes', async () => {
    const handle = {
      writev: async (pieces: Uint8Array[]) => ({ bytesWritten: 0, buffers: pieces })
    } as unknown as Handle
    const err = await new HandleFile('stuck.data', handle, async () => handle).write([Buffer.from('a')], 0).then(
      () => undefined,
      (err: unknown) => err
    )
    expect((err as Error).message).to.match(/stuck.data: nothing could be written/)
  })
})
