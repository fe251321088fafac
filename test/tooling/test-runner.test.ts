import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'

const RUNNER = fileURLToPath(new URL('../../../scripts/build/test.js', import.meta.url))

describe('the test runner', () => {
  let folder: string

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'catenary-runner-'))
    writeFileSync(join(folder, 'runs'), '')
  })
  afterEach(() => {
    rmSync(folder, { recursive: true })
  })

  /** Writes a file with one test, which notes its run first. In the test's body, `count` is the number of that run. */
  function fileWith (name: string, body: string, head = ''): string {
    const file = join(folder, `${name}.test.mjs`)
    writeFileSync(
      file,
      `${head}
      import { appendFileSync, readFileSync } from 'node:fs'
      it('${name}', async () => {
        const runs = new URL('runs', import.meta.url)
        appendFileSync(runs, '${name} ')
        const count = readFileSync(runs, 'utf8').split('${name} ').length - 1
        ${body}
      })`
    )

    return file
  }

  function run (...args: string[]): { status: number | null, output: string, runs: string[] } {
    const { status, stdout, stderr } = spawnSync(process.execPath, [RUNNER, ...args], { encoding: 'utf8' })
    const runs = readFileSync(join(folder, 'runs'), 'utf8').split(' ').slice(0, -1).sort()

    return { status, output: stdout + stderr, runs }
  }

  const FAILS_ONCE = "if (count === 1) { throw new Error('bad luck') }"

  it('repeats only a file that has failed, and reports its first failure', () => {
    const { status, output, runs } = run(
      '--faults',
      '--repeat-failed',
      fileWith('steady', ''),
      fileWith('flaky', FAILS_ONCE)
    )

    expect({ status, runs }).to.deep.equal({ status: 0, runs: ['flaky', 'flaky', 'steady'] })
    expect(output).to.match(/^FLAKY .*flaky\.test\.mjs: flaky\nError: bad luck$/m)
  })

  it('fails if a file fails twice', () => {
    const { status, output, runs } = run('--faults', '--repeat-failed', fileWith('broken', 'throw new Error()'))

    expect({ status, runs }).to.deep.equal({ status: 1, runs: ['broken', 'broken'] })
    expect(output).not.to.include('FLAKY')
  })

  it('does not repeat a test on virtual time', () => {
    writeFileSync(join(folder, 'virtual-cluster.mjs'), '')
    const file = fileWith('virtual', FAILS_ONCE, "import {} from './virtual-cluster.mjs'")

    expect(run('--faults', '--repeat-failed', file)).to.deep.include({ status: 1, runs: ['virtual'] })
  })

  it('refuses to repeat the default tests', () => {
    expect(run('--repeat-failed', fileWith('flaky', FAILS_ONCE))).to.deep.include({ status: 2, runs: [] })
  })

  it('fails a test with an unhandled rejection, in every file of a parallel worker', () => {
    const body = "Promise.reject(new Error('forgotten')); await new Promise(resolve => setImmediate(resolve))"
    const files = ['first', 'second', 'third'].map(name => fileWith(name, body))
    const { status, output } = run('--jobs=2', ...files)

    expect(status).to.equal(1)
    expect(output).to.include('0 passing')
    expect(output.match(/nothing has handled that: Error: forgotten/g)).to.have.length(3)
  })
})

describe("the test runner's durations", () => {
  const COMMITTED = { 'a.test.ts': 1, 'b.test.ts': 5, 'c.test.ts': 2, 'd.test.ts': 2, 'deleted.test.ts': 9 }
  let root: string

  function write (path: string, content: string): void {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }

  function writeTest (name: string, body = ''): void {
    write(`test/${name}.test.ts`, '')
    write(
      `dist/test/${name}.test.js`,
      `import { appendFileSync } from 'node:fs'
      it('${name}', async () => { appendFileSync('runs', '${name}'); ${body} })`
    )
  }

  /** Returns the names of the tests that have run, in their order. */
  function run (...args: string[]): { status: number | null, runs: string } {
    write('runs', '')
    const { status } = spawnSync(process.execPath, ['scripts/build/test.js', ...args], { cwd: root })

    return { status, runs: readFileSync(join(root, 'runs'), 'utf8') }
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'catenary-durations-'))
    for (const name of ['test.js', 'test-durations.js', 'test-suites.js', 'timing-hooks.js']) {
      cpSync(join(dirname(RUNNER), name), join(root, 'scripts/build', name))
    }
    symlinkSync(join(dirname(RUNNER), '../../node_modules'), join(root, 'node_modules'), 'junction')
    write('package.json', '{ "type": "module" }')
    write('.ci/test-durations.json', JSON.stringify(COMMITTED))
    for (const name of 'abcd') {
      writeTest(name)
    }
  })
  afterEach(() => {
    rmSync(root, { recursive: true })
  })

  it('are recorded for each file that has run, and dropped for a deleted file', () => {
    writeTest('new', 'await new Promise(resolve => setTimeout(resolve, 300))')
    run('test/new.test.ts', 'test/b.test.ts')
    const recorded = JSON.parse(readFileSync(join(root, 'build/test-durations.json'), 'utf8')) as Record<string, number>

    expect(recorded).to.have.keys('a.test.ts', 'b.test.ts', 'c.test.ts', 'd.test.ts', 'new.test.ts')
    expect(recorded['new.test.ts']).to.be.at.least(0.3)
    expect(recorded['b.test.ts']).to.be.below(5)
  })

  it('are not recorded by a run that fails, or that leaves out tests', () => {
    writeTest('a', 'throw new Error()')

    expect([run('test/a.test.ts').status, run('test/b.test.ts', '--grep', 'b').status]).to.deep.equal([1, 0])
    expect(existsSync(join(root, 'build/test-durations.json'))).to.equal(false)
  })

  it('let the longest files begin first, after the unknown ones', () => {
    writeTest('e')
    write('build/test-durations.json', '{ "d.test.ts": 7 }')

    expect(run('--jobs=1')).to.deep.equal({ status: 0, runs: 'edbca' })
  })

  it('divide the files into equal shards, whatever this machine has recorded', () => {
    write('build/test-durations.json', '{ "a.test.ts": 100 }')

    expect([run('--jobs=1', '--shard', '1/2').runs, run('--jobs=1', '--shard=2/2').runs]).to.deep.equal(['b', 'acd'])
    expect(run('--shard', '5/5')).to.deep.equal({ status: 0, runs: '' })
  })

  it("refuse a shard that doesn't exist", () => {
    for (const value of [['0/2'], ['3/2'], ['1'], []]) {
      expect(run('--shard', ...value)).to.deep.equal({ status: 2, runs: '' })
    }
  })
})
