/** Lists a cluster's streams for `catenary stream list`. */
import PQueue from 'p-queue'
import { CatenaryError } from '../base/errors.js'
import { kindOf } from '../chain/index.js'
import { formatSize, formatTime } from './sizes.js'
import { makeTable } from './table.js'
import { openPartitionById } from './open-stream.js'
import type { Client, NodeReport, Stream } from '../api/surface.js'
import type { Output, Terminal } from './terminal.js'

type StreamSummary = Awaited<ReturnType<Client['listStreams']>>[number]

type ShardStatus = NonNullable<NodeReport['status']>['shards'][number]

/** A row of the list of streams. */
export interface Listed extends StreamSummary {
  readonly state: 'open' | 'locked' | 'unavailable'
  /** height after the last block; undefined if no node that stores it responds */
  readonly end?: number
  /** nodes that store the newest segment, of those that respond */
  readonly copies?: number
  /** number of the newest segment, from 0 */
  readonly segment?: number
  /** peer id of the master, if it responds */
  readonly master?: string
  /** size of all blocks, if they are in one segment */
  readonly bytes?: number
  /** upper limit of the size, which assumes that all segments are full and includes trimmed ones */
  readonly bytesMax?: number
  /** when the last block was written, microseconds since 1970 */
  readonly lastTimestamp?: number
}

/** maximum concurrent requests for single streams */
export const ASKED_AT_ONCE = 16

/** the columns of `cellsOf` */
export const COLUMNS = ['state', 'end', 'bytes', 'last block', 'segment', 'copies']

export async function listStreams (client: Client, all: boolean, terminal: Terminal, output: Output): Promise<void> {
  const listed = await describeStreams(
    client,
    ({ name }) => all || kindOf(name).isListed,
    terminal.interrupt
  )
  const streams = listed.filter(({ partitionOf }) => partitionOf == null).map(first =>
    first.partitions == null
      ? first
      : sumOf([first, ...listed.filter(({ partitionOf }) => partitionOf === first.stream)])
  )
  if (output.isJson) {
    await output.result(streams, '')
    return
  }

  const hasPartitions = streams.some(({ partitions }) => partitions != null)
  const table = makeTable(['name', ...hasPartitions ? ['partitions'] : [], ...COLUMNS])
  for (const stream of streams) {
    table.push([stream.name, ...hasPartitions ? [stream.partitions ?? 1] : [], ...cellsOf(stream)])
  }
  await output.write(`${table.toString()}\n`)
}

/** Describes the partitions of a stream, in order. */
export async function listPartitions (
  client: Client,
  whole: Stream,
  signal: AbortSignal
): Promise<Listed[]> {
  const numbers = new Map(whole.partitions.map(({ id }, partition) => [id, partition]))
  const listed = await describeStreams(client, ({ stream }) => numbers.has(stream), signal)

  return listed.sort((a, b) => numbers.get(a.stream)! - numbers.get(b.stream)!)
}

export function cellsOf (
  { state, end, bytes, bytesMax, lastTimestamp, segment, copies }: Listed
): Array<string | number> {
  const size = bytes != null ? formatSize(bytes) : bytesMax == null ? '' : `≤ ${formatSize(bytesMax)}`

  return [
    state,
    end ?? '',
    size,
    lastTimestamp == null || end === 0 ? '' : formatTime(lastTimestamp),
    segment ?? '',
    copies ?? ''
  ]
}

/** Combines the rows of a stream's partitions: it has the sums of their sizes, and the fewest copies of any. */
function sumOf (partitions: readonly Listed[]): Listed {
  const fold = (
    field: 'end' | 'bytes' | 'bytesMax' | 'copies',
    by: (a: number, b: number) => number
  ): number | undefined => {
    const values = partitions.flatMap(listed => listed[field] ?? [])
    return values.length < partitions.length ? undefined : values.reduce((a, b) => by(a, b))
  }
  const add = (a: number, b: number): number => a + b
  const times = partitions.flatMap(({ lastTimestamp, end }) => end === 0 ? [] : lastTimestamp ?? [])
  const { segment: _, master: __, ...first } = partitions[0]!

  return {
    ...first,
    state: (['unavailable', 'open'] as const).find(state => partitions.some(listed => listed.state === state)) ??
      'locked',
    end: fold('end', add),
    bytes: fold('bytes', add),
    bytesMax: fold('bytesMax', add),
    copies: fold('copies', Math.min),
    lastTimestamp: times.length === 0 ? undefined : Math.max(...times)
  }
}

async function describeStreams (
  client: Client,
  isWanted: (summary: StreamSummary) => boolean,
  signal: AbortSignal
): Promise<Listed[]> {
  const [summaries, reports] = await Promise.all([client.listStreams({ signal }), client.status({ signal })])
  const shards = new Map<string, ShardStatus & { copies: number }>()
  for (const shard of reports.flatMap(({ status }) => status?.shards ?? []).filter(({ state }) => state === 'opened')) {
    const known = shards.get(shard.stream)
    const copies = known?.segment === shard.segment ? known.copies + 1 : 1
    if (
      known == null || shard.number > known.number ||
      (shard.number === known.number && shard.commitEnd > known.commitEnd)
    ) {
      shards.set(shard.stream, { ...shard, copies })
    } else if (known.segment === shard.segment) {
      known.copies = copies
    }
  }

  const masters = new Map(
    reports.flatMap(({ peerId, status }) =>
      (status?.shards ?? []).filter(({ role }) => role === 'master').map(({ segment }) => [segment, peerId] as const)
    )
  )
  const queue = new PQueue({ concurrency: ASKED_AT_ONCE })

  return await Promise.all(
    summaries.filter(isWanted).map(
      async (summary): Promise<Listed> => {
        const shard = shards.get(summary.stream)
        return shard == null
          ? queue.add(async () => listedAlone(client, summary, signal))
          : {
            ...summary,
            state: 'open',
            end: shard.commitEnd,
            copies: shard.copies,
            segment: shard.number,
            master: masters.get(shard.segment),
            ...sizesOf(summary, shard.number, shard.bytes),
            lastTimestamp: shard.lastTimestamp
          }
      }
    )
  )
}

/** @param bytes - of the newest segment, which has this number */
function sizesOf (
  { segmentBytes }: StreamSummary,
  newest: number,
  bytes: number | undefined
): Pick<Listed, 'bytes' | 'bytesMax'> {
  return { bytes: newest === 0 ? bytes : undefined, bytesMax: newest * segmentBytes + (bytes ?? segmentBytes) }
}

/** Describes a stream that is open on no node: it is locked, or its nodes are unavailable. */
async function listedAlone (client: Client, summary: StreamSummary, signal: AbortSignal): Promise<Listed> {
  try {
    const stream = await openPartitionById(client, summary.stream, signal)
    const { locked, segments } = await stream.info({ last: 1, signal })
    const { number: newest = 0, bytes, shards = [] } = segments.at(-1) ?? {}
    const { end, timestamp } = await stream.tail({ fresh: false, signal })

    return {
      ...summary,
      state: locked ? 'locked' : 'open',
      end,
      copies: shards.length,
      segment: newest,
      ...sizesOf(summary, newest, bytes),
      lastTimestamp: timestamp
    }
  } catch (err) {
    signal.throwIfAborted()
    if (!isUnavailable(err)) {
      throw err
    }
    return { ...summary, state: 'unavailable' }
  }
}

function isUnavailable (err: unknown): boolean {
  return err instanceof CatenaryError && err.retryable
}

export async function listRemoved (client: Client, terminal: Terminal, output: Output): Promise<void> {
  const streams = await client.listRemoved({ signal: terminal.interrupt })
  const table = makeTable(['name', 'stream', 'restorable until'])
  for (const { name, stream, purgeAt } of streams) {
    table.push([name, stream, formatTime(purgeAt)])
  }
  await output.result(streams, streams.length === 0 ? 'no removed streams to restore' : table.toString())
}
