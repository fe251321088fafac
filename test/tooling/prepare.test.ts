import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { failureOf } from '../cluster/eventually.js'

const SCRIPT = join(import.meta.dirname, '../../../scripts/build/prepare.js')

describe('the script prepare', () => {
  let folder: string
  let checkout: string

  const run = async (cwd: string, command: string, ...args: string[]): Promise<unknown> =>
    await promisify(execFile)(command, args, {
      cwd,
      env: { ...process.env, npm_config_offline: 'true', npm_config_cache: join(folder, 'cache') }
    })
  const commit = async (build: string): Promise<void> => {
    const scripts = { build, prepack: 'echo > packed', prepare: 'node prepare.js' }
    const manifest = { name: 'example', version: '1.0.0', type: 'module', scripts }
    await writeFile(join(checkout, 'package.json'), JSON.stringify(manifest))
    await run(checkout, 'git', 'add', '.')
    await run(checkout, 'git', '-c', 'user.name=a', '-c', 'user.email=a@example.org', 'commit', '--message', 'all')
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-prepare-'))
    checkout = join(folder, 'checkout')
    await mkdir(checkout)
    await run(checkout, 'git', 'init')
    await cp(SCRIPT, join(checkout, 'prepare.js'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('only builds in a checkout', async () => {
    await commit('echo > built')
    await run(checkout, 'npm', 'install')

    expect(await readdir(checkout)).to.include('built').and.not.include('packed')
  })

  it('runs prepack for a git dependency', async () => {
    await commit('echo > built')
    await writeFile(join(folder, 'package.json'), '{}')
    await run(folder, 'npm', 'install', '--allow-git=all', `git+${pathToFileURL(checkout).href}`)

    expect(await readdir(join(folder, 'node_modules/example'))).to.include('packed')
  })

  it('fails if the build fails', async () => {
    await commit('exit 3')

    expect(await failureOf(run(checkout, 'npm', 'install'))).to.include({ code: 3 })
  })
})
