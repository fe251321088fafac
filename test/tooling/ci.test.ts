import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { needs } from '../needs.js'

interface Job {
  readonly name: string
  readonly when: string
  readonly command: string
  readonly seconds?: number
  readonly tools?: readonly string[]
  readonly paths?: readonly string[]
}

const ROOT = join(import.meta.dirname, '../../..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

describe("the table of CI's jobs", () => {
  const table = JSON.parse(read('.ci/jobs.json')) as { jobs: Job[], tools: object, limitSeconds: number }
  const commandsOf = (jobs: readonly Job[]): string => jobs.map(({ command }) => `${command} `).join('\n')

  it('has every check', () => {
    const checks = readdirSync(join(ROOT, 'scripts/checks')).flatMap(file => /^check-(\w+)/.exec(file)?.[1] ?? [])

    expect(checks.filter(name => !commandsOf(table.jobs).includes(`check.js ${name} `))).to.deep.equal([])
  })

  it('has every long test in a job of the gate', () => {
    const [, list] = /'--long': \[([^\]]*)\]/.exec(read('scripts/build/test-suites.js'))!
    const commands = commandsOf(table.jobs.filter(({ when }) => when === 'always' || when === 'turn'))

    expect(list!.match(/[\w/-]+\.test\.ts/g)!.filter(file => !commands.includes(file))).to.deep.equal([])
  })

  it('always runs the learning pages, the frozen files and the search for erased data', () => {
    expect(commandsOf(table.jobs.filter(({ when }) => when === 'always')))
      .to.contain('learning-pages.test.ts').and.contain('releases.test.ts').and.contain('all-copies.test.ts')
  })

  it('leaves time for each job that takes turns', () => {
    const secondsOf = (kind: string): number[] =>
      table.jobs.filter(({ when }) => when === kind).map(({ seconds }) => seconds!)
    const always = secondsOf('always').reduce((sum, seconds) => sum + seconds)

    expect(always + Math.max(...secondsOf('turn'))).to.be.at.most(table.limitSeconds)
  })

  it('names only tools and paths that exist', () => {
    const matchesNothing = (path: string): boolean =>
      execFileSync('git', ['ls-files', '--', path], { cwd: ROOT, encoding: 'utf8' }) === ''

    expect(table.jobs.flatMap(({ tools = [] }) => tools).filter(tool => !(tool in table.tools))).to.deep.equal([])
    expect([...new Set(table.jobs.flatMap(({ paths = [] }) => paths))].filter(matchesNothing)).to.deep.equal([])
    expect(table.jobs.filter(({ when, paths }) => when !== 'always' && paths == null)).to.deep.equal([])
  })
})

describe('a run of CI', () => {
  let folder: string

  const git = (...args: string[]): unknown =>
    execFileSync('git', ['-c', 'user.name=Ada', '-c', 'user.email=ada@example.com', ...args], { cwd: folder })

  function commit (file: string): void {
    writeFileSync(join(folder, file), 'committed')
    git('add', '.')
    git('commit', '--quiet', '--message', file)
  }

  /** Runs a table in which each job takes turns for the file of its name. Returns the summary without durations. */
  function run (jobs: ReadonlyArray<Partial<Job>>, ...args: string[]): { status: number | null, lines: string[] } {
    const defaults = { when: 'turn', command: 'true', seconds: 1 }
    const table = { limitSeconds: 1_000, jobs: jobs.map(job => ({ ...defaults, paths: [job.name], ...job })) }
    writeFileSync(join(folder, '.ci/jobs.json'), JSON.stringify(table))
    const { status, stdout } = spawnSync('bash', ['.ci/run', ...args], { cwd: folder, encoding: 'utf8' })
    const rows = stdout.matchAll(/^[ \ds]{7} {2}\w+ +(.*)$/gm)

    return { status, lines: Array.from(rows, ([, row]) => row!.replaceAll(/ +/g, ' ')) }
  }

  before(function () {
    needs(this, 'a Unix shell')
  })
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'catenary-ci-'))
    mkdirSync(join(folder, '.ci'))
    for (const path of ['.ci/run', 'scripts/ci']) {
      cpSync(join(ROOT, path), join(folder, path), { recursive: true })
    }
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    writeFileSync(join(folder, 'package-lock.json'), '{ "lockfileVersion": 3, "packages": {} }')
    writeFileSync(join(folder, '.npmrc'), 'audit=false\nupdate-notifier=false\ncache=.npm\n')
    git('init', '--quiet')
    commit('old')
    commit('new')
  })
  afterEach(() => {
    rmSync(folder, { recursive: true })
  })

  it('fills its time with the jobs whose paths have changed most recently', () => {
    writeFileSync(join(folder, 'uncommitted'), '')
    const jobs = [
      { name: 'never', seconds: 100 },
      { name: 'old', seconds: 200 },
      { name: 'new', seconds: 300 },
      { name: 'uncommitted', seconds: 400 },
      { name: 'nightly', when: 'daily' },
      { name: 'test', when: 'always', seconds: 150 }
    ]

    expect(run(jobs, '--list').lines).to.deep.equal(['test', 'uncommitted', 'new', 'old has no time left', 'never'])
  })

  it("leaves out a job that doesn't fit, and fails at the first job that fails", () => {
    const jobs = [
      { name: 'test', when: 'always', seconds: 2_000 },
      { name: 'new', seconds: 1_000 },
      { name: 'old', command: 'false' },
      { name: 'never' }
    ]

    expect(run(jobs)).to.deep.equal({ status: 1, lines: ['test passed', 'new had no time left', 'old FAILED'] })
  })

  it('runs only the jobs that are named, and refuses an unknown name', () => {
    const jobs = [{ name: 'test', when: 'always' }, { name: 'nightly', when: 'daily' }]

    expect(run(jobs, 'nightly')).to.deep.equal({ status: 0, lines: ['nightly passed'] })
    expect(run(jobs, 'weekly')).to.deep.equal({ status: 2, lines: [] })
  })
})
