/**
 * Combines the inventories of nodes (their reports of the segments that they have) into the number of copies that a
 * stream has. This file does no I/O.
 */
import { isSameShard, majority } from '../../chain/index.js'
import { activeMembers, areOnSameNodes, shardsWanted } from '../../placement/holders.js'
import { countByZone, zonesApart } from '../../placement/zones.js'
import { countNodes, hostAmong, nodesOf } from '../../base/members.js'
import { covers } from '../../protocols/redundancy/ranges.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { PlacementMember } from '../../placement/holders.js'
import type {
  CopyCount,
  NewestListed,
  NodeCopies,
  SegmentRange,
  StreamInventory,
  ZoneMajority
} from '../../protocols/redundancy/redundancy.pb.js'

/** A node that has answered, with its present data directory and zone. */
export interface Answer {
  readonly node: Shard
  /** undefined if the node knows no segment of the stream */
  readonly inventory: StreamInventory | undefined
}

/** What the counting node knows of a stream, and what the nodes have answered. */
export interface CountedStream {
  readonly stream: StreamId
  readonly name: string
  /**
   * The newest segment of the stream that the counting node has heard of. It is used if none of that segment's shards
   * answers.
   */
  readonly newest: NewestListed
  /** the number of the stream's first segment that isn't archived */
  readonly archivedBelow: number
  readonly answers: readonly Answer[]
}

/** The segments that a node has. */
interface Holder {
  readonly node: Shard
  readonly ranges: readonly SegmentRange[]
}

/** Consecutive segments that the same nodes have. */
interface Run {
  readonly segments: number
  readonly nodes: readonly Shard[]
}

/** The combined answers of the nodes about one stream, or about its companion. */
interface Survey {
  readonly newest: NewestListed
  /** the segments that nodes must store */
  readonly needed: SegmentRange
  readonly archivedSegments: number
  readonly holders: readonly Holder[]
  readonly hasMoved: boolean
}

/**
 * Counts the copies of a stream.
 *
 * @param companion - the stream with the survivors of its compactions, if it has one. These survivors need as many
 * copies as the stream's other records
 * @param leaving - the peer ids of cells whose copies are listed, but not counted
 */
export function countCopies (
  counted: CountedStream,
  companion: CountedStream | undefined,
  members: readonly PlacementMember[],
  leaving: readonly string[] = []
): CopyCount {
  const { stream, name, answers } = counted
  const own = surveyOf(counted)
  const survivors = companion && surveyOf(companion)
  const runs = [...runsOf(own), ...survivors == null ? [] : runsOf(survivors)]
    .map(run => ({ ...run, nodes: run.nodes.filter(({ peerId }) => !leaving.includes(peerId)) }))
    .map(run => oncePerNode(run, members))
  const wanted = shardsWanted({ name, replication: own.newest.replication }, members)
  const shortSegments = segmentsIn(runs.filter(({ nodes }) => nodes.length < wanted))
  const silent = members.filter(({ peerId }) => answers.every(({ node }) => node.peerId !== peerId))

  return {
    stream,
    name,
    wanted,
    copies: runs.reduce((fewest, { nodes }) => Math.min(fewest, nodes.length), countNodes(members)),
    segments: segmentsIn(runs),
    shortSegments,
    archivedSegments: own.archivedSegments,
    zoneMajority: zoneMajorityIn(runs, wanted, members),
    nodes: nodeCopiesOf(own, survivors),
    unanswered: shortSegments === 0 ? [] : silent.map(({ peerId }) => peerId),
    hasMoved: own.hasMoved || (survivors != null && wasWrittenElsewhere(survivors, own.newest.shards)),
    newest: own.newest,
    needed: own.needed
  }
}

/**
 * Returns true if the answers prove that a stream can continue without the leaving cells, and has no later segment. If
 * the nodes have answered after reading the drain of these cells, the stream won't move there either: its master
 * appends no such seal, and no former master can commit one.
 */
export function isConfirmed (counted: CountedStream, leaving: readonly string[]): boolean {
  const { number, baseHeight, shards } = newestOf(counted)
  const inventories = counted.answers.flatMap(({ inventory }) => inventory ?? [])
  if (inventories.some(({ newest, isSealing }) => isSealing && newest.baseHeight === baseHeight)) {
    return false
  }
  // A node that has finished a seal knows its successor, so the newest segment is only sealed in a locked stream.
  if (inventories.some(({ sealed }) => covers(sealed, { from: number, to: number + 1 }))) {
    return true
  }

  const open = inventories.filter(({ newest }) => newest.baseHeight === baseHeight)
    .flatMap(inventory => inventory.open.filter(shard => shard.number === number))
  const highestEpoch = Math.max(...open.map(({ epoch }) => epoch))
  const hasMaster = open.some(({ epoch, isMaster }) => isMaster && epoch === highestEpoch)
  const staying = shards.filter(({ peerId }) => !leaving.includes(peerId))
  const quorum = majority(shards.length)

  return hasMaster && silentShardsOf(counted).length < quorum && staying.length >= quorum
}

/** Returns the shards of a stream's newest segment whose nodes haven't answered, or have lost their data directory. */
export function silentShardsOf (counted: CountedStream): Shard[] {
  return newestOf(counted).shards.filter(shard => !counted.answers.some(({ node }) => isSameShard(shard, node)))
}

/** Heights decide, because a recovery uses the numbers of lost segments again, but never their heights. */
function newestOf ({ newest, answers }: CountedStream): NewestListed {
  return answers.flatMap(({ inventory }) => inventory?.newest ?? [])
    .reduce((best, next) => next.baseHeight >= best.baseHeight ? next : best, newest)
}

function surveyOf (counted: CountedStream): Survey {
  const { archivedBelow, answers } = counted
  const inventories = answers.flatMap(({ inventory }) => inventory ?? [])
  const newest = newestOf(counted)
  const firstKept = Math.min(newest.number, Math.max(0, ...inventories.map(inventory => inventory.firstKept)))
  // The end of a stream is never archived. So a segment follows the archived ones, even if no answer names it.
  const needed = { from: Math.max(firstKept, archivedBelow), to: Math.max(newest.number, archivedBelow) + 1 }
  const settledEnd = Math.max(0, ...inventories.map(inventory => inventory.settledEnd))
  const last = { from: newest.number, to: newest.number + 1 }
  // Shards need a moment to open a new segment. So all shards of the newest segment count as having that segment, until
  // the segment has a committed block that is older than `LAG_MICROS_MAX`.
  const isNew = settledEnd <= newest.baseHeight && !inventories.some(({ sealed }) => covers(sealed, last))

  const holders = answers.map(({ node, inventory }): Holder => {
    const { sealed = [], open = [] } = inventory ?? {}
    const inSync = open.filter(({ end }) => end >= settledEnd).map(({ number }) => ({ from: number, to: number + 1 }))
    const ranges = [...sealed, ...inSync]
    if (isNew && newest.shards.some(shard => isSameShard(shard, node))) {
      ranges.push(last)
    }

    return { node, ranges: mergedWithin(ranges, needed) }
  })

  return {
    newest,
    needed,
    archivedSegments: needed.from - firstKept,
    holders: holders.filter(({ ranges }) => ranges.length > 0),
    hasMoved: inventories.some(({ hasMoved }) => hasMoved)
  }
}

/** Clips ranges to the range `limit`, sorts them, and merges those that overlap or touch. */
function mergedWithin (ranges: readonly SegmentRange[], limit: SegmentRange): SegmentRange[] {
  const merged: Array<{ from: number, to: number }> = []
  for (const range of ranges.toSorted((a, b) => a.from - b.from)) {
    const from = Math.max(range.from, limit.from)
    const to = Math.min(range.to, limit.to)
    const previous = merged.at(-1)
    if (previous != null && from <= previous.to) {
      previous.to = Math.max(previous.to, to)
    } else if (from < to) {
      merged.push({ from, to })
    }
  }

  return merged
}

/** Divides the segments that must be stored into runs. A new run begins wherever a node's copies begin or end. */
function runsOf ({ needed, holders }: Survey): Run[] {
  const edges = holders.flatMap(({ node, ranges }) =>
    ranges.flatMap(({ from, to }) => [{ at: from, node, has: true }, { at: to, node, has: false }])
  )
  const runs: Run[] = []
  const nodes = new Set<Shard>()
  let from = needed.from
  const endRun = (to: number): void => {
    if (from < to) {
      runs.push({ segments: to - from, nodes: [...nodes] })
      from = to
    }
  }

  for (const { at, node, has } of edges.sort((a, b) => a.at - b.at)) {
    endRun(at)
    if (has) {
      nodes.add(node)
    } else {
      nodes.delete(node)
    }
  }
  endRun(needed.to)

  return runs
}

/** Leaves one copy of each node in a run. Two cells of a node both have a segment while it moves between them. */
function oncePerNode ({ segments, nodes }: Run, members: readonly PlacementMember[]): Run {
  return { segments, nodes: [...new Map(nodes.map(cell => [hostAmong(members, cell.peerId), cell])).values()] }
}

function segmentsIn (runs: readonly Run[]): number {
  return runs.reduce((sum, { segments }) => sum + segments, 0)
}

/**
 * Returns a zone that has at least half of the copies of some segment, so that the other zones would have no majority
 * without it. A zone with a single copy doesn't count, because no placement could avoid that.
 */
function zoneMajorityIn (
  runs: readonly Run[],
  wanted: number,
  members: readonly PlacementMember[]
): ZoneMajority | undefined {
  const active = activeMembers(nodesOf(members))
  if (wanted < 2 || countByZone(active).size < 2) {
    return undefined
  }

  const tooMany = Math.max(2, Math.ceil(wanted / 2))
  for (const { nodes } of runs) {
    const surplus = Math.max(0, nodes.length - wanted)
    const zone = zoneWith(nodes, tooMany + surplus)
    if (zone != null) {
      const best = zonesApart(active).slice(0, wanted)
      return { zone, isAvoidable: zoneWith(best, tooMany) == null }
    }
  }

  return undefined
}

/** Returns a zone that has at least `count` of the nodes. */
function zoneWith (nodes: readonly Shard[], count: number): string | undefined {
  return [...countByZone(nodes)].find(([, inZone]) => inZone >= count)?.[0]
}

/** Returns true if some segment was written on other nodes than these. */
function wasWrittenElsewhere ({ hasMoved, newest }: Survey, shards: readonly Shard[]): boolean {
  return hasMoved || !areOnSameNodes(newest.shards, shards)
}

/** Describes each node that has a segment of the stream, or some of its survivors. */
function nodeCopiesOf (own: Survey, survivors: Survey | undefined): NodeCopies[] {
  const { newest, needed } = own
  const peers = new Set([...own.holders, ...survivors?.holders ?? []].map(({ node }) => node.peerId))

  return [...peers].map(peerId => {
    const segments = rangesOn(peerId, own)
    const hasSurvivors = survivors == null || covers(rangesOn(peerId, survivors), survivors.needed)
    return {
      peerId,
      segments,
      hasNewest: covers(segments, { from: newest.number, to: needed.to }),
      hasHistory: hasSurvivors && covers(segments, { from: needed.from, to: newest.number })
    }
  })
}

function rangesOn (peerId: string, { holders }: Survey): readonly SegmentRange[] {
  return holders.find(({ node }) => node.peerId === peerId)?.ranges ?? []
}
