/** Answers Produce requests: it waits for each batch's turn, and passes the batch to the `BatchWriter`. */
import { OverloadedError } from '../../../base/errors.js'
import { isLargeRecord } from '../wire/batch.js'
import { KAFKA, KafkaError, messageOf, produceCode } from '../wire/errors.js'
import { Producers } from './producers.js'
import { quotaWaitMs } from '../server/quota-wait.js'
import { RequestDeadline } from './request-deadline.js'
import { awaitPartitions } from '../topics/topic-access.js'
import { nameOfId } from '../topics/topic-ids.js'
import { RecordError } from '../topics/topic-policy.js'
import { partitionOf } from '../topics/topics.js'
import { BatchWriter, OWN_WRITE_MS } from './batch-writer.js'
import { ProducerRequests } from './producer-requests.js'
import type { Demand } from '../../../protocols/wire/admission.js'
import type { StreamId } from '../../../chain/index.js'
import type { Ack } from '../../../chain/ack.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Place } from './producers.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'
import type { Staging } from '../transactions/staging.js'
import type { BatchResponse, BatchWriterOptions, BatchWriterRuntime, Writing } from './batch-writer.js'
import type { ProducerRequestsOptions, ProducerRequestsRuntime } from './producer-requests.js'

/** how long a request may wait for an overloaded node before its client is told to pause, in ms */
const THROTTLED_AFTER_MS = 1_000
/**
 * How long a client is told to pause after its request has waited for `THROTTLED_AFTER_MS`, in ms. The pause is short,
 * so that the node doesn't run out of work.
 */
const THROTTLE_MS = 100
/**
 * The node's `Admission` limits how many requests begin together, and counts a batch as this fraction of a request.
 * Batches that begin together share one sync of the disk. Once a Kafka client has sent its batches, it can't merge them
 * into larger ones, so the node lets more of them begin together instead.
 */
const BATCH_WEIGHT = 1 / 4

const ACKS: ReadonlyMap<number, Ack> = new Map([[-1, 'quorum'], [0, 'none'], [1, 'master']])

type Runtime = BatchWriterRuntime & ProducerRequestsRuntime & Pick<GatewayRuntime, 'admission' | 'evictedProducers'>

export interface ProduceOptions extends BatchWriterOptions, ProducerRequestsOptions {
  readonly budget: Pick<RequestBudget, 'charge' | 'pauseMs'>
  readonly staging: Pick<Staging, 'stage' | 'unfinished'>
  /** called with errors that clients can do nothing about */
  readonly onError: (err: Error, topic: string) => void
}

export class Produce {
  readonly handlers: Handlers<'Produce' | 'InitProducerId' | 'DescribeProducers'> = {
    Produce: async (request, session) => await this.#produce(request, session),
    InitProducerId: async (request, session) => await this.#requests.init(request, session),
    DescribeProducers: async (request, session) => await this.#requests.describe(request, session)
  }

  readonly #runtime: Runtime
  readonly #options: ProduceOptions
  readonly #batches: BatchWriter
  readonly #requests: ProducerRequests

  constructor (runtime: Runtime, options: ProduceOptions) {
    this.#runtime = runtime
    this.#options = options
    const producers = new Producers(runtime.clock, runtime.evictedProducers)
    this.#batches = new BatchWriter(runtime, options, producers)
    this.#requests = new ProducerRequests(runtime, options, producers)
  }

  /** Returns how long a client has to wait for its quota before its next request is processed, in ms. */
  delayMs ({ topicData }: RequestOf<'Produce'>, session: Session): number {
    const { catalog, access } = this.#runtime
    const streams = (): StreamId[] =>
      topicData.flatMap(({ name, topicId, partitionData }) =>
        partitionData.flatMap(({ index }) =>
          partitionOf(catalog, name || nameOfId(catalog, topicId), index)?.stream ?? []
        )
      )

    return quotaWaitMs(access.rates, session, 'append', streams)
  }

  // Nothing may be awaited before all batches have their place in the connection's lane. Otherwise, records could be
  // written in another order than that of the requests.
  async #produce (request: RequestOf<'Produce'>, session: Session): Promise<ResponseOf<'Produce'> | undefined> {
    const { acks, topicData } = request
    const ack = ACKS.get(acks)
    const { admission, clock } = this.#runtime
    const arrivedMs = clock.nowMs()
    let waitedMs = 0
    const writing = this.#writingOf(request, ack!, session)
    const results = topicData.map(({ name, partitionData }) => ({
      name,
      partitions: partitionData.map(async ({ index, records }): Promise<BatchResponse> => {
        const place = { peer: session.peer, topic: name, partition: index }
        const bytes = records ?? new Uint8Array(0)
        try {
          if (ack == null) {
            throw new KafkaError(KAFKA.invalidRequiredAcks, `acks is ${acks}, not 0, 1 or all`)
          }
          return await admission.run(session.lane, this.#demandOf(place, bytes, writing), async () => {
            waitedMs = clock.nowMs() - arrivedMs
            return await this.#batches.write(place, bytes, writing)
          })
        } catch (err) {
          if (err instanceof OverloadedError) {
            this.#batches.refused(place, bytes, produceCode(err))
          }
          if (session.signal.aborted && err === session.signal.reason) {
            return { index, errorCode: KAFKA.requestTimedOut, baseOffset: -1 }
          }
          return { index, ...this.#failure(err as Error, name, session), baseOffset: -1 }
        }
      })
    }))
    const responses = await Promise.all(
      results.map(async ({ name, partitions }) => ({ name, partitionResponses: await Promise.all(partitions) }))
    )
    writing.deadline.release()
    if (ack !== 'none') {
      return waitedMs < THROTTLED_AFTER_MS ? { responses } : { responses, throttleTimeMs: THROTTLE_MS }
    }
    if (responses.some(({ partitionResponses }) => partitionResponses.some(({ errorCode }) => errorCode != null))) {
      // Throwing closes the connection. With `acks=0` the client gets no responses, so this is the only way to make it
      // look for the new leader.
      throw new KafkaError(KAFKA.unknownServerError, 'A request with acks 0 failed')
    }

    return undefined
  }

  /**
   * Describes a batch to the node's `Admission`. The connection has waited for the client's quota and budget before it
   * began the request, but the request's earlier batches may have used them up since.
   */
  #demandOf (place: Place, records: Uint8Array, writing: Writing): Demand {
    const { ack, timeoutMs, session } = writing
    const isAcknowledged = ack !== 'none'
    const holdMs = (): number => {
      const quotaMs = isAcknowledged ? writing.quotaWaitMs() : this.#overdrawnMs(place, session)
      return Math.max(this.#options.budget.pauseMs(session), quotaMs)
    }

    return {
      bytes: records.length,
      weight: BATCH_WEIGHT,
      stream: `${place.topic}/${place.partition}`,
      isLong: () => isLargeRecord(records) || this.#batches.isExpanding(session.lane),
      holdMs,
      // A batch with `acks=0` waits without a limit, because its client wouldn't learn that the records were dropped.
      timeoutMs: isAcknowledged ? Math.max(timeoutMs, OWN_WRITE_MS) : Infinity,
      isAbandoned: () => session.signal.aborted && (isAcknowledged || holdMs() > 0)
    }
  }

  #writingOf (request: RequestOf<'Produce'>, ack: Ack, session: Session): Writing {
    const { transactionalId, timeoutMs, topicData } = request
    const deadline = new RequestDeadline(this.#runtime.clock)
    let granted: Promise<boolean> | undefined
    const awaitCatalog = async (): Promise<boolean> => {
      granted ??= awaitPartitions(
        this.#runtime,
        session,
        'append',
        topicData.flatMap(({ name: topic, partitionData }) =>
          partitionData.map(({ index }) => ({ topic, partition: index }))
        )
      )
      return await granted
    }
    // The connection has already waited for the quotas, but other requests may have been counted since. A refusal would
    // make the client pause for much longer than its quotas require.
    let isWithinQuota = ack === 'none'
    const waitMs = (): number => {
      const ms = isWithinQuota ? 0 : this.delayMs(request, session)
      isWithinQuota = ms === 0
      return ms
    }

    return { transactionalId, ack, timeoutMs, session, deadline, awaitCatalog, quotaWaitMs: waitMs }
  }

  /**
   * Returns how long a batch has to wait, in ms, because earlier batches have already overdrawn the client's quota by
   * as much as is allowed.
   */
  #overdrawnMs ({ topic, partition }: Place, session: Session): number {
    const { catalog, access: { rates } } = this.#runtime
    const stream = rates.isBounded ? partitionOf(catalog, topic, partition)?.stream : undefined
    const over = stream == null ? undefined : rates.over(session, 'append', stream, { mayOverdraw: true })

    return over?.retryAfterMs ?? 0
  }

  #failure (err: Error, topic: string, session: Session): BatchResponse {
    const error = produceCode(err)
    if (error == null) {
      this.#options.onError(err, topic)
    }

    const recordErrors = err instanceof RecordError
      ? [{ batchIndex: err.index, batchIndexErrorMessage: err.message }]
      : []

    return { errorCode: error ?? KAFKA.unknownServerError, errorMessage: messageOf(err, session), recordErrors }
  }
}
