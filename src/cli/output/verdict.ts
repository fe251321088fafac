/** Decides whether a cluster is healthy, for the first line of `catenary status`. */
import { formatCount } from '../../base/format-count.js'
import { kindOf } from '../../chain/index.js'
import { isShort, isUnrestored } from './copy-counts.js'
import { wrapped } from './table.js'
import type { CopyCount, NodeReport } from '../../api/surface.js'
import type { NodeStatus } from '../../protocols/admin/service.js'

type ShardStatus = NodeStatus['shards'][number]

/** A node with less free space can't store another segment of the default size. */
const ROOM_BYTES_MIN = 64 * 1024 * 1024

/** Returns the ids of the streams that have an open shard, but no master among these shards. */
export function masterlessStreams (shards: readonly ShardStatus[]): Set<string> {
  const mastered = streamsOf(shards.filter(({ role }) => role === 'master'))

  return streamsOf(shards.filter(({ state, stream }) => state === 'opened' && !mastered.has(stream)))
}

/** Returns true if a shard is damaged or incomplete, or if its node reports another problem with it. */
export function isTroubled ({ state, reason }: ShardStatus): boolean {
  return state !== 'sealed' && (state !== 'opened' || reason != null)
}

/**
 * Returns a phrase for each kind of problem that a cluster has, the worst first.
 *
 * @param nodes - the reports of each node's cells
 * @param counts - the copies of all streams, or the reason why they couldn't be counted
 */
export function findProblems (
  nodes: ReadonlyArray<readonly NodeReport[]>,
  counts: readonly CopyCount[] | Error
): string[] {
  const statuses = nodes.flat().flatMap(({ status }) => status ?? [])
  const shards = statuses.flatMap(status => status.shards)
  const counted = counts instanceof Error ? [] : counts
  const answering = new Set(statuses.map(({ peerId }) => peerId))
  const isKafkaServed = statuses.some(({ servesKafka }) => servesKafka === true)
  const nodesWith = (has: (status: NodeStatus) => boolean): number =>
    nodes.filter(cells => cells.some(({ status }) => status != null && has(status))).length
  const isCutOff = (status: NodeStatus): boolean =>
    status.nodes.some(({ peerId, connected }) => !connected && peerId !== status.peerId && answering.has(peerId))

  const problems: string[] = []
  const add = (count: number, noun: string, problem: string, plural = `${noun}s`): void => {
    if (count > 0) {
      problems.push(`${formatCount(count, `${noun} has`, `${plural} have`)} ${problem}`)
    }
  }
  add(streamsOf(statuses.flatMap(({ forks }) => forks.map(({ first }) => first))).size, 'stream', 'forked')
  add(masterlessStreams(shards).size, 'stream', 'no master')
  add(nodes.filter(cells => cells.some(({ status }) => status == null)).length, 'node', 'not responded')
  add(nodesWith(isCutOff), 'node', 'no connection to a running node')
  add(nodesWith(({ freeBytes }) => freeBytes < ROOM_BYTES_MIN), 'node', 'almost no free disk space')
  add(counted.filter(isUnrestored).length, 'stream', 'not been restored')
  add(counted.filter(isShort).length, 'stream', 'too few copies')
  add(lackingNodes(counted, nodes.length).length, 'stream', 'a higher replication than the cluster has nodes in use')
  add(shards.filter(isTroubled).length, 'copy', 'reported a problem', 'copies')
  add(counted.filter(count => count.zoneMajority?.isAvoidable === true).length, 'stream', 'too many copies in one zone')
  add(nodesWith(({ overloadedMs }) => overloadedMs != null), 'node', 'too much load')
  add(nodesWith(({ servesKafka }) => isKafkaServed && servesKafka !== true), 'node', 'no listener for Kafka clients')
  if (counts instanceof Error) {
    problems.push('the copies could not be counted')
  }

  return problems
}

/** Returns one sentence about a cluster with these problems, and this number of nodes. */
export function describeVerdict (problems: readonly string[], nodes: number): string {
  if (problems.length > 0) {
    return wrapped(`Needs attention: ${problems.join('; ')}.`)
  }

  return nodes === 1
    ? 'Healthy: 1 node is up, and it has the only copy of each stream.'
    : `Healthy: ${nodes} nodes are up, and no stream has a problem.`
}

/**
 * Returns the users' streams whose replication is higher than the number of nodes. A cluster that has only ever had one
 * node is an exception: its user expects one copy, so none of its streams is returned.
 */
function lackingNodes (counts: readonly CopyCount[], nodes: number): CopyCount[] {
  const isAlone = nodes === 1 && counts.every(({ hasMoved }) => !hasMoved)

  return isAlone
    ? []
    : counts.filter(({ name, wanted, newest }) => kindOf(name).holds === 'data' && wanted < newest.replication)
}

function streamsOf (items: ReadonlyArray<{ readonly stream: string }>): Set<string> {
  return new Set(items.map(({ stream }) => stream))
}
