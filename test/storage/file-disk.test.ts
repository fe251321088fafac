import fs from 'node:fs'
import { link, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FileDisk } from '../../src/storage/disk/file-disk.js'
import { needs } from '../needs.js'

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

  it('creates files and folders that only their owner can read, whatever the umask', async function () {
    needs(this, 'file modes')
    const umask = process.umask(0)
    try {
      await disk.makeFolder('streams/a')
      await (await disk.open('streams/a/data', 'make')).close()
    } finally {
      process.umask(umask)
    }
    const modeOf = async (path: string): Promise<number> => (await stat(join(folder, path))).mode & 0o777

    expect(await Promise.all(['streams', 'streams/a', 'streams/a/data'].map(modeOf)))
      .to.deep.equal([0o700, 0o700, 0o600])
  })

  it('counts as full if it has few inodes left', () => {
    const { statfsSync } = fs
    const freeBytesWith = (ffree: number): number => {
      Object.assign(fs, { statfsSync: () => ({ bavail: 10, blocks: 20, bsize: 4096, files: 1_000, ffree }) })
      syncBuiltinESMExports()
      return disk.room().freeBytes
    }
    try {
      expect([65, 64].map(freeBytesWith)).to.deep.equal([40_960, 0])
    } finally {
      Object.assign(fs, { statfsSync })
      syncBuiltinESMExports()
    }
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
