/**
 * Serves the requests that transactional producers send to their coordinators, and the requests with which tools list
 * and describe transactions.
 */
import { CatenaryError, NotAllowedError, StreamRemovedError } from '../../../base/errors.js'
import { TRANSACTION_STREAMS } from '../../transactions/rules/coordinator-streams.js'
import { TIMEOUT_MS_MAX } from '../../transactions/rules/limits.js'
import { Refusal } from '../../transactions/rules/refusal.js'
import { idOfKey, kafkaKey } from '../../transactions/rules/transaction-state.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { streamNameOfGroup } from '../group-streams.js'
import { compile } from '../wire/regular-expression.js'
import { allowedPartition } from '../topics/topic-access.js'
import { topicOf } from '../topics/topics.js'
import { ConnectionRule } from './connection-rule.js'
import { allowedCoordinator, transactionCode } from './transactional-ids.js'
import type { StreamId } from '../../../chain/index.js'
import type { OffsetsGroup, StoredId } from '../../transactions/rules/pb/transaction-state.pb.js'
import type { Coordinating } from '../../transactions/rules/ports.js'
import type { ProducerRequest, TransactionState } from '../../transactions/rules/transaction-state.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { IdRight, IdsRuntime } from './transactional-ids.js'

/**
 * How long EndTxn waits for the records to be written, in ms. After that, it reports success anyway, because the commit
 * is decided and the records will be written later.
 */
const WRITTEN_WAIT_MS = 5_000
/**
 * How long the next request of a transactional id waits for the records of its previous transaction to be written, in
 * ms.
 */
const NEXT_WAIT_MS = 2_000
const DENIED: readonly number[] = [KAFKA.topicAuthorizationFailed, KAFKA.groupAuthorizationFailed]
/** Kafka's names for the states of a transactional id, of which only some occur here */
const STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence'
] as const

type Runtime = IdsRuntime & Pick<GatewayRuntime, 'catalog' | 'clock' | 'logger' | 'self' | 'shards'>
type ProducerFields = Pick<RequestOf<'EndTxn'>, 'transactionalId' | 'producerId' | 'producerEpoch'>
type Described = ItemOf<ResponseOf<'DescribeTransactions'>['transactionStates']>

export class TransactionalProducers {
  readonly handlers: Handlers<
    'AddPartitionsToTxn' | 'AddOffsetsToTxn' | 'EndTxn' | 'DescribeTransactions' | 'ListTransactions'
  > = {
    AddPartitionsToTxn: async (request, session) => await this.#addPartitions(request, session),
    AddOffsetsToTxn: async (request, session) => ({
      errorCode: await this.#code(session, this.#addGroup(request, session))
    }),
    EndTxn: async (request, session) => ({ errorCode: await this.#code(session, this.#end(request, session)) }),
    DescribeTransactions: async ({ transactionalIds }, session) => ({
      transactionStates: await Promise.all(
        [...new Set(transactionalIds)].map(async id => await this.#describe(id, session))
      )
    }),
    ListTransactions: async (request, session) => await this.#list(request, session)
  }

  readonly #runtime: Runtime
  readonly #checkGroup: (group: string, session: Session) => Promise<void>
  readonly #rules = new WeakMap<Coordinating, ConnectionRule>()

  /** @param checkGroup - rejects with a `KafkaError` if the client may not use a group */
  constructor (runtime: Runtime, checkGroup: (group: string, session: Session) => Promise<void>) {
    this.#runtime = runtime
    this.#checkGroup = checkGroup
  }

  /** Handles InitProducerId with a transactional id. */
  async init (
    id: string,
    request: RequestOf<'InitProducerId'>,
    session: Session
  ): Promise<ResponseOf<'InitProducerId'>> {
    const { transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request
    try {
      const coordinator = await this.#coordinator(id, session)
      if (timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
        throw new KafkaError(KAFKA.invalidTransactionTimeout, `The timeout must be from 1 to ${TIMEOUT_MS_MAX} ms`)
      }
      if ((producerId < 0) !== (producerEpoch < 0) || !Number.isSafeInteger(producerId)) {
        throw new KafkaError(KAFKA.invalidRequest, 'A producer needs both an id and an epoch, or neither')
      }
      await coordinator.finished(kafkaKey(id), NEXT_WAIT_MS)
      const producer = await coordinator.answer(state => {
        const before = producerId < 0 ? undefined : { id: producerId, epoch: producerEpoch }
        const payer = this.#runtime.access.quotaOwnerOf(session.peer, 'append')
        const producer = state.init({ id, peer: session.peer, payer, timeoutMs, producer: before }, coordinator.now)
        this.#ruleOf(coordinator).note(id, producer, session)
        return producer
      })
      return { producerId: producer.id, producerEpoch: producer.epoch }
    } catch (err) {
      const code = this.#codeOf(err)
      const isFenced = code === KAFKA.invalidProducerEpoch && session.version >= 4
      return { errorCode: isFenced ? KAFKA.producerFenced : code, producerEpoch: -1 }
    }
  }

  async #addPartitions (
    request: RequestOf<'AddPartitionsToTxn'>,
    session: Session
  ): Promise<ResponseOf<'AddPartitionsToTxn'>> {
    const found = request.topics.map(({ name: topic, partitions }) =>
      partitions.map(partition => allowedPartition(this.#runtime, session, 'append', { topic, partition }))
    )
    const streams = found.flat().flatMap(named => typeof named === 'number' ? [] : named.stream)
    // As in Kafka, either all partitions are added to the transaction, or none.
    const errorCode = await this.#code(
      session,
      streams.length === found.flat().length
        ? this.#add(request, streams, undefined, session)
        : this.#coordinator(request.transactionalId, session).then(() => {
          throw new KafkaError(KAFKA.operationNotAttempted, 'Another partition was refused')
        })
    )

    return {
      results: request.topics.map(({ name, partitions }, topic) => ({
        name,
        results: partitions.map((partitionIndex, index) => {
          const named = found[topic]![index]!
          const isOwn = typeof named === 'number' && errorCode === KAFKA.operationNotAttempted
          return { partitionIndex, errorCode: isOwn ? named : errorCode }
        })
      }))
    }
  }

  async #addGroup (request: RequestOf<'AddOffsetsToTxn'>, session: Session): Promise<void> {
    const { groupId: name } = request
    await this.#checkGroup(name, session)
    await this.#add(request, [], { name, streamName: streamNameOfGroup(name) }, session)
  }

  async #add (
    fields: ProducerFields,
    streams: readonly StreamId[],
    group: OffsetsGroup | undefined,
    session: Session
  ): Promise<void> {
    const request = producerRequestOf(fields)
    const coordinator = await this.#coordinator(request.id, session)
    await coordinator.finished(kafkaKey(request.id), NEXT_WAIT_MS)
    await coordinator.answer(state => {
      this.#checkSender(request, session, coordinator, state)
      state.add(request, streams, group, coordinator.now)
    })
  }

  async #end (fields: RequestOf<'EndTxn'>, session: Session): Promise<void> {
    const request = producerRequestOf(fields)
    const coordinator = await this.#coordinator(request.id, session)
    await coordinator.answer(async state => {
      let denial: KafkaError | undefined
      while (fields.committed) {
        denial = await this.#denial(state.get(kafkaKey(request.id)), session)
        if (!coordinator.pause.isOn) {
          break
        }
        await coordinator.pause.over()
      }
      this.#checkSender(request, session, coordinator, state)
      if (denial != null && state.get(kafkaKey(request.id))!.phase === 'open') {
        state.end(request, 'abort', coordinator.now)
        throw denial
      }
      const decided = state.end(request, fields.committed ? 'commit' : 'abort', coordinator.now)
      if (decided != null) {
        coordinator.complete(decided)
      }
    })
    await coordinator.finished(kafkaKey(request.id), WRITTEN_WAIT_MS)
  }

  /** Returns an error if the client has lost its permission for any of a transaction's partitions or groups. */
  async #denial (stored: StoredId | undefined, session: Session): Promise<KafkaError | undefined> {
    try {
      for (const stream of stored?.targets ?? []) {
        await this.#runtime.access.check(session, 'append', { stream }).catch((err: unknown) => {
          // A removed stream is no reason to refuse the commit. Its records are dropped.
          if (!(err instanceof StreamRemovedError)) {
            throw err instanceof NotAllowedError ? new KafkaError(KAFKA.topicAuthorizationFailed, err.message) : err
          }
        })
      }
      for (const { name } of stored?.groups ?? []) {
        await this.#checkGroup(name, session)
      }
      return undefined
    } catch (err) {
      if (err instanceof KafkaError && DENIED.includes(err.code)) {
        return err
      }
      throw err
    }
  }

  /**
   * Checks the producer's epoch, and then its connection. In the other order, a fenced producer's request would be
   * recorded as the id's latest request, and `ConnectionRule` would then refuse the older connection of the producer
   * that has replaced it.
   */
  #checkSender (request: ProducerRequest, session: Session, coordinator: Coordinating, state: TransactionState): void {
    state.checkProducer(request)
    this.#ruleOf(coordinator).check(request.id, request.producer, session)
  }

  async #describe (id: string, session: Session): Promise<Described> {
    const { access, catalog } = this.#runtime
    try {
      const coordinator = await this.#coordinator(id, session, 'describeId')
      const stored = await coordinator.answer(state => state.get(kafkaKey(id)))
      if (stored == null) {
        return { transactionalId: id, errorCode: KAFKA.transactionalIdNotFound }
      }
      const topics = new Map<string, number[]>()
      for (const stream of stored.targets.filter(stream => access.may(session, 'find', { stream }))) {
        const found = topicOf(catalog, stream)
        if (found != null) {
          topics.set(found.topic, [...topics.get(found.topic) ?? [], found.partition])
        }
      }
      return {
        transactionalId: id,
        transactionState: stateOf(stored),
        transactionTimeoutMs: stored.timeoutMs,
        transactionStartTimeMs: stateOf(stored) === 'Empty' ? -1 : stored.beganMs,
        producerId: stored.producer!.id,
        producerEpoch: stored.producer!.epoch,
        topics: Array.from(topics, ([topic, partitions]) => ({ topic, partitions }))
      }
    } catch (err) {
      return { transactionalId: id, errorCode: this.#codeOf(err) }
    }
  }

  /**
   * Lists the transactional ids that this node coordinates and that the client may describe. Clients ask each node
   * for its ids.
   */
  async #list (
    { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }: RequestOf<'ListTransactions'>,
    session: Session
  ): Promise<ResponseOf<'ListTransactions'>> {
    const { access, catalog, shards, services, self } = this.#runtime
    const states = new Set(stateFilters)
    const producers = new Set(producerIdFilters)
    const here = TRANSACTION_STREAMS.flatMap(name => catalog.byName(name)?.stream ?? [])
      .filter(stream => shards.tail(stream)?.role === 'master')
    try {
      // A client without any permission sees no ids, so it must not make the node compile an expression.
      const pattern = (transactionalIdPattern ?? '') !== '' && access.may(session, 'describe')
        ? compile(transactionalIdPattern!)
        : undefined
      const lists = await Promise.all(here.map(async stream => {
        const coordinator = await services.transaction.coordinator(stream, self)
        const { wallMs } = coordinator.now
        return await coordinator.answer(({ kafkaIds }) =>
          [...kafkaIds].filter(([key, stored]) =>
            (states.size === 0 || states.has(stateOf(stored))) &&
            (producers.size === 0 || producers.has(stored.producer!.id)) &&
            (durationFilter < 0 || (stored.phase !== 'idle' && wallMs - stored.beganMs > durationFilter)) &&
            access.may(session, 'describeId', { name: idOfKey(key) }) && pattern?.testExact(idOfKey(key)) !== false
          )
        )
      }))
      return {
        unknownStateFilters: [...states].filter(state => !(STATES as readonly string[]).includes(state)),
        transactionStates: lists.flat().map(([key, stored]) => ({
          transactionalId: idOfKey(key),
          producerId: stored.producer!.id,
          transactionState: stateOf(stored)
        }))
      }
    } catch (err) {
      return { errorCode: err instanceof KafkaError ? err.code : KAFKA.coordinatorLoadInProgress }
    }
  }

  async #coordinator (id: string, session: Session, right?: IdRight): Promise<Coordinating> {
    const stream = await allowedCoordinator(this.#runtime, id, session, right)

    return await this.#runtime.services.transaction.coordinator(stream, session.peer)
  }

  #ruleOf (coordinator: Coordinating): ConnectionRule {
    const rule = this.#rules.get(coordinator) ?? new ConnectionRule(this.#runtime.clock, coordinator.loadedMs)
    this.#rules.set(coordinator, rule)

    return rule
  }

  async #code ({ version }: Session, handling: Promise<unknown>): Promise<number> {
    const code = await handling.then(() => KAFKA.none, (err: unknown) => this.#codeOf(err))

    return code === KAFKA.invalidProducerEpoch && version >= 2 ? KAFKA.producerFenced : code
  }

  #codeOf (err: unknown): number {
    if (!(err instanceof KafkaError || err instanceof Refusal || (err instanceof CatenaryError && err.retryable))) {
      this.#runtime.logger('kafka').error('could not process a request for a transaction: %e', err)
    }

    return transactionCode(err)
  }
}

function producerRequestOf ({ transactionalId, producerId, producerEpoch }: ProducerFields): ProducerRequest {
  return { id: transactionalId, producer: { id: producerId, epoch: producerEpoch } }
}

function stateOf ({ phase, outcome }: StoredId): typeof STATES[number] {
  if (phase !== 'idle') {
    return phase === 'open' ? 'Ongoing' : 'PrepareCommit'
  }
  if (outcome == null) {
    return 'Empty'
  }

  return outcome === 'commit' ? 'CompleteCommit' : 'CompleteAbort'
}
