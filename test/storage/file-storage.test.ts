import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { DirectoryLockedError, WrongDirectoryError } from '../../src/base/errors.js'
import { LevelKeyValues } from '../../src/storage/database/level-key-values.js'
import { CLUSTER_VALUE, initFolder, openFileStorage } from '../../src/storage/file-storage.js'
import { SignedStream } from '../chain/signed-stream.js'
import { needs } from '../needs.js'
import { ALWAYS_DIRECT, ROOM_BYTES, storageContract } from './contract.js'
import { eachMaps } from './each-maps.js'
import { segmentHeader } from './frames.js'
import type { StorageOptions } from '../../src/storage/disk-storage.js'
import type { FolderOptions } from '../../src/storage/file-storage.js'
import type { Bench } from './contract.js'

async function benchIn (folder: string, options: StorageOptions & FolderOptions): Promise<Bench> {
  const storage = await openFileStorage(folder, options)

  return {
    storage,
    reopen: async () => {
      await storage.close()
      return await benchIn(folder, options)
    },
    close: async () => {
      await storage.close()
      await rm(folder, { recursive: true })
    }
  }
}

eachMaps(maps => {
  describe(`FileStorage over ${maps.kind}`, () => {
    storageContract(async clock => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-'))
      await initFolder(folder)

      return await benchIn(folder, { roomBytes: ROOM_BYTES, clock, maps })
    })
  })
})

describe('FileStorage', () => {
  describe('that bypasses the page cache as much as possible', () => {
    storageContract(async clock => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-'))
      await initFolder(folder)

      return await benchIn(folder, { roomBytes: ROOM_BYTES, clock, tailCache: ALWAYS_DIRECT })
    })
  })

  describe('a folder', () => {
    let folder: string
    const refused = async (call: Promise<unknown>): Promise<unknown> =>
      await call.then(() => undefined, (err: unknown) => err)

    beforeEach(async () => {
      folder = await mkdtemp(join(tmpdir(), 'catenary-'))
    })
    afterEach(async () => {
      await rm(folder, { recursive: true })
    })

    it('is rejected and left unchanged if it was never initialised', async () => {
      const err = await refused(openFileStorage(folder))
      expect(err).to.be.instanceOf(WrongDirectoryError)
      expect((err as Error).message).to.match(/never initialised/)
      await initFolder(folder)
    })

    it('opens whatever happened to the seals of trimmed segments: a damaged one counts as missing', async () => {
      await initFolder(folder)
      const signed = new SignedStream()
      const seal = await signed.seal([0])
      const storage = await openFileStorage(folder)
      await storage.keepSeals(signed.stream, 0, [seal])
      expect(await storage.keptSeals(signed.stream, 0, 1)).to.deep.equal([seal])
      await storage.close()
      for (const name of await readdir(join(folder, 'trimmed'))) {
        const file = join(folder, 'trimmed', name)
        if (name.endsWith('.log')) {
          const bytes = await readFile(file)
          bytes[bytes.indexOf(seal.certificate.hash) + 3]! ^= 1
          await writeFile(file, bytes)
        }
      }

      const again = await openFileStorage(folder)
      expect(await again.keptSeals(signed.stream, 0, 1)).to.deep.equal([])
      await again.keepSeals(signed.stream, 0, [seal])
      expect(await again.keptSeals(signed.stream, 0, 1)).to.deep.equal([seal])
      await again.close()
    })

    it('can forget a stream with a damaged seal', async () => {
      await initFolder(folder)
      const signed = new SignedStream()
      const seals = [await signed.seal([0]), await signed.seal([0])]
      let storage = await openFileStorage(folder)
      await storage.keepSeals(signed.stream, 0, seals)
      await storage.close()
      // what was in LevelDB's log is in a table from the next opening on
      storage = await openFileStorage(folder)
      expect(await storage.keptSeals(signed.stream, 0, 2)).to.have.length(2)
      await storage.close()
      const tables = (await readdir(join(folder, 'trimmed'))).filter(name => name.endsWith('.ldb'))
      expect(tables).to.have.length(1)
      const file = join(folder, 'trimmed', tables[0]!)
      const bytes = await readFile(file)
      bytes[bytes.indexOf(seals[0]!.certificate.hash) + 3]! ^= 1
      await writeFile(file, bytes)

      storage = await openFileStorage(folder)
      expect(await storage.keptSeals(signed.stream, 0, 2)).to.deep.equal([])
      await storage.forgetStream(signed.stream)
      expect(await storage.keptSeals(signed.stream, 1, 1)).to.deep.equal([])
      await storage.close()
    })

    it('keeps nothing of a forgotten stream, or of one whose segments are all gone', async () => {
      await initFolder(folder)
      const storage = await openFileStorage(folder)
      const [forgotten, moved] = [segmentHeader({ name: 'forgotten' }), segmentHeader({ name: 'moved' })]
      for (const header of [forgotten, moved]) {
        await storage.create(header)
        await storage.remove(header.segment)
      }
      await storage.forgetStream(forgotten.stream)
      expect(await readdir(join(folder, 'streams'))).to.deep.equal([moved.stream])
      await storage.close()

      await (await openFileStorage(folder)).close()
      expect(await readdir(join(folder, 'streams'))).to.deep.equal([])
    })

    it('can remove a segment whose files have disappeared along with their folder', async function () {
      needs(this, 'removal of open files')
      await initFolder(folder)
      const storage = await openFileStorage(folder, { roomBytes: ROOM_BYTES })
      const header = segmentHeader()
      await storage.create(header)
      await rm(join(folder, 'streams', header.stream), { recursive: true })

      await storage.remove(header.segment)
      expect(storage.roomBytes).to.equal(ROOM_BYTES)
      await storage.close()
    })

    it('gets its incarnation once', async () => {
      const incarnation = await initFolder(folder)
      expect(await refused(initFolder(folder))).to.be.instanceOf(WrongDirectoryError)
      const storage = await openFileStorage(folder)
      expect(storage.incarnation).to.equal(incarnation)
      await storage.close()
    })

    it('is created by the next start if the first one was interrupted', async () => {
      await (await LevelKeyValues.open(join(folder, 'state.new'), folder, { make: true })).close()
      await initFolder(folder)
      await (await openFileStorage(folder)).close()
    })

    it('can only be open once at a time', async () => {
      await initFolder(folder)
      const storage = await openFileStorage(folder)
      expect(await refused(openFileStorage(folder))).to.be.instanceOf(DirectoryLockedError)
      await storage.close()
      await (await openFileStorage(folder)).close()
    })

    it('belongs to one cluster', async () => {
      await initFolder(folder, { clusterId: 'bone' })
      const err = await refused(openFileStorage(folder, { clusterId: 'bother' }))
      expect(err).to.be.instanceOf(WrongDirectoryError)
      const storage = await openFileStorage(folder, { clusterId: 'bone' })
      expect(Buffer.from(await storage.getValue(CLUSTER_VALUE) ?? []).toString()).to.equal('bone')
      await storage.close()
    })

    it("offers the disk's free space, less a reserve", async () => {
      await initFolder(folder)
      const storage = await openFileStorage(folder)
      const before = storage.roomBytes
      expect(before).to.be.greaterThan(0)
      await storage.reserve({
        stream: 'b' + 'a'.repeat(52),
        number: 1,
        nonce: '01',
        capacity: 1 << 20,
        expiresAtMs: Date.now() + 60_000
      })
      expect(storage.roomBytes).to.be.lessThan(before)
      await storage.close()
    })
  })
})
