import { connect } from '../../../src/api/connect.js'
import { SELF } from '../harness/figure.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds, LATENCY_WARM_UP_SECONDS } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'
import type { NamedProcess } from '../harness/processes.js'

const COPIES = 3
const DATA = Buffer.alloc(100)
const RECORDS_PER_RECEIPT = 2_000

export const proofs: BenchCase = {
  name: 'proofs',
  summary: "the latency of an append with a proof, and the nodes' CPU time for receipts, against plain appends",

  async run ({ runs, seconds, report, fleet }) {
    const [member] = await fleet.need({ copies: COPIES, load: 'append', peers: false })
    const { target, processes } = member!.running
    await using client = await connect(target)
    const stream = await client.createStream(member!.newTopic(), { replication: COPIES })
    const add = (unit: string, setting: string, atMost: number, [plain, proven]: number[][]): void => {
      const common = { case: 'proofs', subject: SELF, unit }
      report.add(
        { ...common, setting, runs: plain! },
        { ...common, setting: `${setting}, with a proof`, runs: proven!, goals: [{ atMost, of: { setting } }] }
      )
    }

    const rounds = { runs, seconds, warmUpSeconds: LATENCY_WARM_UP_SECONDS }
    const latencies = await inRounds([false, true], rounds, async (proof, seconds) => latencyOf(stream, proof, seconds))
    add('ms, p50', '3 copies, 1 in flight, 100 B', 2, latencies)
    const costs = await inRounds(
      [false, true],
      rounds,
      async (proof, seconds) => costOf(stream, processes, proof, seconds)
    )
    add("the nodes' CPU seconds per million", `3 copies, frames of ${RECORDS_PER_RECEIPT} records of 100 B`, 1.2, costs)
    await stream.remove({ graceMs: 0 })
  }
}

/** Returns the median time of an append, in ms. */
async function latencyOf (stream: Stream, proof: boolean, seconds: number): Promise<number> {
  const times: number[] = []
  for (const untilMs = performance.now() + seconds * 1000; performance.now() < untilMs;) {
    const startedMs = performance.now()
    await stream.append(DATA, { proof })
    times.push(performance.now() - startedMs)
  }

  return median(times)
}

/** Returns the nodes' CPU seconds per million records. Frames wait for each other, so that none shares a receipt. */
async function costOf (
  stream: Stream,
  processes: readonly NamedProcess[],
  proof: boolean,
  seconds: number
): Promise<number> {
  await using writer = stream.writer({ proof })
  const meter = await CpuMeter.start(processes)
  for (const untilMs = performance.now() + seconds * 1000; performance.now() < untilMs;) {
    for (let count = 0; count < RECORDS_PER_RECEIPT; count++) {
      writer.write(DATA)
    }
    await writer.flush()
  }

  return [...(await meter.stop()).values()].reduce((sum, some) => sum + some, 0) * 1e6 / writer.lastSequence
}
