import { hasKey } from '../../../src/chain/index.js'
import { connect } from '../../../src/api/connect.js'
import { ownFigures } from '../harness/figure.js'
import type { ConnectOptions } from '../../../src/api/connect.js'
import type { Stream, StreamOptions } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'

const COPIES = 3
const VALUE = Buffer.alloc(100)
const MIB = 1024 * 1024
/** size of such a record in a segment */
const RECORD_BYTES = 136
const SEGMENTS = 100
const FEW_SEALS = 10
/** number of calls of which a run takes the median */
const CALLS = 300

export const keys: BenchCase = {
  name: 'keys',
  summary: 'a get against an append, reading one key against a scan, and opening a table with many seals',

  async run ({ quick, runs, report, fleet }) {
    const [member] = await fleet.need({ copies: COPIES, load: 'append', peers: false })
    const { target } = member!.running
    const client = await connect(target)
    const create = async (segmentBytes?: number): Promise<Stream> =>
      await client.createStream(member!.newTopic(), { replication: COPIES, keyIndex: true, segmentBytes })
    /** Measures both in turn, and leaves out the first run, in which nodes may build their indexes. */
    const compare = async (
      [base, measureBase]: readonly [string, () => Promise<number>],
      [setting, measure]: readonly [string, () => Promise<number>]
    ): Promise<void> => {
      const measured: [number[], number[]] = [[], []]
      for (let run = 0; run <= runs; run++) {
        measured[0].push(await measureBase())
        measured[1].push(await measure())
      }
      report.add(...ownFigures(
        { case: 'keys', unit: 'ms' },
        [base, measured[0].slice(1)],
        [setting, measured[1].slice(1)]
      ))
    }

    const count = quick ? 100_000 : 1_000_000
    const large = await create()
    await write(large, count, index => `key-${index}`)
    const table = large.table()
    await compare(
      ['one append', async () => await medianMs(CALLS, async () => await large.append({ key: 'new', value: VALUE }))],
      [
        `one get among ${count} keys`,
        async () => await medianMs(CALLS, async () => await table.get(`key-${Math.floor(Math.random() * count)}`))
      ]
    )
    await large.remove({ graceMs: 0 })

    const segmentBytes = quick ? MIB : 8 * MIB
    const perSegment = Math.floor(segmentBytes / RECORD_BYTES)
    const long = await create(segmentBytes)
    await write(long, SEGMENTS * perSegment, index => index % perSegment === 0 ? 'wanted' : `key-${index}`)
    await compare(
      [`a scan of ${SEGMENTS} segments of ${segmentBytes / MIB} MiB`, async () => await readMs(long, {})],
      [`reading the ${SEGMENTS} records of one key in them`, async () => await readMs(long, { key: 'wanted' })]
    )
    await long.remove({ graceMs: 0 })

    const seals = quick ? 1_000 : 10_000
    const [young, old] = [await withSeals(await create(MIB), FEW_SEALS), await withSeals(await create(MIB), seals)]
    const open = async ({ name }: Stream): Promise<number> => await openMs(target, name)
    await compare(
      [`a new client's first get with ${FEW_SEALS} seals`, async () => await open(young)],
      [`a new client's first get with ${seals} seals`, async () => await open(old)]
    )
    await Promise.all([young, old].map(async stream => stream.remove({ graceMs: 0 })))
    await client.close()
  }
}

export async function medianMs (calls: number, call: () => Promise<unknown>): Promise<number> {
  const times: number[] = []
  while (times.length < calls) {
    const beganMs = performance.now()
    await call()
    times.push(performance.now() - beganMs)
  }

  return times.sort((a, b) => a - b)[calls >> 1]!
}

async function write (stream: Stream, records: number, keyOf: (index: number) => string): Promise<void> {
  const writer = stream.writer()
  for (let index = 0; index < records; index++) {
    if (!writer.write({ key: keyOf(index), value: VALUE })) {
      await writer.drained()
    }
  }
  await writer.close()
}

/** Returns the time to find the wanted records. A scan looks at each key, as a program without an index has to. */
async function readMs (stream: Stream, options: StreamOptions): Promise<number> {
  const wanted = Buffer.from('wanted')

  return await medianMs(1, async () => {
    let found = 0
    for await (const { data } of stream.stream(options)) {
      found += hasKey(data, wanted) ? 1 : 0
    }
    if (found !== SEGMENTS) {
      throw new Error(`found ${found} of ${SEGMENTS} records in ${stream.name}`)
    }
  })
}

/** Seals by trimming, so that only the seals remain, as after compactions. */
async function withSeals (stream: Stream, seals: number): Promise<Stream> {
  for (let count = 0; count < seals; count++) {
    const { height } = await stream.append({ key: 'a', value: VALUE })
    await stream.trim({ before: height + 1 })
  }
  await stream.append({ key: 'a', value: VALUE })

  return stream
}

async function openMs (target: ConnectOptions, name: string): Promise<number> {
  await using client = await connect(target)
  await client.status() // connects to all nodes

  return await medianMs(1, async () => await (await client.openStream(name)).table().get('a'))
}
