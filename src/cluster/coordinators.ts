/**
 * The coordinators of one kind on this node. Each has its state in a keyed log, and runs while this node is the master
 * of the log's stream.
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
  readonly log: KeyedLog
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
  readonly onError: (err: unknown, stream: StreamId) => void
}

interface Loaded<T> {
  /** the master's epoch, in which no other node can have become a coordinator */
  readonly epoch: number
  readonly coordinator: Promise<T>
  /** undefined while it is loading */
  ready?: T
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
    return [...this.#loaded].flatMap(([stream, { ready }]) => ready == null || ready.isOver ? [] : [[stream, ready]])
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
      this.#drop(stream)
      throw new NotMasterError(stream)
    }
    const loaded = this.#loaded.get(stream)
    if (loaded != null && loaded.ready == null) {
      await loaded.coordinator.catch(() => {
        throw new NotMasterError(stream)
      })
      return await this.get(stream)
    }
    if (loaded?.epoch === owner.epoch && !loaded.ready!.isOver && !loaded.ready!.log.isBehind(owner.dataEnd)) {
      return loaded.ready!
    }

    // the master may have changed twice: another coordinator may have written meanwhile
    const next: Loaded<T> = { epoch: owner.epoch, coordinator: this.#reload(stream, loaded?.ready) }
    this.#loaded.set(stream, next)
    try {
      next.ready = await next.coordinator
    } catch (err) {
      if (this.#loaded.get(stream) === next) {
        this.#loaded.delete(stream)
        onError(err, stream)
      }
      throw new NotMasterError(stream)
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
      this.#drop(stream)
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

  #drop (stream: StreamId): void {
    this.#loaded.get(stream)?.ready?.stop()
    this.#loaded.delete(stream)
  }
}
