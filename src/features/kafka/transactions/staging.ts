/**
 * Passes the batches of transactional producers to their coordinators. Each connection has only one call in flight,
 * which keeps its batches in order. The next call takes all batches that have arrived meanwhile.
 */
import { nextTurn } from '../../../base/clock.js'
import { withTimeout } from '../../../base/deadline.js'
import { TRANSACTION_STAGED_MAX } from '../../../chain/pb/options.pb.js'
import { TRANSACTION_STREAMS } from '../../transactions/rules/coordinator-streams.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { allowedCoordinator, REFUSED } from './transactional-ids.js'
import { callMaster } from '../../transactions/client/transactions.js'
import { TransferAwareClock } from '../../../base/slow-transfers.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'
import type { StagedRecords, StageResult, TransactionReport } from '../../transactions/protocol/transaction.pb.js'
import type { BatchProducer } from '../wire/batch.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { IdsRuntime } from './transactional-ids.js'

/**
 * A call to a coordinator takes no further frame once it has this many bytes. This leaves enough space for its last
 * frame below the protocol's limit for a message.
 */
const CALL_BYTES = 3 * 1024 * 1024
/** the bytes that each frame adds to a call, besides its own bytes */
const BATCH_EXTRA_BYTES = 64
/** how long the coordinator may be unavailable before the client is told to repeat its batch, in ms */
const CALL_TIMEOUT_MS = 10_000
const SEQUENCES = 2 ** 31

type Runtime = IdsRuntime & Pick<GatewayRuntime, 'catalog' | 'client' | 'clock'>

export interface TransactionalBatch {
  readonly id: string
  readonly producer: BatchProducer
  readonly target: StreamId
  /** the height after the last committed block of the target */
  readonly end: Height
  readonly frames: readonly Frame[]
  /** true if the batch may exceed the client's quota, because its request began within the quota */
  readonly mayOverdraw?: boolean
}

interface Waiting extends PromiseWithResolvers<StageResult> {
  readonly id: string
  readonly session: Session
  readonly batch: StagedRecords
}

export class Staging {
  readonly #runtime: Runtime
  /** the frames that wait, for each connection that has a call in flight */
  readonly #waiting = new Map<Session['connection'], Waiting[]>()

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /**
   * Stages a batch (stores it at its transaction's coordinator) after the connection's earlier batches. Resolves with a
   * lower bound for the offset that it will get.
   *
   * @throws {KafkaError} {@link QuotaError}
   */
  async stage (
    { id, producer, target, end, frames, mayOverdraw }: TransactionalBatch,
    session: Session
  ): Promise<Height> {
    const { connection, version } = session
    const { rates } = this.#runtime.access
    if (!Number.isSafeInteger(producer.id) || producer.epoch < 0 || producer.sequence < 0) {
      throw new KafkaError(KAFKA.invalidRecord, 'A transactional batch has an invalid producer, epoch or sequence')
    }
    const over = rates.over(session, 'append', target, { mayOverdraw })
    if (over != null) {
      throw over
    }
    const isIdle = !this.#waiting.has(connection)
    const queue = this.#waiting.get(connection) ?? []
    this.#waiting.set(connection, queue)
    let { sequence } = producer
    const staging = frames.map(async ({ bytes, count, codec }) => {
      const batch = { target, producer: { id: producer.id, epoch: producer.epoch }, sequence, frame: bytes, codec }
      const waiting = { id, session, batch, ...Promise.withResolvers<StageResult>() }
      sequence = (sequence + count) % SEQUENCES
      rates.count(session, 'append', target, { bytes: bytes.length, blocks: count })
      queue.push(waiting)
      return await waiting.promise
    })
    if (isIdle) {
      void this.#sendAll(connection, queue)
    }
    const results = await Promise.all(staging)
    for (const { refused, message } of results) {
      if (refused != null) {
        const code = refused === 'invalidState' && version >= 11 ? KAFKA.transactionAbortable : REFUSED[refused]
        throw new KafkaError(refused === 'busy' ? KAFKA.notEnoughReplicas : code, message)
      }
    }

    return end + results[0]!.before
  }

  /** Returns the unfinished transactions of all coordinators. */
  async unfinished (signal: AbortSignal): Promise<TransactionReport[]> {
    const { catalog, client, clock } = this.#runtime
    const streams = TRANSACTION_STREAMS.flatMap(name => catalog.byName(name)?.stream ?? [])

    return await withTimeout(
      clock,
      CALL_TIMEOUT_MS,
      signal,
      async signal =>
        (await Promise.all(
          streams.map(async stream =>
            await callMaster(
              client.context,
              stream,
              async (calls, peer, signal) => await calls.listTransactions(peer, stream, signal),
              signal
            )
          )
        )).flat()
    )
  }

  async #sendAll (connection: Session['connection'], queue: Waiting[]): Promise<void> {
    await nextTurn(this.#runtime.clock) // This lets the other batches of the same request join the call.
    while (queue.length > 0) {
      const { id, session } = queue[0]!
      let bytes = 0
      const count = queue.findIndex((next, index) => {
        const isOver = index === TRANSACTION_STAGED_MAX || bytes >= CALL_BYTES || next.id !== id ||
          next.session.peer !== session.peer
        bytes += next.batch.frame.length + BATCH_EXTRA_BYTES
        return isOver
      })
      const sent = queue.splice(0, count === -1 ? queue.length : count)
      try {
        const results = await this.#call(id, session, sent.map(({ batch }) => batch))
        sent.forEach(({ resolve }, index) => {
          resolve(results[index]!)
        })
      } catch (err) {
        const isFinal = err instanceof KafkaError && err.code !== KAFKA.coordinatorNotAvailable
        const failure = isFinal ? err : new KafkaError(KAFKA.notEnoughReplicas, (err as Error).message)
        // If the client will repeat the failed batches, the batches that wait behind them fail too. The coordinator
        // would refuse those as out of order anyway.
        for (const { reject } of [...sent, ...isFinal ? [] : queue.splice(0)]) {
          reject(failure)
        }
      }
    }
    this.#waiting.delete(connection)
  }

  async #call (id: string, session: Session, batches: readonly StagedRecords[]): Promise<readonly StageResult[]> {
    const { client, clock } = this.#runtime
    const coordinator = await allowedCoordinator(this.#runtime, id, session)

    return await withTimeout(
      new TransferAwareClock(clock),
      CALL_TIMEOUT_MS,
      undefined,
      async signal =>
        await callMaster(
          client.context,
          coordinator,
          async (calls, master, signal) => await calls.stageRecords(master, { coordinator, id, batches }, signal),
          signal
        )
    )
  }
}
