/**
 * `npm run fuzz`: gives every decoder what is nearly right, for so many minutes, and the native code the same under
 * sanitizers.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { tryOne } from '../../test/fuzz/fuzz.js'
import { TARGETS } from '../../test/fuzz/targets.js'
import { sanitized } from './fuzz/sanitized.js'
import { scriptArguments } from '../script-arguments.js'
import type { Finding } from '../../test/fuzz/fuzz.js'

/** inputs of a target before the next one has its turn */
const TURN = 500
/** the seeds of the default tests are tried there */
const FIRST_SEED = 1_000
const FINDINGS_MAX = 10

const args = scriptArguments('Feeds random input to the decoders.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 0.001, max: 100_000 }, 'How long to go on'), default: 1 })
    .option('seed', {
      ...numberOption(
        { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
        'The first of them; each input has its own'
      ),
      default: FIRST_SEED
    })
    .option('target', { type: 'string', describe: 'Only the decoders whose names contain this' })
    .option('native', {
      ...numberOption({ min: 0, max: 1 }, 'The share of the time for the native code under sanitizers'),
      default: 0.3
    }))

const targets = TARGETS.filter(({ name }) => name.includes(args.target ?? ''))
if (targets.length === 0) {
  process.stderr.write(
    `No decoder's name contains ${args.target}; there are ${TARGETS.map(({ name }) => name).join(', ')}\n`
  )
  process.exit(2)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-fuzz-'))
try {
  const native = args.native > 0 ? await sanitized(folder) : undefined
  if (native != null && 'why' in native) {
    throw new Error(`Could not build the addon with sanitizers: ${native.why}. Pass --native 0 to leave it out`)
  }
  const seconds = args.minutes * 60
  const nativeSeconds = seconds * args.native
  const { inputs, findings, next } = await fuzz((seconds - nativeSeconds) * 1000)
  console.log(`${inputs} inputs for ${targets.length} decoders, ${findings.length} findings; the next seed is ${next}`)
  for (const { target, seed, input, what } of findings) {
    console.log(`\n${target}, seed ${seed}: ${what}\n${input.toString('hex')}`)
  }

  const outcome = await native?.run(nativeSeconds, next)
  if (outcome != null) {
    console.log(outcome.text)
  }
  process.exitCode = findings.length === 0 && outcome?.failed !== true ? 0 : 1
} finally {
  await rm(folder, { recursive: true, force: true })
}

async function fuzz (ms: number): Promise<{ inputs: number, findings: Finding[], next: number }> {
  const endsAtMs = performance.now() + ms
  const findings: Finding[] = []
  let inputs = 0
  let next = args.seed
  while (performance.now() < endsAtMs && findings.length < FINDINGS_MAX) {
    for (const target of targets) {
      for (let seed = next; seed < next + TURN && findings.length < FINDINGS_MAX; seed++) {
        const finding = await tryOne(target, seed)
        inputs++
        if (finding != null) {
          findings.push(finding)
        }
      }
    }
    next += TURN
  }

  return { inputs, findings, next }
}
