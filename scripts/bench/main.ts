/**
 * `npm run bench`: measures over real processes, real TCP and data on disk, and compares the results with peers. It
 * also writes them to `build/benchmark-results.md`.
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { CASES } from './cases/index.js'
import { Fleet } from './harness/fleet.js'
import { describeGuarantees, describeMachine } from './harness/machine.js'
import { Report } from './harness/report.js'
import { besideBuild, SUBJECTS, WATCHED } from './peers/index.js'
import { scriptArguments } from '../script-arguments.js'

const RESULTS = new URL('../../../build/benchmark-results.md', import.meta.url)
const RUNS = 3
const SECONDS = 2
const QUICK_RUNS = 1
const QUICK_SECONDS = 1

const list = CASES.map(({ name, summary, onlyByName }) =>
  `  ${name.padEnd(12)} ${summary}${onlyByName === true ? ' (only if named)' : ''}`
)
const options = scriptArguments(
  `Cases, all of them if none is named:\n${
    list.join('\n')
  }\n\nCATENARY_BEFORE: the folder of another build, to be measured in turns with this one, instead of peers`,
  cli =>
    cli
      .positional('cases', { array: true, default: [], describe: 'the cases to run' })
      .option('quick', {
        type: 'boolean',
        default: false,
        describe: `${QUICK_RUNS} counted run of ${QUICK_SECONDS} s each, and fewer settings`
      })
      .option(
        'runs',
        numberOption(
          { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
          `counted runs of each figure, after one that is not [default: ${RUNS}]`
        )
      )
      .option('seconds', numberOption({ min: 0.001, max: 100_000 }, `length of a run [default: ${SECONDS}]`))
      .option('round-trip-ms', {
        ...numberOption({ min: 0, max: 500 }, 'delays the connections in commands, readers, catch-up and signatures'),
        default: 0
      })
      .option('peers', { type: 'boolean', default: true, describe: 'measure the peers that are installed, too' })
      .option('scraped', {
        type: 'boolean',
        default: false,
        describe: 'compare with the same case while metrics are scraped every second, instead of with peers'
      })
      .option('json', {
        type: 'boolean',
        default: false,
        describe: 'a line of JSON for each figure, instead of tables'
      })
)

const names = options.cases
const unknown = names.filter(name => !CASES.some(known => known.name === name))
if (unknown.length > 0) {
  process.stderr.write(`There is no case ${unknown.join(', ')}:\n${list.join('\n')}\n`)
  process.exit(2)
}

const { quick, json, roundTripMs } = options
const runs = options.runs ?? (quick ? QUICK_RUNS : RUNS)
const seconds = options.seconds ?? (quick ? QUICK_SECONDS : SECONDS)
const cases = CASES.filter(({ name, onlyByName }) => names.length > 0 ? names.includes(name) : onlyByName !== true)
const before = process.env['CATENARY_BEFORE']
const subjects = options.scraped
  ? WATCHED
  : before != null
  ? await besideBuild(before)
  : SUBJECTS.filter(({ isOurs }) => options.peers || isOurs === true)
const report = new Report({
  json,
  print: line => {
    process.stdout.write(`${line}\n`)
  },
  tell: line => {
    process.stderr.write(`${line}\n`)
  }
})
const fleet = new Fleet(subjects, report, !quick)
const startedMs = performance.now()
let isOver = false

try {
  await Promise.race([measure(), interrupted()])
} finally {
  isOver = true
  await fleet.stop()
}

const machine = await describeMachine(subjects)
const howLong = `${((performance.now() - startedMs) / 60_000).toFixed(1)} minutes; each figure is the median of ${
  runs === 1 ? 'one run' : `${runs} runs`
} of ${seconds} s, after one that was not counted`
report.finish()
report.progress(`${machine}\n- ${howLong}`)
if (!report.failed) {
  const how = `- \`npm run bench${['', ...process.argv.slice(2)].join(' ').replace(/^ (?=.)/, ' -- ')}\` on ${
    new Date().toISOString().slice(0, 10)
  }, in ${howLong}`
  const parts = ['# Benchmark results', `${machine}\n${how}`, describeGuarantees(subjects), report.markdown()]
  await mkdir(new URL('.', RESULTS), { recursive: true })
  await writeFile(RESULTS, `${parts.join('\n\n')}\n`)
}
process.exit(report.failed ? 1 : 0)

async function measure (): Promise<void> {
  for (const some of cases) {
    if (isOver) {
      return
    }
    const caseMs = performance.now()
    try {
      await some.run({ quick, isNamed: names.length > 0, runs, seconds, roundTripMs, report, fleet })
    } catch (err) {
      report.fail(`${some.name} broke off: ${(err as Error).stack ?? String(err)}`)
      await fleet.stop()
    }
    report.progress(`${some.name} took ${((performance.now() - caseMs) / 1000).toFixed(0)} s`)
  }
}

/** Never resolves. Ends the run when it is interrupted. */
async function interrupted (): Promise<never> {
  return new Promise((_resolve, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => {
        reject(new Error(`ended by ${signal}`))
      })
    }
  })
}
