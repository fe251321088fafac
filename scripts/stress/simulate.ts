/**
 * Runs the seeded simulations: of whole nodes, and of the replication core alone, which is faster and breaks rules on
 * purpose. Many seeds, one with a trace, or with a rule broken.
 */
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { BROKEN, findBroken, SEEDS_UNTIL_NOTICED } from '../../test/simulation/core/broken.js'
import {
  BROKEN_NODES,
  findBrokenNode,
  SEEDS_UNTIL_NOTICED as NODE_SEEDS_UNTIL_NOTICED,
  simulateMistake
} from '../../test/simulation/node/broken.js'
import { simulate } from '../../test/simulation/core/simulation.js'
import { EVENTS, FAULTS } from '../../test/simulation/node/coverage.js'
import { OverloadSimulation } from '../../test/simulation/node/overload-simulation.js'
import { simulateNodes } from '../../test/simulation/node/simulation.js'
import { findSealFault, SEAL_FAULTS, simulateSeals } from '../../test/simulation/seals/bad-sealer.js'
import { runInThreads } from '../../test/simulation/threads.js'
import { scriptArguments } from '../script-arguments.js'
import type { BrokenName, CoreProfileName } from '../../test/simulation/core/profile.js'
import type { Mistake } from '../../test/simulation/node/broken.js'
import type { Task } from '../../test/simulation/worker.js'

const PROFILES: readonly CoreProfileName[] = [
  'mixed',
  'calm',
  'restless',
  'tails',
  'torn',
  'handing over',
  'split',
  'interval',
  'bad master'
]
const RULES = Object.keys(BROKEN) as BrokenName[]
const LEVELS = ['node', 'core'] as const
/** a longer run prints its progress after this many seeds */
const SEEDS_PER_NEWS = 1000
/** with so many seeds of whole nodes everything must have happened: the rarest event occurs in one of 80 */
const SEEDS_FOR_EVERYTHING = 1000

const args = scriptArguments('Simulates clusters on a virtual clock, network and disk.', cli =>
  cli
    .option('seeds', {
      ...numberOption({ min: 0, max: Number.MAX_SAFE_INTEGER, whole: true }, 'How many seeds to run at each level'),
      default: 1000
    })
    .option('start', {
      ...numberOption({ min: 0, max: Number.MAX_SAFE_INTEGER, whole: true }, 'The first of them'),
      default: 0
    })
    .option(
      'seed',
      numberOption({ min: 0, max: Number.MAX_SAFE_INTEGER, whole: true }, 'Run this one, and print all that happens')
    )
    .option('level', {
      choices: [...LEVELS, 'overload', 'seals'] as const,
      describe: 'Whole nodes, the core of replication alone, overloaded nodes, or a master that sends arbitrary ' +
        'seals. By default the first two, and whole nodes for --seed'
    })
    .option('profile', { choices: PROFILES, describe: 'The kind of trouble for the core; by seed if not given' })
    .option('broken', {
      choices: ['all', ...RULES, ...BROKEN_NODES],
      describe: 'Break a rule of the core, or make a mistake around whole nodes, which must be noticed'
    }))

process.exitCode = args.level === 'seals'
  ? await attackSeals()
  : args.seed != null
  ? await replay(args.seed)
  : args.broken != null
  ? await breakRules()
  : await runMany()

/** Runs the seeds, and then looks for each planted fault. */
async function attackSeals (): Promise<number> {
  const [from, seeds] = args.seed == null ? [args.start, args.seeds] : [args.seed, 1]
  const counts: Record<string, number> = {}
  let failed = 0
  for (let seed = from; seed < from + seeds; seed++) {
    const outcome = await simulateSeals(seed)
    for (const [name, count] of Object.entries(outcome.counts)) {
      counts[name] = (counts[name] ?? 0) + count
    }
    if (outcome.violation != null) {
      failed++
      console.log(`seed ${seed} (seals) ${outcome.violation}`)
    }
  }
  console.log(`seals: ${seeds} seeds, ${failed} failed\n${countsText(counts)}`)
  for (const fault of args.broken === 'all' ? SEAL_FAULTS : []) {
    const found = await findSealFault(fault)
    failed += Number(found == null)
    console.log(`${fault}: ${found == null ? 'not noticed' : `seed ${found.seed}: ${found.violation}`}`)
  }

  return Math.min(1, failed)
}

async function replay (seed: number): Promise<number> {
  const trace = (line: string): void => {
    console.log(line)
  }
  const outcome = isOfNodes(args.broken)
    ? await simulateMistake(seed, args.broken, trace)
    : await replayRule(seed, trace, args.broken as BrokenName | undefined)
  console.log(outcome.violation ?? 'everything held')
  console.log(countsText({ ...outcome.counts }))

  return (outcome.violation != null) === (args.broken != null) ? 0 : 1
}

async function replayRule (
  seed: number,
  trace: (line: string) => void,
  rule?: BrokenName
): Promise<{ violation?: string, counts: Readonly<Record<string, number>> }> {
  if (args.level === 'overload') {
    return await new OverloadSimulation(seed, trace).run()
  }
  if (args.level !== 'core' && rule == null && args.profile == null) {
    return await simulateNodes(seed, trace)
  }
  const { violation, counts } = simulate({
    seed,
    profile: args.profile ?? (rule == null ? undefined : BROKEN[rule]),
    broken: rule == null ? [] : [rule],
    trace
  })

  return { violation, counts: { ...counts } }
}

async function runMany (): Promise<number> {
  let exitCode = 0
  for (const level of args.level == null || args.level === 'seals' ? LEVELS : [args.level]) {
    exitCode = Math.max(exitCode, await runLevel(level))
  }

  return exitCode
}

async function runLevel (level: Task['level']): Promise<number> {
  const counts: Record<string, number> = {}
  const startedMs = performance.now()
  let failed = 0
  let done = 0
  const speed = (): string => `${(done / (performance.now() - startedMs) * 1000).toFixed(1)} seeds/s`

  await runInThreads({ level, from: args.start, to: args.start + args.seeds, profile: args.profile }, finding => {
    for (const [name, count] of Object.entries(finding.counts)) {
      counts[name] = (counts[name] ?? 0) + count
    }
    if (finding.violation != null) {
      failed++
      console.log(`seed ${finding.seed} (${level}) ${finding.violation}`)
    }
    if (++done % SEEDS_PER_NEWS === 0 && done < args.seeds) {
      console.error(`${level}: ${done} of ${args.seeds} seeds, ${failed} failed, ${speed()}`)
    }
  })

  console.log(`${level}: ${done} seeds, ${failed} failed, ${speed()}`)
  console.log(countsText(counts))
  const missing = level === 'node' && args.seeds >= SEEDS_FOR_EVERYTHING
    ? [...FAULTS, ...EVENTS].filter(kind => counts[kind] === 0)
    : []
  if (missing.length > 0) {
    console.log(`never happened: ${missing.join(', ')}`)
  }

  return failed + missing.length === 0 ? 0 : 1
}

async function breakRules (): Promise<number> {
  const rules = RULES.filter(rule => args.broken === 'all' || args.broken === rule)
  const mistakes = BROKEN_NODES.filter(mistake => args.broken === 'all' || args.broken === mistake)
  let unnoticed = 0

  for (const rule of rules) {
    const outcome = findBroken(rule, args.start, SEEDS_UNTIL_NOTICED)
    unnoticed += outcome == null ? 1 : 0
    console.log(
      outcome == null
        ? `${rule}: not noticed in ${SEEDS_UNTIL_NOTICED} seeds`
        : `${rule}: seed ${outcome.seed} (${outcome.profile}) ${outcome.violation}`
    )
  }
  for (const mistake of mistakes) {
    const outcome = await findBrokenNode(mistake, args.start, NODE_SEEDS_UNTIL_NOTICED)
    unnoticed += outcome == null ? 1 : 0
    console.log(
      outcome == null
        ? `${mistake}: not noticed in ${NODE_SEEDS_UNTIL_NOTICED} seeds`
        : `${mistake}: seed ${outcome.seed} (node) ${outcome.violation}`
    )
  }

  return unnoticed === 0 ? 0 : 1
}

function isOfNodes (name?: string): name is Mistake {
  return BROKEN_NODES.includes(name as Mistake)
}

function countsText (counts: Partial<Record<string, number>>): string {
  return Object.entries(counts).map(([name, count]) => `${name} ${count}`).join(', ')
}
