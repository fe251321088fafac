import { link, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FileDisk } from '../../src/storage/disk/file-disk.js'

describe('a disk of files', () => {
  let folder: string
  let disk: FileDisk

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-'))
    disk = new FileDisk(folder)
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('creates, moves and removes many files concurrently', async () => {
    await Promise.all(Array.from({ length: 100 }, async (_, index) => {
      await writeFile(join(folder, `${index}`), '')
      await disk.makeFolder(`to/${index % 10}`)
      await disk.rename(`${index}`, `to/${index % 10}/${index}`)
      if (index % 2 === 0) {
        await disk.remove(`to/${index % 10}/${index}`)
      }
    }))

    expect((await disk.list('.')).map(({ name }) => name)).to.deep.equal(['to'])
    expect(
      (await Promise.all(Array.from({ length: 10 }, async (_, index) => await readdir(join(folder, 'to', `${index}`)))))
        .map(({ length }) => length)
    ).to.deep.equal([0, 10, 0, 10, 0, 10, 0, 10, 0, 10])
  })

  it('counts a file with a hard link as in use, such as one in a snapshot', async () => {
    await writeFile(join(folder, 'file'), '')
    expect(disk.watchUse('file')()).to.equal(false)
    await link(join(folder, 'file'), join(folder, 'snapshot'))

    expect(disk.watchUse('file')()).to.equal(true)
  })

  it('rejects all changes in a missing folder, and none once it exists', async () => {
    const ends = await Promise.allSettled([disk.remove('gone/a'), disk.remove('gone/b'), disk.remove('gone/c')])
    expect(ends.map(({ status }) => status)).to.deep.equal(Array(3).fill('rejected'))

    await disk.makeFolder('gone')
    await Promise.all([disk.remove('gone/a'), disk.remove('gone/b')])
  })
})
