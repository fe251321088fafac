import { SHARDS_MAX } from '../../chain/index.js'
import { numberOption, sizeOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { Progress } from '../output/progress.js'
import { formatSize } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { formatCount } from '../../base/format-count.js'
import type { Client, Stream } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'

/** maximum size of a record, which fits the frames of any stream */
const BLOCK_BYTES_MAX = 64 * 1024

export const command = defineCommand(
  'bench',
  'measure throughput and latency with a new stream, which is locked afterwards',
  {
    example: '--records 500000 --size 1KiB',
    options: cli =>
      cli
        .option('records', {
          ...numberOption(
            { min: 1, max: 100_000_000, whole: true },
            'number of records to append and read back'
          ),
          default: 100_000
        })
        .option('size', {
          ...sizeOption(1, BLOCK_BYTES_MAX, 'bytes of each record, up to 64KiB'),
          default: '100'
        })
        .option('singles', {
          ...numberOption(
            { min: 1, max: 1_000_000, whole: true },
            'number of records to append one at a time, to measure latency'
          ),
          default: 500
        })
        .option('replication', {
          ...numberOption({ min: 1, max: SHARDS_MAX, whole: true }, 'copies of each segment'),
          default: 3
        })
        .option('durability', {
          choices: ['sync', 'interval'] as const,
          default: 'sync' as const,
          describe: 'as for stream create'
        }),
    run: ({ records, size: bytes, singles, replication, durability }) => async ({ client, terminal, output }) => {
      await bench(client, { records, bytes, singles, replication, durability }, terminal, output)
    }
  }
)

interface BenchArguments {
  /** number of records to append and read back */
  readonly records: number
  /** size of each record */
  readonly bytes: number
  /** number of appends that are made one at a time, to measure latency */
  readonly singles: number
  readonly replication: number
  readonly durability: 'sync' | 'interval'
}

/** length of the histogram's longest bar */
const BAR_LENGTH = 40

const PERCENTILES = [50, 90, 99, 99.9, 100]

/**
 * Measures throughput and latency: appends many records, then some one at a time, and reads all back. The stream is
 * locked at the end.
 */
async function bench (client: Client, options: BenchArguments, terminal: Terminal, output: Output): Promise<void> {
  const { interrupt: signal } = terminal
  const { records, bytes, singles, replication, durability } = options
  const stream = await client.createStream(`bench-${terminal.startedAtMs}`, { replication, durability }, { signal })
  output.note(`writing ${formatCount(records, 'record')} of ${formatSize(bytes)} to ${stream.name}`)

  const appended = await appendMany(stream, options, terminal, output)
  const latencies = await appendSingly(stream, options, terminal, output)
  const read = await readAll(stream, records + singles, terminal, output)
  await stream.lock({ signal })

  const table = makeTable(['', 'records/s', 'bytes/s', 'time'])
  for (const [what, count, ms] of [['append', records, appended], ['read', records + singles, read]] as const) {
    table.push([
      what,
      Math.round(count / ms * 1000),
      `${formatSize(count * bytes / ms * 1000)}/s`,
      `${(ms / 1000).toFixed(2)} s`
    ])
  }
  const sorted = latencies.toSorted((a, b) => a - b)
  const percentiles = PERCENTILES.map(percentile =>
    [percentile, sorted[Math.ceil(sorted.length * percentile / 100) - 1]!] as const
  )
  await output.result(
    {
      stream: stream.id,
      records,
      bytes,
      singles,
      appendMs: appended,
      readMs: read,
      latencyMs: Object.fromEntries(percentiles)
    },
    [
      table.toString(),
      '',
      `latency of ${singles} single appends, in ms:`,
      ...percentiles.map(([percentile, ms]) => `${`${percentile} %`.padStart(8)}  ${ms.toFixed(2)}`),
      '',
      histogram(sorted)
    ].join('\n')
  )
}

async function appendMany (
  stream: Stream,
  { records, bytes }: BenchArguments,
  terminal: Terminal,
  output: Output
): Promise<number> {
  const progress = new Progress(terminal, output, 'append {bar} {percentage}% {value}/{total}', records)
  let acknowledged = 0
  const writer = stream.writer({
    onAck: ({ count }) => {
      acknowledged += count
      progress.update(acknowledged)
    }
  })
  const data = Buffer.alloc(bytes, 'catenary ')
  const startedAt = performance.now()
  try {
    for (let index = 0; index < records; index++) {
      if (!writer.write(data)) {
        await writer.drained({ signal: terminal.interrupt })
      }
    }
    await writer.flush({ signal: terminal.interrupt })

    return performance.now() - startedAt
  } finally {
    progress.stop()
    await writer.close({ timeoutMs: terminal.interrupt.aborted ? 0 : undefined }).catch((err: unknown) => {
      if (!terminal.interrupt.aborted) {
        throw err
      }
    })
  }
}

/** Returns the latency of each append, in ms. */
async function appendSingly (
  stream: Stream,
  { singles, bytes }: BenchArguments,
  terminal: Terminal,
  output: Output
): Promise<number[]> {
  const progress = new Progress(terminal, output, 'latency {bar} {percentage}% {value}/{total}', singles)
  const data = Buffer.alloc(bytes, 'catenary ')
  const took: number[] = []
  try {
    while (took.length < singles) {
      const startedAt = performance.now()
      await stream.append(data, { signal: terminal.interrupt })
      took.push(performance.now() - startedAt)
      progress.update(took.length)
    }

    return took
  } finally {
    progress.stop()
  }
}

async function readAll (stream: Stream, count: number, terminal: Terminal, output: Output): Promise<number> {
  const progress = new Progress(terminal, output, 'read {bar} {percentage}% {value}/{total}', count)
  const startedAt = performance.now()
  let read = 0
  try {
    for await (const batch of stream.frames({ signal: terminal.interrupt })) {
      read += batch.count
      progress.update(read)
    }

    return performance.now() - startedAt
  } finally {
    progress.stop()
  }
}

/** Returns a histogram with a bar for each doubling of the time. @param sorted - in ms */
function histogram (sorted: readonly number[]): string {
  const counts = new Map<number, number>()
  for (const ms of sorted) {
    const bucket = Math.ceil(Math.log2(ms))
    counts.set(bucket, (counts.get(bucket) ?? 0) + 1)
  }
  const most = Math.max(...counts.values())

  return [...counts].map(([bucket, count]) =>
    `≤ ${String(2 ** bucket).padEnd(8)} ${'█'.repeat(Math.ceil(count / most * BAR_LENGTH))} ${count}`
  ).join('\n')
}
