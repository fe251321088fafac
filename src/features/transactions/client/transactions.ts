import PQueue from 'p-queue'
import {
  BusyError,
  CatenaryError,
  DeadlineError,
  InternalError,
  InvalidArgumentError,
  LeaseLostError,
  MalformedRecordError,
  MasterReplacedError,
  NotMasterError,
  PartitionsChangedError,
  ProducerForgottenError,
  ProtocolError,
  QuotaError,
  StreamLockedError,
  StreamUnavailableError,
  TooLargeError
} from '../../../base/errors.js'
import { abortSignal, Options, shown } from '../../../base/options.js'
import { coordinatorOf, TRANSACTION_STREAMS } from '../rules/coordinator-streams.js'
import { CREATE_TIMEOUT_MS } from '../../../client/routing/router.js'
import { Transaction } from './transaction.js'
import { TRANSACTION } from '../protocol/calls.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { StreamSummary } from '../../../protocols/admin/service.js'
import type { PeerAddresses } from '../../../protocols/directory/service.js'
import type { TransactionNumber, TransactionReport } from '../protocol/transaction.pb.js'
import type { ClientContext } from '../../../client/client-context.js'
import type { CallOptions } from '../../../client/options.js'
import type { CallLimits } from '../../../client/routing/router.js'
import type { DialerOf } from '../../../protocols/wire/calls.js'

/**
 * The maximum number of transactions that a client sends concurrently. Further transactions wait. Each running
 * transaction uses a name of its own, by which the coordinator recognizes a repeated call.
 */
const NAMES_MAX = 16
/**
 * How long the client reuses a mark, in ms. A mark is the coordinator's next transaction number, as `nextTransaction`
 * returns it. The client sends it with each commit, so that the coordinator can tell whether it may have forgotten an
 * earlier attempt of that commit. A mark that is too old could make the coordinator refuse the commit. Reusing a mark
 * for this long is safe, because a coordinator remembers transactions for at least an hour.
 */
const MARK_MS = 60_000

/**
 * The errors that every attempt at a commit would get, including an earlier attempt that is still on its way. After
 * such an error, the transaction is certainly not committed.
 */
const FINAL = [InvalidArgumentError, LeaseLostError, MalformedRecordError, StreamLockedError, TooLargeError]

const OPTIONS = {
  commit: new Options('transaction', { signal: abortSignal }),
  list: new Options('transactions.list', { signal: abortSignal }),
  abort: new Options('transactions.abort', { signal: abortSignal })
}

export interface TransactionResult {
  /**
   * for each stream or partition that was written to, by its id: all records of the transaction are below this height
   */
  readonly ends: ReadonlyMap<StreamId, Height>
}

/** @internal */
export type MasterCall<T> = (
  calls: DialerOf<typeof TRANSACTION>,
  peer: PeerAddresses,
  signal: AbortSignal
) => Promise<T>

/** Calls the master of a stream, and repeats the call after temporary errors. @internal */
export async function callMaster<T> (
  { calls, connector, router }: ClientContext,
  stream: StreamId,
  call: MasterCall<T>,
  signal?: AbortSignal
): Promise<T> {
  const dialer = connector.dialer(TRANSACTION)

  return await calls.run(
    signal,
    async signal =>
      await router.call({ master: stream }, async (peer, signal) => await call(dialer, peer, signal), { signal })
  )
}

/**
 * A name under which this client commits one transaction at a time. The coordinator recognizes a repeat by the name and
 * the number of the call.
 */
interface Name {
  readonly name: string
  readonly lastCall: number
}

/** Lists and aborts the cluster's unfinished transactions. To run a transaction, use `Client.transaction`. */
export class Transactions {
  readonly #context: ClientContext
  readonly #listStreams: (options: CallOptions) => Promise<readonly StreamSummary[]>
  readonly #sending = new PQueue({ concurrency: NAMES_MAX })
  readonly #idle: Name[] = []
  readonly #coordinators = new Map<number, StreamId>()
  /**
   * For each coordinator, a lower bound for the numbers that it will give to transactions from now on. The client sends
   * this mark with each commit. The coordinator compares it with the highest number that it has forgotten, to tell
   * whether it may have forgotten an earlier attempt of that commit.
   */
  readonly #marks = new Map<StreamId, { readonly since: TransactionNumber, readonly atMs: number }>()
  /** the number of the coordinator that this client uses for transactions that acknowledge no blocks of a group */
  #own: number | undefined

  /** @internal */
  constructor (context: ClientContext, listStreams: (options: CallOptions) => Promise<readonly StreamSummary[]>) {
    this.#context = context
    this.#listStreams = listStreams
  }

  /**
   * Lists the transactions that are open, or committed and still being written, the oldest first. The caller needs the
   * permission `observe`.
   *
   * @throws {StreamUnavailableError} if a coordinator can't be reached
   */
  async list (options: CallOptions = {}): Promise<TransactionReport[]> {
    const { signal } = OPTIONS.list.of(options)
    const streams = (await this.#listStreams({ signal })).filter(({ name }) => TRANSACTION_STREAMS.includes(name))
    const lists = await Promise.all(
      streams.map(async ({ stream }) =>
        await callMaster(
          this.#context,
          stream,
          async (calls, peer, signal) => await calls.listTransactions(peer, stream, signal),
          signal
        )
      )
    )

    return lists.flat().sort((a, b) => b.ageMs - a.ageMs)
  }

  /**
   * Aborts the open transaction of a Kafka producer, as its timeout would. The caller needs the permission `append` on
   * the transactional id.
   *
   * @throws {InvalidArgumentError} if the id has no open transaction
   */
  async abort (id: string, options: CallOptions = {}): Promise<void> {
    const { signal } = OPTIONS.abort.of(options)
    if (typeof id !== 'string' || id === '' || id.length > 255 || !id.isWellFormed()) {
      throw new InvalidArgumentError(`transactions.abort: expected a transactional id, got ${shown(id)}`)
    }
    const name = TRANSACTION_STREAMS[coordinatorOf(id)]
    const coordinator = (await this.#listStreams({ signal })).find(listed => listed.name === name)?.stream
    if (coordinator == null) {
      throw new InvalidArgumentError(`${id} has no open transaction`)
    }
    await callMaster(this.#context, coordinator, async (calls, peer, signal) => {
      await calls.abortTransaction(peer, { coordinator, id }, signal)
    }, signal)
  }

  /** As `Client.transaction`. @internal */
  async commit (work: (tx: Transaction) => unknown, options: CallOptions = {}): Promise<TransactionResult> {
    const { signal } = OPTIONS.commit.of(options)
    if (typeof work !== 'function') {
      throw new InvalidArgumentError(`transaction: expected a function, got ${shown(work)}`)
    }
    this.#context.calls.checkOpen()
    const tx = new Transaction()
    try {
      await work(tx)
    } finally {
      tx.end()
    }
    const ends = tx.isEmpty ? new Map<StreamId, Height>() : await this.#commit(tx, signal)
    tx.settle()

    return { ends }
  }

  async #commit (tx: Transaction, signal: AbortSignal | undefined): Promise<Map<StreamId, Height>> {
    const { calls, options: { clock } } = this.#context
    const frame = tx.conditional()
    if (frame != null) {
      const results = await frame.table.openAppender().appendTransaction(frame.records, frame.conditions, signal)
      return new Map([[frame.table.id, results.at(-1)!.height + 1]])
    }
    this.#own ??= Math.floor(clock.random() * TRANSACTION_STREAMS.length)
    const { acks } = tx
    const coordinator = await this.#find(acks == null ? this.#own : coordinatorOf(acks.group), signal)

    return await calls.write(
      signal,
      async limits => await this.#sending.add(async () => await this.#send(tx, coordinator, limits))
    )
  }

  /**
   * Sends a transaction, and repeats the call until the transaction is confirmed or refused. It uses a `Name` that no
   * other running transaction has.
   */
  async #send (tx: Transaction, coordinator: StreamId, limits: CallLimits): Promise<Map<StreamId, Height>> {
    const { connector, router, options: { clock } } = this.#context
    const random = clock.random()
    let targets = await tx.route(random, limits.signal)
    const { name, lastCall } = this.#idle.pop() ?? { name: clock.randomHex(16), lastCall: 0 }
    const call = lastCall + 1
    /** number of attempts that may have taken effect, or may still do so */
    let inDoubt = 0
    /** the coordinator's report of what the transaction waits for, if that was its last answer */
    let waiting: DeadlineError | undefined
    let since: TransactionNumber | undefined
    const attempt = async (peer: PeerAddresses, signal: AbortSignal): Promise<readonly Height[]> => {
      const mark = since ?? await this.#markOf(coordinator, peer, signal)
      since ??= mark
      inDoubt++
      try {
        const request = { coordinator, name, call, targets, acks: tx.acks, since }
        return await connector.dialer(TRANSACTION).commitTransaction(peer, request, signal)
      } catch (err) {
        inDoubt -= Number(isRefusal(err))
        if (err instanceof ProducerForgottenError && inDoubt === 0) {
          since = undefined
          this.#marks.delete(coordinator)
          throw new BusyError(err.message, 1)
        }
        if (!signal.aborted) {
          waiting = err instanceof DeadlineError ? err : undefined
        }
        if (err instanceof PartitionsChangedError) {
          await tx.refresh(err, signal)
          targets = await tx.route(random, signal)
          throw new BusyError(err.message, 1)
        }
        throw err
      }
    }

    try {
      const ends = await router.call({ master: coordinator }, attempt, limits)
      this.#idle.push({ name, lastCall: call })
      return new Map(targets.map(({ stream }, index) => [stream, ends[index]!]))
    } catch (err) {
      if (inDoubt === 0) {
        this.#idle.push({ name, lastCall: call })
        const { cause } = err as Error
        throw err instanceof StreamUnavailableError && (cause instanceof BusyError || cause instanceof QuotaError)
          ? cause
          : err
      }
      const { message } = waiting ?? err as Error
      throw FINAL.some(kind => err instanceof kind) || limits.retrySignal?.aborted === true ? err : new DeadlineError(
        `The transaction was not confirmed, so it may be committed, but only completely: ${message}`,
        { cause: err }
      )
    }
  }

  async #markOf (coordinator: StreamId, peer: PeerAddresses, signal: AbortSignal): Promise<TransactionNumber> {
    const { connector, options: { clock } } = this.#context
    const atMs = clock.nowMs()
    const known = this.#marks.get(coordinator)
    if (known != null && atMs - known.atMs < MARK_MS) {
      return known.since
    }
    const since = await connector.dialer(TRANSACTION).nextTransaction(peer, coordinator, signal)
    this.#marks.set(coordinator, { since, atMs })

    return since
  }

  async #find (number: number, signal: AbortSignal | undefined): Promise<StreamId> {
    const { calls, connector, router } = this.#context
    const stream = this.#coordinators.get(number) ?? await calls.run(signal, async signal =>
      await router.call(
        { anyNodeTo: 'find the coordinator of transactions' },
        async (peer, signal) => await connector.dialer(TRANSACTION).findCoordinator(peer, number, signal),
        { signal, answerMs: CREATE_TIMEOUT_MS }
      ))
    this.#coordinators.set(number, stream)

    return stream
  }
}

/** Returns true if an attempt has certainly had no effect. */
function isRefusal (err: unknown): boolean {
  return err instanceof CatenaryError && !(err instanceof InternalError || err instanceof ProtocolError) &&
    (!err.retryable || err instanceof BusyError || err instanceof QuotaError ||
      (err instanceof NotMasterError && !(err instanceof MasterReplacedError)))
}
