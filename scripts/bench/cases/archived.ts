import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '../../../test/cluster/eventually.js'
import { ArchivingTestnet, fillWith } from '../archive/archiving-testnet.js'
import { relativeTo } from '../harness/figure.js'
import { cpuSecondsOfProcess, memoryOf, untilIdle } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { runningTestnet } from '../peers/catenary.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'

const MIB = 1024 * 1024
const SEGMENT_BYTES = 64 * 1024
const BLOCK = Buffer.alloc(8_000)
const FEW = 100
/** A node with so little room records and deletes its segments without waiting. */
const ROOM = '8MiB'
/** number of segments that are written between two moves of the objects; more than fit the room */
const BATCH = 500
const RESTARTS = 9

interface Start {
  /** until an append is acknowledged */
  readonly ms: number
  /** until the node is idle */
  readonly cpuMs: number
  /** in MiB, after a garbage collection */
  readonly heap: number
  /** in MiB, before it */
  readonly anonymous: number
}

const UNITS = [
  ['ms', 'ms to start', true],
  ['heap', 'MiB of heap', true],
  ['cpuMs', 'CPU ms until idle', false],
  ['anonymous', 'MiB of anonymous memory', false]
] as const

export const archived: BenchCase = {
  name: 'archived',
  summary: "a node's memory and start-up time with many archived segments",
  onlyByName: true,

  async run ({ quick, report }) {
    const options = (data: string): string[] => ['--archive', join(data, 'archive'), '--room', ROOM]
    const command = ['env', `NODE_OPTIONS=--import=${new URL('../archive/report-heap.js', import.meta.url).href}`]
    await using small = await ArchivingTestnet.start(1, options, command)
    await using large = await ArchivingTestnet.start(1, options, command)
    const subjects = [await filled(small, FEW), await filled(large, quick ? 2 * BATCH : 100_000)]
    const starts = await inRounds(subjects, { runs: RESTARTS, seconds: 0 }, restart)

    for (const [field, unit, hasGoal] of UNITS) {
      const [few, many] = subjects.map(({ segments }, index) =>
        [`${segments} archived segments`, starts[index]!.map(start => start[field])] as const
      )
      const figures = relativeTo({ case: 'archived', unit }, few!, [...many!, { atMost: 1.1 }])
      report.add(...figures.map(figure => hasGoal ? figure : { ...figure, goals: [] }))
    }
  }
}

interface Filled {
  readonly cluster: ArchivingTestnet
  readonly stream: Stream
  /** the number of its archived segments */
  readonly segments: number
}

/**
 * Archives at least so many segments. Meanwhile it keeps the older objects in another directory, because each listing
 * reads all names of the stream's directory, which would take hours in total.
 */
async function filled (cluster: ArchivingTestnet, count: number): Promise<Filled> {
  const { client, data } = cluster
  await client.cluster.archive.enable({ keepLocalMs: 0 })
  const stream = await client.createStream('long', { segmentBytes: SEGMENT_BYTES, durability: 'interval' })
  const [objects, aside] = [join(data, 'archive', 'streams', stream.id), join(data, 'aside')]
  const move = async (from: string, to: string, before: number): Promise<void> => {
    for (const name of (await readdir(from)).filter(name => parseInt(name, 10) < before)) {
      await rename(join(from, name), join(to, name))
    }
  }
  const status = async (): Promise<{ readonly archived: number, readonly sealedBelow: number }> =>
    (await client.cluster.archive.status({ inspect: false })).streams[0]!
  await mkdir(aside)
  for (let sealed = 0; sealed <= count;) {
    await fillWith(stream, BLOCK, Math.min(BATCH, count + 1 - sealed) * 0.85 * SEGMENT_BYTES)
    sealed = (await status()).sealedBelow
    await move(objects, aside, sealed - BATCH)
  }
  await cluster.untilArchived(stream)
  await move(aside, objects, Infinity)

  return { cluster, stream, segments: (await status()).archived }
}

async function restart ({ cluster: { testnet }, stream }: Filled): Promise<Start> {
  const node = testnet.nodes[0]!
  await node.kill('SIGTERM')
  const beganMs = performance.now()
  await node.restart()
  await stream.append('after the start')
  const ms = performance.now() - beganMs
  await untilIdle(runningTestnet(testnet).processes)
  const [cpuSeconds, { anonymousBytes }] = [await cpuSecondsOfProcess(node.pid!), await memoryOf(node.pid!)]
  const file = join(tmpdir(), `catenary-heap-${node.pid}`)
  process.kill(node.pid!, 'SIGUSR2')
  const heapBytes = await eventually(
    'the heap is reported',
    async () => Number(await readFile(file, 'utf8').catch(() => '')) || undefined
  )
  await rm(file)

  return { ms, cpuMs: 1000 * cpuSeconds, heap: heapBytes / MIB, anonymous: anonymousBytes / MIB }
}
