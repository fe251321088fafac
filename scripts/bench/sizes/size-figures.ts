/** Measures a running cluster at its present size. */
import { setTimeout as delay } from 'node:timers/promises'
import { cpuSecondsOfProcess, memoryOf } from '../harness/processes.js'
import { median } from '../harness/statistics.js'
import { openIfThere } from './growth.js'
import { SIZED_NODES } from './sized-cluster.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Growth } from './growth.js'
import type { SizedCluster } from './sized-cluster.js'

const MIB = 1024 * 1024
const EVENT = JSON.stringify(Array.from({ length: 40 }, (_, index) => ({ index, state: 'delivered' })))
/** Both kinds of appends take turns, so that a change in the machine's speed affects them equally. */
const APPEND_TURNS = 5
const REQUESTS = 20

/** The title of each figure. Unless it says otherwise, a figure is that of one node. */
export const SIZE_FIGURES = {
  plainMs: 'CPU time of a plain append, ms',
  zstdMs: 'CPU time of an append with zstd, ms',
  zstdToPlain: 'append with zstd, to a plain one',
  residentMiB: 'resident memory when idle, MiB',
  anonymousMiB: 'the same without mapped files, MiB',
  idleCores: 'CPU time when idle, cores',
  scrapeMs: 'CPU time of a scrape, ms',
  statusMs: 'CPU time of a status, ms',
  readySeconds: 'time until a restarted node is ready, s',
  readyCpuSeconds: 'its CPU time until then, s',
  restartCpuSeconds: 'CPU time of all nodes for a restart, s',
  addMs: 'CPU time to add one more, ms'
} as const

export type SizeFigures = Record<keyof typeof SIZE_FIGURES, number>

export interface SizeMeasurement {
  readonly cluster: SizedCluster
  readonly client: Client
  readonly growth: Growth
  /** number of measured appends of each kind. As many precede them, so that V8 has compiled their code */
  readonly appends: number
  /** how long the nodes get to become idle, and how long they are then watched, in ms */
  readonly idleMs: number
}

export async function measureSize (measurement: SizeMeasurement): Promise<SizeFigures> {
  return {
    ...await measureAppends(measurement),
    ...await measureIdleNodes(measurement),
    ...await measureReports(measurement),
    addMs: await measureSample(measurement),
    ...await measureRestart(measurement)
  }
}

async function measureAppends (
  { cluster, client, appends }: SizeMeasurement
): Promise<Pick<SizeFigures, 'plainMs' | 'zstdMs' | 'zstdToPlain'>> {
  const plain = await openIfThere(client, 'plain') ?? await client.createStream('plain', { content: 'bytes' })
  const zstd = await openIfThere(client, 'zstd') ??
    await client.createStream('zstd', { content: 'bytes', compression: 'zstd' })
  const msOf = async (stream: Stream, count: number): Promise<number> =>
    await cpuMsOfEach(cluster, count, async () => await stream.append(EVENT))
  await cluster.untilCalm()
  await msOf(plain, appends)
  await msOf(zstd, appends)
  let plainMs = 0
  let zstdMs = 0
  for (let turn = 0; turn < APPEND_TURNS; turn++) {
    plainMs += await msOf(plain, Math.ceil(appends / APPEND_TURNS)) / APPEND_TURNS
    zstdMs += await msOf(zstd, Math.ceil(appends / APPEND_TURNS)) / APPEND_TURNS
  }

  return { plainMs, zstdMs, zstdToPlain: zstdMs / plainMs }
}

async function measureIdleNodes (
  { cluster, idleMs }: SizeMeasurement
): Promise<Pick<SizeFigures, 'idleCores' | 'residentMiB' | 'anonymousMiB'>> {
  await delay(idleMs)
  const cpuMs = await cluster.cpuMsDuring(async () => await delay(idleMs))
  const memory = await Promise.all(cluster.nodes.map(async ({ pid }) => await memoryOf(pid!)))

  return {
    idleCores: cpuMs / idleMs,
    residentMiB: median(memory.map(({ residentBytes }) => residentBytes)) / MIB,
    anonymousMiB: median(memory.map(({ anonymousBytes }) => anonymousBytes)) / MIB
  }
}

async function measureReports (
  { cluster, client }: SizeMeasurement
): Promise<Pick<SizeFigures, 'scrapeMs' | 'statusMs'>> {
  const scrapeMs = await cpuMsOfEach(cluster, REQUESTS, async () => {
    const answers = await Promise.all(cluster.nodes.map(async (_, index) => await cluster.request(index, '/metrics')))
    if (answers.includes(false)) {
      throw new Error('A node has not answered a scrape')
    }
  })
  const statusMs = await cpuMsOfEach(cluster, REQUESTS, async () => {
    await client.status()
  })

  return { scrapeMs, statusMs }
}

async function measureSample ({ cluster, client, growth }: SizeMeasurement): Promise<number> {
  let count = 0
  const cpuMs = await cluster.cpuMsDuring(async () => {
    count = await growth.addSample(client, 'sample')
  })
  // Otherwise the next build would be measured with a larger size.
  await client.removeStream('sample', { graceMs: 0 })

  return cpuMs / count
}

async function measureRestart (
  { cluster, idleMs }: SizeMeasurement
): Promise<Pick<SizeFigures, 'readySeconds' | 'readyCpuSeconds' | 'restartCpuSeconds'>> {
  const index = SIZED_NODES - 1
  const node = cluster.nodes[index]!
  await cluster.untilCalm() // The nodes are deleting the sample.
  await node.kill('SIGTERM')
  const before = await cluster.cpuSeconds()
  const startedMs = performance.now()
  await node.start()
  await cluster.untilReady(index)
  const readySeconds = (performance.now() - startedMs) / 1000
  const readyCpuSeconds = await cpuSecondsOfProcess(node.pid!)
  await delay(idleMs)

  return { readySeconds, readyCpuSeconds, restartCpuSeconds: await cluster.cpuSeconds() - before }
}

/** Repeats a call, and returns the average node's CPU time for one call, in ms. */
async function cpuMsOfEach (cluster: SizedCluster, count: number, call: () => Promise<unknown>): Promise<number> {
  const cpuMs = await cluster.cpuMsDuring(async () => {
    for (let index = 0; index < count; index++) {
      await call()
    }
  })

  return cpuMs / count
}
