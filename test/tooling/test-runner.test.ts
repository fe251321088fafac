import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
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
