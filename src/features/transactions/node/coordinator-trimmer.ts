/** Trims the stream of a coordinator, which would otherwise keep a copy of every record that it has staged. */
import { NotMasterError } from '../../../base/errors.js'
import { SingleFlight } from '../../../base/single-flight.js'
import { SealReason } from '../../../chain/index.js'
import { trimBefore } from '../../../node/services/stream-changes.js'
import type { ShardManager } from '../../../actors/lifecycle/shard-manager.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../base/clock.js'
import type { Height } from '../../../chain/index.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { TransactionCoordinator } from './transaction-coordinator.js'

/** each trim ends a segment */
const TRIM_EVERY_BYTES = 256 * 1024 * 1024
/** how long the stream may keep records that are no longer staged, such as aborted ones, in ms */
const CLEAN_EVERY_MS = 3_600_000
/** cleaning copies all that is staged, and is followed by a pause that keeps it at this rate */
const COPIED_BYTES_PER_MS = 16 * 1024

export type CoordinatorTrimmerOptions = Parameters<typeof trimBefore>[2] & {
  readonly shards: Pick<ShardManager, 'tail'>,
  readonly catalog: Pick<CatalogActor, 'end'>,
  readonly clock: Clock
}

export class CoordinatorTrimmer {
  readonly #coordinator: TransactionCoordinator
  readonly #options: CoordinatorTrimmerOptions
  readonly #cleaning = new SingleFlight(async () => {
    if (this.#coordinator.state.self.cleanAsOf < this.#wantedAsOf || this.#isOverdue) {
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

  /** Trims or cleans the stream if that is due. */
  async maintain (): Promise<void> {
    if (this.#isOverdue) {
      await this.#cleaning.run()
    } else if (this.#coordinator.log.writtenBytes - this.#trimmedAtBytes >= TRIM_EVERY_BYTES) {
      await this.#trim()
    }
  }

  /**
   * Trims everything that is no longer staged, which includes all data that became due below a height that this node's
   * catalog has reached. It waits for the decided transactions, because their records may already be in a target.
   */
  async clean (asOf: Height): Promise<void> {
    this.#wantedAsOf = Math.max(this.#wantedAsOf, asOf)
    await this.#cleaning.run()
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
    await Promise.all(coordinator.decided.map(async ({ key }) => await coordinator.finished(key, Infinity)))
    const { quietSince } = state
    await coordinator.save()

    const owner = this.#owner()
    await owner.sealEarly(SealReason.erased)
    await log.moveTo(owner.store.end)
    await this.#trim()
    const hasResidue = quietSince == null || quietSince !== state.quietSince
    state.cleaned({ cleanAsOf, cleanFrom: owner.descriptor.number + 1, hasResidue }, coordinator.now)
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
