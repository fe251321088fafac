import { withBuilds } from '../harness/builds.js'
import { CpuMeter, untilIdle } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { auditEvents, BEGAN_MS, DAY_MS, EVENTS_PER_DAY } from '../load/audit-events.js'
import { connect } from '../../../src/api/connect.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { RunningBuild } from '../harness/builds.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { NamedProcess } from '../harness/processes.js'

const EVENTS = 1_000_000
const QUICK_EVENTS = 20_000
/** The ratio of the second stride to a million is the golden one, which spreads each day over the whole stream. */
const STRIDES = { sorted: 1, shuffled: 618_031 }

export const ownTimes: BenchCase = {
  name: 'own-times',
  summary: 'one day of imported events against a scan, and the appends to their indexed stream',
  onlyByName: true,

  async run (context) {
    const count = context.quick ? QUICK_EVENTS : EVENTS
    await withBuilds(context, async builds => {
      await compareAppends(context, builds, count / 5)
      await using client = await connect({ peers: builds[0]!.target.peers })
      for (const [order, stride] of Object.entries(STRIDES)) {
        const stream = await imported(client, count, stride)
        await compareWithScan(context, builds[0]!, stream, count, order)
      }
    })
  }
}

function nodesOf ({ pids }: RunningBuild): NamedProcess[] {
  return pids.map(pid => ({ name: 'all', pid }))
}

async function imported (client: Client, count: number, stride: number): Promise<Stream> {
  const stream = await client.createStream(`audit-${crypto.randomUUID()}`, { indexedHeaders: ['action'] })
  await using writer = stream.writer()
  for (const event of auditEvents(count, false, stride)) {
    if (!writer.write(event)) {
      await writer.drained()
    }
  }

  return stream
}

/** This build's client writes to each build's nodes. */
async function compareAppends (context: BenchContext, builds: readonly RunningBuild[], count: number): Promise<void> {
  const results = await inRounds(builds, context, async build => {
    await using client = await connect({ peers: build.target.peers })
    await untilIdle(nodesOf(build))
    const beganMs = performance.now()
    await imported(client, count, 1)
    return 1000 * count / (performance.now() - beganMs)
  })
  for (const [index, { subject }] of builds.entries()) {
    const setting = 'appends to a stream with an indexed header'
    context.report.add({ case: 'own-times', subject, setting, unit: 'records/s', runs: results[index]! })
  }
}

async function compareWithScan (
  context: BenchContext,
  build: RunningBuild,
  stream: Stream,
  count: number,
  order: string
): Promise<void> {
  const processes = [...nodesOf(build), { name: 'all', pid: process.pid }]
  const search = async (from: number, until: number): Promise<number> =>
    (await Array.fromAsync(stream.stream({ where: { time: { from, until } } }))).length
  const scan = async (from: number, until: number): Promise<number> => {
    let found = 0
    for await (const record of stream.stream()) {
      const time = record.parts().time!
      found += Number(time >= from && time < until)
    }
    return found
  }

  await search(0, 1) // This has the nodes build their indexes.
  const [scans, searches] = await inRounds([scan, search], context, async read => {
    const from = BEGAN_MS + Math.floor(Math.random() * count / EVENTS_PER_DAY) * DAY_MS
    await untilIdle(processes)
    const meter = await CpuMeter.start(processes)
    const found = await read(from, from + DAY_MS)
    if (found !== EVENTS_PER_DAY) {
      throw new Error(`A day has ${EVENTS_PER_DAY} events, but the read has found ${found}`)
    }
    return (await meter.stop()).get('all')!
  })
  const common = { case: 'own-times', subject: build.subject, setting: `one day of ${count} ${order} events` }
  const ratios = searches!.map((seconds, run) => seconds / scans![run]!)
  context.report.add({ ...common, unit: 'ms of CPU time', runs: searches!.map(seconds => 1000 * seconds) })
  context.report.add({ ...common, unit: "times a scan's CPU time", runs: ratios })
}
