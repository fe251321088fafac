import { lruCache } from '../../base/lru-cache.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { Meter } from '../../base/meter.js'

/** far more nodes than a cluster has */
const NODES_MAX = 1_024
/** a node that keeps sending invalid data is logged this often, in ms */
const LOG_EVERY_MS = 60_000

export interface InvalidDataLogOptions {
  readonly log: Logger
  readonly meter: Meter
  readonly clock: Pick<Clock, 'nowMs'>
}

/** Logs and counts the other nodes that have sent invalid data when this node read from them. */
export class InvalidDataLog {
  readonly #options: InvalidDataLogOptions
  readonly #counts = lruCache<string, number>(NODES_MAX)
  readonly #loggedMs = lruCache<string, number>(NODES_MAX)

  constructor (options: InvalidDataLogOptions) {
    this.#options = options
    options.meter.total(
      'catenary_invalid_data_total',
      'Answers of another node that failed verification, or that a majority of the copies contradicted',
      () => new Map(this.#counts),
      'sender'
    )
  }

  report (peerId: string, err: Error): void {
    const { clock, log } = this.#options
    this.#counts.set(peerId, (this.#counts.get(peerId) ?? 0) + 1)
    if (clock.nowMs() - (this.#loggedMs.get(peerId) ?? -Infinity) >= LOG_EVERY_MS) {
      this.#loggedMs.set(peerId, clock.nowMs())
      log.error(
        'node %s sent invalid data, so other nodes are asked. Check its disk and its security: %s',
        peerId,
        err.message
      )
    }
  }
}
