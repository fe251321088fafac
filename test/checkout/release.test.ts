import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'

const SCRIPT = join(import.meta.dirname, '../../../scripts/release.js')
const CHANGELOG = '# Changelog\n\n## [Unreleased]\n\n- A new thing.\n\n## [0.1.0] - 2026-01-01\n\n- The first.\n'

describe('a release', () => {
  let folder: string

  const run = async (command: string, ...args: string[]): Promise<string> => {
    const { stdout } = await promisify(execFile)(command, args, {
      cwd: folder,
      env: {
        ...process.env,
        GIT_AUTHOR_NAME: 'a',
        GIT_AUTHOR_EMAIL: 'a@example.org',
        GIT_COMMITTER_NAME: 'a',
        GIT_COMMITTER_EMAIL: 'a@example.org'
      }
    })

    return stdout
  }
  const write = async (test: string): Promise<void> => {
    await writeFile(
      join(folder, 'package.json'),
      JSON.stringify({
        name: 'example',
        version: '0.1.0',
        files: ['CHANGELOG.md', 'prebuilds'],
        scripts: { test, 'test:faults': test }
      })
    )
    await writeFile(
      join(folder, 'package-lock.json'),
      JSON.stringify({
        name: 'example',
        version: '0.1.0',
        lockfileVersion: 3,
        packages: { '': { name: 'example', version: '0.1.0' } }
      })
    )
    await writeFile(join(folder, 'CHANGELOG.md'), CHANGELOG)
    await run('git', 'add', '.')
    await run('git', 'commit', '--quiet', '--message', 'all')
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-release-'))
    await run('git', 'init', '--quiet')
    await writeFile(join(folder, '.gitignore'), 'prebuilds/\n')
    for (const machine of ['linux-x64', 'linux-arm64', 'darwin-x64', 'darwin-arm64', 'win32-x64']) {
      await mkdir(join(folder, 'prebuilds', machine), { recursive: true })
      await writeFile(join(folder, 'prebuilds', machine, 'catenary.node'), '')
    }
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('is committed, tagged and packed, with what is new in the changelog under its version', async () => {
    await write('exit 0')
    const said = await run('node', SCRIPT, '0.2.0')

    expect(said).to.include('npm publish example-0.2.0.tgz')
    expect(await readdir(folder)).to.include('example-0.2.0.tgz')
    expect(await run('git', 'log', '--format=%s%d', '-1')).to.match(/^chore: release 0\.2\.0 \(.*tag: v0\.2\.0/)
    expect(JSON.parse(await run('git', 'show', 'HEAD:package.json'))).to.include({ version: '0.2.0' })
    expect(await readFile(join(folder, 'CHANGELOG.md'), 'utf8')).to.match(
      /## \[Unreleased\]\n\n## \[0\.2\.0\] - \d{4}-\d\d-\d\d\n\n- A new thing\.\n\n## \[0\.1\.0\]/
    )
  })

  it('is what the chart, the manifests and the documents install from then on', async () => {
    await mkdir(join(folder, 'deploy'))
    await writeFile(
      join(folder, 'deploy/chart.yaml'),
      'version: 0.1.0\nappVersion: 0.1.0\nimage: catenary:0.1.0\nother: 0.1.0\n'
    )
    await writeFile(join(folder, 'README.md'), 'npm install catenary-0.1.0.tgz\n')
    await write('exit 0')
    await run('node', SCRIPT, '0.2.0')

    expect(await run('git', 'show', 'HEAD:deploy/chart.yaml')).to.equal(
      'version: 0.2.0\nappVersion: 0.2.0\nimage: catenary:0.2.0\nother: 0.1.0\n'
    )
    expect(await run('git', 'show', 'HEAD:README.md')).to.equal('npm install catenary-0.2.0.tgz\n')
    expect(await run('git', 'status', '--porcelain', '--untracked-files=no')).to.equal('')
  })

  it('is not made of a checkout whose tests fail, nor without all addons, nor twice, nor without a version', async () => {
    await write('exit 1')
    const refusal = async (...args: string[]): Promise<string> =>
      run('node', SCRIPT, ...args).then(() => 'none', (err: unknown) => (err as { stderr: string }).stderr)

    expect(await refusal('0.2.0')).to.include('not released: Command failed: npm test')
    await rm(join(folder, 'prebuilds/darwin-arm64'), { recursive: true })
    expect(await refusal('0.2.0')).to.include('not released: the package would have no addon for darwin-arm64. Install')
    expect(await refusal()).to.include('a version is like 1.2.3')
    await run('git', 'tag', 'v0.2.0')
    expect(await refusal('0.2.0')).to.include('there is a v0.2.0 already')
    await writeFile(join(folder, 'new'), '')
    expect(await refusal('0.2.0')).to.include('not committed')
    expect(await run('git', 'log', '--format=%s')).to.equal('all\n')
  })
})
