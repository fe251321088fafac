/**
 * Ends a segment, on its master: reserves the next one in time, queues appends that no longer fit, and appends the seal
 * once the next shards have reserved their disk space.
 */
import { SealReason } from '../../chain/index.js'
import {
  BusyError,
  NoRoomError,
  NotMasterError,
  QuotaError,
  StreamLockedError,
  StreamUnavailableError
} from '../../base/errors.js'
import { SuccessorPlanner } from '../../placement/successor-planner.js'
import type { Clock } from '../../base/clock.js'
import type { Settings, Shard, StreamId } from '../../chain/index.js'
import type { SealRequest, SuccessorPlan } from '../../replication/types.js'
import type { SegmentStore } from '../../storage/segment-store.js'
import type { Reply } from '../runtime/actor.js'
import type { Logger } from '../../base/log.js'
import type { SuccessorPlannerOptions } from '../../placement/successor-planner.js'

/** fill level of this segment at which the next one is reserved */
const RESERVE_AT = 0.75
/** pause between two attempts to reserve the next segment, in ms */
const RESERVE_RETRY_MS = 250
/**
 * how long writers wait for the next segment before they get an error, in ms: shorter than their timeout for answers
 */
const RESERVE_PATIENCE_MS = 3_000

/** reasons that still allow a seal if no disk has space for a successor, or if a quota forbids one */
const WITHOUT_ROOM: readonly SealReason[] = [SealReason.locked]
const OVER_QUOTA: readonly SealReason[] = [
  SealReason.moved,
  SealReason.locked,
  SealReason.settings,
  SealReason.compacted
]

/** Changes of the stream that a seal contains, effective from the next segment. */
export type SealChange = Pick<SuccessorPlan, 'settings' | 'firstKept' | 'generation'>

/** An append that waits for the next segment. */
export interface ParkedAppend {
  readonly reply: Reply<never>
}

/** A caller that waits for a seal. */
interface SealWaiter {
  readonly reason: SealReason
  readonly reply: Reply<undefined>
  readonly change: SealChange
}

export interface SealingOptions extends SuccessorPlannerOptions {
  readonly store: SegmentStore
  readonly clock: Clock
  readonly log: Logger
  /** returns the peer id of the master, if known */
  readonly master: () => string | undefined
  readonly isMaster: () => boolean
  readonly isSealAppended: () => boolean
  /** returns false if a seal with these settings may not fit into the rest of the segment */
  readonly hasRoomFor: (settings: Settings) => boolean
  /** returns the first part of the stream that its retention keeps after this seal, if that changes */
  readonly keptAfter: (reason: SealReason, settings?: Settings) => SealChange['firstKept']
  /**
   * Resolves if the stream may have another segment after trimming those before the number `keptFrom`.
   *
   * @param settings - the new settings, if they change; this segment then keeps its current size
   * @throws {QuotaError}
   */
  readonly mayGrow: (keptFrom: number | undefined, settings: Settings | undefined) => Promise<void>
  /** passes a `seal` event to the core, and flushes */
  readonly appendSeal: (request: SealRequest) => void
  /** called with an error after which sealing can't continue */
  readonly onError: (err: Error) => void
}

export class Sealing<A extends ParkedAppend> {
  readonly #options: SealingOptions
  readonly #stream: StreamId
  readonly #planner: SuccessorPlanner
  #reason: SealReason | undefined
  #firstKept: SealChange['firstKept']
  #parked: A[] = []
  #waiters: SealWaiter[] = []
  /** peer id of the next segment's master, once this segment is sealed and this node has no shard of the next one */
  #movedTo: string | undefined
  #reserving = false
  #stopped = false
  /** number of the current attempt; results of earlier ones are ignored */
  #attempt = 0
  /** the segment accepts no more blocks, whatever other reasons for a seal exist */
  #isFull = false
  /** reasons that can replace the current one, for which there is no disk space */
  #instead: readonly SealReason[] = []

  constructor (options: SealingOptions) {
    this.#options = options
    this.#stream = options.stream
    this.#planner = new SuccessorPlanner(options)
  }

  /** true if the segment accepts no more appends */
  get isOn (): boolean {
    return this.#reason != null
  }

  /**
   * Seals the segment as soon as the next one is reserved. Once that has begun, later calls only change what the seal
   * trims, which may free the disk space that it waits for: their callers have to check the result in the seal.
   */
  start (reason: SealReason, reply?: Reply<undefined>, change: SealChange = {}): void {
    if (!this.#options.isMaster()) {
      // otherwise the segment would stay unsealed, but reject appends once this shard is master again
      reply?.reject(new NotMasterError(this.#stream, this.#options.master()))
      return
    }
    if (reply != null) {
      this.#waiters.push({ reason, reply, change })
    }
    this.#firstKept = change.firstKept ?? this.#firstKept
    // a quota rejects writes, but never a seal that moves a segment to safe copies, ends a stream, compacts it or
    // shortens its retention
    if ((this.#reason != null && !this.#instead.includes(reason)) || this.#options.isSealAppended()) {
      return
    }
    this.#isFull ||= reason === SealReason.full
    if (!this.#fits(change)) {
      if (this.#reason == null) {
        this.start(SealReason.full) // the next segment has space
      }
      return
    }

    this.#instead = []
    this.#reason = reason
    this.#attempt++
    // otherwise repeated changes of settings could make a stream arbitrarily large
    const isSettings = reason === SealReason.settings
    const plan = isSettings ? undefined : this.#planner.ready(change.settings, reason === SealReason.full)
    if (reason === SealReason.locked) {
      this.#appendSeal(reason)
      this.takeParked().forEach(({ reply }) => {
        reply.reject(new StreamLockedError(this.#stream))
      })
    } else if (plan != null) {
      this.#appendSeal(reason, { ...plan, ...change })
    } else {
      const grows = isSettings || (this.#isFull && reason !== SealReason.moved && reason !== SealReason.compacted)
      this.#sealWhenReserved(reason, change, grows).catch(
        (err: unknown) => {
          this.#options.onError(err as Error)
        }
      )
    }
  }

  /** true if the next segment is reserved */
  get isPrepared (): boolean {
    return this.#reserving || this.#planner.ready() != null
  }

  /**
   * Reserves the next segment before it is needed; resolves with the number of nodes that have reserved disk space, or
   * 0 if `master` hasn't.
   *
   * @param master - the next segment's master @default a shard on this node
   */
  async prepare (master?: Shard): Promise<number> {
    // the segments that this seal trims may contain the only free space
    const plan = await this.#planner.prepare({
      master,
      keptFrom: this.#keptFrom(this.#options.keptAfter(SealReason.trimmed))
    })

    return master == null || plan.shards[plan.master]?.peerId === master.peerId ? this.#planner.promised : 0
  }

  /** Checks that the stream's quota allows another segment besides this one. @throws {QuotaError} */
  async checkQuota (): Promise<void> {
    await this.#options.mayGrow(this.#keptFrom(this.#options.keptAfter(SealReason.memory)), undefined)
  }

  /** Releases the reservation, unless the segment is being sealed. */
  async release (): Promise<void> {
    if (this.#reason == null) {
      await this.#planner.release()
    }
  }

  /** Queues an append that doesn't fit for the successor; rejects it if there will be none. */
  park (append: A): void {
    const { isMaster, master } = this.#options
    if (this.#reason === SealReason.locked) {
      append.reply.reject(new StreamLockedError(this.#stream))
    } else if (this.#movedTo != null) {
      append.reply.reject(new NotMasterError(this.#stream, this.#movedTo))
    } else if (!isMaster()) {
      append.reply.reject(new NotMasterError(this.#stream, master()))
    } else {
      this.#parked.push(append)
    }
  }

  /**
   * Redirects waiting and later appends to the next segment's master. This shard stays master until all others know
   * that the segment is sealed, but writers can't wait for that: a node that has just restarted may need seconds.
   */
  moveTo (master: string): void {
    this.#movedTo = master
    for (const { reply } of this.takeParked()) {
      reply.reject(new NotMasterError(this.#stream, master))
    }
  }

  /** Removes and returns the queued appends, in order, for the successor's owner. */
  takeParked (): A[] {
    const parked = this.#parked
    this.#parked = []

    return parked
  }

  /** Reserves the next segment in time. Call it on the master after each batch. */
  keepUp (): void {
    const { store, log, clock, onError } = this.#options
    if (
      this.#reason != null || this.#reserving || usedShare(store) <= RESERVE_AT ||
      this.#planner.ready(undefined, true) != null
    ) {
      return
    }

    this.#reserving = true
    this.#grow()
      .catch((err: unknown) => {
        // its writers get the error, and an outage has a line of its own
        if (err instanceof QuotaError || err instanceof StreamUnavailableError) {
          log('could not create a successor of segment %s yet: %s', store.header.segment, err.message)
        } else {
          log.error('could not reserve a successor of segment %s: %e', store.header.segment, err)
        }
      })
      .then(async () => {
        await clock.delay(RESERVE_RETRY_MS)
      })
      .finally(() => {
        this.#reserving = false
      })
      .catch((err: unknown) => {
        onError(err as Error)
      })
  }

  /** Records that the seal is certified. */
  done (): void {
    for (const { reply } of this.#waiters.splice(0)) {
      reply.resolve(undefined)
    }
  }

  /** Records that this shard is no longer master: the new master seals the segment if necessary. */
  stepDown (): void {
    const { master, log } = this.#options
    this.#reason = undefined
    this.#firstKept = undefined
    this.#isFull = false
    this.#instead = []
    for (const { reply } of this.takeParked()) {
      reply.reject(new NotMasterError(this.#stream, master()))
    }
    for (const { reply } of this.#waiters.splice(0)) {
      reply.reject(new NotMasterError(this.#stream, master()))
    }
    this.#planner.release().catch((err: unknown) => {
      log.error('could not release the reservations of stream %s: %e', this.#stream, err)
    })
  }

  /** Ends all seals and reservations, and rejects the queued appends. */
  stop (err: Error): void {
    this.#stopped = true
    for (const { reply } of this.takeParked()) {
      reply.reject(err)
    }
  }

  /** Rejects settings that the stream can't have, and continues with the other requests. */
  #refuse (err: QuotaError): void {
    this.#reason = undefined
    const refused = this.#waiters.find(({ reason }) => reason === SealReason.settings)
    this.#waiters = this.#waiters.filter(waiter => waiter !== refused)
    refused?.reply.reject(err)

    const [next] = this.#waiters
    if (next != null) {
      this.start(next.reason, undefined, next.change)
    } else if (this.#isFull) {
      this.start(SealReason.full)
    } else {
      for (const { reply } of this.takeParked()) {
        reply.reject(new BusyError(`the settings of stream ${this.#stream} are being changed`))
      }
    }
  }

  /** Returns false if the seal may not fit into the rest of the segment. */
  #fits ({ settings }: SealChange): boolean {
    return settings == null || this.#options.hasRoomFor(settings)
  }

  /** Returns the number of the first segment that this seal keeps; undefined if it trims nothing. */
  #keptFrom (firstKept: SealChange['firstKept']): number | undefined {
    return firstKept != null && 'allBefore' in firstKept ? this.#options.descriptor.number + 1 : firstKept?.number
  }

  #appendSeal (reason: SealReason, successor?: SuccessorPlan): void {
    const { appendSeal, keptAfter, clock } = this.#options
    const firstKept = successor == null ? undefined : successor.firstKept ?? keptAfter(reason, successor.settings)
    this.#planner.use()
    appendSeal({
      type: 'seal',
      reason,
      successor: successor == null ? undefined : { ...successor, firstKept },
      now: clock.nowMicros()
    })
  }

  /**
   * Checks the quota, and reserves the next segment. Only a full segment's successor makes the stream larger; any other
   * one replaces a segment that isn't full.
   */
  async #grow (keptFrom?: number, settings?: Settings): Promise<SuccessorPlan> {
    await this.#options.mayGrow(keptFrom, settings)

    return await this.#planner.prepare({ settings, keptFrom, isFull: settings == null })
  }

  async #sealWhenReserved (reason: SealReason, change: SealChange, grows: boolean): Promise<void> {
    const { clock, isMaster, isSealAppended, keptAfter } = this.#options
    const attempt = this.#attempt
    const isWanted = (): boolean =>
      !this.#stopped && this.#attempt === attempt && this.#reason === reason && isMaster() && !isSealAppended()
    const startedAtMs = clock.nowMs()

    while (isWanted()) {
      // requests that arrive from now on are part of the next attempt: they may free the missing space
      const waiters = new Set(this.#waiters)
      try {
        // the segments that this seal trims may contain the only free space
        const firstKept = this.#firstKept ?? keptAfter(reason, change.settings)
        const keptFrom = this.#keptFrom(firstKept)
        const plan = grows
          ? await this.#grow(keptFrom, change.settings)
          : await this.#planner.prepare({ settings: change.settings, keptFrom })
        if (isWanted()) {
          this.#appendSeal(reason, { ...plan, ...change, firstKept })
        }
        return
      } catch (err) {
        if (!(err instanceof NoRoomError || err instanceof QuotaError || err instanceof StreamUnavailableError)) {
          throw err
        }
        if (!isWanted()) {
          return
        }
        if (err instanceof QuotaError && reason === SealReason.settings) {
          this.#refuse(err)
          return
        }
        this.#instead = err instanceof QuotaError ? OVER_QUOTA : WITHOUT_ROOM
        const waiter = this.#waiters.find(({ reason, change }) => this.#instead.includes(reason) && this.#fits(change))
        if (waiter != null) {
          this.start(waiter.reason, undefined, waiter.change)
          return
        }
        if (clock.nowMs() - startedAtMs > RESERVE_PATIENCE_MS) {
          const refused = this.#waiters.filter(waiter => waiters.has(waiter))
          this.#waiters = this.#waiters.filter(waiter => !waiters.has(waiter))
          for (const { reply } of [...this.takeParked(), ...refused]) {
            reply.reject(err)
          }
        }
        await clock.delay(RESERVE_RETRY_MS)
      }
    }
  }
}

/** Returns the used fraction of a segment. */
function usedShare ({ usedBytes, roomBytes }: SegmentStore): number {
  return usedBytes / roomBytes
}
