import { InvalidArgumentError } from '../../base/errors.js'
import { checkDone, joinedReport, settledTogether } from '../admin/erasure-reports.js'
import { signalOf } from '../options.js'
import type { ErasureEvidence, Height } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ErasureReport, GoneOptions, ReportOptions } from '../admin/erasure-reports.js'
import type { CallOptions } from '../options.js'
import type { Partitions } from './partitions.js'
import type { Partition } from '../partition.js'

/** An erasure, whose heights belong to one partition. */
export type StreamErasure = Erasure & { readonly partition: number }

/** The requests to destroy the data of a stream's records, and their progress. */
export class StreamErasures {
  readonly #partitions: Partitions

  /** @internal */
  constructor (partitions: Partitions) {
    this.#partitions = partitions
  }

  /** Lists all erasures in the order of their requests, including canceled ones. */
  async list (options?: CallOptions): Promise<StreamErasure[]> {
    const { base } = this.#partitions
    const lists = await this.#each(options, async ({ erasures }) => await erasures.list(options))

    return lists.flatMap((list, index) => list.map(erasure => ({ ...erasure, partition: base + index })))
      .sort((a, b) => a.height - b.height)
  }

  /** Like `list`, but each partition's older requests are one entry, and the list isn't ordered. @internal */
  async summary (options: CallOptions): Promise<Erasure[]> {
    return (await this.#each(options, async ({ erasures }) => await erasures.summary(options.signal))).flat()
  }

  /**
   * Cancels an erasure, given by the height of its request in the catalog.
   *
   * @throws {ErasureDueError} if its delay is over; {@link NotAllowedError}
   */
  async cancel (erasure: Height, options?: CallOptions): Promise<void> {
    await this.#partitions.first.erasures.cancel(erasure, options)
  }

  /**
   * Returns how far the erasures are in each place that the cluster knows: the nodes, the archive, the streams with
   * copies, the backups and former nodes. Every node signs its part. `reportLines` formats the result.
   *
   * @throws {InvalidArgumentError} if no recent erasure has the `reference`
   */
  async report (options?: ReportOptions): Promise<ErasureReport> {
    return checkedReport(await this.#each(options, async ({ erasures }) => await erasures.report(options)))
  }

  /**
   * Waits until the erasures are done, so that no place that the cluster knows has their data. It waits for pending
   * requests, for nodes that are down, and for the next run of each backup. `onProgress` shows what is left.
   *
   * @throws {InvalidArgumentError} naming the places, if only actions of people remain, or data that has to be kept.
   *   It is also thrown if no recent erasure has the `reference`
   */
  async gone (options?: GoneOptions): Promise<ErasureReport> {
    const settleAll = async (onProgress: GoneOptions['onProgress']): Promise<ErasureReport[]> =>
      await this.#each(options, async ({ erasures }) => await erasures.settled({ ...options, onProgress }))
    const report = checkedReport(await settledTogether(settleAll, options?.onProgress))
    checkDone(report)

    return report
  }

  /**
   * Returns the nodes' signed statements from `report`, together with what a third party needs to verify them: see
   * `encodeErasureFile`. The evidence belongs to one partition, so call this on a stream or handle with a single
   * partition.
   *
   * @throws {BusyError} if another erasure became due while the report was made
   */
  async evidence (report: ErasureReport, options?: CallOptions): Promise<ErasureEvidence> {
    this.#partitions.single('erasures.evidence: a chain')

    return await this.#partitions.first.erasures.evidence(report, options)
  }

  async #each<T> (options: CallOptions | undefined, work: (partition: Partition) => Promise<T>): Promise<T[]> {
    return await this.#partitions.eachCurrent(signalOf(options), work)
  }
}

/** Joins the reports of the partitions. An unknown reference has no places, which mustn't count as done. */
function checkedReport (reports: readonly ErasureReport[]): ErasureReport {
  const report = joinedReport(reports)
  if (report.reference != null && report.statements.every(({ places }) => places.length === 0)) {
    throw new InvalidArgumentError(
      `${report.name} has no erasure with the reference ${report.reference}. It may be mistyped, canceled, lost in a ` +
        'restore, or too old to be reported alone. Check erasures.list(), or omit the reference'
    )
  }

  return report
}
