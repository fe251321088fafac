import { once } from 'node:events'
import { chmod, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { makePrivate } from '../../src/base/files/private-mode.js'
import { needs } from '../needs.js'

/** the user `nobody` on most systems */
const OTHER_USER = 65_534

describe('a file that other users may read', () => {
  let folder: string
  let file: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-mode-'))
    file = join(folder, 'key')
    await writeFile(file, '')
    await chmod(file, 0o644)
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('is made private', async function () {
    needs(this, 'file modes')
    await makePrivate(file, 0o600)

    expect((await stat(file)).mode & 0o777).to.equal(0o600)
  })

  it('is used with a warning if it belongs to another user, like a mounted secret or a restored volume', async function () {
    needs(this, 'the user root')
    await chmod(folder, 0o755)
    const warned = once(process, 'warning')
    process.seteuid!(OTHER_USER)
    try {
      await makePrivate(file, 0o600)
    } finally {
      process.seteuid!(0)
    }

    expect((await warned)[0]).to.include({ code: 'CATENARY_OPEN_TO_OTHERS' }).with.property('message').that.includes(
      file
    )
    expect((await stat(file)).mode & 0o777).to.equal(0o644)
  })

  it('must exist', async () => {
    expect(await makePrivate(join(folder, 'missing'), 0o600).catch((err: unknown) => err)).to.have.property(
      'code',
      'ENOENT'
    )
  })
})
