import { nextTurn } from '../../../../base/clock.js'
import { SearchTooLongError } from '../../../../base/errors.js'
import { Survivor } from '../../../../chain/index.js'
import { LoadEstimate } from './archive-loads.js'
import type { Clock } from '../../../../base/clock.js'
import type { FoundRecord } from '../../../../protocols/find/service.js'

/** an answer takes no further record once it has this many bytes */
export const ANSWER_BYTES = 1024 * 1024
/** how long a search waits for indexes, in ms. That is shorter than the time that a client waits for its answer */
const WAIT_MS = 2_000
/** how long a search by time reads records that don't match, in ms. It leaves as much for the holders of a segment */
const SCAN_MS = 1_000
/** a search lets other work run after this time, in ms */
const SLICE_MS = 5

/** The records that a search has found so far, and its limits. */
export class SearchResults {
  readonly records: FoundRecord[] = []
  readonly untilMs: number
  /** the highest `archivedBelow` of the nodes whose answers were added */
  archivedBelowOfOthers = 0
  isLoadingAhead = false
  readonly #limit: number
  readonly #clock: Clock
  readonly #loads = new LoadEstimate()
  #bytes = 0
  #isEnded = false
  #sliceMs: number

  constructor (limit: number, clock: Clock, untilMs = clock.nowMs() + WAIT_MS) {
    this.#limit = limit
    this.#clock = clock
    this.#sliceMs = clock.nowMs()
    this.untilMs = untilMs
  }

  /** the number of records that may still be added */
  get left (): number {
    return this.#isEnded || this.#bytes >= ANSWER_BYTES || this.#loads.isFull ? 0 : this.#limit - this.records.length
  }

  add (records: readonly FoundRecord[], { areArchived = false } = {}): void {
    for (const record of records) {
      if (this.left === 0) {
        return
      }
      const { height, survivor } = record
      this.records.push(record)
      this.#bytes += survivor.length
      if (areArchived) {
        this.#loads.add(new Survivor(survivor, height).segment, height, survivor.length)
      }
    }
  }

  /** Takes no further records, because some before them would be missing. */
  end (): void {
    this.#isEnded = true
  }

  /**
   * An index only knows the bounds of times, so a search may have to read a whole stream without finding a record.
   *
   * @throws {SearchTooLongError} if the search has taken `SCAN_MS`
   */
  checkScanTime (): void {
    if (this.#clock.nowMs() >= this.untilMs - WAIT_MS + SCAN_MS) {
      throw new SearchTooLongError("The search has read too many records that don't match. Search fewer heights")
    }
  }

  /** true if the search has run for `SLICE_MS` without a break */
  get shouldYield (): boolean {
    return this.#clock.nowMs() - this.#sliceMs >= SLICE_MS
  }

  /** Lets other work run if it is time for that. */
  async yield (): Promise<void> {
    if (this.shouldYield) {
      await nextTurn(this.#clock)
      this.#sliceMs = this.#clock.nowMs()
    }
  }
}
