/**
 * Runs three nodes for a long time with a constant amount of live data, while segments, streams, groups, clients and
 * transactions come and go. Whatever keeps growing is a leak. Linux only. See docs/internals/soak.md.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { scriptArguments } from '../script-arguments.js'
import { repeatAll } from './soak/churn.js'
import { kafkaChurn } from './soak/kafka-churn.js'
import { measureFolder, measureProcess } from './soak/measure.js'
import { report, SAMPLES_FILE } from './soak/report.js'
import type { Outcome } from './soak/churn.js'
import type { Figures, Sample } from './soak/verdict.js'

const NODES = 3
/** the most and the least time between two samples, in ms: each costs every process two full collections */
const [SAMPLE_MAX_MS, SAMPLE_MIN_MS] = [30_000, 10_000]
const EXCUSED_MS = 30_000
const PROBE = `--import=${new URL('soak/probe.js', import.meta.url).href}`

const args = scriptArguments('Looks for leaks in a long run with constant live data.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 2, max: 43_200 }, 'How long to run'), default: 90 })
    .option('speed', { ...numberOption({ min: 0.1, max: 100 }, 'Multiplies the rate of all operations'), default: 1 })
    .option('leak', {
      ...numberOption({ min: 0, max: 2 ** 20 }, 'Let node 3 leak so many bytes per created stream or connection'),
      default: 0
    })
    .option('snapshots', {
      type: 'boolean',
      describe: 'Write heap snapshots: of node 1 in the warm-up, and of it and the client at the end'
    })
    .option('out', { type: 'string', describe: 'A new folder for samples, charts and logs (default: a temporary one)' })
    .option('judge', { type: 'string', describe: 'Only compute the verdict and the charts of the run in this folder' }))

/** Runs the cluster and its load, and appends each sample to a file in `folder`. */
async function soak (folder: string): Promise<void> {
  const [data, archive] = [join(folder, 'cluster'), join(folder, 'archive')]
  // the path of a Unix socket has to be short
  const probes = process.env.SOAK_PROBES = await mkdtemp(join(tmpdir(), 'catenary-probes-'))
  const ports = await freePorts(NODES)
  const testnet = await startTestnet({
    nodes: NODES,
    data,
    command: () => ['env', `NODE_OPTIONS=${PROBE}`],
    settings: index => ['--kafka', `${ports[index]}`, '--archive', archive, '--trim-delay', '10s']
  })
  const client = fork(
    new URL('soak/library-churn.js', import.meta.url),
    [`${args.speed}`, join(data, OPERATOR_KEY_FILE), ...testnet.peers],
    { execArgv: [PROBE] }
  )
  const counts = { operations: 0, failed: 0, created: 0 }
  const done: Record<string, number> = {}
  /** a heap snapshot stops its node for a long time, so operations may fail until then */
  let excusedUntilMs = 0

  function count ({ name, created, error }: Outcome): void {
    counts.operations++
    counts.created += created
    done[name] = (done[name] ?? 0) + 1
    if (error != null) {
      const isExcused = performance.now() < excusedUntilMs
      counts.failed += isExcused ? 0 : 1
      console.log(`${new Date().toISOString()} ${name} failed${isExcused ? ' during a snapshot' : ''}: ${error}`)
    }
  }

  async function measure (): Promise<Record<string, Figures>> {
    const subjects: Record<string, Figures> = {}
    for (const [index, { pid, data }] of testnet.nodes.entries()) {
      const leakedBytes = index === NODES - 1 ? args.leak * counts.created : 0
      if (pid == null) {
        throw new Error(`Node ${index + 1} has exited. See ${data}.log`)
      }
      subjects[`node ${index + 1}`] = {
        ...await measureProcess(probes, pid, { leakedBytes }),
        ...await measureFolder(data)
      }
    }

    return { ...subjects, client: await measureProcess(probes, client.pid!, {}), archive: await measureFolder(archive) }
  }

  async function writeSnapshot (name: string, pid: number | undefined): Promise<void> {
    if (args.snapshots) {
      excusedUntilMs = Infinity
      await measureProcess(probes, pid!, { snapshot: join(folder, `${name}.heapsnapshot`) })
      excusedUntilMs = performance.now() + EXCUSED_MS
    }
  }

  try {
    // the first message comes when the streams exist
    await Promise.race([once(client.on('message', count), 'message'), once(client, 'exit')])
    repeatAll(await kafkaChurn(ports.map(port => `127.0.0.1:${port}`)), args.speed, count)
    const [startMs, runMs] = [performance.now(), args.minutes * 60_000]
    const samples = Math.round(runMs / Math.max(SAMPLE_MIN_MS, Math.min(SAMPLE_MAX_MS, runMs / 60)))
    for (let number = 1; number <= samples; number++) {
      await delay(Math.max(0, startMs + number * runMs / samples - performance.now()))
      const sample: Sample = { minute: (performance.now() - startMs) / 60_000, ...counts, subjects: await measure() }
      await appendFile(join(folder, SAMPLES_FILE), `${JSON.stringify(sample)}\n`)
      console.log(`minute ${sample.minute.toFixed(1)}: ${sample.operations} operations, ${sample.failed} failed`)
      if (number === Math.floor(samples / 4)) {
        await writeSnapshot('node-early', testnet.nodes[0]!.pid)
      }
    }
    console.log(Object.entries(done).map(([name, count]) => `${name} ${count}`).join(', '))
    await writeSnapshot('node-late', testnet.nodes[0]!.pid)
    await writeSnapshot('client-late', client.pid)
  } finally {
    client.kill()
    await testnet.stop()
    await rm(probes, { recursive: true })
  }
}

const folder = resolve(args.judge ?? args.out ?? await mkdtemp(join(tmpdir(), 'catenary-soak-')))
if (args.judge == null) {
  if (args.out != null) {
    await mkdir(folder)
  }
  console.log(`writing to ${folder}${args.leak > 0 ? `. Node 3 leaks ${args.leak} bytes, and should fail` : ''}`)
  await soak(folder)
}
// the Kafka clients would go on trying
process.exit(await report(folder) ? 0 : 1)
