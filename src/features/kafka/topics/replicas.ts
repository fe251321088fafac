/**
 * Describes the copies of a partition in Kafka's terms: its replicas, its in-sync replicas, and the replicas that a
 * move adds or removes. It does no I/O.
 */
import { activeMembers, areOnSameNodes, isPlacedOn } from '../../../placement/holders.js'
import { hostAmong, nodesOf } from '../../../base/members.js'
import type { Shard } from '../../../chain/index.js'
import type { PlacementMember } from '../../../placement/holders.js'
import type { CopyCount, NodeCopies } from '../../../protocols/redundancy/redundancy.pb.js'

/** What a gateway knows of a partition. */
export interface PartitionFacts {
  /** the shards of its newest segment */
  readonly shards: ReadonlyArray<Pick<Shard, 'peerId'>>
  /** the partition's setting for the number of copies, as far as this node knows it */
  readonly replication: number
  /** the nodes that an admin has chosen for it */
  readonly assigned: readonly string[] | undefined
  /** true if the move to these nodes has ended */
  readonly isAssignmentReached?: boolean | undefined
  readonly leader: string | undefined
  /** the result of counting the partition's copies; undefined if they couldn't be counted yet */
  readonly count: CopyCount | undefined
  readonly members: readonly PlacementMember[]
  readonly isUp: (peer: string) => boolean
}

/** The replicas of a partition. All lists contain peer ids. */
export interface Replicas {
  /**
   * The replicas in the order of their assignment, or with the leader first if there is no assignment. During a move,
   * they include the nodes that are being removed.
   */
  readonly all: readonly string[]
  /**
   * The in-sync replicas. If there are three, any two nodes can be lost without losing a record that is older than two
   * seconds.
   */
  readonly inSync: readonly string[]
  /** undefined unless the partition is being moved to its assigned nodes */
  readonly move?: Move
}

export interface Move {
  /** the assigned nodes that don't have all records yet */
  readonly adding: readonly string[]
  /** the nodes that aren't assigned, but still have records that are needed */
  readonly removing: readonly string[]
}

export function replicasOf (known: PartitionFacts): Replicas {
  const facts = { ...known, shards: presentShards(known) }
  const { assigned = [], shards, members } = facts
  const active = activeMembers(members).filter(({ peerId }) => assigned.includes(peerId))
  const isAssigned = assigned.length === shards.length && active.length === assigned.length

  // After a move has ended, another node only stands in for an assigned node that is down.
  const hasStandIn = facts.isAssignmentReached === true && !isPlacedOn(shards, assigned)

  return isAssigned && !hasStandIn ? assignedReplicas(facts, assigned) : placedReplicas(facts)
}

/**
 * Replaces each shard that has left the cluster with a member that has the newest segment now, preferably on the same
 * node. A locked partition needs that, because it never gets another segment.
 */
function presentShards ({ shards, count, members }: PartitionFacts): PartitionFacts['shards'] {
  const others = count?.nodes.filter(node => node.hasNewest && shards.every(({ peerId }) => peerId !== node.peerId))
  if (others == null || others.length === 0) {
    return shards
  }

  const present = [...shards]
  const nodeOf = ({ peerId }: Pick<Shard, 'peerId'>): string => hostAmong(members, peerId)
  for (const [index, shard] of shards.entries()) {
    if (members.every(({ peerId }) => peerId !== shard.peerId)) {
      const onSameNode = others.find(other => nodeOf(other) === nodeOf(shard))
      const onNewNode = others.find(other => !present.map(nodeOf).includes(nodeOf(other)))
      present[index] = onSameNode ?? onNewNode ?? shard
    }
  }

  return present
}

/**
 * Describes a partition whose nodes the cluster chooses. Its earlier segments may be on other nodes than its current
 * replicas. So the number of in-sync replicas is limited to the number of copies of its least replicated segment.
 */
function placedReplicas (facts: PartitionFacts): Replicas {
  const { shards, replication, leader, count, members, isUp } = facts
  const peers = shards.map(({ peerId }) => peerId)
  const leaders = leader == null ? [] : [leader]
  // A segment that was opened while nodes were down may have too few shards. Nodes that are down then fill up the list
  // of replicas, so that monitors see that the partition is under-replicated.
  const down = nodesOf(members).map(({ peerId }) => peerId)
    .filter(node => !isUp(node) && peers.every(peer => hostAmong(members, peer) !== node))
  const all = [...new Set([...leaders, ...peers, ...down])].slice(0, Math.max(peers.length, replication))
  if (count == null) {
    return { all, inSync: leaders }
  }

  const current = all.filter(peer => copiesOn(peer, facts)?.hasNewest === true)
  const hasHistory = (peer: string): boolean => copiesOn(peer, facts)?.hasHistory === true
  const best = current.toSorted((a, b) => Number(hasHistory(b)) - Number(hasHistory(a)))
    .slice(0, Math.max(1, count.copies))

  return { all, inSync: current.filter(peer => best.includes(peer)) }
}

/**
 * Describes a partition whose assignment can be followed: it names one node for each shard, and all of these nodes are
 * active members. A replica is in sync once it has all of the partition's records.
 */
function assignedReplicas (facts: PartitionFacts, assigned: readonly string[]): Replicas {
  const { shards, leader, count } = facts
  const peers = shards.map(({ peerId }) => peerId)
  const isPlaced = isPlacedOn(shards, assigned)
  const hasHistory = (peer: string): boolean => copiesOn(peer, facts)?.hasHistory === true
  const hasAll = (peer: string): boolean => hasHistory(peer) && copiesOn(peer, facts)?.hasNewest === true
  // The partition may have reached its new nodes just after the copies were counted.
  const hasMoved = count != null && (count.hasMoved || !areOnSameNodes(count.newest.shards, shards))
  // Only a node with the earlier segments is sure to know where they were written.
  const mayHaveMoved = count != null && count.segments > 1 && !count.nodes.some(node => node.hasHistory)
  // A replica that has had every segment from the start is not being added, even if it is down or lags.
  const isCopying = (hasMoved || mayHaveMoved) && facts.isAssignmentReached !== true && !assigned.every(hasHistory)
  if (isPlaced && !isCopying) {
    return { all: assigned, inSync: assigned.filter(peer => count == null ? peer === leader : hasAll(peer)) }
  }

  const adding = assigned.filter(peer => !peers.includes(peer) || (isCopying && !hasHistory(peer)))
  const sources = isCopying ? count.nodes.map(({ peerId }) => peerId) : []
  const removing = [...new Set([...peers, ...sources])].filter(peer => !assigned.includes(peer))
  // As in Kafka, the old replicas stay in sync until the move is over, but the list of in-sync replicas is never longer
  // than the counted number of copies.
  const remaining = removing.filter(peer => copiesOn(peer, facts) != null)
  const inSync = [...assigned.filter(hasAll), ...remaining].slice(0, Math.max(1, count?.copies ?? 0))

  return { all: [...assigned, ...removing], inSync, move: { adding, removing } }
}

/** Returns which segments a node had when the copies were last counted; undefined if the node is down now. */
function copiesOn (peer: string, { count, isUp }: PartitionFacts): NodeCopies | undefined {
  return isUp(peer) ? count?.nodes.find(({ peerId }) => peerId === peer) : undefined
}
