/** The state of the cluster, combined from the reports of its nodes. */
import { kindOf } from '../../chain/index.js'
import type { Recovery, Settings } from '../../chain/index.js'
import type { NodeReport } from '../../client/admin/node-reports.js'
import type { StreamSummary } from '../../protocols/admin/service.js'
import type { NewestSegment, StreamSize } from '../../client/stream-size.js'
import type { CopyCount } from '../../protocols/redundancy/redundancy.pb.js'
import type { Health } from './health.js'

type Status = NonNullable<NodeReport['status']>

export type WatchedReport = NodeReport & { readonly health?: Health | undefined }

/** A cell of a node. Most nodes have only one. */
export interface NodeRow {
  readonly peerId: string
  /** the peer id of its node, unless it is the node's first cell */
  readonly host?: string | undefined
  readonly name?: string | undefined
  readonly address: string
  readonly zone: string | undefined
  readonly state: 'up' | 'draining' | 'unreachable' | 'lost'
  /** why it doesn't answer this page; undefined if it does */
  readonly error: string | undefined
  /** how many other nodes are connected to it, and how many there are */
  readonly connected: number
  readonly others: number
  readonly startedAtMs: number | undefined
  readonly freeBytes: number | undefined
  /** how long it has been overloaded, if it is */
  readonly overloadedMs?: number | undefined
  /** its version, the highest level that it supports, and the cluster's level; undefined if it doesn't answer */
  readonly build?: { readonly version: string, readonly levelMax: number, readonly level: number } | undefined
  readonly masters: number
  readonly shards: number
  /** undefined until its metrics were read, and without the right to observe the cluster */
  readonly health: Health | undefined
}

export type CopyState = 'master' | 'copy' | 'copying' | 'quarantined' | 'unreachable'

/** What only the descriptors of a partition say about it. */
export interface StreamFacts extends StreamSize {
  readonly id: string
  /** the open segment that the size includes; undefined if no node has reported one */
  readonly open: NewestSegment | undefined
  readonly settings: Settings
  readonly recoveries: readonly Recovery[]
  /** the end and the last segment of a locked partition */
  readonly locked: { readonly end: number, readonly nodes: readonly string[], readonly isArchived: boolean } | undefined
}

export type CountedCopies = Pick<CopyCount, 'copies' | 'wanted' | 'segments' | 'shortSegments' | 'zoneMajority'>

export interface StreamRow {
  readonly name: string
  readonly id: string
  readonly end: number
  /** undefined until two reports can be compared */
  readonly recordsPerSecond: number | undefined
  readonly bytesPerSecond: number | undefined
  /** the nodes that have the open segment, by peer id */
  readonly copies: Readonly<Record<string, CopyState>>
  /** how many copies there should be */
  readonly wanted: number | undefined
  readonly isForked: boolean
  /** the copies of all its segments; undefined until they are counted */
  readonly count?: CountedCopies | undefined
  /** the name of the whole stream, if this is one of its partitions */
  readonly whole?: string | undefined
  /** undefined if no node reports an open segment */
  readonly open?: NewestSegment | undefined
  /** The page adds these once they are known. */
  readonly facts?: StreamFacts
  readonly size?: StreamSize
}

/** How far a stream was at a time. */
interface Sample {
  /** by the clock of the node that reported it */
  readonly atMs: number
  readonly end: number
  /** of the open segment */
  readonly number: number
  readonly bytes: number
}

export interface Overview {
  readonly nodes: readonly NodeRow[]
  readonly streams: readonly StreamRow[]
  /** names of all streams by id, including those of groups and pipelines. A first partition is `orders/0` */
  readonly names: ReadonlyMap<string, string>
  /** height after the catalog's last block */
  readonly catalogEnd: number
  /** true if a stream was written to recently */
  readonly isBusy: boolean
  /** samples of each stream since `RATE_MS` ago, by id */
  readonly samples: ReadonlyMap<string, readonly Sample[]>
}

/** rates are averages over at least this time, except for the first ones */
const RATE_MS = 4_000
const FIRST_RATE_MS = 1_000
/** the gap of a recovery has at least this many heights, which no stream gets between two samples */
const GAP_HEIGHTS_MIN = 1e9

/**
 * @param before - the previous overview, for rates and for the copies of nodes that no longer answer
 * @param counts - by the id of the stream
 */
export function overviewOf (
  reports: readonly WatchedReport[],
  summaries: readonly StreamSummary[],
  before: Overview | undefined,
  counts: ReadonlyMap<string, CountedCopies> = new Map()
): Overview {
  const statuses = reports.flatMap(({ status }) => status ?? [])
  // the node that has read most of the catalog knows the members
  const newest = [...statuses].sort((a, b) => (b.catalogEnd ?? 0) - (a.catalogEnd ?? 0))[0]
  const nodes = nodeRowsOf(reports, statuses, newest)

  const now = new Map<string, Sample>()
  const copies = new Map<string, Record<string, CopyState>>()
  const firsts = new Map(
    summaries.flatMap(({ stream, name, partitions }) => partitions == null ? [] : [[stream, name]])
  )
  const wholeNames = new Set(firsts.values())
  const wholes = new Map(summaries.map(({ stream, partitionOf = stream }) => [stream, firsts.get(partitionOf)]))
  const names = new Map(summaries.map(({ stream, name }) => {
    const [owner = name] = name.split(/\/(?:groups|pipelines)\//, 1)
    return [stream, wholeNames.has(owner) ? `${owner}/0${name.slice(owner.length)}` : name]
  }))
  for (const { peerId, shards, nowMicros = 0 } of statuses) {
    const atMs = nowMicros / 1000
    for (const { stream, name, number, commitEnd, bytes, state, role } of shards) {
      if (state === 'sealed' || !isShown(name)) {
        continue
      }
      names.set(stream, names.get(stream) ?? name)
      const known = now.get(stream)
      const isNewer = known == null || commitEnd > known.end || (commitEnd === known.end && atMs > known.atMs)
      if (state === 'opened' && isNewer) {
        now.set(stream, { atMs, end: commitEnd, number, bytes })
      }
      const ofStream = copies.get(stream) ?? {}
      const opened = role === 'master' ? 'master' : 'copy'
      ofStream[peerId] = state === 'opened' ? opened : state
      copies.set(stream, ofStream)
    }
  }
  const away = new Set(nodes.filter(({ state }) => state === 'unreachable').map(({ peerId }) => peerId))
  const forked = new Set(statuses.flatMap(({ forks }) => forks.map(({ first }) => first.stream)))
  const wanted = new Map(summaries.map(({ stream, replication }) => [stream, replication]))
  const last = new Map(before?.streams.map(stream => [stream.id, stream]))
  const samples = new Map<string, readonly Sample[]>()

  const streams = [...names].filter(([, name]) => isShown(name)).map(([id, name]): StreamRow => {
    const earlier = before?.samples.get(id) ?? []
    const sample = now.get(id)
    const unreachable = Object.keys(last.get(id)?.copies ?? {}).filter(peerId => away.has(peerId)).map(peerId =>
      [peerId, 'unreachable'] as const
    )
    samples.set(id, sample == null ? earlier : withSample(earlier, sample))

    return {
      name,
      id,
      end: sample?.end ?? last.get(id)?.end ?? 0,
      ...ratesOf(samples.get(id)!, last.get(id)),
      copies: { ...Object.fromEntries(unreachable), ...copies.get(id) },
      wanted: wanted.get(id),
      isForked: forked.has(id),
      count: counts.get(id),
      whole: wholes.get(id),
      open: sample && { number: sample.number, end: sample.end, bytes: sample.bytes }
    }
  }).sort((a, b) => a.name < b.name ? -1 : 1)

  // the rate of a quiet stream is known only after a while, too
  const isBusy = streams.some(({ id, recordsPerSecond }) => now.has(id) && recordsPerSecond !== 0)

  return { nodes, streams, names, catalogEnd: newest?.catalogEnd ?? 0, isBusy, samples }
}

/** @param newest - the status that determines which nodes are members */
function nodeRowsOf (
  reports: readonly WatchedReport[],
  statuses: readonly Status[],
  newest: Status | undefined
): NodeRow[] {
  const firstCells = statuses.filter(({ peerId }) => newest?.nodes.find(node => node.peerId === peerId)?.host == null)

  return reports.filter(({ peerId }) => newest?.nodes.some(node => node.peerId === peerId) !== false).map(
    ({ peerId, addresses, status, error, health }): NodeRow => {
      const seen = newest?.nodes.find(node => node.peerId === peerId)
      const others = firstCells.filter(status => status.peerId !== (seen?.host ?? peerId))
      const shards = (status?.shards ?? []).filter(({ state, name }) => state === 'opened' && isShown(name))

      return {
        peerId,
        name: seen?.name,
        host: seen?.host,
        address: addresses[0] ?? '',
        zone: seen?.zone,
        state: nodeStateOf(seen, status != null),
        error: error?.message,
        connected: others.filter(({ nodes }) => nodes.some(node => node.peerId === peerId && node.connected)).length,
        others: others.length,
        startedAtMs: status?.startedAtMs,
        freeBytes: status?.freeBytes,
        overloadedMs: status?.overloadedMs,
        build: status && { version: status.version, levelMax: status.levelMax, level: newest!.level },
        masters: shards.filter(({ role }) => role === 'master').length,
        shards: shards.length,
        health
      }
    }
  ).sort(compareNodes)
}

/** Orders nodes by their zones, and then by their names, with node-2 before node-10. */
function compareNodes (a: NodeRow, b: NodeRow): number {
  const textOf = ({ zone, name, address }: NodeRow): string => `${zone} ${name ?? ''} ${address}`

  return textOf(a).localeCompare(textOf(b), 'en', { numeric: true })
}

/** @param seen - what the catalog has about the node */
function nodeStateOf (seen: Status['nodes'][number] | undefined, hasAnswered: boolean): NodeRow['state'] {
  if (seen?.lost != null) {
    return 'lost'
  }
  if (!hasAnswered) {
    return 'unreachable'
  }

  return seen?.draining == null ? 'up' : 'draining'
}

/** Keeps the newest sample that is older than `RATE_MS`, so that a rate covers the whole time. */
function withSample (earlier: readonly Sample[], sample: Sample): readonly Sample[] {
  const samples = [
    ...earlier.filter(({ atMs, end }) => atMs < sample.atMs && sample.end - end < GAP_HEIGHTS_MIN),
    sample
  ]

  return samples.slice(Math.max(0, samples.findLastIndex(({ atMs }) => atMs <= sample.atMs - RATE_MS)))
}

function ratesOf (
  samples: readonly Sample[],
  before: StreamRow | undefined
): Pick<StreamRow, 'recordsPerSecond' | 'bytesPerSecond'> {
  const first = samples[0]
  const last = samples.at(-1)
  if (first == null || last == null || last.atMs - first.atMs < FIRST_RATE_MS) {
    return { recordsPerSecond: undefined, bytesPerSecond: undefined }
  }
  const seconds = (last.atMs - first.atMs) / 1000
  // a new segment has a single sample, so the previous rate remains
  const inSegment = samples.find(({ number }) => number === last.number)!
  const inSegmentSeconds = (last.atMs - inSegment.atMs) / 1000

  return {
    recordsPerSecond: Math.max(0, last.end - first.end) / seconds,
    bytesPerSecond: inSegmentSeconds === 0
      ? before?.bytesPerSecond
      : Math.max(0, last.bytes - inSegment.bytes) / inSegmentSeconds
  }
}

/** Returns true for streams that users write to: the others belong to the cluster, to groups or to pipelines. */
function isShown (name: string): boolean {
  return name !== '' && kindOf(name).isListed
}
