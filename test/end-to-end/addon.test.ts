/** The native part: built without anything that isn't here, found, and done without. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, readdirSync, symlinkSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { addon, addonProblem, loadAddon } from '../../src/base/addon.js'
import { needs } from '../needs.js'

const root = join(import.meta.dirname, '../../..')
const here = `${process.platform}-${process.arch}`
const places = ['build/Release/catenary.node', `prebuilds/${here}/catenary.node`].map(place => join(root, place))
const run = promisify(execFile)

describe('the native addon', () => {
  let folder: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  /** Returns the output of the build in a checkout with this compiler. */
  async function build (compiler: string, ...options: string[]): Promise<string> {
    cpSync(join(root, 'native'), join(folder, 'native'), { recursive: true })
    cpSync(join(root, 'scripts/build'), join(folder, 'scripts/build'), { recursive: true })
    if (existsSync(join(root, 'build/libzstd'))) {
      cpSync(join(root, 'build/libzstd'), join(folder, 'build/libzstd'), { recursive: true })
    }
    await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    const { stdout, stderr } = await run(process.execPath, [join(folder, 'scripts/build/build-addon.js'), ...options], {
      env: { ...process.env, CC: compiler, ZIG: 'no-such-zig' }
    })
    expect(stdout).to.equal('')

    return stderr
  }

  it('loads all its parts wherever the package is installed', () => {
    expect(addonProblem == null).to.equal(places.some(existsSync))
    const parts = [
      ...process.platform === 'win32' ? [] : ['maps'],
      ...process.platform === 'linux' ? ['fileSystem'] : [],
      ...['x64', 'arm64'].includes(process.arch) ? ['checksums'] : [],
      'codecs',
      ...process.platform === 'linux' ? ['process'] : [],
      'ranges',
      'rangesInLanes',
      'rangesEach'
    ]
    expect(Object.keys(addon)).to.deep.equal(addonProblem == null ? parts : [])
  })

  it('falls back to JavaScript and reports why if the addon is missing or broken', async () => {
    expect(loadAddon([join(folder, 'nowhere.node')])).to.deep.equal({ addon: {}, problem: `there is none for ${here}` })

    const broken = join(folder, 'broken.node')
    await writeFile(broken, 'this is no addon')
    const { addon, problem } = loadAddon([join(folder, 'nowhere.node'), broken])
    expect(addon).to.deep.equal({})
    expect(problem).to.contain('broken.node')
  })

  it('logs a single line if the addon is missing', async function () {
    needs(this, 'symbolic links')
    cpSync(join(root, 'dist/src'), join(folder, 'dist/src'), { recursive: true })
    await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    const script = `import('${
      join(folder, 'dist/src/base/addon.js')
    }').then(({ addonProblem }) => { console.log(addonProblem) })`
    const { stdout, stderr } = await run(process.execPath, ['--eval', script])

    expect(stdout).to.equal(`there is none for ${here}\n`)
    expect(stderr).to.match(
      /\[CATENARY_NO_ADDON\] Warning: Hashing takes several times longer without the native part: there is none/
    )
    expect(stderr.match(/Warning:/g)).to.have.length(1)
  })

  it('is skipped without an error if there is no compiler, or it fails', async function () {
    needs(this, 'a Unix shell')
    expect(await build('no-such-compiler')).to.equal(
      'catenary: the native part was not built, hashing will be several times slower (there is no no-such-compiler)\n'
    )
    await rm(join(folder, 'node_modules'))
    expect(await build('false')).to.match(/\(false ended with 1: \)\n$/)
    expect(existsSync(join(folder, 'build/Release'))).to.equal(false)
  })

  it('is built for a package as far as compilers are available, and reports what is missing', async function () {
    needs(this, 'a Unix shell')
    const said = await build('no-such-compiler', '--prebuilds')
    expect(said).to.contain(`prebuilds/${here} left out (there is no no-such-compiler)`)
    expect(said.match(/left out \(there is no no-such-zig\)/g)).to.have.length(4)
    expect(said.trim().split('\n')).to.have.length(5)
    expect(existsSync(join(folder, 'prebuilds')) ? readdirSync(join(folder, 'prebuilds')) : []).not.to.include(here)
  })

  if (existsSync(places[0]!)) {
    it('is built from the checkout alone, for any C library, and only when its sources change', async function () {
      needs(this, 'a Unix shell')
      expect(await build(process.env.CC ?? 'cc')).to.equal('')
      const built = loadAddon([join(folder, 'build/Release/catenary.node')])
      expect(built.problem).to.equal(undefined)

      const again = [join(folder, 'scripts/build/build-addon.js'), '--if-changed']
      expect((await run(process.execPath, again, { env: { ...process.env, CC: 'false' } })).stderr).to.equal('')
    })
  }
})
