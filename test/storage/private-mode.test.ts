import { once } from 'node:events'
import { chmod, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { makePrivate } from '../../src/storage/disk/private-mode.js'
import { needs } from '../needs.js'

/** the user `nobody` on most systems */
const OTHER_USER = 65_534

describe('a file that other users may read', () => {
  it('is made private', async function () {
    needs(this, 'file modes')
    const folder = await mkdtemp(join(tmpdir(), 'catenary-mode-'))
    const file = join(folder, 'key')
    await writeFile(file, '')
    await chmod(file, 0o644)
    await makePrivate(file, 0o600)

    expect((await stat(file)).mode & 0o777).to.equal(0o600)
    await rm(folder, { recursive: true })
  })

  it('is used with a warning if it belongs to another user, like a mounted secret or a restored volume', async function () {
    needs(this, 'file modes')
    // a file of root's, which this process can't change unless it is root's, too
    const file = '/etc/passwd'
    const isRoot = process.geteuid!() === 0
    const warned = once(process, 'warning')
    if (isRoot) {
      process.seteuid!(OTHER_USER)
    }
    try {
      await makePrivate(file, 0o600)
    } finally {
      if (isRoot) {
        process.seteuid!(0)
      }
    }

    expect((await warned)[0]).to.include({ code: 'CATENARY_OPEN_TO_OTHERS' }).with.property('message').that.includes(
      file
    )
    expect((await stat(file)).mode & 0o777).to.equal(0o644)
  })

  it('must exist', async () => {
    expect(await makePrivate('/nonexistent', 0o600).catch((err: unknown) => err)).to.have.property('code', 'ENOENT')
  })
})
