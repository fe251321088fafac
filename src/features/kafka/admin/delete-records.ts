/**
 * Answers DeleteRecords, which moves the start of partitions for Kafka clients. A stream can only be trimmed by whole
 * segments, so the catalog stores the exact offset at which the partition now starts.
 */
import { inParallel } from '../../../base/in-parallel.js'
import { SingleFlight } from '../../../base/single-flight.js'
import { idToHash, PARTITIONS_MAX } from '../../../chain/index.js'
import { distinctPartitions } from '../wire/distinct.js'
import { adminFailure, KAFKA } from '../wire/errors.js'
import { administeredPartition, isConfirmedLeader, startOf } from '../topics/topic-access.js'
import { policyOf } from '../topics/topic-policy.js'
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

type Runtime = Pick<
  GatewayRuntime,
  | 'self'
  | 'access'
  | 'catalog'
  | 'catalogStream'
  | 'client'
  | 'clock'
  | 'logger'
  | 'segments'
  | 'sealHistory'
  | 'shards'
>

type AskedPartition = ItemOf<ItemOf<RequestOf<'DeleteRecords'>['topics']>['partitions']>
type Result = Omit<ItemOf<ItemOf<ResponseOf<'DeleteRecords'>['topics']>['partitions']>, 'partitionIndex'>

export class DeleteRecords {
  readonly handlers: Handlers<'DeleteRecords'> = {
    DeleteRecords: async (request, session) => await this.#delete(request, session)
  }

  readonly #runtime: Runtime
  /** the new start of each stream, which the next command stores in the catalog */
  readonly #pending = new Map<StreamId, Height>()
  readonly #storing = new SingleFlight(async () => {
    await this.#store()
  })
  #storedAtMs = -Infinity

  constructor (runtime: Runtime) {
    this.#runtime = runtime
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
    await inParallel(moved, TRIM_CONCURRENCY, async stream => {
      await this.#trim(stream).catch((err: unknown) => {
        this.#runtime.logger('kafka')(
          'could not trim stream %s, and the next DeleteRecords will retry: %e',
          stream,
          err
        )
      })
    })

    return { topics: results }
  }

  async #move (topic: string, stream: StreamId, offset: Height): Promise<Result> {
    const { access, catalog, catalogStream, client, self, shards } = this.#runtime
    if (!access.may(self, 'trim', { stream })) {
      await catalogStream.recheck() // The permission may just have been granted through another node.
    }
    const owner = shards.tail(stream)
    if (
      shards.isLocked(stream) || !access.may(self, 'trim', { stream }) || !policyOf(catalog, topic).mayDeleteRecords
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
    if (height > start) {
      this.#pending.set(stream, Math.max(height, this.#pending.get(stream) ?? 0))
      await this.#storing.run()
    }
    const lowWatermark = startOf(this.#runtime, stream)

    // The partition's new start may have been sent to the catalog in another request's command. If that command has
    // failed, the start hasn't moved, and the client gets a timeout.
    return lowWatermark < height ? { errorCode: KAFKA.requestTimedOut } : { lowWatermark }
  }

  async #store (): Promise<void> {
    const { catalogStream, clock, segments } = this.#runtime
    if (this.#pending.size === 0) {
      return
    }
    await clock.delay(Math.max(0, Math.ceil(this.#storedAtMs + COMMAND_INTERVAL_MS - clock.nowMs())))
    const starts = [...this.#pending].map(([stream, height]) => ({ streamId: idToHash(stream), height }))
    // Followers serve consumers too, so they must know the new start before the client gets its answer.
    const shards = [...this.#pending.keys()].flatMap(stream => segments.newest(stream)?.shards ?? [])
    const replicas = new Set(shards.map(({ peerId }) => peerId))
    this.#pending.clear()
    this.#storedAtMs = clock.nowMs()
    while (starts.length > 0) {
      await catalogStream.submitAndSpread({ kafkaStartsMoved: { starts: starts.splice(0, PARTITIONS_MAX) } }, replicas)
    }
  }

  /**
   * Trims the whole segments before the partition's start, once they hold half a segment's capacity together. This
   * threshold is needed because trimming seals the open segment. Without the threshold, each call would trim one small
   * segment and create another small segment.
   */
  async #trim (stream: StreamId): Promise<void> {
    const { client, segments, sealHistory, shards } = this.#runtime
    const owner = shards.tail(stream)
    const oldest = await sealHistory.find(stream, { number: 0 })
    const kept = await sealHistory.find(stream, { height: startOf(this.#runtime, stream) })
    if (owner == null || kept == null || kept.number === oldest?.number) {
      return
    }
    const { capacity } = (oldest == null ? undefined : await segments.descriptorOf(oldest.segment)) ?? owner.descriptor
    if (kept.baseBytes - (oldest?.baseBytes ?? 0) >= capacity / 2) {
      await (await client.openPartition(stream)).trim({ before: kept.baseHeight })
    }
  }
}
