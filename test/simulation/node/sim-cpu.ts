/** The CPU time of a process: each event has a cost, and waits until the budget has paid for those before it. */
import { random } from '../../../src/replication/random.js'
import type { Random } from '../../../src/replication/random.js'

/** as in a cgroup, a process that has used its budget stands still until the next period */
export const PERIOD_MS = 100
/** mean cost of an event, in ms: high, so that few events overload a node */
const EVENT_MS = 1
/** events from one collection of garbage to the next */
const COLLECTION_EVERY = 150
/** factor by which each collection takes longer than the last, while the heap grows */
const HEAP_GROWTH = 1.7

export class SimCpu {
  /** the cost up to which collections grow, in ms: 0 without load */
  collectionMsMax = 0
  readonly #budgetMs: number
  readonly #random: Random
  #collectionMs = 0
  #events = 0
  /** when the last event ends, and how much of that period's budget is used then */
  #freeMs = 0
  #usedMs = 0

  /** @param cores - the share of a core that the process may use, below 1 */
  constructor (cores: number, generator: Random) {
    this.#budgetMs = cores * PERIOD_MS
    this.#random = generator
  }

  /** Returns when an event that arrives now is handled. */
  schedule (nowMs: number): number {
    const startMs = Math.max(nowMs, this.#freeMs)
    const period = Math.floor(startMs / PERIOD_MS)
    const costMs = this.#nextCostMs()
    const usedMs = (period === Math.floor(this.#freeMs / PERIOD_MS) ? this.#usedMs : 0) + costMs
    const periods = Math.floor(usedMs / this.#budgetMs)
    this.#usedMs = usedMs - periods * this.#budgetMs
    this.#freeMs = periods === 0 ? startMs + costMs : (period + periods) * PERIOD_MS + this.#usedMs

    return startMs
  }

  #nextCostMs (): number {
    const costMs = EVENT_MS * (0.5 + random(this.#random))
    if (++this.#events % COLLECTION_EVERY !== 0) {
      return costMs
    }
    this.#collectionMs = Math.min(this.collectionMsMax, Math.max(this.#budgetMs, HEAP_GROWTH * this.#collectionMs))

    return costMs + this.#collectionMs
  }
}
