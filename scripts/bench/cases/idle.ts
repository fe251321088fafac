/**
 * What streams cost in which nothing happens: CPU and memory of the nodes that have them open, what they write, and how
 * long they take to start.
 */
import { readFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import PQueue from 'p-queue'
import { BUILD_BEFORE, SELF } from '../harness/figure.js'
import { CpuMeter, memoryOf } from '../harness/processes.js'
import type { connect } from '../../../src/connect.js'
import type { Client } from '../../../src/client/index.js'
import type { startTestnet, Testnet } from '../../../src/cli/testnet.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const QUICK_STREAMS = 100
const COPIES = 3
const SEGMENT_BYTES = 64 * 1024
const AT_ONCE = 16
const DEADLINE_MS = 120_000
/** the work that follows stream creation is over by then; the DHT is last, with four streams a second from each node */
const SETTLED_A_SECOND = 4
const SETTLE_MS = 25_000
const KIB = 2 ** 10
const MIB = 2 ** 20

interface Build {
  readonly connect: typeof connect
  readonly startTestnet: typeof startTestnet
}

export const idle = idling({ name: 'idle', most: 1_500, nodes: 3 })
/** takes some twenty minutes: each stream is announced to the DHT separately */
export const idleMany = idling({ name: 'idle-many', most: 10_000, nodes: 5 })

interface Idling {
  readonly name: string
  readonly most: number
  readonly nodes: number
}

function idling (what: Idling): BenchCase {
  const { name, most, nodes } = what

  return {
    name,
    summary: `${most.toLocaleString('en')} open streams in which nothing happens, on ${nodes} nodes`,
    onlyByName: true,
    run: async context => {
      await measure(what, context)
    }
  }
}

async function measure ({ name, most, nodes }: Idling, { quick, seconds, report }: BenchContext): Promise<void> {
  const streams = quick ? QUICK_STREAMS : most
  const before = process.env['CATENARY_BEFORE']
  const builds = new Map([[SELF, import.meta.dirname.slice(0, import.meta.dirname.lastIndexOf('dist'))]])
  if (before != null) {
    builds.set(BUILD_BEFORE, resolve(before))
  }

  for (const [subject, folder] of builds) {
    const common = { case: name, setting: `${streams} open streams, ${nodes} nodes as runs`, subject }
    const build = await buildIn(folder)
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await build.startTestnet({ nodes, data })
    try {
      const processes = testnet.nodes.map(({ pid }, index) => ({ name: `node ${index}`, pid: pid! }))
      const anonymous = async (): Promise<number[]> =>
        await Promise.all(processes.map(async ({ pid }) => (await memoryOf(pid)).anonymousBytes))
      const written = async (): Promise<Written[]> =>
        await Promise.all(processes.map(async ({ pid }) => await writtenBy(pid)))
      const memoryBefore = await anonymous()
      await eachStream(build, testnet, streams, async (client, name) => {
        await client.createStream(name, {
          replication: COPIES,
          writers: ['*'],
          segmentBytes: SEGMENT_BYTES,
          frameBytesMax: 4096
        })
      })
      await delay(SETTLE_MS + streams / nodes / SETTLED_A_SECOND * 1000)
      const writtenBefore = await written()
      const startedMs = performance.now()
      const meter = await CpuMeter.start(processes)
      await delay(Math.max(10, seconds) * 1000)
      const cpu = await meter.stop()
      const lasted = (performance.now() - startedMs) / 1000
      const writtenSince = (await written()).map(({ bytes, calls }, index) => ({
        bytes: bytes - writtenBefore[index]!.bytes,
        calls: calls - writtenBefore[index]!.calls
      }))
      const memory = await anonymous()
      report.add(
        { ...common, unit: '% of a core', runs: [...cpu.values()].map(used => used / lasted * 100) },
        { ...common, unit: 'MiB of anonymous memory', runs: memory.map(bytes => bytes / MIB) },
        {
          ...common,
          unit: 'KiB of it an open shard',
          runs: memory.map((bytes, index) => (bytes - memoryBefore[index]!) / KIB / (streams * COPIES / nodes))
        },
        {
          ...common,
          unit: 'messages a second: writes to sockets and files',
          runs: writtenSince.map(({ calls }) => calls / lasted)
        },
        { ...common, unit: 'bytes written to disk a second', runs: writtenSince.map(({ bytes }) => bytes / lasted) }
      )
      await testnet.stop()

      const restartedMs = performance.now()
      const again = await build.startTestnet({ data })
      const servingMs = performance.now()
      await eachStream(build, again, streams, async (client, name) => {
        await (await client.openStream(name)).append('again')
      })
      const setting = `${streams} open streams, ${nodes} nodes together`
      report.add(
        { ...common, setting, unit: 's to start', runs: [(servingMs - restartedMs) / 1000] },
        {
          ...common,
          setting,
          unit: 's until each stream has taken a block',
          runs: [(performance.now() - restartedMs) / 1000]
        }
      )
      await again.stop()
    } finally {
      await testnet.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

async function buildIn (folder: string): Promise<Build> {
  const load = async <T>(file: string): Promise<T> =>
    await import(pathToFileURL(join(folder, 'dist/src', file)).href) as T

  return {
    ...await load<Pick<Build, 'connect'>>('connect.js'),
    ...await load<Pick<Build, 'startTestnet'>>('cli/testnet.js')
  }
}

async function eachStream (
  { connect }: Build,
  { peers }: Testnet,
  count: number,
  act: (client: Client, name: string) => Promise<void>
): Promise<void> {
  const client = await connect({ peers, deadlineMs: DEADLINE_MS })
  try {
    const queue = new PQueue({ concurrency: AT_ONCE })
    await Promise.all(Array.from({ length: count }, async (_, index) =>
      await queue.add(async () => {
        await act(client, `idle.${index}`)
      })))
  } finally {
    await client.close()
  }
}

interface Written {
  /** to disks */
  readonly bytes: number
  /** to files and sockets */
  readonly calls: number
}

async function writtenBy (pid: number): Promise<Written> {
  const counts = await readFile(`/proc/${pid}/io`, 'utf8')
  const count = (name: string): number => Number(new RegExp(`^${name}: (\\d+)$`, 'm').exec(counts)?.[1] ?? NaN)

  return { bytes: count('write_bytes'), calls: count('syscw') }
}
