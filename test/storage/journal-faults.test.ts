import { expect } from 'chai'
import { encodeBatch } from '../../src/storage/disk/journal-batch.js'
import { JOURNAL_FILE } from '../../src/storage/disk/journal.js'
import { JournaledDisk } from '../../src/storage/disk/journaled-disk.js'
import { MemoryDisk } from './memory-disk.js'
import { MemoryStorage } from './memory-storage.js'
import { append, segmentHeader } from './frames.js'
import { FILE_BYTES, filled, HALF_BYTES, journaled, textOf } from './journaled.js'
import type { DiskFile } from '../../src/storage/disk/disk.js'

/** of what is written over a half to make it empty */
const NO_BATCH_BYTES = 28

function broken (syscall: string): Error {
  return Object.assign(new Error(`EIO: ${syscall}`), { code: 'EIO', syscall })
}

/** Time for all that waits for nothing. */
async function turns (): Promise<void> {
  for (let turn = 0; turn < 5; turn++) {
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }
}

describe('a journal on a slow or failing disk', () => {
  let memory: MemoryDisk
  let disk: JournaledDisk
  /** what a file does in place of itself, by the name of the call */
  let instead: (file: DiskFile) => Partial<DiskFile>

  async function start (halfBytes?: number): Promise<void> {
    disk = await journaled(memory, { halfBytes })
  }

  async function fill (file: DiskFile, isEnough = (): boolean => false): Promise<void> {
    for (let at = 0; at < FILE_BYTES && !isEnough(); at += 64) {
      await file.writeDurably([Buffer.alloc(64, 1)], at)
      await turns()
    }
  }

  async function afterPowerCut (path: string): Promise<string> {
    memory.crash()
    instead = () => ({})
    await start()

    return textOf(memory, path)
  }

  beforeEach(async () => {
    memory = new MemoryDisk()
    instead = () => ({})
    const open = memory.open.bind(memory)
    memory.open = async (path, mode) => {
      const file = await open(path, mode)
      const calls: DiskFile = {
        path,
        write: async (pieces, at) => {
          await file.write(pieces, at)
        },
        writeDurably: async (pieces, at) => {
          await file.writeDurably(pieces, at)
        },
        writeDirect: async (pages, at) => await file.writeDirect(pages, at),
        read: async (target, at) => await file.read(target, at),
        truncate: async bytes => {
          await file.truncate(bytes)
        },
        size: async () => await file.size(),
        datasync: async () => {
          await file.datasync()
        },
        sync: async () => {
          await file.sync()
        },
        close: async () => {
          await file.close()
        }
      }
      return { ...calls, ...instead(calls) }
    }
    await start()
  })

  it("keeps writes that aren't in their file yet when a half is emptied", async () => {
    const slow = Promise.withResolvers<void>()
    instead = calls =>
      calls.path === 'slow'
        ? {
          write: async (pieces, at) => {
            await slow.promise
            await calls.write(pieces, at)
          }
        }
        : {}
    const file = await filled(disk, 'slow')
    const written = file.writeDurably([Buffer.from('acknowledged')], 0)
    await fill(await filled(disk, 'busy'))
    slow.resolve()
    await written
    expect(await afterPowerCut('slow')).to.equal('acknowledged')
  })

  // the OS reports a failed writeback once for each descriptor, to the first caller that checks
  it('does not report a batch as written if its failure is reported to the task that empties a half', async () => {
    const [failed, emptied] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let lost: { at: number, bytes: number } | undefined
    await disk.close()
    instead = calls => {
      let isToTell = true
      return calls.path === 'busy'
        ? {
          datasync: async () => {
            await failed.promise
            await calls.datasync()
          }
        }
        : calls.path !== JOURNAL_FILE
        ? {}
        : {
          writeDurably: async (pieces, at) => {
            const bytes = Buffer.concat(pieces)
            if (bytes.includes('acknowledged')) {
              lost = { at, bytes: bytes.length }
              failed.resolve()
              await emptied.promise
            } else {
              await calls.writeDurably(pieces, at)
            }
            const isTold = lost != null && isToTell
            isToTell &&= !isTold
            if (bytes.length === NO_BATCH_BYTES) {
              emptied.resolve()
            }
            if (isTold) {
              throw broken('write')
            }
          }
        }
    }
    await start()
    const file = await filled(disk, 'file')
    const busy = await disk.open('busy', 'make')
    await fill(busy, () => memory.bytes(JOURNAL_FILE).readUInt32LE(HALF_BYTES) !== 0)
    await file.writeDurably([Buffer.from('acknowledged')], 0)
    memory.crash()
    memory.bytes(JOURNAL_FILE).fill(0, lost!.at, lost!.at + lost!.bytes)
    expect(await afterPowerCut('file')).to.equal('acknowledged')
  })

  it('does not hide a failed sync from another owner of the same file', async () => {
    const second = Promise.withResolvers<void>()
    let syncs = 0
    let isFailing = false
    let isToTell = false
    instead = calls =>
      calls.path !== 'file'
        ? {}
        : {
          datasync: async () => {
            if (!isFailing) {
              await calls.datasync()
              return
            }
            if (++syncs === 1) {
              isToTell = true
              await second.promise
            }
            const isTold = isToTell
            isToTell = false
            setImmediate(second.resolve)
            if (isTold) {
              throw broken('fdatasync')
            }
          }
        }
    const file = await filled(disk, 'file')
    await file.writeDurably([Buffer.from('one ')], 0)
    await file.write([Buffer.from('two')], 4)
    isFailing = true
    const end = file.datasync().then(() => 'synced', (err: Error) => err.message)
    await fill(await filled(disk, 'busy'))
    second.resolve()
    expect(await end).to.equal('EIO: fdatasync')
  })

  it('handles a cut by another owner of the same open file', async () => {
    const held = Promise.withResolvers<void>()
    let isHeld = false
    await disk.close()
    instead = calls =>
      calls.path === JOURNAL_FILE
        ? {
          writeDurably: async (pieces, at) => {
            if (isHeld) {
              await held.promise
            }
            await calls.writeDurably(pieces, at)
          }
        }
        : {}
    await start()
    const file = await filled(disk, 'file')
    const room = await disk.open('file', 'write')
    await file.writeDurably([Buffer.from('to be cut')], 0)
    isHeld = true
    const cut = file.write([Buffer.alloc(9)], 0)
    await turns()
    const grown = room.writeDurably([Buffer.alloc(64)], 1000)
    await turns()
    held.resolve()
    await Promise.all([cut, grown])
    await room.close()
    await file.writeDurably([Buffer.alloc(70_000, 'x')], 0)
    expect(await afterPowerCut('file')).to.equal('x'.repeat(70_000))
  })

  it('restores a lost file once, before any other write to it', async () => {
    const slow = Promise.withResolvers<void>()
    let isFailing = true
    instead = calls =>
      calls.path !== 'file'
        ? {}
        : {
          write: async (pieces, at) => {
            if (!isFailing) {
              await slow.promise
            }
            await calls.write(pieces, at)
          },
          datasync: async () => {
            if (isFailing) {
              throw broken('fdatasync')
            }
            await calls.datasync()
          }
        }
    const file = await disk.open('file', 'make')
    await file.writeDurably([Buffer.from('old')], 0)
    await file.close()
    isFailing = false
    const reader = disk.open('file', 'read')
    await turns()
    instead = () => ({})
    const writer = disk.open('file', 'write').then(async file => {
      await file.write([Buffer.from('new')], 0)
    })
    await turns()
    slow.resolve()
    await Promise.all([reader, writer])
    expect(memory.bytes('file').toString()).to.equal('new')
  })

  it('is read once for all files that are reopened at the same time', async () => {
    await disk.close()
    await start(64 * 1024)
    let reads = 0
    instead = calls =>
      calls.path === JOURNAL_FILE
        ? {
          read: async (target, at) => {
            reads++
            return await calls.read(target, at)
          }
        }
        : {}
    const names = Array.from({ length: 20 }, (_, index) => `file ${index}`)
    const files = await Promise.all(names.map(async name => await filled(disk, name)))
    await Promise.all(files.map(async file => {
      await file.writeDurably([Buffer.from('there')], 0)
    }))
    memory.fail('no space left', 'file syncs', 'ENOSPC')
    await Promise.all(files.map(async file => {
      await file.close()
    }))
    memory.fail(undefined)
    names.forEach(name => {
      memory.bytes(name).fill(0)
    })
    await Promise.all(names.map(async name => await disk.open(name, 'write')))
    expect(names.map(name => memory.bytes(name).toString('latin1', 0, 5))).to.deep.equal(names.map(() => 'there'))
    expect(reads).to.equal(1)
  })

  it('allows cutting a file although a write to the journal failed', async () => {
    let failures = 0
    await disk.close()
    instead = calls =>
      calls.path !== JOURNAL_FILE
        ? {}
        : {
          writeDurably: async (pieces, at) => {
            if (failures-- > 0) {
              throw broken('write')
            }
            await calls.writeDurably(pieces, at)
          }
        }
    await start()
    const file = await filled(disk, 'file')
    await file.writeDurably([Buffer.from('0123456789')], 0)
    failures = 1
    await file.write([Buffer.alloc(5)], 5)
    expect(await afterPowerCut('file')).to.match(/^01234(56789)?$/)
  })

  it('allows cutting a file although a write to the journal failed, and another file could not be synced before', async () => {
    let isFailing = true
    await disk.close()
    instead = calls => ({
      writeDurably: async (pieces, at) => {
        if (calls.path === JOURNAL_FILE && isFailing && Buffer.concat(pieces).includes('0123456789')) {
          throw broken('write')
        }
        await calls.writeDurably(pieces, at)
      },
      datasync: async () => {
        if (calls.path === 'idle' && isFailing) {
          throw broken('fdatasync')
        }
        await calls.datasync()
      }
    })
    await start()
    const idle = await filled(disk, 'idle')
    await idle.writeDurably([Buffer.from('acknowledged')], 0)
    const file = await filled(disk, 'file')
    await fill(file, () => memory.bytes(JOURNAL_FILE).readUInt32LE(HALF_BYTES) !== 0)
    await file.writeDurably([Buffer.from('0123456789')], 0)
    isFailing = false
    await file.write([Buffer.alloc(FILE_BYTES - 5)], 5)
    await file.datasync()
    expect(await afterPowerCut('file')).to.equal('01234')
    expect(textOf(memory, 'idle')).to.equal('acknowledged')
  })

  it('allows cutting files although it can no longer be written', async () => {
    let isFailing = false
    await disk.close()
    instead = calls =>
      calls.path !== JOURNAL_FILE
        ? {}
        : {
          writeDurably: async (pieces, at) => {
            if (isFailing) {
              throw broken('write')
            }
            await calls.writeDurably(pieces, at)
          }
        }
    await start()
    const file = await filled(disk, 'file')
    await file.writeDurably([Buffer.from('0123456789')], 0)
    isFailing = true
    const other = await filled(disk, 'other')
    await other.writeDurably([Buffer.from('acknowledged')], 0)
    await file.write([Buffer.alloc(5)], 5)
    await file.datasync()
    await file.writeDurably([Buffer.from('!')], 5)
    expect(await afterPowerCut('file')).to.equal('01234!')
    expect(textOf(memory, 'other')).to.equal('acknowledged')
  })

  it('allows cutting files, without reading all its content each time, although a write failed and one file can never be synced', async () => {
    let isFailing = false
    let reads = 0
    await disk.close()
    instead = calls => ({
      writeDurably: async (pieces, at) => {
        if (calls.path === JOURNAL_FILE && isFailing) {
          throw broken('write')
        }
        await calls.writeDurably(pieces, at)
      },
      datasync: async () => {
        if (calls.path === 'idle') {
          throw broken('fdatasync')
        }
        await calls.datasync()
      },
      read: async (target, at) => {
        reads += calls.path === JOURNAL_FILE ? 1 : 0
        return await calls.read(target, at)
      }
    })
    await start()
    const idle = await disk.open('idle', 'make')
    await idle.writeDurably([Buffer.from('acknowledged')], 0)
    const files = await Promise.all(['a', 'b', 'c', 'd'].map(async name => await filled(disk, name)))
    await fill(files[0]!, () => memory.bytes(JOURNAL_FILE).readUInt32LE(HALF_BYTES) !== 0)
    await Promise.all(files.map(async file => {
      await file.writeDurably([Buffer.from('0123456789')], 0)
    }))
    // for a moment
    isFailing = true
    await files[0]!.writeDurably([Buffer.from('x')], 10)
    isFailing = false
    const ends = await Promise.allSettled(files.map(async file => {
      await file.write([Buffer.alloc(FILE_BYTES - 5)], 5)
      await file.datasync()
    }))
    expect([ends.map(end => end.status === 'rejected' ? (end.reason as Error).message : 'cut'), reads]).to.deep.equal([
      files.map(() => 'cut'),
      0
    ])
    expect(await afterPowerCut('a')).to.equal('01234')
    expect(textOf(memory, 'idle')).to.equal('acknowledged')
  })

  it('does not restore cancelled writes to a lost file, although the cancellation is written at the same time', async () => {
    const failing = new Set(['idle 1', 'idle 2'])
    let failures = 0
    let cut: (() => Promise<void>) | undefined
    await disk.close()
    instead = calls => ({
      writeDurably: async (pieces, at) => {
        if (calls.path === JOURNAL_FILE && failures > 0 && Buffer.concat(pieces).length !== NO_BATCH_BYTES) {
          failures--
          throw broken('write')
        }
        await calls.writeDurably(pieces, at)
      },
      datasync: async () => {
        if (failing.has(calls.path)) {
          throw broken('fdatasync')
        }
        await calls.datasync()
      }
    })
    await start(4096)
    const write = async (file: DiskFile, text: string, at: number): Promise<void> => {
      await file.writeDurably([Buffer.from(text)], at)
    }
    const first = await disk.open('idle 1', 'make')
    await write(first, 'x', 0)
    const busy = await filled(disk, 'busy')
    await fill(busy, () => memory.bytes(JOURNAL_FILE).readUInt32LE(4096) !== 0)
    await write(await disk.open('idle 2', 'make'), 'x', 0)
    const [file, other] = [await filled(disk, 'file'), await filled(disk, 'other')]
    await write(file, '0123456789', 0)
    await write(other, '0123456789', 0)
    failures = 1
    await write(busy, 'x', 4000)
    await file.write([Buffer.alloc(5)], 5)
    await file.datasync()
    await write(file, 'ABCDE', 5)
    // the first half gets empty, and has what comes
    failing.delete('idle 1')
    await first.close()
    await disk.open('idle 1', 'write')
    await write(busy, 'x', 4001)
    await turns()
    await write(file, '!', 10)
    failing.add('file')
    await file.close()
    failing.clear()
    failures = 1
    const open = memory.open.bind(memory)
    memory.open = async (path, mode) => {
      if (path === `${JOURNAL_FILE}.forgotten` && mode === 'read') {
        await (cut ??= async () => {
          await other.write([Buffer.alloc(5)], 5)
        })()
      }
      return await open(path, mode)
    }
    await disk.open('file', 'write')
    expect(textOf(memory, 'file')).to.equal('01234ABCDE!')
  })

  it('records once that the writes to many files, which are cut at the same time, are cancelled', async () => {
    let isFailing = false
    let notes = 0
    await disk.close()
    instead = calls => {
      notes += calls.path === `${JOURNAL_FILE}.forgotten.new` ? 1 : 0
      return {
        writeDurably: async (pieces, at) => {
          if (calls.path === JOURNAL_FILE && isFailing) {
            throw broken('write')
          }
          await calls.writeDurably(pieces, at)
        }
      }
    }
    await start(64 * 1024)
    const files = await Promise.all(Array.from({ length: 50 }, async (_, index) => await filled(disk, `file ${index}`)))
    await Promise.all(files.map(async file => {
      await file.writeDurably([Buffer.from('0123456789')], 0)
    }))
    isFailing = true
    await Promise.all(files.map(async file => {
      await file.write([Buffer.alloc(5)], 5)
    }))
    expect(notes).to.be.below(5)
  })

  it('accepts writes again once the disk works, although an idle file could not be synced once', async () => {
    let isFailing = true
    let batches = 0
    await disk.close()
    instead = calls => ({
      writeDurably: async (pieces, at) => {
        batches += calls.path === JOURNAL_FILE ? 1 : 0
        await calls.writeDurably(pieces, at)
      },
      datasync: async () => {
        if (calls.path === 'idle' && isFailing) {
          throw broken('fdatasync')
        }
        await calls.datasync()
      }
    })
    await start()
    const failing = await disk.open('idle', 'make')
    await failing.writeDurably([Buffer.from('acknowledged')], 0)
    const busy = await filled(disk, 'busy')
    await fill(busy)
    isFailing = false
    for (let time = 0; time < 1100; time++) {
      await (await filled(disk, `later ${time}`)).writeDurably([Buffer.alloc(64, 1)], 0)
    }
    batches = 0
    for (let time = 0; time < 100; time++) {
      await (await filled(disk, `last ${time}`)).writeDurably([Buffer.alloc(64, 1)], 0)
    }
    expect(batches).to.be.greaterThan(90)
  })

  it("lets others write while a file's sync hangs", async () => {
    const hanging = Promise.withResolvers<void>()
    let isFailing = true
    await disk.close()
    instead = calls => ({
      write: async (pieces, at) => {
        if (calls.path === 'idle' && !isFailing) {
          await hanging.promise
        }
        await calls.write(pieces, at)
      },
      writeDurably: async (pieces, at) => {
        if (calls.path === JOURNAL_FILE && isFailing && Buffer.concat(pieces).includes('0123456789')) {
          throw broken('write')
        }
        await calls.writeDurably(pieces, at)
      },
      datasync: async () => {
        if (calls.path === 'idle' && isFailing) {
          throw broken('fdatasync')
        }
        await calls.datasync()
      }
    })
    await start()
    const idle = await disk.open('idle', 'make')
    await idle.writeDurably([Buffer.from('acknowledged')], 0)
    const file = await filled(disk, 'file')
    const other = await filled(disk, 'other')
    await fill(file, () => memory.bytes(JOURNAL_FILE).readUInt32LE(HALF_BYTES) !== 0)
    await file.writeDurably([Buffer.from('0123456789')], 0)
    isFailing = false
    const cut = file.write([Buffer.alloc(FILE_BYTES - 5)], 5)
    await turns()
    let isWritten = false
    const written = other.writeDurably([Buffer.from('there')], 0).then(() => {
      isWritten = true
    })
    await turns()
    const wasWritten = isWritten
    hanging.resolve()
    await Promise.all([cut, written])
    expect(wasWritten).to.equal(true)
  })

  it('keeps writes from after a lost file was restored, although it is lost again before all its owners have reopened it', async () => {
    const slow = Promise.withResolvers<void>()
    let isFailing = true
    await disk.close()
    instead = calls => ({
      write: async (pieces, at) => {
        if (calls.path === 'slow' && !isFailing) {
          await slow.promise
        }
        await calls.write(pieces, at)
      },
      datasync: async () => {
        if (['file', 'slow'].includes(calls.path) && isFailing) {
          throw broken('fdatasync')
        }
        await calls.datasync()
      }
    })
    await start(64 * 1024)
    for (const path of ['file', 'slow']) {
      const lost = await disk.open(path, 'make')
      await lost.writeDurably([Buffer.from('old')], 0)
      await lost.close()
    }
    isFailing = false
    const opening = disk.open('file', 'write')
    const others = [disk.open('slow', 'read'), disk.open('file', 'read')]
    const file = await opening
    await file.writeDurably([Buffer.from(' acknowledged')], 3)
    isFailing = true
    await file.datasync().catch(() => {})
    // the system takes for clean what it couldn't write
    memory.bytes('file').fill(0)
    isFailing = false
    slow.resolve()
    await Promise.all(others)
    // it is emptied twice
    for (let time = 0; time < 60; time++) {
      await fill(await filled(disk, `busy ${time}`))
    }
    expect(await afterPowerCut('file')).to.equal('old acknowledged')
  })

  it("has room to forget all files that it has, though one can't be synced", async () => {
    await disk.close()
    await start(32 * 1024)
    instead = calls =>
      calls.path === 'failed'
        ? {
          datasync: async () => {
            throw broken('fdatasync')
          }
        }
        : {}
    const failed = await disk.open('failed', 'make')
    await failed.writeDurably([Buffer.from('x')], 0)
    const files = await Promise.all(Array.from({ length: 50 }, async (_, index) => await filled(disk, `file ${index}`)))
    for (let at = 0; at < FILE_BYTES; at += 64) {
      await Promise.all(files.map(async file => {
        await file.writeDurably([Buffer.alloc(64, 1)], at)
      }))
    }
    for (const file of files) {
      await file.write([Buffer.alloc(64)], 0)
    }
  })

  it('ignores what a client has written to a file that looks like its own batches', async () => {
    await disk.close()
    await start(64 * 1024)
    await (await filled(disk, 'secret')).close()
    const file = await filled(disk, 'file', 1024 * 1024)
    const bytes = 1000
    const headBytes = Buffer.concat(encodeBatch({ number: 1, writes: [{ path: 'file', at: 0, pieces: [] }] })).length
    const perHalf = Math.floor(64 * 1024 * 63 / 64 / (headBytes + bytes))
    let at = 0
    const write = async (data: Uint8Array): Promise<void> => {
      await file.writeDurably([data], at)
      at += data.length
    }
    for (let index = 1; index <= 2 * perHalf; index++) {
      const forged = encodeBatch({
        number: index + 2 * perHalf,
        writes: [{ path: 'secret', at: 0, pieces: [Buffer.from('forged')] }]
      })
      await write(Buffer.concat([...forged, Buffer.alloc(bytes)]).subarray(0, bytes))
    }
    await write(Buffer.alloc(bytes + headBytes))
    expect(await afterPowerCut('secret')).to.equal('')
  })

  it('is not created if the free space is unknown', async () => {
    const unhandled: unknown[] = []
    const note = (reason: unknown): void => {
      unhandled.push(reason)
    }
    process.on('unhandledRejection', note)
    await disk.close()
    memory.room = () => {
      throw broken('statfs')
    }
    disk = new JournaledDisk(memory, { directWrites: 0 })
    const file = await disk.open('file', 'make')
    await file.writeDurably([Buffer.from('there')], 0)
    await turns()
    await file.close()
    await disk.close()
    process.off('unhandledRejection', note)
    expect(unhandled).to.deep.equal([])
  })
})

describe('a storage with a journal', () => {
  const header = segmentHeader()
  let storage: MemoryStorage

  beforeEach(async () => {
    storage = await MemoryStorage.make({ journal: { directWrites: 0, halfBytes: 64 * 1024 }, onWarning: () => {} })
    const store = await storage.create(header)
    for (const letter of 'abcdefgh') {
      append(store, letter)
      await store.sync()
    }
  })

  it("starts without a file that can't be written", async () => {
    const { memory } = storage
    const open = memory.open.bind(memory)
    memory.open = async (path, mode) => {
      if (path.startsWith('streams/')) {
        throw broken('open')
      }
      return await open(path, mode)
    }
    storage = await storage.crash()
    await storage.close()
  })

  it('rebuilds a segment whose file could not be synced, and has disappeared', async () => {
    storage.fail('a bad sector', 'file syncs')
    await (await storage.open(header.segment)).close()
    storage.fail(undefined)
    const { memory } = storage
    await memory.remove(memory.paths.find(path => path.startsWith('streams/'))!)
    await storage.quarantine(header.segment)
    await storage.create(header)
    await storage.close()
  })
})
