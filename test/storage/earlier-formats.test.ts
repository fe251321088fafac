import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { verifyBackup } from '../../src/features/backup/index.js'
import { initFolder, openFileStorage } from '../../src/storage/file-storage.js'
import { failureOf } from '../cluster/eventually.js'

describe('files of another format', () => {
  let folder: string

  async function contents (): Promise<Map<string, string>> {
    const entries = await readdir(folder, { recursive: true, withFileTypes: true })
    const paths = entries.filter(entry => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))

    return new Map(await Promise.all(paths.map(async path => [path, await readFile(path, 'hex')] as const)))
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-formats-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('are refused in an earlier data directory, which stays untouched', async () => {
    await initFolder(folder)
    await rm(join(folder, 'state/format'))
    const before = await contents()

    const { name, message } = await failureOf(openFileStorage(folder))

    expect(name).to.equal('StorageError')
    expect(message).to.contain('catenary backup BACKUP')
      .and.contain('catenary cluster init NEW-DIRECTORY --restore BACKUP --key operator.key')
    expect(await contents()).to.deep.equal(before)
  })

  it('are refused in a newer data directory, which stays untouched', async () => {
    await initFolder(folder)
    const file = join(folder, 'state/format')
    await writeFile(file, '5\n')
    const before = await contents()

    expect((await failureOf(openFileStorage(folder))).message).to.contain(`${file} doesn't have the format 4.`)
    expect(await contents()).to.deep.equal(before)
  })

  for (const [format, open] of [['archive', openArchive], ['backup', verifyBackup]] as const) {
    it(`are refused in any ${format} from before 0.4.0`, async () => {
      await writeFile(join(folder, 'catenary.json'), JSON.stringify({ format, version: 1, cluster: 'any' }))

      expect((await failureOf(open(folder))).message).to.contain(`${folder} was written by a version before 0.4.0`)
    })
  }
})
