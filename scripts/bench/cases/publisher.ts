import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SELF } from '../harness/figure.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import type { BenchCase } from '../harness/case.js'

const COPIES = 3
const SIZE = 100
/** length of a run, in lengths of other cases: a publisher writes a checkpoint each second */
const LONGER = 2
const PLAIN = `${SELF}, a plain follower`
const PUBLISHER = `${SELF}, a publisher`

interface Run {
  readonly recordsPerSecond: number
  /** of the follower, until it has all records */
  readonly cpuSecondsPerMillion: number
  /** from the last acknowledgement until the follower has all records */
  readonly behindMs: number
}

export const publisher: BenchCase = {
  name: 'publisher',
  summary: 'records appended while a publisher follows, compared with a plain follower, and the CPU time of both',

  async run ({ runs, seconds, report, fleet }) {
    const [member] = await fleet.need({ copies: COPIES, load: 'publish', peers: false })
    const [writer, reader] = await member!.clients(2)
    const directory = await mkdtemp(join(tmpdir(), 'catenary-published-'))

    const measure = async (follower: string, seconds: number): Promise<Run> => {
      const { topic } = await member!.makeTopic({ copies: COPIES })
      const load = { topic, size: SIZE, ack: 'quorum' } as const
      // so that the follower has begun
      await writer!.run('append', { ...load, seconds: 0.1 })
      const meter = await CpuMeter.start([{ name: follower, pid: reader!.pid }])
      const following = follower === PLAIN
        ? reader!.run('followToEnd', { topic })
        : reader!.run('publish', { topic, directory: join(directory, topic) })
      const written = await writer!.run('append', { ...load, seconds })
      const endMs = performance.now()
      await writer!.run('lock', { topic })
      const blocks = await following
      const behindMs = performance.now() - endMs
      const [cpuSeconds = 0] = (await meter.stop()).values()

      return {
        recordsPerSecond: written.records / written.seconds,
        cpuSecondsPerMillion: cpuSeconds / blocks * 1e6,
        behindMs
      }
    }

    try {
      const [plain, published] = await inRounds([PLAIN, PUBLISHER], { runs, seconds: seconds * LONGER }, measure)
      const setting = `${COPIES} copies, quorum, sync, ${SIZE} B, followed`
      const common = { case: 'publisher', setting }
      const costs = [plain!, published!].map(some => some.map(run => run.cpuSecondsPerMillion))
      report.add(
        {
          ...common,
          subject: PLAIN,
          unit: 'records/s',
          isReference: true,
          runs: plain!.map(run => run.recordsPerSecond)
        },
        {
          ...common,
          subject: PUBLISHER,
          unit: 'records/s',
          runs: published!.map(run => run.recordsPerSecond),
          goals: [{ atLeast: 0.9, of: { subject: PLAIN } }]
        },
        { ...common, subject: PLAIN, unit: 'CPU s/million of the follower', isReference: true, runs: costs[0]! },
        { ...common, subject: PUBLISHER, unit: 'CPU s/million of the follower', runs: costs[1]! },
        {
          ...common,
          subject: PUBLISHER,
          unit: 'CPU s/million more than a plain follower',
          runs: costs[1]!.map((cost, run) => cost - costs[0]![run]!),
          goals: [{ atMost: 0.8 }]
        },
        {
          ...common,
          subject: PLAIN,
          unit: 'ms after the last append',
          isReference: true,
          runs: plain!.map(run => run.behindMs)
        },
        { ...common, subject: PUBLISHER, unit: 'ms after the last append', runs: published!.map(run => run.behindMs) }
      )
    } finally {
      await rm(directory, { recursive: true, force: true })
    }
  }
}
