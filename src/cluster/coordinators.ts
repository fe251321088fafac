/**
 * The coordinators of one kind on this node. Each has its state in a log, and runs while this node is the master of the
 * log's stream.
 */
import { withTimeout } from '../base/deadline.js'
import { NotMasterError } from '../base/errors.js'
import type { ShardManager } from '../actors/lifecycle/shard-manager.js'
import type { Clock } from '../base/clock.js'
import type { StreamId } from '../chain/index.js'
import type { KeyedLog } from './keyed-log.js'

const CONFIRM_TIMEOUT_MS = 5_000
/**
 * how long a coordinator keeps its state while its master has no contact with a majority, in ms: that also happens at
 * the start of each segment
 */
const UNSERVED_MS_MAX = 1_000
const SERVED_EVERY_MS = 5

export interface LoggedCoordinator {
  readonly log: Pick<KeyedLog, 'isBehind' | 'isCurrent'>
  /** true if its state is outdated, or it was stopped */
  readonly isOver: boolean
  stop(): void
}

export interface CoordinatorsOptions<T> {
  readonly shards: Pick<ShardManager, 'tail'>
  readonly clock: Clock
  readonly loadTimeoutMs: number
  /** reads a stream's state, and starts its coordinator */
  readonly load: (stream: StreamId, signal: AbortSignal) => Promise<T>
  /** reports why a state can't be loaded; callers then get `NotMasterError` @default they get the error itself */
  readonly onError?: (err: unknown, stream: StreamId) => void
}

interface Loaded<T> {
  /** the master's epoch, in which no other node can have become a coordinator */
  readonly epoch: number
  readonly coordinator: Promise<T>
  /** undefined while it is loading */
  ready?: T
  /** the previous coordinator, which continues while it is being checked */
  readonly before: T | undefined
}

export class Coordinators<T extends LoggedCoordinator> {
  readonly #options: CoordinatorsOptions<T>
  readonly #loaded = new Map<StreamId, Loaded<T>>()
  #isStopped = false

  constructor (options: CoordinatorsOptions<T>) {
    this.#options = options
  }

  /** the coordinators that are loaded, by their streams */
  get running (): Array<readonly [StreamId, T]> {
    return [...this.#loaded.keys()].flatMap(stream => {
      const coordinator = this.runningOf(stream)
      return coordinator == null ? [] : [[stream, coordinator]]
    })
  }

  /** Returns a stream's coordinator if it is loaded, without checking that it is current. */
  runningOf (stream: StreamId): T | undefined {
    const loaded = this.#loaded.get(stream)
    const coordinator = loaded?.ready ?? loaded?.before

    return coordinator?.isOver === false ? coordinator : undefined
  }

  /**
   * Returns a stream's coordinator, and loads it if necessary.
   *
   * @throws {NotMasterError} if another node is the stream's master, or the state can't be loaded
   */
  async get (stream: StreamId): Promise<T> {
    const { shards, clock, onError } = this.#options
    let owner = shards.tail(stream)
    for (const untilMs = clock.nowMs() + UNSERVED_MS_MAX; owner?.role === 'master' && !owner.isServed;) {
      if (clock.nowMs() >= untilMs) {
        break
      }
      await clock.delay(SERVED_EVERY_MS)
      owner = shards.tail(stream)
    }
    if (owner?.role !== 'master' || !owner.isServed || this.#isStopped) {
      this.drop(stream)
      throw new NotMasterError(stream)
    }
    const loaded = this.#loaded.get(stream)
    if (loaded != null && loaded.ready == null) {
      await loaded.coordinator.catch((err: unknown) => {
        throw onError == null ? err : new NotMasterError(stream)
      })
      return await this.get(stream)
    }
    if (loaded?.epoch === owner.epoch && !loaded.ready!.isOver && !loaded.ready!.log.isBehind(owner.dataEnd)) {
      return loaded.ready!
    }

    // the master may have changed twice: another coordinator may have written meanwhile
    const before = loaded?.ready
    const next: Loaded<T> = { epoch: owner.epoch, coordinator: this.#reload(stream, before), before }
    this.#loaded.set(stream, next)
    try {
      next.ready = await next.coordinator
    } catch (err) {
      if (this.#loaded.get(stream) === next) {
        this.#loaded.delete(stream)
        onError?.(err, stream)
      }
      throw onError == null ? err : new NotMasterError(stream)
    }
    if (this.#loaded.get(stream) !== next) {
      next.ready.stop() // the node has stopped, or the master has changed meanwhile
      throw new NotMasterError(stream)
    }

    return next.ready
  }

  /**
   * Resolves once a log's changes are committed, and a majority has confirmed that its state was the newest one when
   * this was called.
   *
   * @throws {NotMasterError} otherwise
   */
  async confirm (stream: StreamId, log: KeyedLog): Promise<void> {
    try {
      if ((await this.get(stream)).log !== log) {
        throw new NotMasterError(stream)
      }
      const owner = this.#options.shards.tail(stream)!
      await owner.confirm(CONFIRM_TIMEOUT_MS)
      await log.checkUpTo(owner.dataEnd)
    } catch {
      throw new NotMasterError(stream)
    }
  }

  stop (): void {
    this.#isStopped = true
    for (const stream of [...this.#loaded.keys()]) {
      this.drop(stream)
    }
  }

  async #reload (stream: StreamId, before: T | undefined): Promise<T> {
    const { clock, load, loadTimeoutMs } = this.#options

    return await withTimeout(clock, loadTimeoutMs, undefined, async signal => {
      if (before?.isOver === false && await before.log.isCurrent(signal)) {
        return before
      }
      before?.stop()
      return await load(stream, signal)
    })
  }

  /** Stops and forgets a stream's coordinator. */
  drop (stream: StreamId): void {
    const loaded = this.#loaded.get(stream)
    this.#loaded.delete(stream)
    loaded?.ready?.stop()
  }

  /** Frees the memory of a stream's coordinator if that is over. */
  release (stream: StreamId): void {
    if (this.#loaded.get(stream)?.ready?.isOver === true) {
      this.drop(stream)
    }
  }
}
