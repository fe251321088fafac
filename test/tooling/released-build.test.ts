import { execFileSync } from 'node:child_process'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { releasedBuild, RELEASES } from '../../scripts/checks/released-build.js'
import { failureOf } from '../cluster/eventually.js'

describe('the build of a released version', () => {
  let folder: string

  const git = (...args: string[]): unknown =>
    execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.org', ...args], { cwd: folder })
  const refusal = async (version: string, clone: string): Promise<string> =>
    (await failureOf(releasedBuild(version, { clone: join(folder, clone), cache: join(folder, 'cache') }))).message

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-released-'))
    git('init', '--quiet', 'whole')
    for (const message of ['first', 'second']) {
      git('-C', 'whole', 'commit', '--quiet', '--allow-empty', '--message', message)
    }
    git('clone', '--quiet', '--depth', '1', pathToFileURL(join(folder, 'whole')).href, 'shallow')
  })
  after(async () => {
    await rm(folder, { recursive: true })
  })

  it('is refused in a shallow clone, with the command that fetches the history', async () => {
    expect(await refusal('0.5.0', 'shallow')).to.include(RELEASES['0.5.0']).and.include('git fetch --unshallow')
    expect(await readdir(folder)).not.to.include('cache')
  })

  it('is refused in a whole clone of another history', async () => {
    expect(await refusal('0.5.0', 'whole')).to.include(RELEASES['0.5.0']).and.not.include('shallow')
  })

  it('is refused for a version that was not released, with those that were', async () => {
    expect(await refusal('0.3.0', 'whole')).to.include('0.4.0, 0.5.0')
  })
})
