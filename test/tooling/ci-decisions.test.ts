import { expect } from 'chai'
import { withTestFiles } from '../../scripts/ci/jobs.js'
import { expectedSeconds, isHanging, outdated } from '../../scripts/ci/pace.js'
import { matchesPath, select } from '../../scripts/ci/selection.js'
import type { Job } from '../../scripts/ci/jobs.js'
import type { Timing } from '../../scripts/ci/pace.js'

describe("the selection of CI's jobs", () => {
  function jobOf (name: string, fields: Partial<Job>): Job {
    return { name, when: 'turn', seconds: 1, command: 'true', tools: [], paths: [name], files: [], ...fields }
  }

  const JOBS = [
    jobOf('a1', { share: 1 }),
    jobOf('b1', { share: 1 }),
    jobOf('a2', { share: 2 }),
    jobOf('a3', { share: 3 }),
    jobOf('a4', { share: 4 }),
    jobOf('b4', { share: 4 }),
    jobOf('nightly', { when: 'daily' }),
    jobOf('test', { when: 'always' })
  ]

  /** Each further argument is the one file that a commit has changed, the newest first. */
  function chosen (jobs: readonly Job[], commitNumber: number, ...files: string[]): string[] {
    const changes = files.map(file => ({ name: 'a commit', files: [file] }))

    return select(jobs, { commitNumber, changes }).map(({ job, cause }) => `${job.name} ${cause}`)
  }

  it('puts the share that is due before the latest changes, and those before the rest', () => {
    expect(chosen(JOBS, 0, 'b4', 'nightly', 'a3', 'b1', 'b4')).to.deep.equal(
      ['test always', 'a1 rotation', 'b1 rotation', 'b4 change', 'a3 change', 'a2 spare', 'a4 spare']
    )
  })

  it('gives spare time to the shares that have waited longest', () => {
    expect(chosen(JOBS, 2)).to.deep.equal(
      ['test always', 'a3 rotation', 'a4 spare', 'b4 spare', 'b1 spare', 'a1 spare', 'a2 spare']
    )
  })

  it('begins a share with another job in each round', () => {
    expect([0, 4, 8].map(number => chosen(JOBS, number)[1])).to.deep.equal([
      'a1 rotation',
      'b1 rotation',
      'a1 rotation'
    ])
  })

  it('misses no job if the table gets a new job and other durations between two commits', () => {
    const later = [jobOf('new', { share: 4 }), ...JOBS.map((job, index) => ({ ...job, seconds: 100 * index }))]
    const runs = [chosen(JOBS, 4), chosen(JOBS, 5), chosen(later, 6), chosen(later, 7)]

    expect(runs.flat().filter(line => line.endsWith('rotation')))
      .to.have.members(['a1', 'b1', 'a2', 'a3', 'a4', 'b4', 'new'].map(name => `${name} rotation`))
  })

  it('matches a file, a folder, and any characters for a star', () => {
    const paths = ['src/node/erasure/fence.ts', 'src/node', 'src/*eras*', 'src/*/erasure', 'src/no', '*.js', 'node*']

    expect(paths.filter(path => matchesPath('src/node/erasure/fence.ts', path))).to.deep.equal(paths.slice(0, 4))
    expect(matchesPath('src/proto', 'src*.proto')).to.equal(false)
  })
})

describe('the areas of the slow tests', () => {
  const ROWS = [
    { name: 'erasure', when: 'turn', tests: ['**/*eras*'], paths: ['src'] },
    { name: 'rest', when: 'turn', tests: ['**/*'] }
  ] as const

  it('give a file to the first job that matches, which changes of that file then select', () => {
    const [erasure, rest] = withTestFiles(ROWS, ['test/faults/erasing.test.ts', 'test/a/b/new.test.ts'], ['tests'])

    expect(erasure).to.deep.include({ paths: ['src', 'test/faults/erasing.test.ts'], tools: ['tests'] })
    expect(rest!.command).to.equal('npm run test:faults -- --all-tools --repeat-failed test/a/b/new.test.ts')
  })

  it('refuse a job without a file', () => {
    expect(() => withTestFiles(ROWS, ['test/faults/erasing.test.ts'], [])).to.throw('The job rest has neither')
  })
})

describe('the pace of a run of CI', () => {
  const timingsOf = (...pairs: Array<[number | undefined, number]>): Timing[] =>
    pairs.map(([tableSeconds, seconds], index) => ({ name: `job-${index}`, tableSeconds, seconds }))

  it('expects the speed of the latest jobs, and at first that of the table', () => {
    expect(expectedSeconds({ seconds: 100 }, [])).to.equal(100)
    expect(expectedSeconds({ seconds: 100 }, timingsOf([200, 100]))).to.equal(50)
    expect(expectedSeconds({ seconds: 100 }, timingsOf([1_000, 1_000], [300, 1_000], [100, 200]))).to.equal(300)
  })

  it('reports a duration that differs from the speed of the other jobs', () => {
    const timings = timingsOf([100, 300], [100, 330], [100, 900], [200, 600], [300, 300], [10, 90], [300, 1_200])

    expect(outdated(timings)).to.deep.equal([
      { name: 'job-2', tableSeconds: 100, seconds: 273 },
      { name: 'job-4', tableSeconds: 300, seconds: 91 }
    ])
  })

  it('plans five minutes for a job without a duration, takes no speed from that job, and reports it', () => {
    const timings = timingsOf([100, 200], [100, 200], [100, 200], [undefined, 50])

    expect(expectedSeconds({}, timings)).to.equal(600)
    expect(outdated(timings)).to.deep.equal([{ name: 'job-3', tableSeconds: undefined, seconds: 25 }])
  })

  it('compares a single job with the table', () => {
    expect(outdated(timingsOf([100, 200]))).to.deep.equal([{ name: 'job-0', tableSeconds: 100, seconds: 200 }])
  })

  it('takes a job for hanging only after four times its expected time, and a quarter of an hour', () => {
    expect([isHanging(901, 10), isHanging(900, 10), isHanging(1_201, 300), isHanging(1_200, 300)])
      .to.deep.equal([true, false, true, false])
  })
})
