/**
 * Searches by time in steps. The indexes skip most of a stream whose own times are sorted, but in any other stream the
 * nodes have to read the records, and one request must not take longer than a client waits.
 */
import { SearchTooLongError } from '../../base/errors.js'
import { KeyFinder } from './key-finder.js'
import type { Signal } from '../../base/abort.js'
import type { Height } from '../../chain/index.js'
import type { KeyPage, KeyQuery } from './key-finder.js'
import type { ReaderContext } from './read-plan.js'

/** the number of heights of the first step. Nodes read as many small records in about `STEP_MS` */
const FIRST_STEP = 2 ** 18
/** how long a step should take, in ms. Nodes give up after a second */
const STEP_MS = 300
/** A step is at most this many times as long as the previous one, and as many times shorter after a failure. */
const STEP_FACTOR = 16
/** If the nodes have examined less, the time of a step was that of the network. */
const SKIPPED_BYTES_MAX = 1024 * 1024

/** The searches of one read, which share what they have learned about the length of a step. */
export class StepwiseSearch {
  readonly #context: ReaderContext
  #heights = FIRST_STEP

  constructor (context: ReaderContext) {
    this.#context = context
  }

  /** Like `KeyFinder.find`. The page ends with the first step that finds a record. */
  async find (query: KeyQuery & { readonly to: Height }, signal: Signal): Promise<KeyPage> {
    const { newestFirst } = query
    for (let { from, to } = query;;) {
      const heights = Math.min(this.#heights, to - from)
      const step = newestFirst ? { from: to - heights, to } : { from, to: from + heights }
      const page = await this.#step({ ...query, ...step }, heights, signal)
      if (page == null) {
        continue
      }
      const isLast = heights === to - from
      if (isLast || page.found.length > 0) {
        return { ...page, end: query.to, hasMore: page.hasMore || !isLast }
      }
      if (newestFirst) {
        to = step.from
      } else {
        from = step.to
      }
    }
  }

  /** Returns undefined if the step has to be repeated with fewer heights. */
  async #step (query: KeyQuery, heights: number, signal: Signal): Promise<KeyPage | undefined> {
    const { clock } = this.#context.options
    const beganMs = clock.nowMs()
    try {
      const page = await new KeyFinder(this.#context, query).find(signal)
      if (!page.hasMore && heights === this.#heights) {
        this.#heights = nextStep(heights, page, clock.nowMs() - beganMs)
      }
      return page
    } catch (err) {
      if (!(err instanceof SearchTooLongError) || heights <= 1) {
        throw err
      }
      this.#heights = Math.ceil(heights / STEP_FACTOR)
      return undefined
    }
  }
}

/** Only a node's failure shortens the steps, because a slow network takes as long for a short one. */
function nextStep (heights: number, { found, examinedBytes }: KeyPage, tookMs: number): number {
  const isSkipped = found.length === 0 && examinedBytes < SKIPPED_BYTES_MAX
  const factor = isSkipped ? STEP_FACTOR : Math.min(STEP_FACTOR, Math.max(1, STEP_MS / tookMs))

  return Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(heights * factor))
}
