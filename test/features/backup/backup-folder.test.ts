import { hash } from 'node:crypto'
import { cp, mkdtemp, readdir, readFile, realpath, rm, symlink, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { DirectoryStore } from '../../../src/features/archive/store/directory-store.js'
import { createMarker } from '../../../src/features/archive/store/layout.js'
import { BackupFolder } from '../../../src/features/backup/folder/backup-folder.js'
import { identityOf } from '../../../src/features/backup/folder/backup-identity.js'
import { lockFolder } from '../../../src/features/backup/folder/folder-lock.js'
import { ArchiveUnavailableError, InvalidArgumentError, InvalidBackupError } from '../../../src/base/errors.js'
import { MemoryStore } from '../archive/memory-store.js'
import { failureOf } from '../../cluster/eventually.js'
import { needs } from '../../needs.js'
import type { CatalogState } from '../../../src/cluster/state/catalog-state.js'
import type { BackupIdentity } from '../../../src/features/backup/folder/backup-identity.js'
import type { FolderLock } from '../../../src/features/backup/folder/folder-lock.js'
import type { Manifest } from '../../../src/features/backup/folder/manifest.js'

const CLUSTER = `b${'a'.repeat(52)}`
const OTHER = `b${'a'.repeat(50)}ca`

function manifest (run: number): Manifest {
  return {
    version: 4,
    run,
    cluster: CLUSTER,
    moment: new Date(0).toISOString(),
    finished: new Date(1).toISOString(),
    streams: [],
    catalog: { id: CLUSTER, firstSegment: 0 } as Manifest['catalog']
  }
}

describe("a backup's directory", () => {
  let path: string

  beforeEach(async () => {
    path = await mkdtemp(join(tmpdir(), 'catenary-folder-'))
  })
  afterEach(async () => {
    await rm(path, { recursive: true })
  })

  it('belongs to one cluster', async () => {
    await BackupFolder.claim(path, CLUSTER)
    expect(await failureOf(BackupFolder.claim(path, OTHER))).to.be.instanceOf(InvalidArgumentError)
  })

  it('is locked by one of several concurrent callers, also after the lock of another host has expired', async () => {
    const store = new DirectoryStore(path)
    const abandoned = join(path, 'in-use-1.json')
    await writeFile(abandoned, JSON.stringify({ host: 'another pod', pid: 7, isHeld: true }))
    expect((await failureOf(lockFolder(store))).message).to.include('process 7 on another pod is writing')

    const earlier = Date.now() / 1000 - 46
    await utimes(abandoned, earlier, earlier)
    for (let round = 0; round < 3; round++) {
      const attempts = await Promise.allSettled(Array.from({ length: 8 }, async () => await lockFolder(store)))
      const locks = attempts.flatMap(attempt => attempt.status === 'fulfilled' ? [attempt.value] : [])
      expect(locks).to.have.length(1)
      expect(await readdir(path)).to.have.length(1).and.not.include('in-use-1.json')
      expect((await failureOf(lockFolder(store))).message).to.include(`process ${process.pid}`)
      await locks[0]!.release()
    }
  })

  it("judges the age of a lock by the store's clock", async () => {
    for (const offsetMs of [-120_000, 120_000]) {
      const store = new MemoryStore({ nowMicros: () => (Date.now() + offsetMs) * 1000 })
      await store.put('in-use-1.json', Buffer.from(JSON.stringify({ host: 'another pod', pid: 7, isHeld: true })))
      expect((await failureOf(lockFolder(store))).message).to.include('process 7 on another pod is writing')

      const file = store.objects.get('in-use-1.json')!
      store.objects.set('in-use-1.json', { ...file, modifiedMs: file.modifiedMs - 46_000 })
      await (await lockFolder(store)).release()
      expect(store.objects.size).to.equal(0)
    }
  })

  it('has one identity, by whatever path, and its copy has another', async () => {
    const [real, link, copy] = ['real', 'link', 'copy'].map(name => join(path, name)) as [string, string, string]
    const random = await (await BackupFolder.claim(real, CLUSTER)).randomId()
    await Promise.all([symlink(real, link, 'junction'), cp(real, copy, { recursive: true })])
    const identitiesWith = async (...known: BackupIdentity[]): Promise<BackupIdentity[]> => {
      const state = {
        parts: new Map([['backups', new Map(known.map(one => [one.id, one]))]])
      } as unknown as CatalogState
      return await Promise.all([real, link, copy].map(async at => await identityOf(await BackupFolder.open(at), state)))
    }
    const [first, throughLink, ofCopy] = await identitiesWith()
    expect(first!.location).to.equal(await realpath(real))
    expect(throughLink).to.deep.equal(first)
    expect(ofCopy!.id).not.to.equal(first!.id)

    const knownByLink = { id: hash('sha256', `${random} ${link}`).slice(0, 32), location: link }
    expect(await identitiesWith(knownByLink)).to.deep.equal([knownByLink, knownByLink, ofCopy])
  })

  it('stays locked by a process of another container with the same host name', async function () {
    needs(this, '/proc')
    const store = new DirectoryStore(path)
    const first = await lockFolder(store)
    const file = join(path, (await readdir(path))[0]!)
    const ended = { ...JSON.parse(await readFile(file, 'utf8')) as object, started: 'earlier' }
    await first.release()

    await writeFile(file, JSON.stringify({ ...ended, pidSpace: 'another container' }))
    expect((await failureOf(lockFolder(store))).message).to.include('is writing')
    expect(ended).to.have.property('pidSpace').that.includes('pid:')
    await writeFile(file, JSON.stringify(ended))
    const second = await lockFolder(store)
    await second.release()
  })

  it("tells a process that its lock was taken over, which leaves the new holder's lock alone", async () => {
    const store = new DirectoryStore(path)
    const first = await lockFolder(store)
    await rm(join(path, (await readdir(path))[0]!))
    const second = await lockFolder(store)

    expect(await failureOf(first.renew())).to.be.instanceOf(InvalidArgumentError).and.equal(first.lost.reason)
    await first.release()
    await second.renew()
    await second.release()
    expect(await readdir(path)).to.deep.equal([])
  })

  it('tells a process that its lock was taken over while it was renewing it', async () => {
    const store = new MemoryStore()
    const first = await lockFolder(store)
    let second: FolderLock | undefined
    store.before = async (operation, key) => {
      if (operation === 'put') {
        store.before = () => {}
        store.objects.delete(key)
        second = await lockFolder(store)
      }
    }

    expect(await failureOf(first.renew())).to.be.instanceOf(InvalidArgumentError)
    await first.release()
    await second!.renew()
    await second!.release()
  })

  it('keeps the newest runs, and names a damaged manifest', async () => {
    const folder = await BackupFolder.claim(path, CLUSTER)
    for (const run of [1, 2, 3]) {
      await folder.writeManifest(manifest(run))
    }
    await folder.prune(2)
    expect(await folder.runs()).to.deep.equal([2, 3])
    expect(await folder.manifest()).to.deep.equal(manifest(3))

    const file = join(path, 'runs/000003.json')
    await writeFile(file, (await readFile(file, 'utf8')).replace('"run": 3', '"run": 4'))
    expect(await failureOf(folder.manifest())).to.be.instanceOf(InvalidBackupError).with.property('message').that
      .includes(file)
    expect(await folder.manifest(2)).to.deep.equal(manifest(2))
  })

  it('fails with the path where no directory can be created', async function () {
    needs(this, '/proc')
    const file = join(path, 'file')
    await writeFile(file, '')
    for (const wrong of [file, join(file, 'backup'), '/proc/catenary/backup']) {
      expect(await failureOf(BackupFolder.claim(wrong, CLUSTER))).to.be.instanceOf(ArchiveUnavailableError)
        .with.property('message').that.includes('Check the path')
    }
  })

  it('of a newer format is refused, and one without a backup', async () => {
    expect(await failureOf(BackupFolder.open(path))).to.be.instanceOf(InvalidBackupError)
    await BackupFolder.claim(path, CLUSTER)
    const file = join(path, 'catenary.json')
    await writeFile(file, (await readFile(file, 'utf8')).replace('"version": 3', '"version": 4'))
    expect((await failureOf(BackupFolder.open(path))).message).to.include('version 4')
  })

  it('is never an archive', async () => {
    await createMarker(new DirectoryStore(path), { format: 'archive', cluster: CLUSTER })

    for (const call of [BackupFolder.open(path), BackupFolder.claim(path, CLUSTER)].map(failureOf)) {
      expect((await call).message).to.include('contains an archive, not a backup')
    }
  })
})
