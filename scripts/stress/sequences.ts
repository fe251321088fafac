/**
 * Runs random sequences of operations on virtual clusters. After each operation, it compares every way of reading with
 * a model, and the reports about copies with the disks. A failing sequence is shrunk, and printed for `--replay` and
 * for `test/sequences/kept.ts`.
 */
import { inspect } from 'node:util'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { VirtualTime } from '../../test/cluster/virtual-time.js'
import { takeLines } from '../../test/node-logs.js'
import { sequenceOf } from '../../test/sequences/operations.js'
import { shrink } from '../../test/sequences/shrink.js'
import { runSequence } from '../../test/sequences/world.js'
import { scriptArguments } from '../script-arguments.js'
import type { Sequence } from '../../test/sequences/operations.js'

const args = scriptArguments('Runs random sequences of operations against a model.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 0, max: 1440 }, 'How long to begin new sequences'), default: 5 })
    .option('seed', numberOption({ min: 0, max: 2 ** 31, whole: true }, 'The seed of the first sequence'))
    .option('length', { ...numberOption({ min: 1, max: 200, whole: true }, 'Most operations in one'), default: 20 })
    .option('shrink', { ...numberOption({ min: 0, max: 1440 }, 'Minutes for shrinking each failure'), default: 2 })
    .option('replay', { type: 'string', describe: 'Run this sequence, given as JSON, and print each step' }))

/** how often each operation was performed, without the runs that shrink a sequence */
const counts = new Map<string, number>()
/** the CPU time of the same runs */
let cpuMinutes = 0

function usedCpuMinutes (): number {
  const { user, system } = process.cpuUsage()

  return (user + system) / 60e6
}

/** Returns the error of a sequence; undefined if it agrees with the model. */
async function failureOf (sequence: Sequence, onStep?: Parameters<typeof runSequence>[1]): Promise<unknown> {
  takeLines() // those of earlier sequences

  return await runSequence(sequence, onStep).then(() => undefined, (err: unknown) => err)
}

function report (title: string, sequence: Sequence, failure: unknown): void {
  console.log(`${title}: ${JSON.stringify(sequence)}\n${inspect(failure, { depth: 5, maxArrayLength: 30 })}`)
}

/** Runs the sequence of a seed, and shrinks it if it fails. Returns whether it passed. */
async function trySeed (seed: number): Promise<boolean> {
  const sequence = await sequenceOf(seed, args.length)
  const beganMinutes = usedCpuMinutes()
  const failure = await failureOf(sequence, ({ op }, refusal) => {
    const what = refusal == null ? op : 'refused'
    counts.set(what, (counts.get(what) ?? 0) + 1)
  })
  cpuMinutes += usedCpuMinutes() - beganMinutes
  if (failure == null) {
    return true
  }

  report(`seed ${seed} fails`, sequence, failure)
  if (args.shrink > 0) {
    const untilMs = performance.now() + args.shrink * 60_000
    const shrunk = await shrink(sequence, async other => performance.now() < untilMs && await failureOf(other) != null)
    report(`seed ${seed} is shrunk to`, shrunk, await failureOf(shrunk))
  }

  return false
}

// such an error fails the sequence that is running, like an error of a node
process.on('unhandledRejection', err => {
  if (VirtualTime.current == null) {
    throw err
  }
  VirtualTime.current.onFailure(err as Error)
})

if (args.replay != null) {
  const failure = await failureOf(JSON.parse(args.replay) as Sequence, (operation, refusal, nowMs) => {
    const outcome = refusal == null ? '' : ` is refused: ${refusal.label}`
    console.log(`${(nowMs / 1000).toFixed(3)} s: ${JSON.stringify(operation)}${outcome}`)
  })
  if (failure != null) {
    console.log(takeLines())
  }
  console.log(failure == null ? 'everything agrees' : inspect(failure, { depth: 5 }))
  process.exitCode = failure == null ? 0 : 1
} else {
  const first = args.seed ?? Math.floor(Math.random() * 2 ** 30)
  let tried = 0
  let failed = 0
  do {
    if (!await trySeed(first + tried)) {
      failed++
    }
    tried++
  } while (performance.now() < args.minutes * 60_000)

  const operations = [...counts.values()].reduce((sum, count) => sum + count, 0)
  const perMinute = (count: number): string => (count / cpuMinutes).toFixed(1)
  console.log(`${tried} sequences from seed ${first} on, with ${operations} operations: ${failed} failed`)
  console.log(`per CPU minute: ${perMinute(tried)} sequences, ${perMinute(operations)} operations`)
  console.log([...counts].sort().map(([what, count]) => `${what} ${count}`).join(', '))
  process.exitCode = failed === 0 ? 0 : 1
}
