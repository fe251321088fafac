/**
 * Floods three nodes that have a CPU limit, while a quiet client appends to a stream of its own. No node fails, so the
 * cluster may become slow, but must keep its masters and connections. It needs the right to create cgroups.
 *
 *   npm run check -- overload [ROW ...]
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { percentile } from '../bench/harness/statistics.js'
import { scriptArguments } from '../script-arguments.js'
import { connectTo, FLOODED, FLOODS } from './overload/floods.js'
import { LimitedCluster, PERIOD_MS } from './overload/limited-cluster.js'
import { build, chosenRows, describeRows, onInterrupt } from './overload/rows.js'
import type { ChildProcess } from 'node:child_process'
import type { Stream } from '../../src/api/index.js'
import type { FloodResult } from './overload/flooder.js'

const SECONDS = 40
/** the pause between the quiet client's appends */
const QUIET_PAUSE_MS = 50
const USUAL_MS = 6_000
/** Latency is usual again once this many appends in a row take at most twice the usual p99. */
const USUAL_IN_A_ROW = 10
const RECOVERY_MS_MAX = 30_000
const COLUMNS = ['row', 'in flight', 'cores', 'per second', 'second half', 'elections', 'lost connections']
  .concat('failed calls', 'quiet p99: usual, flooded', 'last call ends after', 'then usual after')

const options = scriptArguments(
  describeRows(FLOODS),
  cli =>
    cli
      .positional('rows', { array: true, default: [], describe: 'the rows to measure' })
      .option(
        'seconds',
        numberOption({ min: 2, max: 3_600, whole: true }, `length of each flood [default: ${SECONDS}]`)
      )
      .option('cores', numberOption({ min: 0.01, max: 64 }, "each node's CPU limit, instead of the row's"))
      .option(
        'period',
        numberOption({ min: 10, max: 1_000, whole: true }, `period of the CPU limits, in ms [default: ${PERIOD_MS}]`)
      )
      .option('keep', { type: 'string', describe: "a folder that keeps the nodes' logs and data" })
      .option('profile', { type: 'boolean', default: false, describe: 'write CPU profiles to the folder of --keep' })
)
const rows = chosenRows(FLOODS, options.rows)

let cleanUp = async (): Promise<void> => {}
onInterrupt(async () => await cleanUp())

const rates = new Map<string, { whole: number, late: number }>()
const notes: string[] = []
console.log(`| ${COLUMNS.join(' | ')} |\n|${' --- |'.repeat(COLUMNS.length)}`)
for (const row of rows) {
  const parent = resolve(options.keep ?? tmpdir())
  await mkdir(parent, { recursive: true })
  const folder = await mkdtemp(join(parent, `catenary-overload-${row}-`))
  const cluster = new LimitedCluster(folder)
  cleanUp = async () => {
    await cluster.stop(options.profile ? 'SIGTERM' : 'SIGKILL')
    if (options.keep == null) {
      await rm(folder, { recursive: true, force: true })
    }
  }
  try {
    await cluster.start(build, options.profile ? ['--cpu-prof'] : [])
    console.log(`| ${(await measure(row, cluster)).join(' | ')} |`)
  } finally {
    await cleanUp()
  }
}
compare('few-0.15', 'few-0.3', 'whole', 0.35)
compare('many-0.15', 'few-0.15', 'late', 0.8)
console.log(`\n${notes.join('\n')}`)

async function measure (row: string, cluster: LimitedCluster): Promise<Array<string | number>> {
  const { title, partitions, cores: rowCores } = FLOODS[row]!
  const { seconds = SECONDS, cores = rowCores } = options
  const target = { build, peers: cluster.peers, brokers: cluster.brokers }
  const client = await connectTo(target)
  let flooder: ChildProcess | undefined
  try {
    const quiet = await client.createStream('quiet', { content: 'bytes' })
    await client.createStream(FLOODED, { content: 'bytes', partitions })
    while ((await cluster.events()).elections <= partitions + 1) {
      await sleep(200)
    }
    flooder = fork(new URL('overload/flooder.js', import.meta.url), [JSON.stringify([row, seconds, target])])
    const ready = messageOf(flooder)
    await latenciesUntil(quiet, ready)
    await ready
    await cluster.limit(cores, options.period)
    const usualMs = percentile(await latenciesUntil(quiet, sleep(USUAL_MS)), 0.99)

    const before = await cluster.events()
    const beganMs = performance.now()
    flooder.send('start')
    const ended = messageOf(flooder).then(result => ({ ...result as FloodResult, endedMs: performance.now() }))
    const floodedMs = percentile(await latenciesUntil(quiet, ended), 0.99)
    const { records, failures, endedMs } = await ended
    const recoveryMs = await usualAgainMs(quiet, usualMs) - endedMs
    const after = await cluster.events()

    const rate = { whole: mean(records), late: mean(records.slice(seconds >> 1)) }
    const [elections, lost] = [after.reelections - before.reelections, after.lost - before.lost]
    const failed = Object.values(failures).reduce((sum, count) => sum + count, 0)
    rates.set(row, rate)
    notes.push(...Object.entries(failures).slice(0, 3).map(([kind, count]) => `${row}: ${count} x ${kind}`))
    if (lost > 0 || elections > Math.max(partitions, after.elections - before.elections) / 20) {
      notes.push(`FAILED: ${row} lost masters or connections without a fault`)
      process.exitCode = 1
    }

    return [
      row,
      title,
      cores,
      Math.round(rate.whole),
      Math.round(rate.late),
      elections,
      lost,
      failed,
      `${Math.round(usualMs)}, ${Math.round(floodedMs)} ms (${(floodedMs / usualMs).toFixed(1)} times)`,
      `${((endedMs - beganMs) / 1000 - seconds).toFixed(1)} s`,
      recoveryMs < Infinity ? `${(recoveryMs / 1000).toFixed(1)} s` : `over ${RECOVERY_MS_MAX / 1000} s`
    ]
  } finally {
    flooder?.kill('SIGKILL')
    await client.close({ timeoutMs: 0 }).catch(() => {/* the row has counted what was late */})
  }
}

async function messageOf (child: ChildProcess): Promise<unknown> {
  const [message] = await Promise.race([once(child, 'message'), once(child, 'exit')]) as unknown[]
  if (message == null || typeof message === 'number') {
    throw new Error('The process of the flood has ended early')
  }

  return message
}

/** Returns how long one append takes, or takes to fail, in ms. */
async function latencyOf (stream: Stream): Promise<number> {
  await sleep(QUIET_PAUSE_MS)
  const beganMs = performance.now()
  await stream.append(new Uint8Array(100)).catch((err: unknown) => notes.push(`the quiet client: ${String(err)}`))

  return performance.now() - beganMs
}

async function latenciesUntil (stream: Stream, end: Promise<unknown>): Promise<number[]> {
  const ended = new AbortController()
  const stop = (): void => ended.abort()
  end.then(stop, stop)
  const latencies = []
  while (!ended.signal.aborted) {
    latencies.push(await latencyOf(stream))
  }

  return latencies
}

/** Returns the time from which latency is usual, or Infinity. */
async function usualAgainMs (stream: Stream, usualMs: number): Promise<number> {
  const beganMs = performance.now()
  let sinceMs = beganMs
  for (let inARow = 0; inARow < USUAL_IN_A_ROW; inARow++) {
    if (await latencyOf(stream) > 2 * usualMs) {
      inARow = -1
      sinceMs = performance.now()
    }
    if (sinceMs - beganMs > RECOVERY_MS_MAX) {
      return Infinity
    }
  }

  return sinceMs
}

function compare (row: string, other: string, part: 'whole' | 'late', least: number): void {
  const share = (rates.get(row)?.[part] ?? NaN) / (rates.get(other)?.[part] ?? NaN)
  if (!Number.isNaN(share)) {
    const what = `${row} has ${share.toFixed(2)} of the rate of ${other}${part === 'late' ? ' in the second half' : ''}`
    notes.push(`${share >= least ? 'ok' : 'FAILED'}: ${what}; at least ${least} is expected`)
    process.exitCode = share >= least ? process.exitCode : 1
  }
}

function mean (values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
