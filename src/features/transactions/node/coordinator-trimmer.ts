/** Trims the stream of a coordinator, which would otherwise keep a copy of every record that it has staged. */
import { NotMasterError } from '../../../base/errors.js'
import { SingleFlight } from '../../../base/single-flight.js'
import { SealReason, sourceOfGroupStream } from '../../../chain/index.js'
import { trimBefore } from '../../../node/services/stream-changes.js'
import type { ShardManager } from '../../../actors/lifecycle/shard-manager.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { Unfinished } from '../rules/unfinished.js'
import type { TransactionCoordinator } from './transaction-coordinator.js'

/** how many bytes are written between two trims. Each trim seals a segment, so trims should be rare */
const TRIM_EVERY_BYTES = 256 * 1024 * 1024
/** how long the stream may keep records that no transaction needs, such as those of aborted transactions, in ms */
const CLEAN_EVERY_MS = 3_600_000
/**
 * Limits the rate of cleaning. To clean its stream, a coordinator copies everything that is still staged to a new
 * segment, and trims the older segments. Each cleaning is followed by a pause that is long enough to keep the copying
 * within this many bytes per ms.
 */
const COPIED_BYTES_PER_MS = 16 * 1024
/** how often cleaning checks whether a transaction that it waits for is stuck, in ms */
const STUCK_CHECK_MS = 500

export type CoordinatorTrimmerOptions = Parameters<typeof trimBefore>[2] & {
  readonly shards: Pick<ShardManager, 'tail'>,
  readonly catalog: Pick<CatalogActor, 'byName' | 'end' | 'lastDue' | 'nameOf'>,
  readonly clock: Clock
}

export class CoordinatorTrimmer {
  readonly #coordinator: TransactionCoordinator
  readonly #options: CoordinatorTrimmerOptions
  readonly #cleaning = new SingleFlight(async () => {
    if (this.#coordinator.state.self.cleanAsOf < this.#wantedAsOf || this.#isOverdue || this.isReleased) {
      await this.#clean()
    }
  })

  #wantedAsOf: Height = 0
  #trimmedAtBytes = 0
  #pauseUntilMs = 0

  constructor (coordinator: TransactionCoordinator, options: CoordinatorTrimmerOptions) {
    this.#coordinator = coordinator
    this.#options = options
  }

  /** Trims or cleans the coordinator's stream if either is due. */
  async maintain (): Promise<void> {
    if (this.#isOverdue) {
      await this.#cleaning.run()
    } else if (this.#coordinator.log.writtenBytes - this.#trimmedAtBytes >= TRIM_EVERY_BYTES) {
      await this.#trim()
    }
  }

  /**
   * Trims everything that is no longer staged. That includes all data whose erasure became due below the catalog's
   * height `asOf`, which this node must have reached.
   *
   * Cleaning first waits for the decided transactions that write to streams with such an erasure, or acknowledge
   * records of them, because those transactions may have the erased data. A stuck transaction only delays the erasures
   * of its own streams.
   */
  async clean (asOf: Height): Promise<void> {
    this.#wantedAsOf = Math.max(this.#wantedAsOf, asOf)
    await this.#cleaning.run()
  }

  /**
   * True if the stream should be cleaned again: the last cleaning had to keep the staged records for a target, because
   * their transaction couldn't be written, and no such stuck transaction has records for that target now.
   */
  get isReleased (): boolean {
    const coordinator = this.#coordinator

    return coordinator.state.self.held.some(target =>
      !coordinator.decided.some(one => coordinator.isStuck(one) && this.#streamsOf(one).includes(target))
    )
  }

  /** Returns a transaction's targets, and the stream whose records it turns into results. */
  #streamsOf ({ key, byTarget }: Unfinished): StreamId[] {
    const { catalog } = this.#options
    const group = byTarget.size === 0 ? undefined : this.#coordinator.state.get(key)?.acks?.group
    const source = group == null ? undefined : catalog.byName(sourceOfGroupStream(catalog.nameOf(group) ?? ''))

    return [...byTarget.keys(), ...source == null ? [] : [source.stream]]
  }

  get #isOverdue (): boolean {
    const { state: { self }, now } = this.#coordinator

    return self.hasResidue && Math.abs(now.wallMs - self.cleanedMs) >= CLEAN_EVERY_MS
  }

  async #clean (): Promise<void> {
    const { catalog, clock } = this.#options
    const coordinator = this.#coordinator
    const { state, log, signal } = coordinator
    await clock.delay(Math.max(0, this.#pauseUntilMs - clock.nowMs()), signal)
    const cleanAsOf = catalog.end
    if (!state.self.hasResidue) {
      state.cleaned({ ...state.self, cleanAsOf }, coordinator.now)
      await coordinator.save()
      return
    }
    const isDue = (target: StreamId): boolean =>
      (catalog.lastDue.get(target) ?? -1) >= state.self.cleanAsOf || state.self.held.includes(target)
    const held = await Promise.all(coordinator.decided.map(async transaction => {
      const due = this.#streamsOf(transaction).filter(isDue)
      while (due.length > 0 && state.unfinished.get(transaction.key) === transaction) {
        if (coordinator.isStuck(transaction)) {
          return due
        }
        await coordinator.finished(transaction.key, STUCK_CHECK_MS)
      }
      return []
    }))
    const { quietSince } = state
    await coordinator.save()

    const owner = this.#owner()
    await owner.sealEarly(SealReason.erased)
    await log.moveTo(owner.store.end)
    await this.#trim()
    const hasResidue = quietSince == null || quietSince !== state.quietSince
    const cleanFrom = owner.descriptor.number + 1
    state.cleaned({ cleanAsOf, cleanFrom, hasResidue, held: [...new Set(held.flat())] }, coordinator.now)
    await coordinator.save()
    this.#pauseUntilMs = clock.nowMs() + log.liveBytes / COPIED_BYTES_PER_MS
  }

  async #trim (): Promise<void> {
    const { log } = this.#coordinator
    const { writtenBytes } = log
    await trimBefore(this.#owner(), log.from, this.#options)
    this.#trimmedAtBytes = writtenBytes
  }

  #owner (): SegmentOwner {
    const { stream, signal } = this.#coordinator
    const owner = this.#options.shards.tail(stream)
    if (owner?.role !== 'master' || signal.aborted) {
      throw new NotMasterError(stream)
    }

    return owner
  }
}
