import { readdir } from 'node:fs/promises'
import { eventually } from '../../../test/cluster/eventually.js'
import { withBuilds } from '../harness/builds.js'
import { lowerPriority } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { percentile } from '../harness/statistics.js'
import { OrderedProcess } from '../load/ordered-process.js'
import type { RunningBuild, StopLater } from '../harness/builds.js'
import type { BenchCase } from '../harness/case.js'
import type { BacklogOrders } from '../load/backlog-worker.js'

const WORKER = new URL('../load/backlog-worker.js', import.meta.url)
/** The readers use the first part of the stream, whose segments are all sealed. */
const WRITTEN_MIB = 256
const READ_MIB = 192
const READER_PROCESSES = 2
const WARM_UP_SECONDS = 10
const ARCHIVE_TIMEOUT_MS = 120_000

interface ReaderLoad {
  readonly setting: string
  readonly readers: number
  readonly appendsPerSecond: number
  readonly isArchived?: boolean
}

/** The archive comes last, because it takes all streams. */
const READER_LOADS: readonly ReaderLoad[] = [
  { setting: 'one reader alone', readers: 1, appendsPerSecond: 0 },
  { setting: 'one reader alongside 10 appends/s', readers: 1, appendsPerSecond: 10 },
  { setting: '200 appends/s alone', readers: 0, appendsPerSecond: 200 },
  { setting: 'one reader alongside 200 appends/s', readers: 1, appendsPerSecond: 200 },
  { setting: 'four readers alongside 200 appends/s', readers: 4, appendsPerSecond: 200 },
  { setting: 'four readers alongside 1,000 appends/s', readers: 4, appendsPerSecond: 1_000 },
  {
    setting: 'four readers of the archive alongside 200 appends/s',
    readers: 4,
    appendsPerSecond: 200,
    isArchived: true
  }
]

interface BacklogClients {
  readonly build: RunningBuild
  readonly writer: OrderedProcess<BacklogOrders>
  readonly readers: ReadonlyArray<OrderedProcess<BacklogOrders>>
}

export const readers: BenchCase = {
  name: 'readers',
  summary: 'readers of old records alongside a writer of small ones',
  onlyByName: true,

  async run (context) {
    const { quick, runs, seconds, report } = context
    await withBuilds(context, async (builds, stopLater) => {
      const all: BacklogClients[] = []
      for (const build of builds) {
        all.push(await startBacklogClients(build, stopLater))
      }
      for (const clients of quick ? [] : all) {
        await measureReaders(clients, { setting: '', readers: 4, appendsPerSecond: 1_000 }, WARM_UP_SECONDS)
      }
      report.note('The readers of old records have the lowest priority, as if they ran on another machine')

      for (const load of READER_LOADS) {
        if (load.isArchived === true) {
          await Promise.all(all.map(fillArchive))
        }
        const results = await inRounds(all, { runs, seconds }, async (one, seconds) => {
          return await measureReaders(one, load, seconds)
        })
        for (const unit of Object.keys(results[0]![0]!)) {
          for (const [index, { subject }] of builds.entries()) {
            const figures = results[index]!.map(run => run[unit]!)
            report.add({ case: 'readers', setting: load.setting, subject, unit, runs: figures })
          }
        }
      }
    })
  }
}

async function startBacklogClients (build: RunningBuild, stopLater: StopLater): Promise<BacklogClients> {
  const start = async (): Promise<OrderedProcess<BacklogOrders>> =>
    stopLater(await OrderedProcess.start<BacklogOrders>(WORKER, build.target, build.execArgv))
  const writer = await start()
  await writer.call('fill', { name: 'history', mib: WRITTEN_MIB })
  const readers = []
  while (readers.length < READER_PROCESSES) {
    const reader = await start()
    await lowerPriority(reader.pid)
    readers.push(reader)
  }

  return { build, writer, readers }
}

/** Resolves when the nodes have deleted their own copies of the records that the readers use. */
async function fillArchive ({ build, writer }: BacklogClients): Promise<void> {
  await writer.call('fill', { name: 'archived', mib: WRITTEN_MIB, isArchived: true })
  await eventually('the nodes have moved the first segments to the archive', async () => {
    const files = await readdir(build.target.folder, { recursive: true }).catch(() => undefined)
    return files?.every(file => !/0000000006-\w+\.data$/.test(file))
  }, ARCHIVE_TIMEOUT_MS)
}

/** Returns the figures of one run, by their units. */
async function measureReaders (
  { writer, readers }: BacklogClients,
  load: ReaderLoad,
  seconds: number
): Promise<Record<string, number>> {
  const processes = readers.slice(0, load.readers)
  const name = load.isArchived === true ? 'archived' : 'history'
  const order = { name, mib: READ_MIB, connections: load.readers / processes.length, seconds }
  const [rates, latencies] = await Promise.all([
    Promise.all(processes.map(async reader => await reader.call('readOld', order))),
    load.appendsPerSecond === 0 ? [] : writer.call('appendAtRandom', { perSecond: load.appendsPerSecond, seconds })
  ])

  const figures: Record<string, number> = {}
  if (rates.length > 0) {
    figures['MiB/s'] = rates.reduce((sum, rate) => sum + rate)
  }
  if (latencies.length > 0) {
    figures['ms, median append'] = percentile(latencies, 0.5)
    figures['ms, p99 of appends'] = percentile(latencies, 0.99)
  }

  return figures
}
