/** Real files under the rules of other machines. `npm run check -- platforms` runs the real Node.js for Windows. */
import { constants } from 'node:fs'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { fileRulesOf, IS_LINUX } from '../../src/base/platform.js'
import { DiskStorage } from '../../src/storage/disk-storage.js'
import { FileDisk, HandleFile } from '../../src/storage/disk/file-disk.js'
import { loadMaps } from '../../src/storage/disk/maps.js'
import { initFolder, openState } from '../../src/storage/file-storage.js'
import { eachMaps } from './each-maps.js'
import { append, appendSeal, segmentHeader, texts } from './frames.js'
import type { Certificate } from '../../src/chain/index.js'
import type { DiskFile, DiskMode } from '../../src/storage/disk/disk.js'
import type { Handle } from '../../src/storage/disk/file-disk.js'

const MiB = 1024 * 1024

/** Refuses to replace an open file, as Windows does. */
class WindowsDisk extends FileDisk {
  readonly #open = new Set<DiskFile>()

  constructor (folder: string) {
    super(folder, loadMaps('reads'), fileRulesOf('win32'))
  }

  override async open (path: string, mode: DiskMode): Promise<DiskFile> {
    const file = await super.open(path, mode)
    const close = file.close.bind(file)
    this.#open.add(file)
    file.close = async () => {
      this.#open.delete(file)
      await close()
    }

    return file
  }

  override async rename (from: string, to: string): Promise<void> {
    if ([...this.#open].some(({ path }) => path === to)) {
      throw Object.assign(new Error('EPERM: operation not permitted, rename'), { code: 'EPERM' })
    }
    await super.rename(from, to)
  }
}

describe('files on each platform', () => {
  let folder: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  async function storageOn (disk: FileDisk): Promise<DiskStorage> {
    await initFolder(folder)

    return await DiskStorage.open({ folder, disk, values: await openState(folder) })
  }

  /** Returns the calls of one durable write, under the rules of a platform. */
  async function callsOfDurableWrite (platform: NodeJS.Platform): Promise<string[]> {
    const calls: string[] = []
    const watched = (name: string, handle: Handle): Handle =>
      new Proxy(handle, {
        get: (_, method: 'sync' | 'then') =>
          method === 'then' ? undefined : async (...args: []) => {
            calls.push(`${method}${name}`)
            return await handle[method](...args)
          }
      })
    const disk = new FileDisk(folder, loadMaps('reads'), fileRulesOf(platform))
    const { handle, reopen } = await disk.open('file', 'make') as HandleFile
    const file = new HandleFile(
      'file',
      watched('', handle),
      reopen && (async flags => watched((flags & constants.O_DSYNC) === 0 ? '' : ' with O_DSYNC', await reopen(flags)))
    )
    await file.writeDurably([Buffer.from('durable')], 0)
    const before = [...calls]
    await file.close()
    expect(await readFile(join(folder, 'file'), 'utf8')).to.equal('durable')

    return before
  }

  if (IS_LINUX) {
    it('are written durably in one call on linux', async () => {
      expect(await callsOfDurableWrite('linux')).to.deep.equal(['writev with O_DSYNC'])
    })
  }

  for (const platform of ['darwin', 'win32'] as const) {
    it(`are synced after each durable write on ${platform}, and never written directly`, async () => {
      expect(await callsOfDurableWrite(platform)).to.deep.equal(['writev', 'datasync'])
      expect(new FileDisk(folder, loadMaps('reads'), fileRulesOf(platform)).alignedMemory(MiB)).to.equal(undefined)
    })
  }

  it('are erased on Windows, also while a scrub pauses in the middle of the segment', async () => {
    const storage = await storageOn(new WindowsDisk(folder))
    try {
      const header = segmentHeader({ erasable: true, capacity: 4 * MiB })
      const store = await storage.create(header)
      append(store, 'kept', 'the secret')
      for (let frame = 0; frame < 3; frame++) {
        append(store, Buffer.alloc(1_000_000))
      }
      appendSeal(store)
      await store.seal()
      const scrub = store.verify()[Symbol.asyncIterator]()
      await scrub.next()

      await (await storage.erase(header.segment, [{ from: 1, to: 2 }]))!()

      expect(await scrub.next()).to.have.nested.property('value.end', store.end)
      expect(await scrub.next()).to.include({ done: true })
      expect(texts(store).slice(0, 2)).to.deep.equal(['kept', ''])
      const files = join(folder, 'streams', header.stream)
      for (const name of await readdir(files)) {
        expect((await readFile(join(files, name))).includes('the secret'), name).to.equal(false)
      }
    } finally {
      await storage.close()
    }
  })

  eachMaps(maps => {
    it(`are only asked for whole pages of 64 KiB by ${maps.kind}`, async () => {
      const offsets = new Set<number>()
      const storage = await storageOn(
        new FileDisk(folder, {
          ...maps,
          isInMemory: piece => {
            offsets.add(piece.byteOffset % (64 * 1024))
            return maps.isInMemory(piece)
          }
        })
      )
      try {
        const store = await storage.create(segmentHeader({ capacity: MiB }))
        append(store, ...Array.from({ length: 2000 }, (_, index) => `block ${index}`))
        appendSeal(store)
        await store.seal()
        await store.pathOf(1, { end: store.end } as Certificate)

        expect([...offsets]).to.deep.equal(maps.copies ? [] : [0])
      } finally {
        await storage.close()
      }
    })
  })
})
