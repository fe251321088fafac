/** Explores all that can happen to the real core within bounds: every scenario, or every rule broken on purpose. */
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { BROKEN_RULES, scenarioOf } from '../../test/model/broken.js'
import { explore } from '../../test/model/explore.js'
import { missed, SCENARIOS } from '../../test/model/scenarios.js'
import { scriptArguments } from '../script-arguments.js'
import type { Exploration } from '../../test/model/explore.js'
import type { Bounds, Scenario } from '../../test/model/scenarios.js'
import type { BrokenName } from '../../test/simulation/core/profile.js'

interface Job {
  readonly scenario: Scenario
  readonly broken?: BrokenName
}

/** An exploration keeps what it has seen in memory. */
const HEAP_MB = 8192

if (isMainThread) {
  process.exitCode = await main()
} else {
  const { scenario, broken } = workerData as Job
  parentPort?.postMessage(explore(scenario, { broken: broken == null ? [] : [broken] }))
}

async function main (): Promise<number> {
  const names = SCENARIOS.map(({ name }) => name)
  const { scenario, broken, workers } = scriptArguments('Explores the states of three shards.', cli =>
    cli
      .option('scenario', { choices: names, describe: 'Explore only this one' })
      .option('broken', { choices: ['all', ...BROKEN_RULES], describe: 'Break a rule, which must be noticed' })
      .option('workers', {
        ...numberOption(
          { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
          'How many scenarios at a time, each on a core of its own'
        ),
        default: 2
      })
      .conflicts('scenario', 'broken'))

  const rules = broken == null ? [] : broken === 'all' ? BROKEN_RULES : [broken]
  const jobs: Job[] = broken == null
    ? SCENARIOS.filter(({ name }) => scenario == null || name === scenario).map(wanted => ({ scenario: wanted }))
    : rules.map(rule => ({ scenario: scenarioOf(rule), broken: rule }))

  return await runAll(jobs, workers, broken !== 'all')
}

/** Runs the jobs, a limited number at a time, and prints their results. Returns the exit code. */
async function runAll (jobs: readonly Job[], workers: number, withSteps: boolean): Promise<number> {
  const startedMs = performance.now()
  const waiting = [...jobs]
  let failed = 0
  let states = 0
  let transitions = 0
  const take = async (): Promise<void> => {
    for (let job = waiting.shift(); job != null; job = waiting.shift()) {
      const exploration = await run(job)
      const ok = job.broken == null
        ? report(job.scenario, exploration)
        : reportBroken(job.broken, exploration, withSteps)
      failed += ok ? 0 : 1
      states += exploration.states
      transitions += exploration.transitions
    }
  }
  await Promise.all(Array.from({ length: workers }, take))
  console.log(
    `${jobs.length} explorations, ${failed} failed, ${number(states)} states, ${number(transitions)} transitions, ${
      ((performance.now() - startedMs) / 1000).toFixed(0)
    } s`
  )

  return failed === 0 ? 0 : 1
}

async function run (job: Job): Promise<Exploration> {
  return await new Promise((resolve, reject) => {
    const worker = new Worker(new URL(import.meta.url), {
      workerData: job,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB }
    })
    worker.once('message', resolve)
    worker.once('error', reject)
  })
}

function report (scenario: Scenario, exploration: Exploration): boolean {
  const { states, transitions, depth, locals, cells, seconds, marks, violation, exhausted } = exploration
  const lacks = missed(scenario, marks)
  console.log(`${scenario.name} (${boundsText(scenario.bounds)})`)
  console.log(
    `  ${exhausted ? 'exhausted' : 'not exhausted'}: ${number(states)} states, ${
      number(transitions)
    } transitions, ${depth} deep, ${number(locals)} distinct shards, ${number(cells)} with their messages, ${
      seconds.toFixed(0)
    } s, ${number(states / seconds)} states/s`
  )
  console.log(
    `  ${
      Object.entries(marks).filter(([, count]) => count !== 0).map(([mark, count]) => `${mark} ${number(count)}`).join(
        ', '
      )
    }`
  )
  if (lacks.length !== 0) {
    console.log(`  never reached: ${lacks.join(', ')}`)
  }
  printViolation(violation)

  return exhausted && violation == null && lacks.length === 0
}

function reportBroken (rule: BrokenName, { violation, states, seconds }: Exploration, withSteps: boolean): boolean {
  console.log(
    violation == null
      ? `${rule}: not noticed in ${number(states)} states`
      : `${rule}: noticed after ${violation.steps.length} steps, ${number(states)} states, ${
        seconds.toFixed(1)
      } s: ${violation.message}`
  )
  if (withSteps) {
    printViolation(violation)
  }

  return violation != null
}

function printViolation (violation: Exploration['violation']): void {
  if (violation != null) {
    console.log(`  ${violation.message}`)
    violation.steps.forEach((step, at) => {
      console.log(`  ${String(at + 1).padStart(3)} ${step}`)
    })
  }
}

function boundsText ({ heights, elections, deaths, syncs, seals, oldWords, lazy }: Bounds): string {
  const what = [
    `heights ${heights.join(' then ')}`,
    `elections ${elections.join(' then ')}`,
    `deaths ${deaths}`,
    `overlapping syncs ${syncs}`
  ]

  return [
    ...what,
    ...seals ? ['seals'] : [],
    ...oldWords ? ['old words'] : [],
    ...lazy === true ? ['durability interval'] : []
  ].join(', ')
}

function number (value: number): string {
  return Math.round(value).toLocaleString('en-US')
}
