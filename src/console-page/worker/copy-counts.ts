/**
 * Keeps the counts of all streams' copies up to date. Counting puts load on the nodes, so it is only repeated as
 * needed.
 */
import type { Client } from '../../api/client.js'
import type { Clock } from '../../base/clock.js'
import type { CountedCopies } from './overview.js'

/** the pause between two counts of the copies after a change of the cluster, in ms */
const AFTER_CHANGE_MS = 2_000
/** the pause between two counts while a stream lacks copies, or has an avoidable majority of them in one zone, in ms */
const AT_RISK_MS = 5_000
/** the pause between two counts of the copies while the cluster is unchanged and no stream is at risk, in ms */
const CALM_MS = 60_000

export class CopyCounts {
  /** the result of the last count of each stream's copies, by the stream's id */
  byStream: ReadonlyMap<string, CountedCopies> = new Map()
  readonly #client: Pick<Client, 'countCopies'>
  readonly #clock: Clock
  #last = { atMs: -Infinity, outline: '' }
  #isCounting = false

  constructor (client: Pick<Client, 'countCopies'>, clock: Clock) {
    this.#client = client
    this.#clock = clock
  }

  /**
   * Counts the copies if a count is due. Resolves with true if there are new counts.
   *
   * @param outline - a text that changes whenever a node or an open shard changes its state
   */
  async update (streams: readonly string[], outline: string, signal: AbortSignal): Promise<boolean> {
    const nowMs = this.#clock.nowMs()
    if (this.#isCounting || streams.length === 0 || nowMs - this.#last.atMs < this.#pauseMs(outline)) {
      return false
    }

    this.#last = { atMs: nowMs, outline }
    this.#isCounting = true
    // If the count fails, the page falls back to showing the copies of the open segments, and the unreachable nodes.
    const counts = await this.#client.countCopies({ streams, signal }).catch(() => [])
    this.#isCounting = false
    this.byStream = new Map(counts.map(({ stream, copies, wanted, segments, shortSegments, zoneMajority }) => [
      stream,
      { copies, wanted, segments, shortSegments, zoneMajority }
    ]))

    return true
  }

  #pauseMs (outline: string): number {
    if (outline !== this.#last.outline) {
      return AFTER_CHANGE_MS
    }
    const isAtRisk = [...this.byStream.values()]
      .some(({ shortSegments, zoneMajority }) => shortSegments > 0 || zoneMajority?.isAvoidable === true)

    return isAtRisk ? AT_RISK_MS : CALM_MS
  }
}
