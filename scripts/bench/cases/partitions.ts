import { connect } from '../../../src/api/connect.js'
import { SELF } from '../harness/figure.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'

const COPIES = 3
const PARTITIONS = 12
const SIZE = 100
const KEYS = 10_000
const RECORDS = 1_000_000

export const partitions: BenchCase = {
  name: 'partitions',
  summary: `the CPU time of a writer and a reader on ${PARTITIONS} partitions, and on a plain stream`,

  async run ({ quick, runs, report, fleet }) {
    const [member] = await fleet.need({ copies: COPIES, load: 'append', peers: false })
    const client = await connect(member!.running.target)
    const records = quick ? RECORDS / 10 : RECORDS
    const settings = { replication: COPIES, content: 'records' } as const
    const measured = { writer: [[], []], reader: [[], []] } as Record<string, [plain: number[], split: number[]]>

    for (let run = 0; run <= runs; run++) {
      const streams = [
        await client.createStream(member!.newTopic(), settings),
        await client.createStream(member!.newTopic(), { ...settings, partitions: PARTITIONS })
      ]
      for (const [index, stream] of streams.entries()) {
        measured.writer![index]!.push(await cpuSeconds(async () => write(stream, records)) * 1e6 / records)
        measured.reader![index]!.push(await cpuSeconds(async () => read(stream, records)) * 1e6 / records)
        await stream.remove({ graceMs: 0 })
      }
    }
    await client.close()

    const common = { case: 'partitions', subject: SELF, unit: "the client's CPU seconds per million" }
    for (const role of ['writer', 'reader'] as const) {
      const [plain, split] = measured[role]!
      const setting = `a ${role} of a plain stream, ${SIZE} B with keys`
      report.add(
        { ...common, setting, runs: plain.slice(1) },
        {
          ...common,
          setting: `a ${role} of ${PARTITIONS} partitions, ${SIZE} B with keys`,
          runs: split.slice(1)
        }
      )
    }
  }
}

/** Returns the CPU time of this process during the work, in all its threads. */
async function cpuSeconds (work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)

  return (user + system) / 1e6
}

async function write (stream: Stream, records: number): Promise<void> {
  const keys = Array.from({ length: KEYS }, (_, index) => Buffer.from(`customer-${index}`))
  const value = Buffer.alloc(SIZE)
  const writer = stream.writer()
  for (let index = 0; index < records; index++) {
    if (!writer.write({ key: keys[index % KEYS], value })) {
      await writer.drained()
    }
  }
  await writer.close()
}

async function read (stream: Stream, records: number): Promise<void> {
  let count = 0
  for await (const { data } of stream.stream()) {
    count += data.length > SIZE ? 1 : 0
  }
  if (count !== records) {
    throw new Error(`read ${count} of ${records} records from ${stream.name}`)
  }
}
