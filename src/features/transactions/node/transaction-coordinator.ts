/**
 * Coordinates the transactions whose state is in one stream, as long as this node is the stream's master. It writes the
 * state's changes to the log, and completes the transactions that are decided.
 */
import { setMaxListeners } from 'node:events'
import { unlessAborted } from '../../../base/abort.js'
import { retry } from '../../../base/retry.js'
import { TimeLimit } from '../../../base/deadline.js'
import { MasterReplacedError, ProtocolError } from '../../../base/errors.js'
import { coordinatorProducer } from '../../../chain/index.js'
import { idOfKey, TransactionState } from '../rules/transaction-state.js'
import { CommitPause } from './commit-pause.js'
import { CoordinatorTargets } from './coordinator-targets.js'
import { ReservedBlocks } from './reserved-blocks.js'
import { TargetWriter } from './target-writer.js'
import type { StorageQuota } from '../../../actors/lifecycle/stream-accounts.js'
import type { Clock } from '../../../base/clock.js'
import type { Pressure } from '../../../base/pressure.js'
import type { Logger } from '../../../base/log.js'
import type { Counter } from '../../../base/meter.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { KeyedLog } from '../../../cluster/keyed-log.js'
import type { MasterCall } from '../client/transactions.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { TransactionReport } from '../protocol/transaction.pb.js'
import type { Coordinating } from '../rules/ports.js'
import type { Now } from '../rules/transaction-state.js'
import type { Unfinished } from '../rules/unfinished.js'
import type { GroupAcks } from '../../groups/rules/pb/group.pb.js'

const EXPIRE_EVERY_MS = 1_000
const WRITER_IDLE_MS = 60_000
const RETRY_MS_MAX = 2_000
const PRODUCER_ID_BYTES = 6

export interface TransactionCoordinatorOptions {
  readonly stream: StreamId
  /** the coordinator's number, from 0 to 15 */
  readonly number: number
  readonly log: KeyedLog
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly catalog: Pick<CatalogActor, 'whyGone' | 'nameOf'>
  readonly quota: Pick<StorageQuota, 'granted'>
  /**
   * Resolves once the log's changes are committed, and a majority has confirmed that this node is still the stream's
   * master.
   */
  readonly confirm: () => Promise<void>
  /** sends a call to a stream's master, and repeats it for some time */
  readonly call: <T>(stream: StreamId, call: MasterCall<T>, signal: AbortSignal) => Promise<T>
  /** returns the stream that currently has the given name */
  readonly findStream: (name: string) => Promise<StreamId | undefined>
  readonly counters: Readonly<Record<'committed' | 'aborted' | 'dropped', Counter>>
  readonly pressure: Pick<Pressure, 'overloadedMs'>
  readonly clock: Clock
  readonly logger: Logger
}

/** The completion of a decided transaction. */
interface Completion {
  /** resolves with the end heights of the targets that this coordinator has written to */
  readonly done: Promise<ReadonlyMap<StreamId, Height>>
  readonly sinceMs: number
  /** the targets that aren't written yet */
  readonly unwritten: Set<StreamId>
  /** the group whose position is being written, and why the last attempt has failed */
  group?: Pick<Wait, 'target' | 'failure'>
}

/** What a decided transaction waits for. */
export interface Wait {
  /** the name of a stream or a group */
  readonly target: string
  /** the error of the last attempt */
  readonly failure?: Error | undefined
  readonly waitedMs: number
}

export class TransactionCoordinator implements Coordinating {
  readonly stream: StreamId
  readonly log: KeyedLog
  readonly state: TransactionState
  readonly loadedMs: number
  readonly targets: CoordinatorTargets
  readonly pause: CommitPause
  readonly reserved = new ReservedBlocks()
  readonly #options: TransactionCoordinatorOptions
  readonly #ending = new AbortController()
  readonly #writers = new Map<StreamId, TargetWriter>()
  readonly #completions = new Map<Unfinished, Completion>()
  /**
   * resolves when the latest decision to commit a transaction is itself committed in the log, and that transaction's
   * records are passed to the writers.
   */
  #dispatched: Promise<unknown> = Promise.resolve()
  #written: Promise<void> = Promise.resolve()
  #countedAborts = 0
  /** when timeouts were last checked */
  #expiredMs: number
  readonly #stopExpiring: () => void

  constructor (options: TransactionCoordinatorOptions) {
    const { stream, number, log, clock } = options
    this.#options = options
    this.stream = stream
    this.log = log
    this.pause = new CommitPause(clock)
    this.loadedMs = log.liveBytes === 0 ? -Infinity : clock.nowMs()
    setMaxListeners(Infinity, this.signal)
    this.state = new TransactionState({
      entries: log.entries(),
      batches: log.largeEntries(),
      producer: coordinatorProducer(number, clock.randomHex(3)),
      newProducerId: () => Number.parseInt(clock.randomHex(PRODUCER_ID_BYTES), 16),
      now: this.now
    })
    this.targets = new CoordinatorTargets(this, {
      check: async target =>
        await this.#call(target, async (calls, peer, signal) => await calls.checkTarget(peer, target, signal)),
      isLimited: target => options.quota.granted(target) != null,
      charge: async (target, staged, more) =>
        await this.#call(target, async (calls, peer, signal) => {
          await calls.chargeTarget(peer, { coordinator: stream, target, staged, more }, signal)
        })
    })
    const firstOf = ({ key }: Unfinished): number => this.state.get(key)!.firstSequence
    const decided = [...this.state.unfinished.values()].filter(({ key }) => this.state.get(key)!.phase === 'decided')
    for (const transaction of decided.sort((a, b) => firstOf(a) - firstOf(b))) {
      this.complete(transaction)
    }
    this.#expiredMs = clock.nowMs()
    this.#stopExpiring = clock.every(EXPIRE_EVERY_MS, () => {
      this.#expire()
    })
  }

  get isOver (): boolean {
    return this.signal.aborted || this.log.failure != null
  }

  /** aborts with a `MasterReplacedError` when this coordinator stops */
  get signal (): AbortSignal {
    return this.#ending.signal
  }

  get now (): Now {
    const { clock } = this.#options

    return { ms: clock.nowMs(), wallMs: Math.floor(clock.nowMicros() / 1000) }
  }

  stop (): void {
    this.#ending.abort(new MasterReplacedError(this.stream))
    this.#stopExpiring()
    this.pause.stop()
    this.log.close()
    this.#writers.forEach(writer => {
      writer.close()
    })
  }

  /**
   * Runs `work`, and returns its result once it is certain that this coordinator had the newest state. A successful
   * write that began after the request proves that. Without such a write, a majority has to confirm that this node is
   * still the stream's master.
   */
  async answer<T> (work: (state: TransactionState) => T | Promise<T>): Promise<T> {
    let before = this.#written
    try {
      this.signal.throwIfAborted()
      return await work(this.state)
    } catch (err) {
      // An error may be caused by something that a newer coordinator has done during the request. So a write that began
      // before the error doesn't prove that this coordinator had the newest state.
      before = this.#written
      throw err
    } finally {
      const written = this.save()
      if (written !== before) {
        await written
      } else {
        await this.#options.confirm().catch(() => {
          throw new MasterReplacedError(this.stream)
        })
      }
    }
  }

  /**
   * Begins to write the state's changes to the log. Resolves when all changes so far are committed.
   *
   * @throws {MasterReplacedError}
   */
  save (): Promise<void> {
    const changes = this.state.takeChanges()
    this.#options.counters.aborted.add(this.state.aborts - this.#countedAborts)
    this.#countedAborts = this.state.aborts
    if (changes.length > 0) {
      this.#written = this.log.write(changes).catch((err: unknown) => {
        if (!this.signal.aborted) {
          this.#options.logger('stopped coordinating the transactions of %s: %e', this.stream, err)
        }
        this.stop()
        throw new MasterReplacedError(this.stream)
      })
      this.#written.catch(() => {/* the coordinator has stopped, and each waiting caller gets the error */})
    }

    return this.#written
  }

  complete (transaction: Unfinished): void {
    const { firstSequence, acks, groups } = this.state.get(transaction.key)!
    const positions = acks == null ? groups.map(({ streamName }) => streamName) : [acks.group]
    this.pause.note([...transaction.byTarget.keys(), ...positions])
    const release = acks == null ? () => {} : this.reserved.reserve(acks)
    const unwritten = new Set(transaction.byTarget.keys())
    const dispatched = Promise.all([this.#dispatched, this.save()]).then(() =>
      Array.from(transaction.byTarget, async ([target, { batches }]) => {
        const result = await this.#writer(target).write({ firstSequence, batches })
        unwritten.delete(target)
        return [target, result] as const
      })
    )
    this.#dispatched = dispatched.then(() => {})
    this.#dispatched.catch(() => {/* `done` fails too */})
    const done = dispatched.then(async writes => {
      const ends = new Map<StreamId, Height>()
      for (const [target, result] of await Promise.all(writes)) {
        if ('dropped' in result) {
          const { count } = transaction.byTarget.get(target)!
          this.#options.counters.dropped.add(count)
          this.#options.logger(
            'dropped %d records of transaction %s: %e',
            count,
            idOfKey(transaction.key),
            result.dropped
          )
        } else if (result.end != null) {
          ends.set(target, result.end)
        }
      }
      await this.#finish(transaction)
      release()
      return ends
    })
    done.catch((err: unknown) => {
      if (!this.signal.aborted) {
        this.#options.logger.error('could not complete transaction %s: %e', idOfKey(transaction.key), err)
        this.stop()
      }
    })
    this.#completions.set(transaction, { done, sinceMs: this.#options.clock.nowMs(), unwritten })
  }

  async finished (key: string, waitMs: number): Promise<ReadonlyMap<StreamId, Height> | undefined> {
    const transaction = this.state.unfinished.get(key)
    const completion = transaction == null ? undefined : this.#completions.get(transaction)
    if (completion == null) {
      return new Map()
    }
    const limit = new TimeLimit(this.#options.clock, waitMs, this.signal)
    try {
      return await unlessAborted(completion.done, limit.signal)
    } catch {
      this.signal.throwIfAborted()
      return undefined
    } finally {
      limit.release()
    }
  }

  /** Rejects with a `LeaseLostError` unless the group still has to handle all of these blocks. */
  async checkUnhandled (acks: GroupAcks): Promise<void> {
    await this.#call(acks.group, async (calls, peer, signal) => {
      await calls.checkUnhandled(peer, acks, signal)
    })
  }

  /** what each decided transaction waits for */
  get waits (): Wait[] {
    return this.decided.flatMap(transaction => this.#waitOf(transaction) ?? [])
  }

  /** the decided transactions */
  get decided (): Unfinished[] {
    return [...this.#completions.keys()]
  }

  /** Returns true if a decided transaction waits for a stream or a group whose last write has failed. */
  isStuck (transaction: Unfinished): boolean {
    return this.#waitOf(transaction)?.failure != null
  }

  /** Returns why a target can't be written; undefined if no failure is known. */
  failureOf (target: StreamId): Error | undefined {
    return this.#writers.get(target)?.failure
  }

  /** Aborts an open transaction, and ends its producer's epoch. Returns false if the id has no open transaction. */
  abort (key: string, why: string): boolean {
    const isAborted = this.state.abort(key, this.now)
    if (isAborted) {
      this.#options.logger('aborted the transaction of %s, because %s', idOfKey(key), why)
    }

    return isAborted
  }

  /** Describes the unfinished transactions. */
  reports (): TransactionReport[] {
    const { wallMs } = this.now

    return Array.from(this.state.unfinished.values(), transaction => {
      const { key, bytes } = transaction
      const { peer, phase, beganMs, targets, producer } = this.state.get(key)!
      const { target: waitsFor, failure } = this.#waitOf(transaction) ?? {}
      const report = { id: idOfKey(key), peer, ageMs: Math.max(0, wallMs - beganMs), bytes, targets, producer }

      return { ...report, phase: phase === 'open' ? phase : 'decided', waitsFor, error: failure?.message }
    })
  }

  #waitOf (transaction: Unfinished): Wait | undefined {
    const { catalog, clock } = this.#options
    const completion = this.#completions.get(transaction)
    if (completion == null) {
      return undefined
    }
    const waitedMs = clock.nowMs() - completion.sinceMs
    const unwritten = [...completion.unwritten]
    const target = unwritten.find(target => this.failureOf(target) != null) ?? unwritten[0]

    return target == null
      ? completion.group && { ...completion.group, waitedMs }
      : { target: catalog.nameOf(target) ?? target, failure: this.failureOf(target), waitedMs }
  }

  /**
   * Commits a transaction's offsets or acknowledgements in their groups, and then ends the transaction. Call it only
   * after the transaction's records are written.
   */
  async #finish (transaction: Unfinished): Promise<void> {
    const { catalog, counters, findStream } = this.#options
    const { key, number } = transaction
    const { groups, acks } = this.state.get(key)!
    for (const { name: group, streamName } of groups) {
      await this.#untilDone(transaction, group, async () => {
        const stream = await findStream(streamName)
        const request = { group, id: idOfKey(key), transaction: { writer: this.state.self.producer, number } }
        if (stream != null) {
          await this.#call(stream, async (calls, peer, signal) => {
            await calls.commitOffsets(peer, { ...request, stream }, signal)
          })
        }
      })
    }
    if (acks != null) {
      await this.#untilDone(transaction, catalog.nameOf(acks.group) ?? acks.group, async () => {
        if (catalog.whyGone(acks.group) == null) {
          await this.#call(acks.group, async (calls, peer, signal) => {
            await calls.acknowledgeBlocks(peer, acks, signal)
          })
        }
      })
    }
    this.signal.throwIfAborted()
    this.state.finish(key, this.now)
    this.#completions.delete(transaction)
    counters.committed.add()
    // No answer has to wait for this write. If the write is lost, the next coordinator completes the transaction again,
    // and finds that all its records are already written.
    void this.save()
  }

  async #untilDone (transaction: Unfinished, target: string, attempt: () => Promise<void>): Promise<void> {
    const completion = this.#completions.get(transaction)!
    const onFailure = (err: unknown): void => {
      completion.group = { target, failure: err as Error }
    }
    completion.group = { target }
    await retry(attempt, { maxMs: RETRY_MS_MAX, clock: this.#options.clock, signal: this.signal, onFailure })
  }

  async #call<T> (stream: StreamId, call: MasterCall<T>): Promise<T> {
    return await this.#options.call(stream, call, this.signal)
  }

  #writer (target: StreamId): TargetWriter {
    const { client, catalog, clock, logger } = this.#options
    const writer: TargetWriter = this.#writers.get(target) ?? new TargetWriter({
      target,
      producer: this.state.self.producer,
      client,
      clock,
      read: async key => await this.log.get(key),
      codec: () => this.targets.codecs.get(target),
      checkIssued: async sequence => {
        if (sequence > this.state.self.counter) {
          // `confirm` throws if a newer coordinator has taken over. That coordinator may have issued the sequence.
          await this.#options.confirm()
          const name = catalog.nameOf(target) ?? target
          const err = new ProtocolError(
            `${name} has a record with sequence ${sequence} of the coordinator, which never issued it, so a node has forged it. Remove that node, and pipe ${name} into a new stream`
          )
          if (writer.failure?.message !== err.message) {
            logger.error('stopped writing transactions: %e', err)
          }
          throw err
        }
      },
      whyGone: () => catalog.whyGone(target),
      onFailure: err => {
        logger('could not write committed transactions to %s, will retry: %e', catalog.nameOf(target) ?? target, err)
      },
      signal: this.signal
    })
    this.#writers.set(target, writer)

    return writer
  }

  #expire (): void {
    const { catalog, pressure, clock, logger } = this.#options
    this.state.excuse(Math.min(pressure.overloadedMs ?? 0, clock.nowMs() - this.#expiredMs))
    this.#expiredMs = clock.nowMs()
    for (const id of this.state.expire(this.now, stream => catalog.whyGone(stream)?.until === 0)) {
      logger('aborted the transaction of %s, because it has timed out', id)
    }
    void this.save()
    this.targets.report()
    for (const [target, writer] of this.#writers) {
      if (writer.idleMs >= WRITER_IDLE_MS) {
        writer.close()
        this.#writers.delete(target)
      }
    }
  }
}
