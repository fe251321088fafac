/** Finds the oldest erasure that waits for a backup, a stream with copies or a person, so that an alert can fire. */
import { Job } from '../../actors/runtime/job.js'
import { nextTurn } from '../../base/clock.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { Timestamp } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { ErasureReporter } from './erasure-reporter.js'

/** The alert is about weeks, and each run makes the reports of all streams with erasures. */
const LOOK_EVERY_MS = 5 * 60_000

export interface ErasureWatchOptions extends JobOptions {
  readonly catalog: CatalogActor
  readonly erasureReporter: Pick<ErasureReporter, 'coverageOf' | 'inCatalog'>
}

export class ErasureWatch extends Job {
  /** when the oldest unfinished erasure was requested, as of the last run; undefined if there was none */
  oldestAt: Timestamp | undefined
  readonly #options: ErasureWatchOptions

  constructor (options: ErasureWatchOptions) {
    super('unfinished erasures', LOOK_EVERY_MS, options)
    this.#options = options
  }

  protected override readonly canWait = (): boolean => true

  protected async run (signal: AbortSignal): Promise<void> {
    const { catalog, clock, erasureReporter } = this.#options
    let oldestAt = Infinity
    for (const stream of catalog.lastDue.keys()) {
      if (signal.aborted) {
        return
      }
      const coverage = erasureReporter.coverageOf(stream)
      // Kept data is no reason for an alert, because no operator can change that.
      const unfinished = erasureReporter.inCatalog(coverage)
        .filter(({ kind, state }) => kind !== 'request' && (state === 'waiting' || state === 'action'))
      for (const { erasures } of coverage.select(unfinished)) {
        oldestAt = erasures.reduce((oldest, { requestedAt }) => Math.min(oldest, requestedAt), oldestAt)
      }
      await nextTurn(clock)
    }
    this.oldestAt = oldestAt === Infinity ? undefined : oldestAt
  }
}
