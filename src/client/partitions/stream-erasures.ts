import { signalOf } from '../options.js'
import type { ErasureEvidence, Height } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ErasureReport, GoneOptions } from '../admin/erasures.js'
import type { CallOptions } from '../options.js'
import type { Partitions } from './partitions.js'
import type { Partition } from '../partition.js'

/** An erasure, whose heights belong to one partition. */
export type StreamErasure = Erasure & { readonly partition: number }

/** The requests to destroy the data of a stream's blocks, and their progress. */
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

  /** Asks every node for a signed statement, for each partition, that it has destroyed all data that is due. */
  async report (options?: CallOptions): Promise<ErasureReport> {
    return joined(await this.#each(options, async ({ erasures }) => await erasures.report(options)))
  }

  /**
   * Waits until all requested erasures are due, and every node of the cluster has destroyed the data. It also waits for
   * nodes that are down. Call `report` to see which nodes these are.
   *
   * @throws {InvalidArgumentError} naming the remedy, if data is left that only an operator can remove
   */
  async gone (options?: GoneOptions): Promise<ErasureReport> {
    return joined(await this.#each(options, async ({ erasures }) => await erasures.gone(options)))
  }

  /**
   * Returns the nodes' signed statements from `report`, together with what a third party needs to verify them: see
   * `encodeErasureFile`. The evidence belongs to one partition, so call this on a stream or handle with a single
   * partition.
   *
   * @throws {BusyError} if the report has no statement, or another erasure became due while the report was made
   */
  async evidence (report: ErasureReport, options?: CallOptions): Promise<ErasureEvidence> {
    this.#partitions.single('erasures.evidence: a chain')

    return await this.#partitions.first.erasures.evidence(report, options)
  }

  async #each<T> (options: CallOptions | undefined, work: (partition: Partition) => Promise<T>): Promise<T[]> {
    return await this.#partitions.eachCurrent(signalOf(options), work)
  }
}

function joined (reports: readonly ErasureReport[]): ErasureReport {
  const missing = reports.flatMap(({ missing }) => missing)
  const finished = reports[0]!.finished.filter(node => reports.every(report => report.finished.includes(node)))

  return {
    statements: reports.flatMap(({ statements }) => statements),
    nodes: finished.length,
    finished,
    missing: [...new Map(missing.map(node => [node.peerId, node])).values()],
    removed: [...new Set(reports.flatMap(({ removed }) => removed))]
  }
}
