import { mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { DirectoryStore } from '../../../src/features/archive/store/directory-store.js'
import { isTemporary } from '../../../src/features/archive/store/object-store.js'
import { openStore } from '../../../src/features/archive/store/open-store.js'
import { openStore as openInBrowser } from '../../../src/features/archive/store/web-open-store.js'
import { ArchiveUnavailableError, InvalidArgumentError } from '../../../src/base/errors.js'
import { fromText } from '../../../src/chain/index.js'
import { needs } from '../../needs.js'
import { MemoryStore } from './memory-store.js'
import { bodyOf, keysIn, rejectionOf, storeContract } from './store-contract.js'

describe('object stores', () => {
  let root: string
  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-stores-'))
  })
  after(async () => {
    await rm(root, { recursive: true, force: true })
  })

  describe('in memory', () => {
    storeContract(() => new MemoryStore())
  })

  describe('in a directory', () => {
    storeContract(name => new DirectoryStore(join(root, name)))

    it('lists an unfinished write under the prefix of its key', async () => {
      const store = new DirectoryStore(join(root, 'unfinished'))
      let during: string[] = []
      async function* chunks (): AsyncIterable<Uint8Array> {
        yield fromText('a')
        during = await keysIn(store, 's/1-')
      }
      await store.put('s/1-a.segment', { ...bodyOf(fromText('a')), chunks: chunks() })

      expect(during.map(key => isTemporary(key))).to.deep.equal([true])
      expect(await keysIn(store)).to.deep.equal(['s/1-a.segment'])
    })

    it('deletes the folders that become empty, but not its own', async () => {
      const store = new DirectoryStore(join(root, 'emptied'))
      await store.put('streams/a/1', fromText('a'))
      await store.remove('streams/a/1')

      expect(await readdir(store.location)).to.deep.equal([])
    })

    it('keeps its files from other users', async function () {
      needs(this, 'file modes')
      await new DirectoryStore(join(root, 'private')).put('s/1', fromText('a'))
      const modes = await Promise.all(['private', 'private/s/1'].map(async path => (await stat(join(root, path))).mode))

      expect(modes.map(mode => mode & 0o777)).to.deep.equal([0o700, 0o600])
    })

    it('is unavailable, and not empty, if its path is a file', async function () {
      needs(this, 'Unix error numbers')
      await writeFile(join(root, 'file'), '')
      const store = new DirectoryStore(join(root, 'file'))

      for (const call of [() => store.get('a'), () => keysIn(store), () => store.put('a', fromText('a'))]) {
        expect(await rejectionOf(call())).to.be.instanceOf(ArchiveUnavailableError)
          .with.property('message').that.contains('Check the path')
      }
    })
  })

  describe('openStore', () => {
    it('rejects an invalid location with the remedy, and without its password', () => {
      for (
        const [location, remedy] of [
          ['s3://key:secret@logs/prod', 'Set AWS_ACCESS_KEY_ID'],
          ['s3://key:se/cret@logs/prod', 'Set AWS_ACCESS_KEY_ID'],
          ['https://example.com/logs?X-Amz-Signature=secret', 'Set AWS_ACCESS_KEY_ID'],
          ['gs://key:secret@logs', 'the scheme gs: is unknown'],
          ['s3://', 'Use s3://BUCKET/PREFIX'],
          ['s3:/logs', 'Use s3://BUCKET/PREFIX'],
          ['s3://logs//prod', 'Use s3://BUCKET/PREFIX'],
          ['s3://logs/100%', 'Use s3://BUCKET/PREFIX'],
          ['s3://minio:9000/logs', 'AWS_ENDPOINT_URL'],
          ['', 'it is empty']
        ] as const
      ) {
        expect(() => openStore(location), location).to.throw(InvalidArgumentError, remedy)
          .with.property('message').that.does.not.contain('cret')
      }
      expect(() => openStore('s3://logs', { env: { AWS_ENDPOINT_URL: 'https://key:secret@example.com' } }))
        .to.throw(InvalidArgumentError, 'AWS_ENDPOINT_URL').with.property('message').that.does.not.contain('secret')
    })

    it('rejects a directory inside the data directory, also through a link', async function () {
      needs(this, 'symbolic links')
      const dataDir = join(root, 'data')
      await mkdir(dataDir)
      await symlink(dataDir, join(root, 'link'))

      for (const path of [dataDir, join(dataDir, 'archive'), join(root, 'link/a/b')]) {
        expect(() => openStore(path, { dataDir }), path).to.throw(InvalidArgumentError, 'inside the data directory')
      }
      expect(openStore(`${dataDir}-archive`, { dataDir }).location).to.equal(`${dataDir}-archive`)
    })

    it('opens only public buckets in a browser', () => {
      expect(openInBrowser('https://example.com/logs/').location).to.equal('https://example.com/logs')
      expect(() => openInBrowser('s3://logs')).to.throw(InvalidArgumentError, 'public bucket')
    })
  })
})
