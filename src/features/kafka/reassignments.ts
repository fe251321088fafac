/** Assigns partitions to nodes. The catalog records an assignment, and the partition's master carries it out. */
import { inParallel } from '../../base/in-parallel.js'
import { idToHash, SHARDS_MAX } from '../../chain/index.js'
import { activeMembers, isPlacedOn } from '../../placement/holders.js'
import { COMMAND_BYTES } from './config-admin.js'
import { distinctPartitions } from './distinct.js'
import { adminFailure, KAFKA, KafkaError } from './errors.js'
import { allowedPartition, demandAdmin, isAdminOf } from './topic-access.js'
import { allTopics, partitionOf, partitionsOf } from './topics.js'
import type { NamedStream } from '../../cluster/catalog.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { Metadata } from './metadata.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'

/** how many partitions of a request are changed concurrently */
const CONCURRENCY = 16
/** how long a request waits for its moves, and how often it looks, in ms. Later ones are listed as in progress */
const [MOVES_WAIT_MS, MOVES_EVERY_MS] = [5_000, 50]

type Runtime = Pick<
  GatewayRuntime,
  'self' | 'access' | 'catalog' | 'catalogStream' | 'changeQuota' | 'client' | 'clock' | 'hub' | 'members'
>
type Request = RequestOf<'AlterPartitionReassignments'>
type Asked = ItemOf<ItemOf<Request['topics']>['partitions']> & { readonly topic: string }

/** Returns the peer ids of a partition's replicas. @throws {KafkaError} unless they are so many available nodes */
export function peersOf (
  { catalog, hub, members, self }: Pick<Runtime, 'catalog' | 'hub' | 'members' | 'self'>,
  ids: readonly number[],
  count = ids.length
): string[] {
  const available = activeMembers(members.all()).filter(({ peerId }) => peerId === self || hub.isUp(peerId))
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

  return peers
}

export class Reassignments {
  readonly handlers: Handlers<'AlterPartitionReassignments' | 'ListPartitionReassignments'> = {
    AlterPartitionReassignments: async (request, session) => await this.#alter(request, session),
    ListPartitionReassignments: async (request, session) => await this.#list(request, session)
  }

  readonly #runtime: Runtime
  readonly #metadata: Pick<Metadata, 'idsOf' | 'leaderOf' | 'replicasOf' | 'shardsOf'>

  constructor (runtime: Runtime, metadata: Metadata) {
    this.#runtime = runtime
    this.#metadata = metadata
  }

  async #alter (request: Request, session: Session): Promise<ResponseOf<'AlterPartitionReassignments'>> {
    const { clock } = this.#runtime
    const { topics, timeoutMs, allowReplicationFactorChange } = request
    const unseen = distinctPartitions<Omit<Asked, 'topic'>>(({ partitionIndex }) => partitionIndex)
    const moves: Array<() => boolean> = []
    const responses = []
    for (const { name: topic, partitions } of topics) {
      const results = await inParallel(unseen(topic, partitions), CONCURRENCY, async ({ partitionIndex, replicas }) => {
        try {
          const [named, peers] = await this.#assign({ topic, partitionIndex, replicas }, request, session)
          moves.push(() => peers.length === 0 || isPlacedOn(this.#metadata.shardsOf(named), peers))
          return { partitionIndex }
        } catch (err) {
          return { partitionIndex, ...adminFailure(err, KAFKA.invalidReplicaAssignment) }
        }
      })
      responses.push({ name: topic, partitions: results })
    }
    const untilMs = clock.nowMs() + Math.min(timeoutMs / 2, MOVES_WAIT_MS)
    while (!moves.every(isDone => isDone()) && clock.nowMs() < untilMs && !session.signal.aborted) {
      await clock.delay(MOVES_EVERY_MS, session.signal)
    }

    return { allowReplicationFactorChange, responses }
  }

  /** Returns the partition and its new nodes; none if there is no move to wait for. */
  async #assign (
    { topic, partitionIndex: partition, replicas }: Asked,
    { allowReplicationFactorChange }: Request,
    { peer, signal }: Session
  ): Promise<[NamedStream, string[]]> {
    const { access, catalog, catalogStream, changeQuota, client, self } = this.#runtime
    const named = allowedPartition(this.#runtime, peer, 'find', { topic, partition })
    if (typeof named === 'number') {
      throw new KafkaError(named, `${topic} has no partition ${partition}, or the client may not use it`)
    }
    const whole = partitionOf(catalog, topic, 0)!
    const reported = this.#metadata.replicasOf(named, await this.#metadata.leaderOf(named.stream))
    const isSame = this.#metadata.idsOf(reported).join() === replicas?.join() && !this.#isMoving(named)
    if (isSame && isAdminOf(this.#runtime, peer, whole) && !access.may(self, 'alter', { stream: whole.stream })) {
      return [named, []] // tools repeat the present assignment, which needs no permission of the nodes
    }
    demandAdmin(this.#runtime, peer, whole, KAFKA.policyViolation)
    const peers = replicas == null ? [] : peersOf(this.#runtime, replicas)
    if (replicas == null && !this.#isMoving(named)) {
      throw new KafkaError(KAFKA.noReassignmentInProgress, `Partition ${partition} of ${topic} is not being moved`)
    }
    if (replicas != null && !allowReplicationFactorChange && peers.length !== this.#metadata.shardsOf(named).length) {
      throw new KafkaError(KAFKA.invalidReplicationFactor, 'The request does not allow another number of replicas')
    }
    changeQuota.count(peer, named, topic, COMMAND_BYTES)
    // first, because the stream may be locked, or exceed its quota
    if (replicas != null) {
      await (await client.openPartition(named.stream, { signal })).alter({ replication: peers.length }, { signal })
    }
    await catalogStream.submit({ shardsAssigned: { streamId: idToHash(named.stream), peers } })

    return [named, peers]
  }

  async #list (
    { topics }: RequestOf<'ListPartitionReassignments'>,
    session: Session
  ): Promise<ResponseOf<'ListPartitionReassignments'>> {
    const { access, catalog, catalogStream } = this.#runtime
    if (!access.may(session.peer, 'describe')) {
      return { errorCode: KAFKA.clusterAuthorizationFailed }
    }
    await catalogStream.catchUp() // another node may just have accepted a move
    const asked = topics && new Map(topics.map(({ name, partitionIndexes }) => [name, new Set(partitionIndexes)]))
    const visible = allTopics(catalog).filter(({ stream }) => access.may(session.peer, 'find', { stream }))
    const listed = await Promise.all(visible.map(async ({ name }) => {
      const partitions = await Promise.all(
        partitionsOf(catalog, name).map(async (named, partitionIndex) => {
          if (named.assigned == null || (asked != null && asked.get(name)?.has(partitionIndex) !== true)) {
            return []
          }
          await this.#metadata.leaderOf(named.stream, session) // finds its newest segment
          const present = this.#metadata.idsOf(this.#metadata.shardsOf(named).map(({ peerId }) => peerId))
          const wanted = this.#metadata.idsOf(named.assigned.peers)
          const addingReplicas = wanted.filter(id => !present.includes(id))
          const removingReplicas = present.filter(id => !wanted.includes(id))
          const replicas = [...wanted, ...removingReplicas]
          return this.#isMoving(named) ? { partitionIndex, replicas, addingReplicas, removingReplicas } : []
        })
      )
      return { name, partitions: partitions.flat() }
    }))

    return { topics: listed.filter(({ partitions }) => partitions.length > 0) }
  }

  /** Returns true if a partition has an assignment that still applies, and isn't on those nodes. */
  #isMoving (named: NamedStream): boolean {
    const [peers, shards] = [named.assigned?.peers ?? [], this.#metadata.shardsOf(named)]
    const active = activeMembers(this.#runtime.members.all()).filter(({ peerId }) => peers.includes(peerId))

    return peers.length === shards.length && active.length === peers.length && !isPlacedOn(shards, peers)
  }
}
