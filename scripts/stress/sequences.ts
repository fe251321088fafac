/**
 * Runs random sequences of operations on real clusters, and compares every way of reading with a model after each. A
 * failing sequence is shrunk, and printed for `--replay` and for `test/sequences/kept.ts`.
 */
import '../../src/base/polyfill.js'
import { inspect } from 'node:util'
import fc from 'fast-check'
import { numberOption } from '../../src/cli/arguments.js'
import { sequences } from '../../test/sequences/operations.js'
import { runSequence } from '../../test/sequences/world.js'
import { scriptArguments } from '../script-arguments.js'
import type { Operation, Sequence } from '../../test/sequences/operations.js'

const args = scriptArguments('Runs random sequences of operations against a model.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 0, max: 1440 }, 'How long to begin new sequences'), default: 5 })
    .option('seed', numberOption({ min: 0, max: 2 ** 31, whole: true }, 'The seed of the first sequence'))
    .option('length', { ...numberOption({ min: 1, max: 200, whole: true }, 'Most operations in one'), default: 20 })
    .option('jobs', { ...numberOption({ min: 1, max: 64, whole: true }, 'Sequences at a time'), default: 2 })
    .option('shrink', { ...numberOption({ min: 0, max: 1440 }, 'Minutes for shrinking each failure'), default: 5 })
    .option('replay', { type: 'string', describe: 'Run this sequence, given as JSON, and print each step' }))

const counts = new Map<string, number>()

function count (what: string): void {
  counts.set(what, (counts.get(what) ?? 0) + 1)
}

/** Returns the error of a sequence; undefined if it agrees with the model. */
async function failureOf (sequence: Sequence, onStep?: Parameters<typeof runSequence>[1]): Promise<unknown> {
  return await runSequence(sequence, onStep).then(() => undefined, (err: unknown) => err)
}

function report (title: string, sequence: Sequence, failure: unknown): void {
  console.log(`${title}: ${JSON.stringify(sequence)}\n${inspect(failure, { depth: 5, maxArrayLength: 30 })}`)
}

/** Runs the sequence of a seed, and shrinks it if it fails. Returns whether it passed. */
async function trySeed (seed: number): Promise<boolean> {
  let shrinkUntil: number | undefined
  const property = fc.asyncProperty(sequences(args.length), async sequence => {
    const isFirst = shrinkUntil == null
    if (!isFirst && performance.now() >= shrinkUntil!) {
      return true
    }
    const onStep = ({ op }: Operation, refusal: unknown): void => count(refusal == null ? op : 'refused')
    const failure = await failureOf(sequence, isFirst ? onStep : undefined)
    if (failure != null) {
      report(isFirst ? `seed ${seed} fails` : `seed ${seed} is shrunk to`, sequence, failure)
      shrinkUntil ??= performance.now() + args.shrink * 60_000
    }
    return failure == null
  })

  return !(await fc.check(property, { seed, numRuns: 1, unbiased: true })).failed
}

if (args.replay != null) {
  const sequence = JSON.parse(args.replay) as Sequence
  const failure = await failureOf(sequence, (operation, refusal) => {
    const seconds = (performance.now() / 1000).toFixed(1)
    console.log(`${seconds} s: ${JSON.stringify(operation)}${refusal == null ? '' : ` is refused: ${refusal.label}`}`)
  })
  console.log(failure == null ? 'everything agrees' : inspect(failure, { depth: 5 }))
  process.exitCode = failure == null ? 0 : 1
} else {
  const first = args.seed ?? Math.floor(Math.random() * 2 ** 30)
  let [seed, failed] = [first, 0]
  await Promise.all(Array.from({ length: args.jobs }, async () => {
    do {
      const hasPassed = await trySeed(seed++)
      failed += hasPassed ? 0 : 1
    } while (performance.now() < args.minutes * 60_000)
  }))
  console.log(`${seed - first} sequences from seed ${first} on, ${failed} failed`)
  console.log([...counts].sort().map(([what, count]) => `${what} ${count}`).join(', '))
  process.exitCode = failed === 0 ? 0 : 1
}
