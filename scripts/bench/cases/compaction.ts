import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { ownFigures } from '../harness/figure.js'
import { cpuSecondsOfProcess } from '../harness/processes.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { SettingRuns } from '../harness/figure.js'

const KEY_BYTES = 8
/** bytes of a record besides its key and value */
const RECORD_EXTRA_BYTES = 3
/** number of records of each key in a round, so that a tenth survives */
const UPDATES = 10
const ROUNDS = 10

export const compaction: BenchCase = {
  name: 'compaction',
  summary: 'the size of a compacted stream, the CPU time of a compaction, and what it costs writers and readers',
  onlyByName: true,

  async run (context) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: 3, data })
    try {
      await using client = await connect({ peers: testnet.peers })
      await measure(context, testnet, client)
    } finally {
      await testnet.stop()
      await rm(data, { recursive: true })
    }
  }
}

async function measure ({ quick, report }: BenchContext, testnet: Testnet, client: Client): Promise<void> {
  const keys = quick ? 20_000 : 1_000_000
  const compare = (unit: string, ...settings: readonly SettingRuns[]): void => {
    report.add(...ownFigures({ case: 'compaction', unit }, ...settings))
  }
  const create = async (name: string, compact: boolean): Promise<Stream> =>
    await client.createStream(name, {
      content: 'records',
      compact,
      retention: { segments: name === 'plain' ? 2 : undefined }
    })
  const [once, plain, compacted] = [
    await create('once', false),
    await create('plain', false),
    await create('compacted', true)
  ]

  const rates = { plain: [] as number[], between: [] as number[], averaged: [] as number[] }
  const cpu = { verify: [] as number[], master: [] as number[], voter: [] as number[] }
  const sizes: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    rates.plain.push(keys * UPDATES / await secondsOf(async () => await write(plain, keys, UPDATES, 100)))
    const writing = await secondsOf(async () => await write(compacted, keys, UPDATES, 100))
    const began = process.cpuUsage()
    await compacted.verify()
    const { user, system } = process.cpuUsage(began)
    cpu.verify.push((user + system) / 1e6)

    const before = await cpuSecondsOf(testnet)
    const compacting = await secondsOf(async () =>
      await compacted.compact().then(({ bytesAfter }) => sizes.push(bytesAfter))
    )
    const [master, voter] = (await cpuSecondsOf(testnet)).map((seconds, node) => seconds - before[node]!).sort((a, b) =>
      b - a
    )
    cpu.master.push(master!)
    cpu.voter.push(voter!)
    rates.between.push(keys * UPDATES / writing)
    rates.averaged.push(keys * UPDATES / (writing + compacting))
  }
  compare(
    'CPU s',
    ['verifying the input of a compaction', cpu.verify],
    ['the busiest node of a compaction', cpu.master],
    ['its second busiest node', cpu.voter]
  )
  compare(
    'records/s',
    ['appends to a plain stream', rates.plain],
    ['appends between compactions', rates.between],
    ['appends that wait for each compaction', rates.averaged]
  )

  await write(once, keys, 1, 100)
  const bytes = 'bytes of frames'
  compare(
    bytes,
    [`${keys} keys of 100 B, written once`, [await bytesOf(once)]],
    ['updated 100 times and compacted', sizes.slice(-1)]
  )
  compare(bytes, ['after 10 updates', sizes.slice(0, 1)], ['after 100 updates', sizes.slice(-1)])

  const reads: [number[], number[]] = [[], []]
  for (let run = 0; run < ROUNDS; run++) {
    reads[0].push(keys / await secondsOf(async () => await read(once)))
    reads[1].push(keys / await secondsOf(async () => await read(compacted)))
  }
  compare('records/s', ['reading above the horizon', reads[0]], ['reading below it', reads[1]])

  const [large, largeOnce] = [await create('large', true), await create('large-once', false)]
  await write(large, keys / 10, UPDATES, 1024)
  await write(largeOnce, keys / 10, 1, 1024)
  compare(
    bytes,
    [`${keys / 10} keys of 1 KiB, written once`, [await bytesOf(largeOnce)]],
    ['updated 10 times and compacted', [(await large.compact()).bytesAfter]]
  )
}

/** Writes records of so many bytes. Those of a key follow each other, so that the survivors are scattered evenly. */
async function write (stream: Stream, keys: number, updates: number, bytes: number): Promise<void> {
  const value = Buffer.alloc(bytes - KEY_BYTES - RECORD_EXTRA_BYTES)
  const writer = stream.writer()
  for (let index = 0; index < keys * updates; index++) {
    if (!writer.write({ key: `${Math.floor(index / updates)}`.padStart(KEY_BYTES), value })) {
      await writer.drained()
    }
  }
  await writer.close()
}

async function read (stream: Stream): Promise<void> {
  for await (const block of stream.stream()) {
    block.parts()
  }
}

async function bytesOf (stream: Stream): Promise<number> {
  let bytes = 0
  for await (const { frames } of stream.frames()) {
    bytes += frames.reduce((sum, { length }) => sum + length, 0)
  }

  return bytes
}

async function secondsOf (work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work()

  return (performance.now() - beganMs) / 1000
}

async function cpuSecondsOf ({ nodes }: Testnet): Promise<number[]> {
  return await Promise.all(nodes.map(async ({ pid }) => await cpuSecondsOfProcess(pid!)))
}
