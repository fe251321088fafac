import { distinctPartitions } from '../wire/distinct.js'
import { KAFKA } from '../wire/errors.js'
import { allowedPartition, knowsGrants } from '../topics/topic-access.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { Staging } from '../transactions/staging.js'
import type { TransactionalProducers } from '../transactions/transactional-producers.js'
import type { GrantsRuntime } from '../topics/topic-access.js'
import type { Producers } from './producers.js'

const PRODUCER_ID_BYTES = 6

export type ProducerRequestsRuntime = GrantsRuntime & Pick<GatewayRuntime, 'shards'>

export interface ProducerRequestsOptions {
  readonly staging: Pick<Staging, 'unfinished'>
  readonly transactional: Pick<TransactionalProducers, 'init'>
}

/** Answers the requests about producers, which write no records. */
export class ProducerRequests {
  readonly #runtime: ProducerRequestsRuntime
  readonly #options: ProducerRequestsOptions
  readonly #producers: Pick<Producers, 'byStream'>

  constructor (
    runtime: ProducerRequestsRuntime,
    options: ProducerRequestsOptions,
    producers: Pick<Producers, 'byStream'>
  ) {
    this.#runtime = runtime
    this.#options = options
    this.#producers = producers
  }

  /**
   * Answers InitProducerId. Without a transactional id, a client always gets a new producer id, and its former id stays
   * valid.
   */
  async init (request: RequestOf<'InitProducerId'>, session: Session): Promise<ResponseOf<'InitProducerId'>> {
    const { access, clock } = this.#runtime
    if (request.transactionalId != null) {
      return await this.#options.transactional.init(request.transactionalId, request, session)
    }
    if (!await knowsGrants(this.#runtime, session, 'getProducerId')) {
      return { errorCode: KAFKA.coordinatorLoadInProgress, producerEpoch: -1 }
    }
    if (!access.may(session, 'getProducerId')) {
      return { errorCode: KAFKA.clusterAuthorizationFailed, producerEpoch: -1 }
    }
    if ((request.producerId === -1) !== (request.producerEpoch === -1)) {
      return { errorCode: KAFKA.invalidRequest, producerEpoch: -1 }
    }

    return { producerId: Number.parseInt(clock.randomHex(PRODUCER_ID_BYTES), 16), producerEpoch: 0 }
  }

  /** Answers DescribeProducers. */
  async describe (
    { topics }: RequestOf<'DescribeProducers'>,
    session: Session
  ): Promise<ResponseOf<'DescribeProducers'>> {
    // Flink aborts the transactions that this response lists. So if the list would be incomplete, the client gets an
    // error instead.
    const unfinished = this.#runtime.access.may(session, 'describe')
      ? await this.#options.staging.unfinished(session.signal).catch(() => undefined)
      : []
    const unseen = distinctPartitions<number>(index => index)
    const byStream = this.#producers.byStream()

    return {
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: unseen(name, partitionIndexes).map(partitionIndex => {
          const named = allowedPartition(this.#runtime, session, 'read', { topic: name, partition: partitionIndex })
          const owner = typeof named === 'number' ? undefined : this.#runtime.shards.tail(named.stream)
          if (typeof named === 'number' || owner?.role !== 'master' || unfinished == null) {
            return { partitionIndex, errorCode: typeof named === 'number' ? named : KAFKA.notLeader }
          }
          const activeProducers = (byStream.get(named.stream) ?? []).map(({ id, epoch, sequence, atMs }) => ({
            producerId: id,
            producerEpoch: epoch,
            lastSequence: sequence,
            lastTimestamp: atMs,
            coordinatorEpoch: -1
          }))
          const transactional = unfinished.flatMap(({ producer, targets }) =>
            producer == null || !targets.includes(named.stream) ? [] : {
              producerId: producer.id,
              producerEpoch: producer.epoch,
              coordinatorEpoch: -1,
              currentTxnStartOffset: owner.commitEnd
            }
          )
          return { partitionIndex, activeProducers: [...activeProducers, ...transactional] }
        })
      }))
    }
  }
}
