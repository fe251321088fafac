import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { AddressInfo } from 'node:net'

const SCRIPT = join(import.meta.dirname, '../../../scripts/build/release.js')
const CHANGELOG = '# Changelog\n\n## [Unreleased]\n\n- A new thing.\n\n## [0.1.0] - 2026-01-01\n\n- The first.\n'
const TABLE = 'scripts/checks/released-build.ts'
const tableOf = (...lines: string[]): string => `export const RELEASES: object = {\n  ${lines.join(',\n  ')}\n}\n`
const FIRST_RELEASE = `'0.1.0': '${'1'.repeat(40)}'`

/** Development dependencies, of which only the first is bundled. */
const PACKAGES = ['@scope/bundled', 'tool']

describe('a release', () => {
  let folder: string
  /** The packages that have an advisory. If it is undefined, the registry fails. */
  let advised: readonly string[] | undefined
  const registry = createServer((request, response) => {
    const name = decodeURIComponent(request.url!.slice(1))
    const advisory = {
      id: 1,
      title: 'A hole',
      url: 'https://example.org/1',
      severity: 'low',
      vulnerable_versions: '<2'
    }
    const body = request.method === 'POST'
      ? Object.fromEntries(advised?.map(name => [name, [advisory]]) ?? [])
      : { name, versions: { '1.0.0': { name, version: '1.0.0' } } }
    response.writeHead(advised == null ? 403 : 200, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  })

  const run = async (command: string, ...args: string[]): Promise<string> => {
    const { stdout } = await promisify(execFile)(command, args, {
      cwd: folder,
      env: {
        ...process.env,
        npm_config_registry: `http://127.0.0.1:${(registry.address() as AddressInfo).port}`,
        npm_config_noproxy: '127.0.0.1',
        npm_config_cache: join(folder, 'dist/cache'),
        GIT_AUTHOR_NAME: 'a',
        GIT_AUTHOR_EMAIL: 'a@example.org',
        GIT_COMMITTER_NAME: 'a',
        GIT_COMMITTER_EMAIL: 'a@example.org'
      }
    })

    return stdout
  }
  const refusal = async (...args: string[]): Promise<string> =>
    run('node', SCRIPT, ...args).then(() => 'none', (err: unknown) => (err as { stderr: string }).stderr)
  const write = async (test: string): Promise<void> => {
    const record = 'echo {} > test/fixtures/strict-fields.json'
    const devDependencies = Object.fromEntries(PACKAGES.map(name => [name, '1.0.0']))
    await writeFile(
      join(folder, 'package.json'),
      JSON.stringify({
        name: 'example',
        version: '0.1.0',
        type: 'module',
        devDependencies,
        files: ['CHANGELOG.md', 'prebuilds'],
        scripts: { test, lint: test, 'test:faults': test, 'test:long': test, check: 'echo', 'strict-fields': record }
      })
    )
    await writeFile(
      join(folder, 'package-lock.json'),
      JSON.stringify({
        name: 'example',
        version: '0.1.0',
        lockfileVersion: 3,
        packages: {
          '': { name: 'example', version: '0.1.0', devDependencies },
          ...Object.fromEntries(PACKAGES.map(name => [`node_modules/${name}`, { version: '1.0.0', dev: true }]))
        }
      })
    )
    await writeFile(join(folder, 'CHANGELOG.md'), CHANGELOG)
    await mkdir(join(folder, 'test/fixtures'), { recursive: true })
    await writeFile(join(folder, 'test/fixtures/strict-fields.json'), '')
    await mkdir(join(folder, 'scripts/checks'), { recursive: true })
    await writeFile(join(folder, TABLE), tableOf(FIRST_RELEASE))
    await run('git', 'add', '.')
    await run('git', 'commit', '--quiet', '--message', 'all')
  }

  before(async () => {
    await once(registry.listen(0, '127.0.0.1'), 'listening')
  })
  after(async () => {
    await once(registry.close(), 'close')
  })
  beforeEach(async () => {
    advised = []
    folder = await mkdtemp(join(tmpdir(), 'catenary-release-'))
    await run('git', 'init', '--quiet')
    await writeFile(join(folder, '.gitignore'), 'prebuilds/\ndist/\n')
    await mkdir(join(folder, 'test/fixtures/releases/0.2.0'), { recursive: true })
    await mkdir(join(folder, 'dist/src/bin'), { recursive: true })
    await writeFile(
      join(folder, 'dist/src/bin/bom.cdx.json'),
      JSON.stringify({ components: [{ group: '@scope', name: 'bundled', version: '1.0.0' }] })
    )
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
    expect(await run('git', 'log', '--format=%s%d', '-1', 'HEAD~')).to.match(
      /^chore: release 0\.2\.0 \(.*tag: v0\.2\.0/
    )
    expect(await run('git', 'show', 'HEAD:test/fixtures/strict-fields.json')).to.equal('{}\n')
    expect(JSON.parse(await run('git', 'show', 'HEAD:package.json'))).to.include({ version: '0.2.0' })
    expect(await readFile(join(folder, 'CHANGELOG.md'), 'utf8')).to.match(
      /## \[Unreleased\]\n\n## \[0\.2\.0\] - \d{4}-\d\d-\d\d\n\n- A new thing\.\n\n## \[0\.1\.0\]/
    )
  })

  it('is added to the table of releases, and is not made for a version in that table', async () => {
    await write('exit 0')
    expect(await refusal('0.1.0')).to.include('0.1.0 is released already, as commit 1111')
    await run('node', SCRIPT, '0.2.0')
    const commit = (await run('git', 'rev-parse', 'v0.2.0^{commit}')).trim()

    expect(await run('git', 'show', `HEAD:${TABLE}`)).to.equal(tableOf(FIRST_RELEASE, `'0.2.0': '${commit}'`))
  })

  it('is what the chart, the manifests and the documents install from then on', async () => {
    await mkdir(join(folder, 'deploy'))
    await writeFile(
      join(folder, 'deploy/chart.yaml'),
      'version: 0.1.0\nappVersion: 0.1.0\nimage: catenary:0.1.0\nother: 0.1.0\n'
    )
    await writeFile(join(folder, 'README.md'), 'npm install catenary-0.1.0.tgz\n')
    const image = Buffer.of(0x89, 0xff, 0)
    await writeFile(join(folder, 'deploy/icon.png'), image)
    await write('exit 0')
    await run('node', SCRIPT, '0.2.0')

    expect(await run('git', 'show', 'HEAD:deploy/chart.yaml')).to.equal(
      'version: 0.2.0\nappVersion: 0.2.0\nimage: catenary:0.2.0\nother: 0.1.0\n'
    )
    expect(await run('git', 'show', 'HEAD:README.md')).to.equal('npm install catenary-0.2.0.tgz\n')
    expect(await readFile(join(folder, 'deploy/icon.png'))).to.deep.equal(image)
    expect(await run('git', 'status', '--porcelain', '--untracked-files=no')).to.equal('')
  })

  it('is not made if a bundled package has an advisory or the audit fails, but despite one for a tool', async () => {
    await write('exit 0')

    advised = PACKAGES
    expect(await refusal('0.2.0')).to.match(
      /security advisories\. Update them:\n@scope\/bundled@1\.0\.0: A hole \(https:\/\/example\.org\/1\)\n$/
    )
    advised = undefined
    expect(await refusal('0.2.0')).to.include('not released: npm audit could not check the bundled packages: 403')
    advised = ['tool']
    expect(await refusal('0.2.0')).to.equal('none')
  })

  it('is not made of a checkout whose tests fail, nor without all addons, nor twice, nor without a version', async () => {
    await write('exit 1')

    expect(await refusal('0.2.0')).to.include('not released: Command failed: npm test')
    await rm(join(folder, 'prebuilds/darwin-arm64'), { recursive: true })
    expect(await refusal('0.2.0')).to.include('not released: the package would have no addon for darwin-arm64. Install')
    expect(await refusal()).to.include('a version is like 1.2.3')
    expect(await refusal('0.3.0')).to.include('not frozen. Run npm run freeze -- 0.3.0')
    await run('git', 'tag', 'v0.2.0')
    expect(await refusal('0.2.0')).to.include('there is a v0.2.0 already')
    await writeFile(join(folder, 'new'), '')
    expect(await refusal('0.2.0')).to.include('not committed')
    expect(await run('git', 'log', '--format=%s')).to.equal('all\n')
  })
})
