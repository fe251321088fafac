/**
 * Serves `transaction/1`, with the coordinators of the streams `/groups/transactions-N` that this node is master of.
 */
import { setMaxListeners } from 'node:events'
import { LRUCache } from 'lru-cache'
import { unlessAborted } from '../../../base/abort.js'
import { withDeadline, withTimeout } from '../../../base/deadline.js'
import {
  BusyError,
  InvalidArgumentError,
  NotMasterError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError
} from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import { retry } from '../../../base/retry.js'
import { batchBytesMax, kindOf, largeBytesMaxOf, recordRulesOf } from '../../../chain/index.js'
import { KeyedLog } from '../../../cluster/keyed-log.js'
import { Coordinators } from '../../../cluster/coordinators.js'
import { TRANSACTION_STREAMS } from '../rules/coordinator-streams.js'
import { idOfKey, kafkaKey } from '../rules/transaction-state.js'
import { isBatchKey } from '../rules/unfinished.js'
import { CoordinatorTrimmer } from './coordinator-trimmer.js'
import { commitNative } from './native-commit.js'
import { stageRecords } from './stage-records.js'
import { TransactionCoordinator } from './transaction-coordinator.js'
import { registerTransactionMetrics } from './transaction-metrics.js'
import { callMaster } from '../client/transactions.js'
import type { ShardManager } from '../../../actors/lifecycle/shard-manager.js'
import type { Logger } from '../../../base/log.js'
import type { Meter } from '../../../base/meter.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { PeerAddresses } from '../../../protocols/directory/service.js'
import type { TransactionService } from '../protocol/calls.js'
import type {
  AbortRequest,
  ChargeRequest,
  CleanPart,
  CleanRequest,
  CloseTargetRequest,
  CommitOffsetsRequest,
  CommitRequest,
  Decisions,
  InquireRequest,
  Inquiry,
  PauseRequest,
  StageRequest,
  StageResult,
  TargetFormat,
  TransactionNumber,
  TransactionReport
} from '../protocol/transaction.pb.js'
import type { CatalogStream } from '../../../node/components/catalog-stream.js'
import type { NodeGroupService } from '../../groups/node/group-service.js'
import type { CoordinatorTrimmerOptions } from './coordinator-trimmer.js'
import type { NativeCommitOptions } from './native-commit.js'
import type { TransactionCoordinatorOptions } from './transaction-coordinator.js'
import type { GroupAcks } from '../../groups/rules/pb/group.pb.js'
import type { StreamHeads } from '../../../actors/sealed/stream-heads.js'

const SEGMENT_BYTES = 32 * 1024 * 1024
/**
 * The maximum number of bytes of staged frames that a node keeps in memory. Other frames are read from the
 * coordinator's stream when they are needed.
 */
const CACHE_BYTES = 64 * 1024 * 1024
/** the bytes that a frame takes in the cache in addition to its own size */
const CACHED_EXTRA_BYTES = 1024
/** the size of the blocks in a coordinator's log. A larger frame gets a block of its own */
const BLOCK_BYTES = 512 * 1024
/**
 * By how many bytes a coordinator's log may exceed twice the size of its current entries. Beyond that, the log writes
 * old entries again at its end, so that its start is no longer needed. The slack is large enough that the frames of
 * short transactions are never written again.
 */
const SLACK_BYTES = 16 * 1024 * 1024
/**
 * The time limit for loading a coordinator, in ms. It is long, because the log may be several times as large as the
 * maximum number of bytes that a coordinator can stage.
 */
const LOAD_TIMEOUT_MS = 10 * 60_000
/**
 * How long a call waits for a coordinator to load, or for transactions to be written, in ms. After that, the caller
 * repeats the call.
 */
const PATIENCE_MS = 5_000
const REPEAT_AFTER_MS = 50
/**
 * The longest time that a change of a stream's settings waits for the coordinators to be notified of the change, in ms.
 */
const FORGET_MS = 2_000
/**
 * How often this node looks for coordinators' streams whose master it has become, in order to load those coordinators,
 * in ms.
 */
const TAKE_OVER_EVERY_MS = 1_000
const FENCES_KEPT = 1024
const FENCE_RETRY_MS_MAX = 2_000

export type NodeTransactionServiceOptions = NativeCommitOptions & CoordinatorTrimmerOptions & {
  readonly catalog: Pick<CatalogActor, 'byName' | 'whyGone' | 'reached' | 'lastDue'>,
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>,
  readonly shards: Pick<ShardManager, 'accounts'>,
  readonly heads: Pick<StreamHeads, 'isLocked'>,
  readonly quota: TransactionCoordinatorOptions['quota'],
  readonly pressure: TransactionCoordinatorOptions['pressure'],
  readonly services: { readonly group: Pick<NodeGroupService, 'checkUnhandled' | 'acknowledgeBlocks'> },
  /** finds a stream's master on behalf of a peer */
  readonly findMaster: (stream: StreamId, peer: string) => Promise<PeerAddresses | undefined>,
  readonly meter: Meter,
  readonly logger: (name: string) => Logger
}

export class NodeTransactionService implements TransactionService {
  readonly name = 'transactions'
  /** commits the pending offsets of a Kafka group; undefined on a node without a gateway */
  offsetsCommitter: ((request: CommitOffsetsRequest) => Promise<void>) | undefined
  readonly #options: NodeTransactionServiceOptions
  readonly #coordinators: Coordinators<TransactionCoordinator>
  readonly #counters: TransactionCoordinatorOptions['counters']
  readonly #trimmers = new WeakMap<TransactionCoordinator, CoordinatorTrimmer>()
  /** the streams whose coordinators are being loaded or trimmed in the background */
  readonly #maintaining = new Set<StreamId>()
  /** the streams that this node has begun to lock, and that aren't locked yet */
  readonly #locking = new Set<StreamId>()
  /**
   * The calls that tell all coordinators a stream's new partition count, by stream and count. All partitions of a
   * stream on this node wait for the same call.
   */
  readonly #fences = lruCache<string, Promise<void>>(FENCES_KEPT)
  readonly #stopping = new AbortController()
  readonly #creating = new Map<string, Promise<StreamId>>()
  readonly #cache = new LRUCache<object, Uint8Array>({
    maxSize: CACHE_BYTES,
    sizeCalculation: ({ length }) => length + CACHED_EXTRA_BYTES
  })

  #stopTakingOver = (): void => {}

  constructor (options: NodeTransactionServiceOptions) {
    const { shards, clock, meter, logger } = options
    this.#options = options
    setMaxListeners(Infinity, this.#stopping.signal)
    this.#coordinators = new Coordinators({
      shards,
      clock,
      loadTimeoutMs: LOAD_TIMEOUT_MS,
      load: async (stream, signal) => await this.#load(stream, signal),
      onError: (err, stream) => {
        logger('transactions').error('could not load the transactions of stream %s: %e', stream, err)
      }
    })
    this.#counters = registerTransactionMetrics(meter, () => this.#coordinators.running.map(([, running]) => running))
  }

  /**
   * Loads each coordinator as soon as this node becomes its master. Its decided transactions must be completed even if
   * no client ever asks.
   */
  start (): void {
    const { catalog, clock } = this.#options
    this.#stopTakingOver = clock.every(TAKE_OVER_EVERY_MS, () => {
      for (const { stream } of TRANSACTION_STREAMS.flatMap(name => catalog.byName(name) ?? [])) {
        void this.#maintain(stream)
      }
    })
  }

  stop (): void {
    this.#stopping.abort()
    this.#stopTakingOver()
    this.#coordinators.stop()
  }

  async findCoordinator (number: number): Promise<StreamId> {
    const name = TRANSACTION_STREAMS[number]
    if (name == null) {
      throw new InvalidArgumentError(`There is no coordinator ${number}: there are ${TRANSACTION_STREAMS.length}`)
    }
    const known = this.#options.catalog.byName(name)?.stream ?? this.#creating.get(name)
    if (known != null) {
      return await known
    }
    const creating = this.#create(name).finally(() => {
      this.#creating.delete(name)
    })
    this.#creating.set(name, creating)

    return await creating
  }

  /**
   * Returns the coordinator whose state is stored in a stream.
   *
   * @throws {NotMasterError} if another node is the coordinator, naming that node if it is known
   * @throws {BusyError} while the coordinator is loading
   */
  async coordinator (stream: StreamId, peer: string): Promise<TransactionCoordinator> {
    const { catalog, catalogStream, clock } = this.#options
    if (catalog.nameOf(stream) == null) {
      await catalogStream.recheck()
    }
    if (!TRANSACTION_STREAMS.includes(catalog.nameOf(stream) ?? '')) {
      throw new StreamNotFoundError(stream)
    }
    const late = (): Error => new BusyError('The coordinator is loading its transactions', REPEAT_AFTER_MS)
    try {
      return await withDeadline(clock, PATIENCE_MS, { late }, async () => await this.#coordinators.get(stream))
    } catch (err) {
      throw err instanceof NotMasterError ? await this.#notMaster(stream, peer) : err
    }
  }

  async commitTransaction (request: CommitRequest, peer: string): Promise<Height[]> {
    return await commitNative(request, peer, await this.coordinator(request.coordinator, peer), this.#options)
  }

  async nextTransaction (stream: StreamId, peer: string): Promise<TransactionNumber> {
    const coordinator = await this.coordinator(stream, peer)

    return await coordinator.answer(state => state.next())
  }

  async listTransactions (stream: StreamId, peer: string): Promise<TransactionReport[]> {
    const coordinator = await this.coordinator(stream, peer)
    const reports = await coordinator.answer(() => coordinator.reports())
    const { access } = this.#options

    return reports.filter(({ id, producer }) => producer == null || !access.isDenied(peer, 'describeId', { name: id }))
  }

  async pauseCommits ({ coordinator: stream, ms, since }: PauseRequest, peer: string): Promise<Decisions> {
    const coordinator = await this.coordinator(stream, peer)

    return await coordinator.answer(async () => {
      const decisions = coordinator.pause.decisions(since)
      coordinator.pause.set(peer, ms)
      const ends = await Promise.all(coordinator.decided.map(async ({ key }) => coordinator.finished(key, PATIENCE_MS)))
      if (ends.includes(undefined)) {
        const target = coordinator.waits[0]?.target ?? 'its streams'
        throw new BusyError(`A committed transaction is still being written to ${target}`, REPEAT_AFTER_MS)
      }
      return decisions
    })
  }

  async abortTransaction ({ coordinator: stream, id }: AbortRequest, peer: string): Promise<void> {
    const coordinator = await this.coordinator(stream, peer)
    await coordinator.answer(state => {
      if (!coordinator.abort(kafkaKey(id), `${peer} asked for it`)) {
        throw new InvalidArgumentError(
          state.get(kafkaKey(id))?.phase === 'decided'
            ? `The transaction of ${id} can't be aborted: it is committed, and is still being written`
            : `${id} has no open transaction`
        )
      }
    })
  }

  async stageRecords (request: StageRequest, peer: string): Promise<StageResult[]> {
    return await stageRecords(request, await this.coordinator(request.coordinator, peer), this.#options.catalog)
  }

  async inquireTransaction ({ coordinator: stream, id, abort }: InquireRequest, peer: string): Promise<Inquiry> {
    const coordinator = await this.coordinator(stream, peer)
    const key = kafkaKey(id)

    return await coordinator.answer(state => {
      const writer = state.self.producer
      if (abort?.writer === writer && abort.number === state.get(key)?.number) {
        coordinator.abort(key, 'its offsets have delayed a rebalance')
      }
      const { phase = 'idle', producer, number = 0, groups = [] } = state.get(key) ?? {}

      return {
        producer,
        unfinished: phase === 'idle' ? undefined : { writer, number },
        groups: phase === 'open' ? groups.map(({ name }) => name) : []
      }
    })
  }

  async closeTarget (request: CloseTargetRequest, peer: string): Promise<void> {
    const { coordinator: stream, target, partitions, reopens } = request
    const coordinator = await this.coordinator(stream, peer)
    // To be safe, an unknown stream counts as one of the target's partitions, because this node's catalog may lack a
    // stream that an earlier coordinator knew.
    const isPartition = (id: StreamId): boolean => (this.#wholeOf(id) ?? target) === target
    coordinator.targets.forget(target)
    const decided = await coordinator.answer(state =>
      partitions != null
        ? state.fence(target, partitions, isPartition)
        : state[reopens === true ? 'drain' : 'close'](target, coordinator.now)
    )
    for (const { key } of decided) {
      if (await coordinator.finished(key, PATIENCE_MS) == null) {
        throw new BusyError(`The committed transaction of ${idOfKey(key)} is still being written`, REPEAT_AFTER_MS)
      }
    }
    // Before the target is locked, the log must show that these transactions are finished. Otherwise, the next
    // coordinator would try to write their records again, to the locked stream.
    await coordinator.save()
  }

  async forgetTarget ({ coordinator: stream, target }: CloseTargetRequest, peer: string): Promise<void> {
    const coordinator = await this.coordinator(stream, peer)
    coordinator.targets.forget(target)
  }

  async cleanCoordinator ({ coordinator: stream, asOf }: CleanRequest, peer: string): Promise<CleanPart> {
    const { catalog, clock } = this.#options
    const coordinator = await this.coordinator(stream, peer)
    const { state } = coordinator
    await catalog.reached(asOf - 1, PATIENCE_MS)
    const trimmer = this.#trimmers.get(coordinator)!
    const { cleanAsOf } = state.self
    if (trimmer.isReleased || (cleanAsOf < asOf && [...catalog.lastDue.values()].some(due => due >= cleanAsOf))) {
      const late = (): Error => new BusyError('The coordinator is still trimming its stream', REPEAT_AFTER_MS)
      await withDeadline(clock, PATIENCE_MS, { late }, async () => await trimmer.clean(asOf))
    }

    return await coordinator.answer(() => ({ asOf, from: state.self.cleanFrom, held: state.self.held }))
  }

  async checkTarget (stream: StreamId, peer: string): Promise<TargetFormat> {
    const { heads, shards } = this.#options
    const owner = shards.tail(stream)
    if (owner?.role === 'master') {
      // This node may have been replaced by another master, which may have begun to lock the stream.
      await owner.confirm(PATIENCE_MS)
    }
    if (heads.isLocked(stream) || this.#locking.has(stream)) {
      throw new StreamLockedError(stream)
    }
    if (owner?.role !== 'master') {
      throw await this.#notMaster(stream, peer)
    }

    const { descriptor, descriptor: { settings } } = owner

    return {
      batchBytesMax: batchBytesMax(descriptor),
      largeBytesMax: largeBytesMaxOf(settings),
      timestamp: owner.timeOfNextBlock(this.#options.clock.nowMicros()),
      ...recordRulesOf(settings)
    }
  }

  async chargeTarget ({ coordinator, target, staged, more }: ChargeRequest, peer: string): Promise<void> {
    const { heads, shards } = this.#options
    const owner = shards.tail(target)
    if (owner?.role !== 'master') {
      throw heads.isLocked(target) ? new StreamLockedError(target) : await this.#notMaster(target, peer)
    }
    await shards.accounts.stage(owner, coordinator, staged, more)
  }

  async commitOffsets (request: CommitOffsetsRequest, peer: string): Promise<void> {
    if (this.#options.shards.tail(request.stream)?.role !== 'master') {
      throw await this.#notMaster(request.stream, peer)
    }
    if (this.offsetsCommitter == null) {
      throw new BusyError(`The coordinator of group ${request.group} doesn't serve Kafka clients`)
    }
    await this.offsetsCommitter(request)
  }

  async checkUnhandled (acks: GroupAcks, peer: string): Promise<void> {
    await this.#options.services.group.checkUnhandled(acks, peer)
  }

  async acknowledgeBlocks (acks: GroupAcks, peer: string): Promise<void> {
    await this.#options.services.group.acknowledgeBlocks(acks, peer)
  }

  /**
   * Closes a stream for transactions at all coordinators, and then runs `lock`. After a failure, some coordinators may
   * already refuse the stream, so the lock has to be repeated.
   *
   * @throws {NotMasterError} if this node wasn't the stream's master throughout
   */
  async closingFor<T> (target: StreamId, lock: () => Promise<T>): Promise<T> {
    const { heads, shards } = this.#options
    const { segment, epoch } = shards.tail(target) ?? {}
    this.#locking.add(target)
    await this.#callCoordinators('closeTarget', { target })
    const owner = shards.tail(target)
    if (owner?.segment !== segment || owner?.epoch !== epoch) {
      throw new NotMasterError(target)
    }
    const result = await lock()
    if (heads.isLocked(target)) {
      this.#locking.delete(target)
    }

    return result
  }

  /**
   * Makes the coordinators ask a stream's master again which sizes of records and which keys the stream accepts. A
   * coordinator that misses this call asks again within a few seconds anyway.
   */
  async formatChanged (target: StreamId): Promise<void> {
    const { clock, logger } = this.#options
    await withTimeout(clock, FORGET_MS, undefined, async signal => {
      await unlessAborted(this.#callCoordinators('forgetTarget', { target }, signal), signal)
    }).catch((err: unknown) => {
      logger('transactions')('could not notify all coordinators of the new settings of %s: %e', target, err)
    })
  }

  /** Resolves once nothing that was staged under a stream's former settings is left to be written. */
  async drain (target: StreamId): Promise<void> {
    await this.#callCoordinators('closeTarget', { target, reopens: true })
  }

  /**
   * Checks that a stream can get more partitions now.
   *
   * @throws {StreamUnavailableError} unless every coordinator answers. The new partition count can only take effect
   * after all coordinators know it
   */
  async checkGrowth (target: StreamId): Promise<void> {
    const { catalog, clock } = this.#options
    const late = (): Error =>
      new StreamUnavailableError(
        catalog.nameOf(target) ?? target,
        ['the coordinators of transactions'],
        ['partitions can only be added while each of them has a master. Check catenary status, and try again']
      )
    await withDeadline(clock, PATIENCE_MS, { late }, async signal => {
      await this.#callCoordinators('forgetTarget', { target }, signal)
    })
  }

  /**
   * Resolves once the stream is safe from transactions that have chosen the partitions of their records with a
   * partition count below `partitions`. No such transaction can write to the stream afterwards.
   */
  async beforeFence (stream: StreamId, partitions: number): Promise<void> {
    const { catalog, clock, logger } = this.#options
    const { signal } = this.#stopping
    const target = this.#wholeOf(stream) ?? stream
    const key = `${target} ${partitions}`
    const closing = this.#fences.get(key) ?? retry(
      async () => await this.#callCoordinators('closeTarget', { target, partitions }, signal),
      {
        maxMs: FENCE_RETRY_MS_MAX,
        clock,
        signal,
        onFailure: err => {
          logger('transactions')('could not announce the partitions of %s, will retry: %e', catalog.nameOf(target), err)
        }
      }
    )
    this.#fences.set(key, closing)
    await closing
  }

  /** Returns partition 0 of the stream that a partition belongs to; undefined if the catalog doesn't have it. */
  #wholeOf (stream: StreamId): StreamId | undefined {
    const named = this.#options.catalog.byStream(stream)

    return named?.genesis.partitionOf ?? named?.stream
  }

  async #callCoordinators (
    call: 'closeTarget' | 'forgetTarget',
    request: Omit<CloseTargetRequest, 'coordinator'>,
    signal?: AbortSignal
  ): Promise<void> {
    const { catalog, catalogStream, client } = this.#options
    if (kindOf(catalog.nameOf(request.target) ?? '').holds !== 'data') {
      return
    }
    // A coordinator that is created after this catch-up needs no call, because it asks the target's master before it
    // stages anything.
    await catalogStream.catchUp()
    await Promise.all(
      TRANSACTION_STREAMS.flatMap(name => catalog.byName(name) ?? []).map(async ({ stream: coordinator }) => {
        await callMaster(client.context, coordinator, async (connector, peer, signal) => {
          await connector[call](peer, { coordinator, ...request }, signal)
        }, signal)
      })
    )
  }

  async #create (name: string): Promise<StreamId> {
    const { client } = this.#options
    try {
      return (await client.createPartition(name, { segmentBytes: SEGMENT_BYTES, writers: [], readers: [], admins: [] }))
        .id
    } catch (err) {
      if (err instanceof StreamExistsError) {
        return err.stream
      }
      throw err
    }
  }

  async #load (stream: StreamId, signal: AbortSignal): Promise<TransactionCoordinator> {
    const { client, catalog, catalogStream, clock, logger } = this.#options
    const opened = await client.openPartition(stream, { signal })
    const log = await KeyedLog.load(opened, clock, signal, {
      blockBytes: BLOCK_BYTES,
      slackBytes: SLACK_BYTES,
      large: { has: isBatchKey, cache: this.#cache },
      // Entries from before a recovery are ignored. They may be outdated, and their transaction numbers and sequences
      // may have been used since.
      since: (await opened.recoveries({ signal })).at(-1)?.resumeAt
    })
    const coordinator = new TransactionCoordinator({
      stream,
      number: TRANSACTION_STREAMS.indexOf(opened.name),
      log,
      client,
      catalog,
      quota: this.#options.quota,
      pressure: this.#options.pressure,
      confirm: async () => {
        await this.#coordinators.confirm(stream, log)
      },
      call: async (stream, call, signal) => await callMaster(client.context, stream, call, signal),
      findStream: async name => {
        if (catalog.byName(name) == null) {
          await catalogStream.catchUp()
        }
        return catalog.byName(name)?.stream
      },
      counters: this.#counters,
      clock,
      logger: logger('transactions')
    })
    this.#trimmers.set(coordinator, new CoordinatorTrimmer(coordinator, this.#options))

    return coordinator
  }

  async #maintain (stream: StreamId): Promise<void> {
    try {
      const coordinator = await this.#coordinators.get(stream)
      if (!this.#maintaining.has(stream)) {
        this.#maintaining.add(stream)
        await this.#trimmers.get(coordinator)!.maintain().finally(() => {
          this.#maintaining.delete(stream)
        })
      }
    } catch (err) {
      if (!(err instanceof NotMasterError)) {
        this.#options.logger('transactions')('could not trim stream %s, will retry: %e', stream, err)
      }
    }
  }

  async #notMaster (stream: StreamId, peer: string): Promise<NotMasterError> {
    const master = await this.#options.findMaster(stream, peer)

    return new NotMasterError(stream, master?.peerId, master?.addresses)
  }
}
