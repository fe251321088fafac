import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FileBatch } from '../../src/storage/disk/file-batch.js'
import { rejection } from '../client/support.js'
import { needs } from '../needs.js'

describe('a batch of files', () => {
  let directory: string
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'catenary-batch-'))
    await mkdir(join(directory, 'deep/er'), { recursive: true })
  })
  afterEach(async () => {
    await rm(directory, { recursive: true })
  })

  it('is synced as a whole, or file by file', async () => {
    for (const batch of [new FileBatch(directory), new FileBatch(directory, null)]) {
      batch.write(join(directory, 'deep/er/a'), Buffer.from('long'), 0o600)
      batch.write(join(directory, 'deep/er/a'), Buffer.from('so'), 0o600)
      await batch.sync()
      await batch.sync()
      expect(await readFile(join(directory, 'deep/er/a'), 'utf8')).to.equal('song')
    }
  })

  it('reports that the system could not write', async function () {
    needs(this, 'Unix error numbers')
    const synced: number[] = []
    const batch = new FileBatch(directory, {
      sync: async descriptor => {
        synced.push(descriptor)
        return 5
      }
    })
    await batch.sync()
    expect(synced, 'nothing was written').to.deep.equal([])
    batch.write(join(directory, 'a'), Buffer.from('a'), 0o600)
    expect(await rejection(batch.sync())).to.be.an('error').with.property('message').that.includes('EIO')
  })
})
