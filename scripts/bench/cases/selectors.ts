import { connect } from '../../../src/api/connect.js'
import { encodeRecord, FrameBuilder, fromText, toText } from '../../../src/chain/index.js'
import { indexedNamesOf, indexPairsOf } from '../../../src/features/tables/node/keys/index-pairs.js'
import { ownFigures } from '../harness/figure.js'
import { CpuMeter, untilIdle } from '../harness/processes.js'
import { medianMs } from './keys.js'
import type { Stream, StreamOptions, StreamSettings } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { Figure } from '../harness/figure.js'
import type { NamedProcess } from '../harness/processes.js'

const COPIES = 3
const HEADERS = ['type', 'customer', 'course']
/** With its key and headers, a record has about 300 bytes. */
const VALUE = Buffer.alloc(235)
const MATCHES = 30
const TYPES = 10
const FEW_SEGMENTS = 16
const SMALL_SEGMENT_BYTES = 64 * 1024
/** the number of reads in a run, each for a random key */
const READS = 200

interface Bench extends BenchContext {
  /** the nodes and this process */
  readonly processes: readonly NamedProcess[]
  create(settings: StreamSettings): Promise<Stream>
}

type Measure = readonly [setting: string, measure: () => Promise<number>]

export const selectors: BenchCase = {
  name: 'selectors',
  summary: 'a read by a header against a scan, a read by key in many segments, and the cost of indexing headers',

  async run (context) {
    const [member] = await context.fleet.need({ copies: COPIES, load: 'append', peers: false })
    await using client = await connect(member!.running.target)
    const bench: Bench = {
      ...context,
      processes: [...member!.processes, { name: 'reader', pid: process.pid }],
      create: async settings => await client.createStream(member!.newTopic(), { replication: COPIES, ...settings })
    }
    await compareIndexing(bench)
    await compareWithScan(bench)
    await compareSegmentCounts(bench)
  }
}

/** Measures all in turn, and leaves out the first run. */
async function compare ({ runs, report }: Bench, unit: Figure['unit'], ...all: readonly Measure[]): Promise<void> {
  const measured = all.map((): number[] => [])
  for (let run = 0; run <= runs; run++) {
    for (const [index, [, measure]] of all.entries()) {
      measured[index]!.push(await measure())
    }
  }
  for (const [index, [setting]] of all.entries()) {
    report.add(...ownFigures({ case: 'selectors', unit }, [setting, measured[index]!.slice(1)]))
  }
}

function recordOf (
  index: number,
  customers: number
): { key: Uint8Array, headers: Array<{ name: string, value: Uint8Array }>, value: Uint8Array } {
  const values = [index % TYPES, index % customers, index % 100]
  const headers = HEADERS.map((name, at) => ({ name, value: fromText(`${name}-${values[at]}`) }))

  return { key: fromText(`order-${index}`), headers, value: VALUE }
}

async function compareIndexing (bench: Bench): Promise<void> {
  const builder = new FrameBuilder()
  while (builder.add(encodeRecord(recordOf(builder.count, 1_000)))) {
    // This fills the frame.
  }
  const frames = [builder.finish()]
  const hashMs = async (indexedHeaders?: string[]): Promise<number> => {
    const names = indexedNamesOf({ indexedHeaders })
    return await medianMs(50, async () => indexPairsOf(frames, { baseHeight: 0, settings: { name: 'shop' } }, names))
  }

  await compare(
    bench,
    'ms',
    ['hashing the keys of 1 MiB of records', async () => await hashMs()],
    ['hashing their keys and three headers', async () => await hashMs(HEADERS)]
  )
}

async function compareWithScan (bench: Bench): Promise<void> {
  const count = bench.quick ? 20_000 : 200_000
  const customers = Math.ceil(count / MATCHES)
  const stream = await bench.create({ indexedHeaders: HEADERS })
  await write(stream, 0, count, customers)
  const cpuSeconds = async (times: number, read: () => Promise<void>): Promise<number> => {
    const meter = await CpuMeter.start(bench.processes)
    for (let left = times; left > 0; left--) {
      await read()
    }
    return [...(await meter.stop()).values()].reduce((sum, some) => sum + some) / times
  }
  /** A scan looks at the header of each record, as a program without an index has to. */
  const scan = async (): Promise<void> => {
    let found = 0
    for await (const block of stream.stream()) {
      found += toText(block.parts().headers[1]!.value!) === 'customer-0' ? 1 : 0
    }
    checkCount(found, MATCHES)
  }
  const readCustomer = async (): Promise<void> => {
    const customer = `customer-${Math.floor(Math.random() * (customers - MATCHES))}`
    await read(stream, { where: { headers: { customer } } }, MATCHES)
  }
  const readType = async (): Promise<void> =>
    await read(stream, { where: { headers: { type: 'type-0' } } }, count / TYPES)

  // This builds the indexes, and reads no frame.
  await read(stream, { where: { headers: { customer: 'none' } } }, 0)
  await untilIdle(bench.processes)
  const setting = `the first read of ${MATCHES} records by a header, which verifies their whole frames`
  bench.report.add(...ownFigures({ case: 'selectors', unit: 'CPU s' }, [setting, [await cpuSeconds(1, readCustomer)]]))
  await compare(
    bench,
    'CPU s',
    [`a scan of ${count} records`, async () => await cpuSeconds(1, scan)],
    [`reading ${MATCHES} of them by a header`, async () => await cpuSeconds(READS / 4, readCustomer)],
    ['reading a tenth of them by a header', async () => await cpuSeconds(1, readType)]
  )
  await stream.remove({ graceMs: 0 })
}

async function compareSegmentCounts (bench: Bench): Promise<void> {
  const streams: Stream[] = []
  const prepare = async (segments: number): Promise<Measure> => {
    const stream = await bench.create({ keyIndex: true, segmentBytes: SMALL_SEGMENT_BYTES })
    streams.push(stream)
    let count = 0
    for (let left = segments; left > 0; left = segments - await sealedCountOf(stream)) {
      // A segment holds more than 100 records, so this never writes too many.
      await write(stream, count, count + 100 * left, 1)
      count += 100 * left
      // A node only indexes without pauses while the stream is searched.
      await read(stream, { key: 'order-0', limit: 1 }, 1)
    }
    const readKey = async (): Promise<void> =>
      await read(stream, { key: `order-${Math.floor(Math.random() * count)}` }, 1)
    return [`a read by key with ${segments} sealed segments of 64 KiB`, async () => await medianMs(READS, readKey)]
  }
  const few = await prepare(FEW_SEGMENTS)
  const many = await prepare(bench.quick ? 256 : 4_096)
  await untilIdle(bench.processes)

  await compare(bench, 'ms', few, many)
  await Promise.all(streams.map(async stream => await stream.remove({ graceMs: 0 })))
}

async function sealedCountOf (stream: Stream): Promise<number> {
  return (await stream.info({ last: 1 })).partitions[0]!.segments.at(-1)!.number
}

async function write (stream: Stream, from: number, to: number, customers: number): Promise<void> {
  const writer = stream.writer()
  for (let index = from; index < to; index++) {
    if (!writer.write(recordOf(index, customers))) {
      await writer.drained()
    }
  }
  await writer.close()
}

async function read (stream: Stream, options: StreamOptions, expected: number): Promise<void> {
  let found = 0
  const records = stream.stream(options)
  while ((await records.next()).done !== true) {
    found++
  }
  checkCount(found, expected)
}

function checkCount (found: number, expected: number): void {
  if (found !== expected) {
    throw new Error(`a read has found ${found} records instead of ${expected}`)
  }
}
