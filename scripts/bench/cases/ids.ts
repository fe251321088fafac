import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { SELF } from '../harness/figure.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { runningTestnet } from '../peers/catenary.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const VALUE = Buffer.alloc(1024)
/** the numbers of concurrent appends */
const CALLERS = [1, 16, 256]

export const ids: BenchCase = {
  name: 'ids',
  summary: "the nodes' CPU time for appends with ids, against appends without",
  onlyByName: true,

  async run (context) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: 3, data })
    try {
      await using client = await connect({ peers: testnet.peers })
      for (const callers of CALLERS) {
        await compare(context, testnet, client, callers)
      }
    } finally {
      await testnet.stop()
      await rm(data, { recursive: true })
    }
  }
}

async function compare (context: BenchContext, testnet: Testnet, client: Client, callers: number): Promise<void> {
  const { runs, seconds, report } = context
  const plain = await client.createStream(`plain-${callers}`, { content: 'records' })
  const identified = await client.createStream(`ids-${callers}`, { content: 'records' })
  const [without, withIds] = await inRounds(
    [plain, identified],
    { runs, seconds, warmUpSeconds: 2 * seconds },
    async (stream, seconds) => {
      const meter = await CpuMeter.start(runningTestnet(testnet).processes)
      const records = await appendFor(stream, stream === identified, callers, seconds)
      // This trim removes nothing. It makes the master save its ids now, so that the work counts for this run.
      await stream.trim({ before: 0 })
      const used = await meter.stop()
      return [...used.values()].reduce((sum, some) => sum + some) / records * 1e6
    }
  )
  const common = { case: 'ids', subject: SELF, unit: 'CPU µs of all nodes per record' }
  report.add(
    { ...common, setting: `1 KiB without ids, ${callers} at a time`, runs: without! },
    { ...common, setting: `1 KiB with ids, ${callers} at a time`, runs: withIds! }
  )
}

/** Appends records for so many seconds, and returns their number. */
async function appendFor (stream: Stream, hasIds: boolean, callers: number, seconds: number): Promise<number> {
  const endMs = performance.now() + seconds * 1000
  let records = 0
  await Promise.all(Array.from({ length: callers }, async () => {
    while (performance.now() < endMs) {
      await stream.append({ value: VALUE }, hasIds ? { id: randomUUID() } : {})
      records++
    }
  }))

  return records
}
