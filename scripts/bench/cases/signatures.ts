import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { SELF } from '../harness/figure.js'
import { inRounds } from '../harness/rounds.js'
import type { Client } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'

const RECORD = { value: Buffer.alloc(1024) }

const VARIANTS = [
  { name: 'plain', sign: false, requireSignatures: false, records: 100_000 },
  { name: 'signed', sign: true, requireSignatures: false, records: 10_000 },
  { name: 'signatures required', sign: true, requireSignatures: true, records: 10_000 }
]

export const signatures: BenchCase = {
  name: 'signatures',
  summary: 'the rates of signed writes and of reads with authors, against plain ones',
  onlyByName: true,

  async run ({ runs, seconds, report }) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: 3, data })
    try {
      await using client = await connect({ peers: testnet.peers })
      const rounds = { runs, seconds, warmUpSeconds: seconds }
      const results = await inRounds(VARIANTS, rounds, async variant => await ratesOf(client, variant))
      for (const [index, { name }] of VARIANTS.entries()) {
        for (const call of Object.keys(results[index]![0]!)) {
          const rates = results[index]!.map(rates => rates[call]!)
          report.add({
            case: 'signatures',
            subject: SELF,
            unit: 'records/s',
            setting: `1 KiB, ${name}, ${call}`,
            runs: rates
          })
        }
      }
    } finally {
      await testnet.stop()
      await rm(data, { recursive: true })
    }
  }
}

/** Writes and reads a new stream, and returns the rate of each call. */
async function ratesOf (
  client: Client,
  { sign, requireSignatures, records }: typeof VARIANTS[number]
): Promise<Record<string, number>> {
  const stream = await client.createStream(crypto.randomUUID(), { content: 'records', requireSignatures })
  const rates: Record<string, number> = {}
  const measure = async (call: string, work: () => Promise<void>): Promise<void> => {
    const startMs = performance.now()
    await work()
    rates[call] = 1000 * records / (performance.now() - startMs)
  }
  const read = async (authors?: readonly string[]): Promise<void> => {
    let count = 0
    for await (const block of stream.stream(authors == null ? {} : { authors })) {
      count += Number(authors == null || block.author === client.peerId)
    }
    if (count !== records) {
      throw new Error(`${count} of ${records} records were read`)
    }
  }

  await using writer = stream.writer({ sign })
  await measure('write', async () => await writer.sink(Array.from({ length: records }, () => RECORD)))
  if (!requireSignatures) {
    await measure('read', read)
  }
  if (sign && !requireSignatures) {
    await measure('read with authors', async () => await read([client.peerId]))
  }
  await stream.remove({ graceMs: 0 })

  return rates
}
