/**
 * Makes the output of a shard's Readies durable. It works in rounds, one at a time, and each round covers everything
 * staged before it began. A message that depends on staged data waits for the next round, never for one that is already
 * running.
 *
 * With durability `sync`, every round is a sync. With `interval`, a round only passes the log to the operating system,
 * which the core treats as durable (`written`). Syncs then run concurrently with the rounds: within `SYNC_INTERVAL_MS`,
 * or immediately if the core requests one. A sync covers the rounds that ended before it began. Before unsynced data is
 * acknowledged, the machine's boot id is stored in the shard's record, so that the shard can detect a reboot that may
 * have lost this data.
 */
import { NO_METER } from '../../base/meter.js'
import { LOST_BOOT } from '../../storage/segment-store.js'
import type { SegmentId } from '../../chain/index.js'
import type { Outbound, Ready } from '../../replication/types.js'
import type { SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { Clock } from '../../base/clock.js'
import type { Histogram, Meter } from '../../base/meter.js'

/** maximum delay of a sync with durability `interval`, in ms */
const SYNC_INTERVAL_MS = 50
/** With durability `interval`, at most this many bytes are written but not synced. Further rounds wait for the disk. */
const AHEAD_BYTES_MAX = 32 * 1024 * 1024
/** how long a log must be fully synced before its record is marked clean, in ms: marking costs a database write */
const CLEAN_AFTER_MS = 5_000

/** Whether the data up to a `writeId` is on the disk (`synced`), or only passed to the operating system (`written`). */
export type Made = 'synced' | 'written'

export interface GroupCommitOptions {
  readonly storage: Storage
  readonly store: SegmentStore
  readonly record: ShardRecord
  readonly clock: Clock
  /** @default no metrics */
  readonly meter?: Meter
  /** called when everything up to and including `writeId` is durable: now `after` may be sent */
  readonly onDurable: (made: Made, writeId: number, after: readonly Outbound[]) => void
  /** returns true while the owner collects frames, and will call `start` itself @default never */
  readonly isHeld?: () => boolean
  /** called when the disk fails: nothing can be acknowledged any longer */
  readonly onError: (err: Error) => void
}

export class GroupCommit {
  readonly #options: GroupCommitOptions
  readonly #segment: SegmentId
  readonly #lazy: boolean
  readonly #syncSeconds: Histogram
  #record: ShardRecord
  #wantedWriteId = 0
  #durableWriteId = 0
  #syncedWriteId = 0
  /** the write id that the next sync must cover; `#dueLater` is the one for the sync after it */
  #dueWriteId = 0
  #dueLater = 0
  #stopTimer: (() => void) | undefined
  #stopCleaning: (() => void) | undefined
  #round: Promise<void> | undefined
  /** with durability `interval`: the sync that runs concurrently with the rounds */
  #sync: Promise<void> | undefined
  /** the last write to the database */
  #put: Promise<void> | undefined
  #stopped = false
  #failed = false
  #putHardState = false
  #putRecord = false
  #after: Outbound[] = []
  #durableBytes: number
  #syncedBytes: number
  /** resolves at the end of the next round or sync; undefined if no caller waits for that */
  #progress: PromiseWithResolvers<void> | undefined

  constructor (options: GroupCommitOptions) {
    this.#options = options
    this.#record = options.record
    this.#segment = options.record.segment
    this.#syncSeconds = (options.meter ?? NO_METER).seconds(
      'catenary_sync_seconds',
      'How long the disk took to sync what was written to a segment'
    )
    this.#lazy = options.store.header.descriptor.settings.durability === 'interval'
    this.#durableBytes = options.store.usedBytes
    this.#syncedBytes = options.store.usedBytes
  }

  /** the shard's record in the node's database after the next round */
  get record (): ShardRecord {
    return this.#record
  }

  /** bytes of frames that wait to become durable */
  get unsyncedBytes (): number {
    return Math.max(0, this.#options.store.usedBytes - this.#durableBytes)
  }

  /** Stages a Ready's output in memory. The store can return it immediately; `start` makes it durable. */
  stage (ready: Ready): void {
    const { store, storage } = this.#options
    if (ready.cut != null) {
      store.cut(ready.cut)
    }
    for (const frame of ready.write) {
      store.append(frame)
    }
    if (ready.hardState != null) {
      this.#record = { ...this.#record, hardState: ready.hardState }
      this.#putHardState = true
    }
    if (ready.certificate != null) {
      this.#record = { ...this.#record, certificate: ready.certificate }
      this.#putRecord = true
    }
    if (this.#lazy && ready.write.length > 0 && this.#record.unsyncedBoot !== storage.bootId) {
      this.#record = { ...this.#record, unsyncedBoot: storage.bootId }
      this.#putRecord = true
    }
    this.#after.push(...ready.sendAfterSync)
    this.#wantedWriteId = Math.max(this.#wantedWriteId, ready.writeId)
    if (ready.syncNow) {
      this.#wantSync()
    }
  }

  /** Starts a round if there is staged data and none is running, and a sync if one is due. */
  start (): void {
    if (this.#stopped) {
      return
    }
    if (this.#round == null && this.#durableWriteId < this.#wantedWriteId && !this.#isAhead) {
      this.#startRound()
    }
    if (
      this.#lazy && this.#sync == null && this.#syncedWriteId < this.#durableWriteId &&
      (this.#isAhead || this.#isSyncDue)
    ) {
      this.#startSync()
    }
  }

  /** Resolves once everything staged so far is on disk, or after `stop`. */
  async settled (): Promise<void> {
    while (!this.#stopped && this.#syncedWriteId < this.#wantedWriteId) {
      this.#wantSync()
      this.start()
      this.#progress ??= Promise.withResolvers()
      await this.#progress.promise
    }
  }

  /**
   * Stops after the current round, without reporting it. The record may be changed by others once `ended` has resolved.
   */
  stop (): void {
    this.#stopped = true
    this.#stopTimer?.()
    this.#stopCleaning?.()
    this.#wake()
  }

  /** Resolves after `stop` once nothing more will be written, even if a write has failed. */
  async ended (): Promise<void> {
    await Promise.all([this.#round, this.#sync])
  }

  /**
   * Syncs all data after `stop`, so that the next start finds a clean log, even after a reboot. @throws {StorageError}
   */
  async leaveClean (): Promise<void> {
    await this.ended()
    if (this.#record.unsyncedBoot == null || this.#failed) {
      return
    }

    await this.#options.store.sync()
    await this.#putBoot(undefined)
  }

  #startRound (): void {
    const { store } = this.#options
    const writeId = this.#wantedWriteId
    const bytes = store.usedBytes
    const after = this.#after
    this.#after = []

    const log = this.#lazy ? store.write() : this.#timedSync()
    const all: Promise<unknown> = this.#putRecord || this.#putHardState ? Promise.all([log, this.#putState()]) : log
    this.#round = all.then(() => {
      this.#round = undefined
      this.#durableWriteId = writeId
      this.#durableBytes = bytes
      if (!this.#lazy) {
        this.#syncedWriteId = writeId
      }
      this.#told(this.#lazy ? 'written' : 'synced', writeId, after)
    }).catch(async (err: unknown) => {
      await this.#fail(err as Error)
    })
  }

  /** Starts a sync of everything that rounds have written. It may include staged data, which isn't reported. */
  #startSync (): void {
    const writeId = this.#durableWriteId
    const bytes = this.#durableBytes

    this.#sync = this.#timedSync().then(() => {
      this.#sync = undefined
      this.#syncedWriteId = writeId
      this.#syncedBytes = bytes
      this.#dueWriteId = Math.max(this.#dueWriteId, this.#dueLater)
      this.#told('synced', writeId, [])
    }).catch(async (err: unknown) => {
      await this.#fail(err as Error)
    })
  }

  async #timedSync (): Promise<void> {
    const { store, clock } = this.#options
    const startedMs = clock.nowMs()
    await store.sync()
    this.#syncSeconds.record((clock.nowMs() - startedMs) / 1000)
  }

  /** Reports the result of a round or sync to the owner, and plans the next sync. It reports nothing after `stop`. */
  #told (made: Made, writeId: number, after: readonly Outbound[]): void {
    this.#wake()
    if (this.#stopped) {
      return
    }
    if (made === 'synced') {
      this.#cleanLater()
    } else {
      this.#syncSoon()
    }
    this.#options.onDurable(made, writeId, after)
    if (this.#options.isHeld?.() !== true) {
      this.start()
    }
  }

  async #fail (err: Error): Promise<void> {
    if (this.#failed) {
      return // the parallel round or sync has reported it
    }
    this.#failed = true
    this.stop()
    await this.#leaveInDoubt(err)
    this.#options.onError(err)
  }

  get #isSyncDue (): boolean {
    return this.#syncedWriteId < this.#dueWriteId && this.#dueWriteId <= this.#durableWriteId
  }

  /** true if the disk is too slow for the writes */
  get #isAhead (): boolean {
    return this.#lazy && this.#durableBytes - this.#syncedBytes > AHEAD_BYTES_MAX
  }

  /** Requests a sync of everything staged so far. If an earlier request is pending, this one is served after it. */
  #wantSync (): void {
    this.#dueLater = this.#wantedWriteId
    if (this.#dueWriteId <= this.#syncedWriteId) {
      this.#dueWriteId = this.#wantedWriteId
    }
  }

  /** Marks an unchanged log that is completely on disk as clean, after a delay. */
  #cleanLater (): void {
    if (this.#record.unsyncedBoot == null) {
      return
    }

    this.#stopCleaning?.()
    this.#stopCleaning = this.#options.clock.after(CLEAN_AFTER_MS, () => {
      if (this.#round == null && this.#sync == null && this.#syncedWriteId === this.#wantedWriteId) {
        this.#round = this.#putBoot(undefined).then(() => {
          this.#round = undefined
          this.start()
        }).catch((err: unknown) => {
          this.stop()
          this.#options.onError(err as Error)
        })
      }
    })
  }

  /** Marks the log as doubtful: after a failure of the disk, acknowledged data may be lost even without a reboot. */
  async #leaveInDoubt (failure: Error): Promise<void> {
    if (this.#record.unsyncedBoot == null) {
      return
    }

    try {
      await Promise.allSettled([this.#put]) // no write in progress may overtake this one
      await this.#putBoot(LOST_BOOT)
    } catch (err) {
      this.#options.onError(
        new AggregateError(
          [failure, err],
          `Could not record that segment ${this.#segment} may have lost writes: ${(err as Error).message}`
        )
      )
    }
  }

  async #putBoot (unsyncedBoot: string | undefined): Promise<void> {
    this.#record = { ...this.#record, unsyncedBoot }
    this.#put = this.#options.storage.putShard(this.#record)
    await this.#put
  }

  #syncSoon (): void {
    this.#stopTimer ??= this.#options.clock.after(SYNC_INTERVAL_MS, () => {
      this.#stopTimer = undefined
      this.#wantSync()
      this.start()
    })
  }

  #wake (): void {
    this.#progress?.resolve()
    this.#progress = undefined
  }

  async #putState (): Promise<void> {
    const { storage } = this.#options
    const putRecord = this.#putRecord
    this.#putRecord = false
    this.#putHardState = false

    this.#put = putRecord ? storage.putShard(this.#record) : storage.putHardState(this.#segment, this.#record.hardState)
    await this.#put
  }
}
