/** Lists a cluster's streams for `catenary stream list`. */
import { CatenaryError, NotRestoredError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { compareNames, kindOf } from '../../chain/index.js'
import { tryToCount } from './copy-counts.js'
import { formatSize, formatTime } from '../syntax/sizes.js'
import { makeTable } from './table.js'
import type { Client, NodeReport, Stream, StreamSize } from '../../api/surface.js'
import type { Output, Terminal } from './terminal.js'

type StreamSummary = Awaited<ReturnType<Client['listStreams']>>[number]

type ShardStatus = NonNullable<NodeReport['status']>['shards'][number]

/** A row of the list of streams. */
export interface Listed extends StreamSummary, Partial<StreamSize> {
  readonly state: 'open' | 'locked' | 'unavailable' | 'not restored'
  /** height after the last block; undefined if no node that stores it responds */
  readonly end?: number
  /** copies of the segment that has the fewest, on the nodes that are up; undefined if they couldn't be counted */
  readonly copies?: number
  /** number of the newest segment, from 0 */
  readonly segment?: number
  /** peer id of the master, if it responds */
  readonly master?: string
  /** when the last block was written, microseconds since 1970 */
  readonly lastTimestamp?: number
}

/** maximum concurrent requests for single streams */
export const ASKED_AT_ONCE = 16

/** the columns of `rowOfStream` */
export const COLUMNS = ['state', 'entries', 'bytes', 'last record', 'segment', 'copies']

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
  ).sort((a, b) => compareNames(a.name, b.name))
  if (output.isJson) {
    await output.result(streams, '')
    return
  }

  const hasPartitions = streams.some(({ partitions }) => partitions != null)
  const table = makeTable(['name', ...hasPartitions ? ['partitions'] : [], ...COLUMNS])
  for (const stream of streams) {
    table.push([stream.name, ...hasPartitions ? [stream.partitions ?? 1] : [], ...rowOfStream(stream)])
  }
  await output.write(`${table.toString()}\n`)
  if (streams.some(({ state }) => state === 'not restored')) {
    output.note('An operator restores the streams with: catenary restore DIRECTORY')
  }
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

export function rowOfStream (
  { state, end, entries, bytes, lastTimestamp, segment, copies }: Listed
): Array<string | number> {
  return [
    state,
    entries ?? '',
    bytes == null ? '' : formatSize(bytes),
    lastTimestamp == null || end === 0 ? '' : formatTime(lastTimestamp),
    segment ?? '',
    copies ?? ''
  ]
}

/** Combines the rows of a stream's partitions: it has the sums of their sizes, and the fewest copies of any. */
function sumOf (partitions: readonly Listed[]): Listed {
  const fold = (
    field: 'end' | 'entries' | 'bytes' | 'copies',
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
    state:
      (['not restored', 'unavailable', 'open'] as const).find(state =>
        partitions.some(listed => listed.state === state)
      ) ??
        'locked',
    end: fold('end', add),
    entries: fold('entries', add),
    bytes: fold('bytes', add),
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
  const wanted = summaries.filter(isWanted)
  const counts = await tryToCount(client, wanted.map(({ stream }) => stream), signal)
  const copiesOf = new Map(counts instanceof Error ? [] : counts.map(({ stream, copies }) => [stream, copies]))
  const shards = new Map<string, ShardStatus>()
  for (const shard of reports.flatMap(({ status }) => status?.shards ?? []).filter(({ state }) => state === 'opened')) {
    const known = shards.get(shard.stream)
    if (
      known == null || shard.number > known.number ||
      (shard.number === known.number && shard.commitEnd > known.commitEnd)
    ) {
      shards.set(shard.stream, shard)
    }
  }

  const masters = new Map(
    reports.flatMap(({ peerId, status }) =>
      (status?.shards ?? []).filter(({ role }) => role === 'master').map(({ segment }) => [segment, peerId] as const)
    )
  )
  const describe = async (summary: StreamSummary): Promise<Listed> => {
    const shard = shards.get(summary.stream)
    const copies = copiesOf.get(summary.stream)
    if (shard == null) {
      return { ...await listedAlone(client, summary, signal), copies }
    }
    const { number, commitEnd: end, bytes, lastTimestamp } = shard
    // a first segment needs no request, which matters with thousands of small streams
    const size = number === 0
      ? { entries: end, bytes }
      : await (await client.openPartition(summary.stream, { signal })).size(signal, { number, end, bytes })
    const master = masters.get(shard.segment)

    return { ...summary, state: 'open', end, copies, segment: number, master, ...size, lastTimestamp }
  }

  return await inParallel(
    wanted,
    ASKED_AT_ONCE,
    async summary =>
      await describe(summary).catch((err: unknown): Listed => {
        signal.throwIfAborted()
        if (!(err instanceof CatenaryError && err.retryable)) {
          throw err
        }
        return { ...summary, state: err instanceof NotRestoredError ? 'not restored' : 'unavailable' }
      })
  )
}

/** Describes a stream that is open on no node: it is locked, its nodes are unavailable, or it isn't restored yet. */
async function listedAlone (client: Client, summary: StreamSummary, signal: AbortSignal): Promise<Listed> {
  // opening it would wait for the restore
  await client.context.metadata.lookup({ key: { stream: summary.stream }, limit: 1 }, signal).catch((err: unknown) => {
    if (err instanceof NotRestoredError) {
      throw err
    }
  })
  const stream = await client.openPartition(summary.stream, { signal })
  const { locked, segments } = await stream.info({ last: 1, signal })
  const { number } = segments.at(-1)!
  const { end, timestamp } = await stream.tail({ fresh: false, signal })

  return {
    ...summary,
    state: locked ? 'locked' : 'open',
    end,
    segment: number,
    ...await stream.size(signal),
    lastTimestamp: timestamp
  }
}

export async function listRemoved (client: Client, terminal: Terminal, output: Output): Promise<void> {
  const streams = (await client.listRemoved({ signal: terminal.interrupt })).toSorted((a, b) =>
    compareNames(a.name, b.name)
  )
  const table = makeTable(['name', 'stream', 'kept until'])
  for (const { name, stream, purgeAt } of streams) {
    table.push([name, stream, formatTime(purgeAt)])
  }
  await output.result(streams, streams.length === 0 ? 'no removed streams to undelete' : table.toString())
}
