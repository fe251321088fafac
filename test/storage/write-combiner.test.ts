import { mkdtemp, open, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { addon } from '../../src/base/addon.js'
import { FileDisk, HandleFile } from '../../src/storage/disk/file-disk.js'
import { WriteCombiner } from '../../src/storage/disk/write-combiner.js'
import { rejection } from '../client/support.js'
import { lacks } from '../needs.js'
import type { WriteMany } from '../../src/storage/disk/write-combiner.js'

describe('small writes of one turn', () => {
  let folder: string
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-combiner-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })
  const textOf = async (name: string): Promise<string> => await readFile(join(folder, name), 'latin1')

  it('go to the system in calls of about 1 MiB, each to its file and position', async function () {
    const { writeMany } = (addon.fileSystem ?? lacks(this, 'the addon')) as { writeMany: WriteMany }
    let calls = 0
    const combiner = new WriteCombiner(async rows => {
      calls++
      return await writeMany(rows)
    })
    const handles = await Promise.all(['a', 'b'].map(async name => await open(join(folder, name), 'w+')))
    const texts = Array.from({ length: 60 }, (_, index) => `${index}`.padEnd(30_000, '.'))

    const results = await Promise.all(
      texts.map(async (text, index) =>
        await combiner.write(
          handles[index % 2]!.fd,
          [Buffer.from(text.slice(0, 7)), Buffer.from(text.slice(7))],
          (index >> 1) * text.length
        )
      )
    )
    await Promise.all(handles.map(async handle => {
      await handle.close()
    }))

    expect([calls, new Set(results)]).to.deep.equal([2, new Set([true])])
    expect([await textOf('a'), await textOf('b')]).to.deep.equal(
      [0, 1].map(odd => texts.filter((_, index) => index % 2 === odd).join(''))
    )
  })

  it("fail one by one, with the system's error", async () => {
    const disk = new FileDisk(folder)
    const [good, other] = [await disk.open('good', 'make'), await disk.open('other', 'make')]
    const readOnly = await disk.open('other', 'read')

    const [err] = await Promise.all([
      rejection(readOnly.write([Buffer.from('no')], 0)),
      good.write([Buffer.from('yes')], 0)
    ])
    await Promise.all([good.close(), other.close(), readOnly.close()])

    expect(err).to.have.property('syscall', 'write')
    expect([await textOf('good'), await textOf('other')]).to.deep.equal(['yes', ''])
  })

  it('keep their descriptor open until they have ended, and none begins while the file is closed', async () => {
    const call = Promise.withResolvers<void>()
    const rowBytes: number[] = []
    const combiner = new WriteCombiner(async rows => {
      rowBytes.push(rows.length)
      await call.promise
      rows.fill(0)
    })
    const handle = await open(join(folder, 'a'), 'w+')
    const file = new HandleFile('a', handle, undefined, combiner)

    const all = [file.write([Buffer.from('a')], 0), file.write([Buffer.from('b')], 1), file.close()]
    await file.write([Buffer.from('c')], 0)
    expect(handle.fd).not.to.equal(-1)
    call.resolve()
    await Promise.all(all)

    expect([handle.fd, rowBytes, await textOf('a')]).to.deep.equal([-1, [34], 'c'])
  })
})
