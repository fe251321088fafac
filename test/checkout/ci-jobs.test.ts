/** These tests belong to lint, which always runs, so that no mistake in the table waits for a job's turn. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { matchesTest, readTable, slowTestFiles } from '../../scripts/ci/jobs.js'
import { expectedSeconds } from '../../scripts/ci/pace.js'
import { GRACE_MS } from '../../scripts/ci/process-group.js'
import { matchesPath, select, SHARES } from '../../scripts/ci/selection.js'
import type { Job } from '../../scripts/ci/jobs.js'

const ROOT = join(import.meta.dirname, '../../..')
const RUN_SECONDS_MAX = 55 * 60
/** about five minutes */
const AREA_SECONDS_MAX = 330
/** how much longer than the shortest share the longest one may be */
const IMBALANCE_MAX = 1.25

describe("the table of CI's jobs", () => {
  const table = readTable(ROOT)
  const always = table.jobs.filter(({ when }) => when === 'always')
  const turns = table.jobs.filter(({ when }) => when === 'turn')
  const gate = [...always, ...turns]
  const shares = Array.from({ length: SHARES }, (_, index) => turns.filter(({ share }) => share === index + 1))
  const tracked = execFileSync('git', ['ls-files'], { cwd: ROOT, encoding: 'utf8' }).split('\n')
  const namesOf = (jobs: readonly Job[]): string[] => jobs.map(({ name }) => name)
  const secondsOf = (jobs: readonly Job[]): number => jobs.reduce((sum, job) => sum + expectedSeconds(job), 0)

  it('has every check', () => {
    const checks = readdirSync(join(ROOT, 'scripts/checks')).flatMap(file => /^check-(\w+)/.exec(file)?.[1] ?? [])
    const commands = table.jobs.map(({ command }) => `${command} `).join('\n')

    expect(checks.filter(name => !commands.includes(`check.js ${name} `))).to.deep.equal([])
  })

  it('has every slow test in exactly one job of the gate', () => {
    expect(gate.flatMap(({ files }) => files).sort()).to.deep.equal(slowTestFiles(ROOT).sort())
  })

  it('always runs npm test, lint, the frozen files and the learning pages', () => {
    const frozen = slowTestFiles(ROOT).filter(file => file.startsWith('test/releases/'))

    expect(always.slice(0, 2).map(({ command }) => command))
      .to.deep.equal(['npm test -- --all-tools', 'npm run lint -- --all-tools'])
    expect(always.flatMap(({ files }) => files))
      .to.include.members([...frozen, 'test/releases/releases.test.ts', 'test/end-to-end/learning-pages.test.ts'])
  })

  for (const [title, files] of Object.entries({ 'no file': [], 'every file': tracked })) {
    it(`has time for every job of the gate in any four consecutive commits that change ${title}`, () => {
      const runningAt = (commitNumber: number): string[] => {
        const jobs = select(table.jobs, { commitNumber, changes: [{ name: 'a commit', files }] })
          .filter(({ cause }) => cause !== 'spare').map(({ job }) => job)
        const endsInTime = (index: number): boolean =>
          table.setupSeconds + secondsOf(jobs.slice(0, index + 1)) <= table.limitSeconds

        return namesOf(jobs.filter((_, index) => endsInTime(index)))
      }
      const runs = [1_000, 1_001, 1_002, 1_003, 1_004, 1_005, 1_006].map(runningAt)

      for (const first of [0, 1, 2, 3]) {
        const running = runs.slice(first, first + 4).flat()
        expect(namesOf(gate).filter(name => !running.includes(name))).to.deep.equal([])
      }
    })
  }

  it('gives a share to each job that takes turns', () => {
    const hint = `the shares have ${shares.map(secondsOf).join(', ')} s: add a job to the shortest`

    expect(namesOf(turns.filter(job => !shares.flat().includes(job))), hint).to.deep.equal([])
  })

  it('has shares that take about equally long', () => {
    const seconds = shares.map(secondsOf)

    expect(Math.max(...seconds), `the shares have ${seconds.join(', ')} s: move a job to the shortest`)
      .to.be.at.most(Math.min(...seconds) * IMBALANCE_MAX)
  })

  it('has no area of slow tests that takes much more than five minutes', () => {
    expect(namesOf(turns.filter(job => job.files.length > 0 && expectedSeconds(job) > AREA_SECONDS_MAX)))
      .to.deep.equal([])
  })

  it('stops its jobs early enough for a run to end within 55 minutes', () => {
    expect(table.limitSeconds + GRACE_MS / 1_000).to.be.below(RUN_SECONDS_MAX)
  })

  it('has each name once, and only kinds that exist', () => {
    expect([...new Set(namesOf(table.jobs))]).to.deep.equal(namesOf(table.jobs))
    expect([...new Set(table.jobs.map(({ when }) => when))]).to.have.members(['always', 'turn', 'daily', 'release'])
  })

  it('names only tools, paths and tests that exist', () => {
    const paths = new Set(table.jobs.flatMap(({ paths, files }) => paths.filter(path => !files.includes(path))))
    const unusedGlobs = ({ tests = [], files }: Job): string[] =>
      tests.filter(glob => !files.some(file => matchesTest(file, glob)))

    expect(table.jobs.flatMap(({ tools }) => tools).filter(tool => !(tool in table.tools))).to.deep.equal([])
    expect([...paths].filter(path => !tracked.some(file => matchesPath(file, path)))).to.deep.equal([])
    expect(table.jobs.flatMap(unusedGlobs)).to.deep.equal([])
    expect(namesOf(table.jobs.filter(({ when, paths, files }) => when !== 'always' && paths.length === files.length)))
      .to.deep.equal([])
  })
})
