/** Erasures and backups: how long they take, what they read, and what they cost writers at the same time. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { startTestnet } from '../../../src/cli/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { CLUSTER_FILE } from '../../../src/node/cluster-file.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { MAIN } from '../harness/command.js'
import { SELF } from '../harness/figure.js'
import { addLatencies, ALONE_MS, latenciesAlone, latenciesDuring } from '../load/append-latencies.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { Latencies } from '../load/append-latencies.js'

const MIB = 2 ** 20
const STREAM_BYTES = 1024 * MIB
const QUICK_BYTES = 64 * MIB
const RECORD_BYTES = 1024
const CHANGED_BYTES = 100 * MIB
/** number of erased records, spread over all segments */
const ERASED = 100
const HIDDEN_EVERY_MS = 20

interface Filled {
  readonly streams: readonly Stream[]
  /** another stream, which is written to meanwhile */
  readonly busy: Stream
  readonly nodes: readonly string[]
  readonly folder: string
  /** such as `1024 MiB, 3 nodes` */
  readonly setting: string
}

interface Erasure extends Latencies {
  readonly hiddenMs: number
  readonly statedMs: number
}

export const erase: BenchCase = {
  name: 'erase',
  summary: 'time until erased data is hidden and destroyed, and the latency of appends meanwhile',
  onlyByName: true,

  async run (context) {
    await withStreams(context, 1 + context.runs, async ({ streams, busy, nodes, setting }) => {
      const erasures: Erasure[] = []
      let before = await latenciesAlone(busy)
      for (const stream of streams) {
        const erasing = eraseFrom(stream, nodes)
        const during = await latenciesDuring(busy, erasing)
        const after = await latenciesDuring(busy, delay(ALONE_MS))
        erasures.push({ ...await erasing, alone: [...before, ...after], during })
        before = after
      }
      const common = { case: 'erase', setting, subject: SELF }
      const seconds = (of: (erasure: Erasure) => number): number[] => erasures.map(erasure => of(erasure) / 1000)
      context.report.add(
        { ...common, unit: 's until hidden', runs: seconds(({ hiddenMs }) => hiddenMs), goals: [{ atMost: 2 }] },
        {
          ...common,
          unit: 's until all nodes stated it',
          runs: seconds(({ statedMs }) => statedMs),
          goals: [{ atMost: 60 }]
        }
      )
      // the nodes compile the code that the first erasure needs, which takes CPU time from the appends
      addLatencies(context, 'erase', 'during the first erasure since the start', erasures.slice(0, 1))
      addLatencies(context, 'erase', 'while segments are replaced', erasures.slice(1))
    })
  }
}

export const backups: BenchCase = {
  name: 'backup',
  summary: 'what an incremental backup reads, and the latency of appends during a backup',
  onlyByName: true,

  async run (context) {
    await withStreams(context, 1, async ({ streams: [stream], busy, folder, setting }) => {
      const alone = await latenciesAlone(busy)
      const during = await latenciesDuring(busy, backUp(folder))
      alone.push(...await latenciesDuring(busy, delay(ALONE_MS)))
      await fill(stream!, context.quick ? QUICK_BYTES / 8 : CHANGED_BYTES)
      const bytes = await backUp(folder)
      context.report.add({
        case: 'backup',
        setting: `${setting}, ${context.quick ? QUICK_BYTES / 8 / MIB : CHANGED_BYTES / MIB} MiB changed`,
        subject: SELF,
        unit: 'MiB read',
        runs: [bytes / MIB],
        goals: [{ atMost: 200 }]
      })
      addLatencies(context, 'backup', 'during a backup', [{ alone, during }])
    })
  }
}

async function withStreams (
  { quick }: BenchContext,
  count: number,
  work: (filled: Filled) => Promise<void>
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  const data = join(folder, 'nodes')
  const testnet = await startTestnet({ nodes: 3, data })
  const client = await connect({ peers: testnet.peers, privateKey: await loadKey(join(data, OPERATOR_KEY_FILE)) })
  try {
    const bytes = quick ? QUICK_BYTES : STREAM_BYTES
    const busy = await client.createStream('busy')
    const streams: Stream[] = []
    while (streams.length < count) {
      const stream = await client.createStream(`people-${streams.length}`, quick ? { segmentBytes: 8 * MIB } : {})
      await fill(stream, bytes)
      streams.push(stream)
    }
    const nodes = testnet.nodes.map(({ peerId }) => peerId)
    await work({ streams, busy, nodes, folder, setting: `${bytes / MIB} MiB, 3 nodes` })
  } finally {
    await client.close()
    await testnet.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

/** Erases records in all segments. Returns when no node served them any longer, and when all had stated that. */
async function eraseFrom (stream: Stream, nodes: readonly string[]): Promise<Omit<Erasure, keyof Latencies>> {
  const { end } = await stream.tail()
  const heights = Array.from({ length: ERASED }, (_, index) => Math.floor((index + 0.5) * end / ERASED))
  const startedMs = performance.now()
  await stream.erase(heights, { delayMs: 0 })
  await Promise.all(nodes.map(async node => {
    await hiddenAt(stream, heights.at(-1)!, node)
  }))
  const hiddenMs = performance.now() - startedMs
  await stream.erasures.gone()

  return { hiddenMs, statedMs: performance.now() - startedMs }
}

/** Runs the command in a process of its own, as operators do. Returns how many bytes it has read. */
async function backUp (folder: string): Promise<number> {
  const { stdout } = await promisify(execFile)(process.execPath, [MAIN, 'backup', join(folder, 'backup'), '--json'], {
    env: {
      ...process.env,
      CATENARY_PEERS: join(folder, 'nodes', CLUSTER_FILE),
      CATENARY_KEY: join(folder, 'nodes', OPERATOR_KEY_FILE)
    }
  })

  return (JSON.parse(stdout) as { readonly bytes: number }).bytes
}

async function fill (stream: Stream, bytes: number): Promise<void> {
  await using writer = stream.writer()
  for (let written = 0; written < bytes; written += RECORD_BYTES) {
    if (!writer.write(Buffer.alloc(RECORD_BYTES, String(written)))) {
      await writer.drained()
    }
  }
}

/** Resolves once a node no longer returns the data at a height. */
async function hiddenAt (stream: Stream, height: number, node: string): Promise<void> {
  for (;;) {
    let isThere = false
    for await (const block of stream.stream({ from: height, until: height + 1, node })) {
      isThere = block.height === height
    }
    if (!isThere) {
      return
    }
    await delay(HIDDEN_EVERY_MS)
  }
}
