import { isSameShard, majority, nextCapacity, SEGMENT_BYTES_MIN } from '../chain/index.js'
import { LEASE_MS } from './placement.js'
import type { Clock } from '../base/clock.js'
import type { Descriptor, ReservationKey, Settings, Shard, StreamId } from '../chain/index.js'
import type { SuccessorPlan } from '../replication/types.js'
import type { PlacedShards, Placement } from './placement.js'

export interface SuccessorPlannerOptions {
  readonly placement: Placement
  /** peer id of this node */
  readonly self: string
  readonly clock: Clock
  readonly stream: StreamId
  readonly descriptor: Descriptor
  /** peers whose shard of the present segment is known to be lost */
  readonly lost: () => ReadonlySet<string>
  /** the nodes that an admin has chosen for the stream, the preferred master first */
  readonly assigned: () => readonly string[] | undefined
}

/** How the next segment differs from the present one. */
export interface Successor {
  /** the stream's settings starting at that segment, if they change */
  readonly settings?: Settings
  /** the next master, if it changes; it replaces the last shard if it has none */
  readonly master?: Shard
  /** the seal trims the stream's segments before this number @default 0: none */
  readonly keptFrom?: number
  /** the present segment is full, or nearly, so the next one gets the size of the settings @default false */
  readonly isFull?: boolean
}

/**
 * Reserves disk space for the next segment's shards before the present segment is sealed, so that a seal names shards
 * that were available a moment ago. They are the present shards if they can reserve space, and others in place of those
 * that can't; the master is this node if it has a shard. Assigned nodes take the place of the present ones.
 */
export class SuccessorPlanner {
  readonly #options: SuccessorPlannerOptions
  /** identifies the reservations for these settings and this size: other ones need another reservation */
  #nonce: string
  #settings: Settings
  #capacity: number | undefined
  #capacityMin = 0
  #plan: {
    readonly plan: SuccessorPlan,
    readonly settings: Settings,
    readonly key: ReservationKey,
    readonly placed: PlacedShards,
    readonly renewAtMs: number
  } | undefined
  #preparing: Promise<SuccessorPlan> | undefined
  #attempts = 0

  constructor (options: SuccessorPlannerOptions) {
    this.#options = options
    this.#nonce = options.clock.randomHex(16)
    this.#settings = options.descriptor.settings
  }

  /** Makes the next segment large enough for frames of so many bytes and its seal, even if its settings are smaller. */
  need (bytes: number): void {
    const capacity = (Math.ceil(bytes * 5 / 4 / SEGMENT_BYTES_MIN) + 1) * SEGMENT_BYTES_MIN
    this.#capacityMin = Math.max(this.#capacityMin, capacity)
  }

  /**
   * Returns a plan whose reservations are still valid, if there is one: for the stream's present settings, or the ones
   * given. A plan with a node that is leaving the cluster is no longer valid: the next segment would be sealed
   * immediately.
   */
  ready (settings = this.#options.descriptor.settings, isFull = false): SuccessorPlan | undefined {
    const { clock, placement, descriptor } = this.#options

    return this.#plan?.settings === settings &&
        this.#plan.plan.capacity >= Math.max(this.#capacityMin, nextCapacity(descriptor, settings, isFull)) &&
        clock.nowMs() < this.#plan.renewAtMs &&
        placement.mayHave(this.#plan.plan.shards)
      ? this.#plan.plan
      : undefined
  }

  /** number of nodes with a reservation in the plan for the stream's present settings */
  get promised (): number {
    return this.ready() == null ? 0 : this.#plan!.placed.promised.length
  }

  /** Returns the plan with the present shards instead of others, if a majority of them has reserved space. */
  onPresentShards (): SuccessorPlan | undefined {
    const { descriptor: { shards }, self } = this.#options
    if (this.#plan == null) {
      return undefined
    }
    const { plan, placed: { promised } } = this.#plan
    const staying = shards.filter(shard => plan.shards.some(next => isSameShard(shard, next)))
    const ready = staying.filter(({ peerId }) => promised.includes(peerId))

    return ready.length < majority(shards.length) || staying.length === Math.max(shards.length, plan.shards.length)
      ? undefined
      : { ...plan, shards, master: shards.indexOf(ready.find(({ peerId }) => peerId === self) ?? ready[0]!) }
  }

  /**
   * Reserves space for the next segment. Concurrent calls share one attempt.
   *
   * @throws {NoSpaceError} if less than a majority could reserve space
   */
  async prepare (
    { settings = this.#options.descriptor.settings, master, keptFrom, isFull = false }: Successor = {}
  ): Promise<SuccessorPlan> {
    while (this.#preparing != null) {
      await this.#preparing.catch(() => {}) // the caller that started it gets the error
    }
    const ready = this.ready(settings, isFull)
    if (ready != null) {
      return ready
    }

    this.#preparing = this.#reserve(settings, { master, keptFrom, isFull }).finally(() => {
      this.#preparing = undefined
    })

    return await this.#preparing
  }

  /**
   * The plan's shards are now named by a seal: the node that opens the segment uses the reservations; otherwise they
   * expire.
   */
  use (): void {
    this.#plan = undefined
  }

  /** Releases the reservations: this node won't seal the segment, or not with this plan. */
  async release (): Promise<void> {
    const plan = this.#plan
    this.#plan = undefined
    if (plan != null) {
      await this.#options.placement.release(plan.key, plan.placed.promised)
    }
  }

  async #reserve (settings: Settings, { master: wanted, keptFrom, isFull = false }: Successor): Promise<SuccessorPlan> {
    const { stream, descriptor, placement, self, clock, lost } = this.#options
    const { replication } = settings
    const capacity = Math.max(this.#capacityMin, nextCapacity(descriptor, settings, isFull))
    if (this.#settings !== settings || capacity !== (this.#capacity ?? capacity)) {
      await this.release()
      this.#settings = settings
      this.#nonce = clock.randomHex(16)
    }
    this.#capacity = capacity
    const key: ReservationKey = { stream, number: descriptor.number + 1, nonce: this.#nonce }
    const assigned = placement.shardsOn(this.#options.assigned(), settings)
    const present = assigned ?? placement.inNextCells(descriptor.shards, wanted)
    const own = present.find(({ peerId }) => placement.isOnThisNode(peerId))?.peerId ?? self
    const mayLoseShards = replication < present.length || wanted != null || placement.canSpreadBetter(present)
    if (assigned == null && mayLoseShards) {
      // the last shards lose their places, and this one should stay
      present.sort((a, b) => Number(b.peerId === own) - Number(a.peerId === own))
    }
    if (wanted != null && present.every(({ peerId }) => peerId !== wanted.peerId)) {
      present.unshift(wanted) // replaces another shard, in the same zone if possible
    }
    const attempt = ++this.#attempts
    const isSuperseded = (): boolean => this.#attempts !== attempt
    const placed = await placement.reserve({
      key,
      capacity,
      settings,
      present,
      isAssigned: assigned != null,
      lost: lost(),
      keptFrom,
      isSuperseded
    })
    const best = [wanted?.peerId, assigned?.[0]?.peerId, own]
      .find(peerId => peerId != null && placed.promised.includes(peerId)) ?? placed.promised[0]
    const master = placed.shards.findIndex(({ peerId }) => peerId === best)
    const plan: SuccessorPlan = { shards: placed.shards, master, capacity, settings }
    this.#plan = { plan, settings, key, placed, renewAtMs: clock.nowMs() + LEASE_MS / 2 }

    return plan
  }
}
