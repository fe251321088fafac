/** Follows the erasures of a table's partitions. An erasure appends nothing, so a read doesn't show it. */
import { pause } from '../../../base/deadline.js'
import { CatenaryError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { isInAscending, joined, without } from '../../../chain/heights.js'
import { rangesOfErasures } from '../../../client/read/erasure-pages.js'
import type { Height, HeightRange } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

/** the pause between two requests for a partition's erasures, in ms */
const LOOK_EVERY_MS = 5_000
const PARTITIONS_AT_ONCE = 8

interface KnownErasures {
  /** the height in the catalog at which the last known erasure became due */
  readonly lastDue: Height
  /** All erased heights are kept, because a read that is under way may still deliver their records. */
  readonly heights: readonly HeightRange[]
}

const NONE: KnownErasures = { lastDue: 0, heights: [] }

export class FollowedErasures {
  readonly #partitions: readonly Partition[]
  /** by the numbers of the partitions */
  readonly #known = new Map<number, KnownErasures>()

  constructor (partitions: readonly Partition[]) {
    this.#partitions = partitions
  }

  /** Returns true if a record is known to be erased. */
  has (record: Pick<StreamRecord, 'height' | 'partition'>): boolean {
    return this.#known.size > 0 && isInAscending(this.#known.get(record.partition)?.heights ?? [], record.height)
  }

  /** Calls `onErased` whenever further records are known to be erased, until the signal aborts or the client closes. */
  async follow (onErased: () => void, outer: AbortSignal): Promise<never> {
    const { calls, options: { clock } } = this.#partitions[0]!.context

    return await calls.run(outer, async signal => {
      for (;;) {
        await pause(clock, LOOK_EVERY_MS, signal)
        await inParallel(this.#partitions, PARTITIONS_AT_ONCE, async partition => {
          if (await this.#look(partition, signal)) {
            onErased()
          }
        })
      }
    })
  }

  /** Returns true if a majority of a partition's nodes lists further erased records. */
  async #look (partition: Partition, signal: AbortSignal): Promise<boolean> {
    const number = partition.settings.partition ?? 0
    const known = this.#known.get(number) ?? NONE
    // The last known height is asked for again, because several erasures can become due at one height.
    const due = await partition.erasures.confirmedDue(signal, known.lastDue).catch((err: unknown) => {
      if (err instanceof CatenaryError && err.retryable) {
        return []
      }
      throw err
    })
    if (due.length === 0) {
      return false
    }
    const added = without(rangesOfErasures(due), known.heights)
    const heights = added.length === 0
      ? known.heights
      : joined([...known.heights, ...added].sort((a, b) => a.from - b.from))
    this.#known.set(number, { lastDue: due.at(-1)!.due!, heights })

    return added.length > 0
  }
}
