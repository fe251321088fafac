import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { runInGroup } from '../../scripts/ci/process-group.js'
import { eventually } from '../cluster/eventually.js'
import { needs } from '../needs.js'
import { patienceMs } from '../patience.js'
import type { JobRow } from '../../scripts/ci/jobs.js'

const ROOT = join(import.meta.dirname, '../../..')
/** a command that never ends, and notes the id of its process */
const HANG = 'echo $$ > draft && mv draft pid && exec sleep 1000'

interface Result {
  readonly status: number | null
  readonly output: string
  /** the summary's jobs, each with its state */
  readonly lines: string[]
}

describe('a run of CI', () => {
  let folder: string
  let checkout: string
  let limitSeconds: number

  const git = (...args: string[]): string =>
    execFileSync('git', ['-c', 'user.name=Ada', '-c', 'user.email=ada@example.com', ...args], {
      cwd: checkout,
      encoding: 'utf8'
    })

  function commit (file: string): void {
    writeFileSync(join(checkout, file), 'committed')
    git('add', '.')
    git('commit', '--quiet', '--message', file)
  }

  function writeProgram (name: string, script: string): void {
    writeFileSync(join(folder, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }

  /** Writes a table in which each job takes turns for the file of its name. Returns the options for `.ci/run`. */
  function prepare (jobs: ReadonlyArray<Partial<JobRow>>): { cwd: string, env: NodeJS.ProcessEnv } {
    const defaults = { when: 'turn', share: 1, command: 'true', seconds: 1 }
    const table = {
      limitSeconds,
      setupSeconds: 0,
      tools: { rare: { program: 'catenary-missing', conda: ['rare>=1'] } },
      jobs: jobs.map(job => ({ ...defaults, paths: [job.name], ...job }))
    }
    writeFileSync(join(checkout, '.ci/jobs.json'), JSON.stringify(table))

    return { cwd: checkout, env: { ...process.env, PATH: `${join(folder, 'bin')}${delimiter}${process.env.PATH}` } }
  }

  function run (jobs: ReadonlyArray<Partial<JobRow>>, ...args: string[]): Result {
    const { status, stdout } = spawnSync('bash', ['.ci/run', ...args], { ...prepare(jobs), encoding: 'utf8' })
    const rows = stdout.matchAll(/^[ \ds]{7} {2}([\w-]+) {2,}(no time|\w+)/gm)

    return { status, output: stdout, lines: Array.from(rows, ([, name, state]) => `${name} ${state}`) }
  }

  const pidOfHang = (): string => readFileSync(join(checkout, 'pid'), 'utf8').trim()

  /** Returns true if the process of `HANG` exists, and isn't only waiting for its parent to notice its end. */
  function isHangRunning (): boolean {
    return /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', pidOfHang()], { encoding: 'utf8' }).stdout)
  }

  before(function () {
    needs(this, 'a Unix shell')
  })
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'catenary-ci-'))
    checkout = join(folder, 'checkout')
    limitSeconds = 1_000
    for (const path of ['bin', 'checkout/.ci', 'checkout/test']) {
      mkdirSync(join(folder, path), { recursive: true })
    }
    for (const path of ['.ci/run', 'scripts/ci', 'scripts/build/test-suites.js']) {
      cpSync(join(ROOT, path), join(checkout, path), { recursive: true })
    }
    writeFileSync(join(checkout, 'package.json'), '{ "type": "module" }')
    writeFileSync(join(checkout, 'test/README.md'), '')
    writeProgram('npm', 'echo "$@" >> npm-calls')
    git('init', '--quiet')
    // The fourth commit has the share 1.
    for (const file of ['first', 'second', 'old', 'new']) {
      commit(file)
    }
  })
  afterEach(function () {
    if (this.currentTest?.isFailed() === true && existsSync(join(checkout, 'pid')) && isHangRunning()) {
      process.kill(Number(pidOfHang()), 'SIGKILL')
    }
    rmSync(folder, { recursive: true })
  })

  it('fills its time with the share that is due, and then with the jobs whose paths have changed most recently', () => {
    writeFileSync(join(checkout, 'uncommitted'), '')
    const { lines, output } = run([
      { name: 'never', share: 2, seconds: 100 },
      { name: 'old', share: 2, seconds: 200 },
      { name: 'new', share: 3, seconds: 300 },
      { name: 'uncommitted', share: 4, seconds: 400 },
      { name: 'due', share: 1, seconds: 50 },
      { name: 'nightly', when: 'daily' },
      { name: 'test', when: 'always', seconds: 150 }
    ], '--list')

    expect(lines).to.deep.equal(['test runs', 'due runs', 'uncommitted runs', 'new runs', 'old no time', 'never runs'])
    expect(output).to.include(`${git('rev-parse', 'HEAD').slice(0, 9)} changes new`)
  })

  it('lists another share for each of four consecutive commits, and refuses an unknown commit', () => {
    const jobs = [1, 2, 3, 4].map(share => ({ name: `job-${share}`, share }))
    const firsts = [3, 2, 1, 0].map(age => run(jobs, '--list', '--at', `HEAD~${age}`).lines[0])

    expect(firsts).to.deep.equal(['job-2 runs', 'job-3 runs', 'job-4 runs', 'job-1 runs'])
    expect(run(jobs, '--list', '--at', 'HEAD~4')).to.deep.include({ status: 2, lines: [] })
  })

  it("takes the share from the hash in a shallow clone, and doesn't take its files for changes", () => {
    git('clone', '--quiet', '--depth=1', pathToFileURL(checkout).href, '../shallow')
    checkout = join(folder, 'shallow')
    const share = Number.parseInt(git('rev-parse', 'HEAD').slice(0, 8), 16) % 4 + 1
    const { output } = run([{ name: 'old', share: share % 4 + 1 }], '--list')

    expect(output).to.include(`is in a shallow clone, so its hash chooses the share. Share ${share} of 4 is due.`)
    expect(output).to.match(/old +runs +spare time/)
  })

  it("leaves out a job that doesn't fit, and fails at the first job that fails", () => {
    const result = run([
      { name: 'new', share: 1, seconds: 1_000 },
      { name: 'old', share: 2, command: 'false' },
      { name: 'never', share: 2 }
    ])

    expect(result).to.deep.include({ status: 1, lines: ['new no time', 'old FAILED'] })
    expect(result.output).to.include('To run them: .ci/run new\n')
  })

  it('judges by the speed that it has observed whether a job fits', () => {
    const slow = [
      { name: 'test', when: 'always', seconds: 0.001, command: 'sleep 0.1' },
      { name: 'new', seconds: 20 }
    ] as const
    const fast = [{ name: 'test', when: 'always', seconds: 2_000 }, { name: 'new', seconds: 2_000 }] as const

    expect(run(slow)).to.deep.include({ status: 0, lines: ['test passed', 'new no time'] })
    expect(run(fast)).to.deep.include({ status: 0, lines: ['test passed', 'new passed'] })
  })

  it('installs the dependencies once, and reports an outdated duration', () => {
    const { output } = run([{ name: 'test', when: 'always', seconds: 500 }, { name: 'new' }])

    expect(readFileSync(join(checkout, 'npm-calls'), 'utf8')).to.equal('ci\n')
    expect(output.match(/^OUTDATED [^,]*/gm)).to.deep.equal(['OUTDATED test: .ci/jobs.json has 500 s'])
  })

  it("fails if a tool can't be installed", () => {
    writeProgram('micromamba', 'echo "$@"; exit 1')
    const result = run([{ name: 'new', tools: ['rare'] }])

    expect(result).to.deep.include({ status: 1, lines: ['new FAILED'] })
    expect(result.output).to.include('conda-forge rare>=1\n')
  })

  it('runs only the jobs that are named, without a time limit, and refuses an unknown name', () => {
    limitSeconds = 0
    const jobs = [{ name: 'test', when: 'always' }, { name: 'nightly', when: 'daily' }] as const

    expect(run(jobs, 'nightly')).to.deep.include({ status: 0, lines: ['nightly passed'] })
    expect(run(jobs, 'weekly')).to.deep.include({ status: 2, lines: [] })
  })

  describe('at its time limit', () => {
    beforeEach(() => {
      limitSeconds = patienceMs(4_000) / 1_000
    })

    it("stops a job, and doesn't report it as passed although it exits with 0", () => {
      const command = `trap 'exit 0' TERM; sh -c '${HANG}' & wait`

      expect(run([{ name: 'new', command, seconds: 0.1 }, { name: 'old', share: 2, seconds: 0.1 }]))
        .to.deep.include({ status: 0, lines: ['new stopped', 'old no time'] })
      expect(isHangRunning()).to.equal(false)
    })

    it('fails if a job that always runs has not ended', () => {
      expect(run([{ name: 'test', when: 'always', command: HANG }]))
        .to.deep.include({ status: 1, lines: ['test stopped'] })
    })

    it('stops an installation, and fails', () => {
      writeProgram('npm', HANG)

      expect(run([{ name: 'test', when: 'always' }])).to.deep.include({ status: 1, lines: ['test no time'] })
      expect(isHangRunning()).to.equal(false)
    })
  })

  it('stops its job and fails if it is interrupted', async () => {
    const child = spawn('bash', ['.ci/run'], { ...prepare([{ name: 'new', command: HANG }]), stdio: 'ignore' })
    const exited = once(child, 'exit')
    await eventually('the job runs', () => existsSync(join(checkout, 'pid')))
    child.kill('SIGINT')

    expect(await exited).to.deep.equal([1, null])
    expect(isHangRunning()).to.equal(false)
  })

  it('kills a process that has left the group of its job and ignores SIGTERM, but no other process', async () => {
    const other = spawn('sleep', ['1000'])
    const otherExited = once(other, 'exit')
    const stop = new AbortController()
    const command = `cd '${checkout}'; set -m; sh -c 'trap "" TERM; ${HANG}' & wait`
    const running = runInGroup(command, { signal: stop.signal, graceMs: 200 })
    try {
      await eventually('the job runs', () => existsSync(join(checkout, 'pid')))
      stop.abort()

      expect(await running).to.equal('stopped')
      await eventually('its process has ended', () => !isHangRunning())
    } finally {
      other.kill('SIGUSR1')
    }
    expect(await otherExited).to.deep.equal([null, 'SIGUSR1'])
  })
})
