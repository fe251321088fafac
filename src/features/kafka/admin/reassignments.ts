/**
 * Moves partitions to the nodes that a client assigns. The catalog records the assignment, the partition's master
 * continues the stream on those nodes, and they copy its earlier segments. A move is listed as in progress until the
 * nodes have all segments.
 */
import { inParallel } from '../../../base/in-parallel.js'
import { idToHash, namedBySeal, SHARDS_MAX } from '../../../chain/index.js'
import { activeMembers, areOnSameNodes } from '../../../placement/holders.js'
import { covers } from '../../../protocols/redundancy/ranges.js'
import { COMMAND_BYTES } from './config-admin.js'
import { ReachedAssignments } from './reached-assignments.js'
import { distinctPartitions } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { administeredPartition, demandNodeAdmin, topicAsked } from '../topics/topic-access.js'
import { allTopics, partitionOf, partitionsOf } from '../topics/topics.js'
import { countNodes } from '../../../base/members.js'
import type { Descriptor } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Metadata } from '../topics/metadata.js'
import type { Move } from '../topics/replicas.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'

/** how many partitions of a request are changed concurrently */
const CONCURRENCY = 16
/** how long a request waits for its moves, in ms. Moves that take longer are listed as in progress */
const MOVES_WAIT_MS = 5_000
/** how often a waiting request checks its moves, in ms */
const MOVES_EVERY_MS = 50
/** how many of a partition's segments are searched to find its former nodes, when its move is canceled */
const LOOK_BACK_SEGMENTS = 1_024

type Runtime = Pick<
  GatewayRuntime,
  | 'self'
  | 'access'
  | 'catalog'
  | 'catalogStream'
  | 'changeQuota'
  | 'client'
  | 'clock'
  | 'hub'
  | 'logger'
  | 'members'
  | 'shards'
>
type Request = RequestOf<'AlterPartitionReassignments'>
type Asked = ItemOf<ItemOf<Request['topics']>['partitions']> & { readonly topic: string }

/** The nodes and the number of replicas that a partition gets for its future segments. */
interface Layout {
  /** the partition's nodes, the preferred leader first; empty if the cluster chooses them */
  readonly peers: readonly string[]
  readonly replication: number
}

/**
 * Returns the peer ids for the node ids of a partition's replicas.
 *
 * @throws {KafkaError} unless `ids` names exactly `count` different nodes that are available
 */
export function peersOf (
  { catalog, hub, members, self }: Pick<Runtime, 'catalog' | 'hub' | 'members' | 'self'>,
  ids: readonly number[],
  count = ids.length
): string[] {
  const available = activeMembers(members.cells()).filter(({ peerId }) => peerId === self || hub.isUp(peerId))
  const nodes = new Map(available.map(({ peerId }) => [catalog.member(peerId)?.number, peerId]))
  const peers = [...new Set(ids)].flatMap(id => nodes.get(id) ?? [])
  if (ids.length !== count || peers.length !== count || count < 1 || count > SHARDS_MAX) {
    throw new KafkaError(
      KAFKA.invalidReplicaAssignment,
      `A partition needs ${
        Math.min(Math.max(1, count), SHARDS_MAX)
      } different replicas among the nodes that are up and not leaving: ${[...nodes.keys()].join(', ')}`
    )
  }
  if (countNodes(available.filter(({ peerId }) => peers.includes(peerId))) < count) {
    throw new KafkaError(
      KAFKA.invalidReplicaAssignment,
      `Some of the brokers ${
        ids.join(', ')
      } are cells of one node, and would fail together. Choose brokers whose ids differ in their last three digits`
    )
  }

  return peers
}

export class Reassignments {
  readonly handlers: Handlers<'AlterPartitionReassignments' | 'ListPartitionReassignments'> = {
    AlterPartitionReassignments: async (request, session) => await this.#alter(request, session),
    ListPartitionReassignments: async (request, session) => await this.#list(request, session)
  }

  readonly reached: ReachedAssignments
  readonly #runtime: Runtime
  readonly #metadata: Pick<Metadata, 'counts' | 'idsOf' | 'leaderOf' | 'replicasOf' | 'shardsOf'>

  constructor (runtime: Runtime, metadata: Metadata) {
    this.#runtime = runtime
    this.#metadata = metadata
    this.reached = new ReachedAssignments(runtime, metadata)
  }

  async #alter (request: Request, session: Session): Promise<ResponseOf<'AlterPartitionReassignments'>> {
    const { topics, timeoutMs, allowReplicationFactorChange } = request
    if (!this.#runtime.access.may(session, 'balance')) {
      const { message: errorMessage } = this.#runtime.access.refusal(session, 'balance')
      return { errorCode: KAFKA.clusterAuthorizationFailed, errorMessage }
    }
    const unseen = distinctPartitions<Omit<Asked, 'topic'>>(({ partitionIndex }) => partitionIndex)
    const moved: NamedStream[] = []
    const responses = []
    for (const { name: topic, partitions } of topics) {
      const results = await inParallel(unseen(topic, partitions), CONCURRENCY, async ({ partitionIndex, replicas }) => {
        try {
          moved.push(await this.#assign({ topic, partitionIndex, replicas }, request, session))
          return { partitionIndex }
        } catch (err) {
          return { partitionIndex, ...adminFailure(err, KAFKA.invalidReplicaAssignment, session) }
        }
      })
      responses.push({ name: topic, partitions: results })
    }
    await this.#awaitMoves(moved, Math.min(timeoutMs / 2, MOVES_WAIT_MS), session.signal)

    return { allowReplicationFactorChange, responses }
  }

  /** Waits until the partitions are on their nodes, for a limited time. */
  async #awaitMoves (partitions: readonly NamedStream[], waitMs: number, signal: AbortSignal): Promise<void> {
    const { catalog, clock } = this.#runtime
    const untilMs = clock.nowMs() + waitMs
    let moving = partitions
    while (moving.length > 0 && clock.nowMs() < untilMs && !signal.aborted) {
      await this.#metadata.counts.recount(moving.map(({ stream }) => stream))
      const current = moving.flatMap(({ stream }) => catalog.byStream(stream) ?? [])
      moving = current.filter(named => !this.#hasArrived(named))
      await this.reached.record(current)
      if (moving.length > 0) {
        await clock.delay(MOVES_EVERY_MS, signal)
      }
    }
  }

  /**
   * Returns true if a partition has no assignment, or if this node sees that the move to the assigned nodes is
   * complete.
   */
  #hasArrived (named: NamedStream): boolean {
    const { length } = named.assigned?.peers ?? []

    return length === 0 || (length === this.#metadata.shardsOf(named).length && this.#moveOf(named) == null)
  }

  /** Begins or cancels the move of a partition, and returns the partition. */
  async #assign (
    { topic, partitionIndex: partition, replicas }: Asked,
    { allowReplicationFactorChange }: Request,
    session: Session
  ): Promise<NamedStream> {
    const { peer, signal } = session
    const { access, catalog, changeQuota, client, self } = this.#runtime
    const named = administeredPartition(this.#runtime, session, 'reassign', { topic, partition })
    if (named === KAFKA.topicAuthorizationFailed) {
      throw access.refusal(session, 'reassign', topicAsked(this.#runtime, session, topic))
    }
    if (typeof named === 'number') {
      throw new KafkaError(named, `${topic} has no partition ${partition}`)
    }
    const whole = partitionOf(catalog, topic, 0)!
    await this.#metadata.counts.recount([named.stream])
    const { all, move } = this.#metadata.replicasOf(named, await this.#metadata.leaderOf(named.stream))
    const isSame = this.#metadata.idsOf(all).join() === replicas?.join() && move == null
    if (isSame && !access.may(self, 'alter', { stream: whole.stream })) {
      // Tools may send the current assignment again. That changes nothing, so this node needs no permission to alter
      // the topic.
      return named
    }
    demandNodeAdmin(this.#runtime, whole, KAFKA.policyViolation)
    const peers = replicas == null ? undefined : peersOf(this.#runtime, replicas)
    if (peers == null && move == null) {
      throw new KafkaError(KAFKA.noReassignmentInProgress, `Partition ${partition} of ${topic} is not being moved`)
    }
    if (peers != null && !allowReplicationFactorChange && peers.length !== this.#metadata.shardsOf(named).length) {
      throw new KafkaError(KAFKA.invalidReplicationFactor, 'The request does not allow another number of replicas')
    }
    changeQuota.count(peer, named, topic, COMMAND_BYTES)
    const opened = await client.openPartition(named.stream, { signal })
    const layout = peers == null
      ? await this.#layoutBefore(named, opened, signal)
      : { peers, replication: peers.length }
    await this.#continueOn(layout, named, opened, signal)

    return named
  }

  /**
   * Makes a partition continue on the given nodes, with the given replication. The nodes are recorded in the catalog
   * before the replication is changed, so that both take effect with the same new segment. If the change of the
   * replication is refused, for example because of a quota, the partition gets its previous assignment back.
   */
  async #continueOn (
    { peers, replication }: Layout,
    { stream, assigned }: NamedStream,
    partition: Partition,
    signal: AbortSignal
  ): Promise<void> {
    const assign = async (to: readonly string[]): Promise<void> => {
      await this.#runtime.catalogStream.submit({ shardsAssigned: { streamId: idToHash(stream), peers: to } })
    }

    await partition.checkAlter({ replication }, signal)
    await assign(peers)
    try {
      await partition.alter({ replication }, { signal })
    } catch (err) {
      await assign(assigned?.peers.filter(peer => this.#runtime.members.has(peer)) ?? [])
      throw err
    }
  }

  /**
   * Returns the nodes and the replication that a partition gets back when its move is canceled: those from before the
   * move. If a former node has left, is leaving, or no longer has the records from before the move, the cluster chooses
   * the nodes instead.
   *
   * If all assigned nodes that are up have those records, the move may have ended without being recorded, and only look
   * unfinished because a node is down. The cluster then chooses the nodes, and the replication isn't lowered, so that a
   * cancellation never deletes copies on which an operator relies.
   */
  async #layoutBefore (named: NamedStream, partition: Partition, signal: AbortSignal): Promise<Layout> {
    const { number, shards, master, settings: { replication } } = await this.#segmentBefore(named, partition, signal)
    const { self, hub, members } = this.#runtime
    const nodes = this.#metadata.counts.get(named.stream)?.nodes ?? []
    const from = Math.min(...nodes.flatMap(({ segments }) => segments[0]?.from ?? []))
    const hasEarlierRecords = (peer: string): boolean =>
      covers(nodes.find(({ peerId }) => peerId === peer)?.segments ?? [], { from, to: number + 1 })
    const assigned = named.assigned?.peers ?? []
    if (assigned.filter(peer => peer === self || hub.isUp(peer)).every(hasEarlierRecords)) {
      return { peers: [], replication: Math.max(replication, assigned.length) }
    }

    const active = activeMembers(members.cells()).map(({ peerId }) => peerId)
    const peers = [...new Set([shards[master]!, ...shards].map(({ peerId }) => peerId))]
    const canReturn = peers.every(peer => active.includes(peer) && hasEarlierRecords(peer))

    return { peers: canReturn ? peers : [], replication }
  }

  /** Returns the last segment that a partition had before it began to move to its assigned nodes. */
  async #segmentBefore (named: NamedStream, partition: Partition, signal: AbortSignal): Promise<Descriptor> {
    const target = (named.assigned?.peers ?? []).map(peerId => ({ peerId }))
    const newest = await partition.provenDescriptor(signal)
    const inSync = this.#metadata.counts.get(named.stream)?.nodes.filter(node => node.hasNewest && node.hasHistory)
    if (!areOnSameNodes(newest.shards, target) && areOnSameNodes(newest.shards, inSync ?? [])) {
      return newest // The partition has not left its former nodes yet.
    }

    const from = Math.max(0, newest.number - LOOK_BACK_SEGMENTS)
    const { descriptor: first } = await partition.provenSegment(signal, from)
    const seals = from < newest.number ? await partition.seals(from, newest.number, signal) : []
    const segments = [
      first,
      ...seals.flatMap(({ frameBytes }) => namedBySeal(named.stream, frameBytes)?.descriptor ?? [])
    ]
    // The newest segment need not be on the assigned nodes, because one of them may have failed since. So this finds
    // the last segment that was on those nodes, and searches backwards from there.
    const onTarget = segments.findLastIndex(({ shards }) => areOnSameNodes(shards, target))

    return segments.slice(0, Math.max(0, onTarget)).findLast(({ shards }) => !areOnSameNodes(shards, target)) ?? newest
  }

  async #list (
    { topics }: RequestOf<'ListPartitionReassignments'>,
    session: Session
  ): Promise<ResponseOf<'ListPartitionReassignments'>> {
    const { access, catalog, catalogStream } = this.#runtime
    if (!access.may(session, 'describeNodes')) {
      return { errorCode: KAFKA.clusterAuthorizationFailed }
    }
    await catalogStream.catchUp() // another node may just have accepted a move
    const asked = topics && new Map(topics.map(({ name, partitionIndexes }) => [name, new Set(partitionIndexes)]))
    const assigned = allTopics(catalog)
      .filter(({ stream }) => access.may(session, 'locate', { stream }))
      .flatMap(({ name }) =>
        partitionsOf(catalog, name).map((named, partitionIndex) => ({ name, named, partitionIndex }))
      )
      .filter(({ named }) => (named.assigned?.peers.length ?? 0) > 0 && named.isAssignmentReached !== true)
      .filter(({ name, partitionIndex }) => asked == null || asked.get(name)?.has(partitionIndex) === true)
    // Looking up a leader also makes this node learn the partition's newest segment.
    await Promise.all(assigned.map(async ({ named }) => await this.#metadata.leaderOf(named.stream, session)))
    await this.#metadata.counts.recount(assigned.map(({ named }) => named.stream))

    const moving = assigned.flatMap(({ name, named, partitionIndex }) => {
      const { all, move } = this.#metadata.replicasOf(named, undefined)
      if (move == null) {
        return []
      }
      const replicas = this.#metadata.idsOf(all)
      const addingReplicas = this.#metadata.idsOf(move.adding)
      const removingReplicas = this.#metadata.idsOf(move.removing)
      return { name, partition: { partitionIndex, replicas, addingReplicas, removingReplicas } }
    })

    // A move that is reported as ended must not be listed again.
    await this.reached.record(assigned.map(({ named }) => named))

    return {
      topics: [...Map.groupBy(moving, ({ name }) => name)].map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition }) => partition)
      }))
    }
  }

  #moveOf (named: NamedStream): Move | undefined {
    return this.#metadata.replicasOf(named, undefined).move
  }
}
