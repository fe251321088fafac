/**
 * Answers DeleteRecords, which moves the start of partitions for Kafka clients. A stream can only be trimmed by whole
 * segments, so the catalog stores the exact offset at which the partition now starts.
 */
import { inParallel } from '../../../base/in-parallel.js'
import { lruCache } from '../../../base/lru-cache.js'
import { SingleFlight } from '../../../base/single-flight.js'
import { idToHash, PARTITIONS_MAX } from '../../../chain/index.js'
import { distinctPartitions } from '../wire/distinct.js'
import { adminFailure, KAFKA } from '../wire/errors.js'
import { administeredPartition, isConfirmedLeader, startOf } from '../topics/topic-access.js'
import { policyOf } from '../topics/topic-policy.js'
import { DeletedRecordsTrimmer } from './deleted-records-trimmer.js'
import type { TrimmerRuntime } from './deleted-records-trimmer.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'

/** the offset by which a client means the end of the partition */
const HIGH_WATERMARK = -1
/**
 * The shortest time between two commands with which this node stores new starts in the catalog, in ms. This keeps
 * clients from flooding the catalog, however many requests they send.
 */
const COMMAND_INTERVAL_MS = 250
const TRIM_CONCURRENCY = 16
/** the number of partitions whose confirmed starts are remembered: as many as a cluster can have */
const CONFIRMED_MAX = 65_536

type Runtime = TrimmerRuntime & Pick<GatewayRuntime, 'self' | 'access' | 'catalogStream' | 'heads'>

type AskedPartition = ItemOf<ItemOf<RequestOf<'DeleteRecords'>['topics']>['partitions']>
type Result = Omit<ItemOf<ItemOf<ResponseOf<'DeleteRecords'>['topics']>['partitions']>, 'partitionIndex'>

export class DeleteRecords {
  readonly handlers: Handlers<'DeleteRecords'> = {
    DeleteRecords: async (request, session) => await this.#delete(request, session)
  }

  readonly trimmer: DeletedRecordsTrimmer
  readonly #runtime: Runtime
  /** for each partition, the last start that all its followers that were up have confirmed */
  readonly #confirmed = lruCache<StreamId, Height>(CONFIRMED_MAX)
  /** the new start of each stream, which the next command stores in the catalog */
  readonly #pending = new Map<StreamId, Height>()
  readonly #storing = new SingleFlight(async () => {
    await this.#store()
  })
  #storedAtMs = -Infinity

  constructor (runtime: Runtime) {
    this.#runtime = runtime
    this.trimmer = new DeletedRecordsTrimmer(runtime)
  }

  async #delete ({ topics }: RequestOf<'DeleteRecords'>, session: Session): Promise<ResponseOf<'DeleteRecords'>> {
    const unseen = distinctPartitions<AskedPartition>(({ partitionIndex }) => partitionIndex)
    const moved: StreamId[] = []
    const results = await Promise.all(topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        unseen(name, partitions).map(async ({ partitionIndex, offset }) => {
          const place = { topic: name, partition: partitionIndex }
          const named = administeredPartition(this.#runtime, session, 'removeRecords', place)
          const result = typeof named === 'number'
            ? { errorCode: named }
            : await this.#move(name, named.stream, offset)
              .catch((err: unknown): Result => ({ errorCode: adminFailure(err, KAFKA.invalidRequest).errorCode }))
          if (typeof named !== 'number' && result.errorCode == null) {
            moved.push(named.stream)
          }
          return { partitionIndex, lowWatermark: -1, ...result }
        })
      )
    })))
    await inParallel(moved, TRIM_CONCURRENCY, async stream => await this.trimmer.trimIfLarge(stream))

    return { topics: results }
  }

  async #move (topic: string, stream: StreamId, offset: Height): Promise<Result> {
    const { access, catalog, catalogStream, client, self, heads, shards } = this.#runtime
    if (!access.may(self, 'trim', { stream })) {
      await catalogStream.recheck() // The permission may just have been granted through another node.
    }
    const owner = shards.tail(stream)
    if (
      heads.isLocked(stream) || !access.may(self, 'trim', { stream }) || !policyOf(catalog, topic).mayDeleteRecords
    ) {
      return { errorCode: KAFKA.policyViolation }
    }
    if (owner?.role !== 'master' || !await isConfirmedLeader(owner)) {
      return { errorCode: KAFKA.notLeader }
    }
    const dataEnd = owner.dataEnd ??
      ((await (await client.openPartition(stream)).tail({ fresh: true })).height ?? -1) + 1
    const start = startOf(this.#runtime, stream)
    const end = Math.max(start, dataEnd)
    const height = offset === HIGH_WATERMARK ? end : offset
    if (height < 0 || height > end) {
      return { errorCode: KAFKA.offsetOutOfRange }
    }
    // A repeated request must wait for the followers too, although the start has already moved.
    const hidden = height > start ? height : Math.min(height, catalog.byStream(stream)?.kafkaStart ?? 0)
    const isConfirmed = (): boolean => hidden <= (this.#confirmed.get(stream) ?? 0)
    if (!isConfirmed()) {
      this.trimmer.postpone(stream)
      this.#pending.set(stream, Math.max(hidden, this.#pending.get(stream) ?? 0))
      await this.#storing.run()
    }

    // The partition's new start may also have been sent to the catalog in another request's command, which has failed.
    return isConfirmed() ? { lowWatermark: startOf(this.#runtime, stream) } : { errorCode: KAFKA.requestTimedOut }
  }

  async #store (): Promise<void> {
    const { catalogStream, clock, segments } = this.#runtime
    if (this.#pending.size === 0) {
      return
    }
    await clock.delay(Math.max(0, Math.ceil(this.#storedAtMs + COMMAND_INTERVAL_MS - clock.nowMs())))
    const pending = [...this.#pending]
    this.#pending.clear()
    this.#storedAtMs = clock.nowMs()
    const replicasOf = (stream: StreamId): string[] => segments.newest(stream)?.shards.map(({ peerId }) => peerId) ?? []
    while (pending.length > 0) {
      const some = pending.splice(0, PARTITIONS_MAX)
      const starts = some.map(([stream, height]) => ({ streamId: idToHash(stream), height }))
      // Followers serve consumers too, so they must know the new start before the client gets its answer.
      const replicas = new Set(some.flatMap(([stream]) => replicasOf(stream)))
      const late = await catalogStream.submitAndSpread({ kafkaStartsMoved: { starts } }, replicas)
      for (const [stream, height] of some) {
        if (!replicasOf(stream).some(peer => late.has(peer))) {
          this.#confirmed.set(stream, height)
        }
      }
    }
  }
}
