import { QuotaError } from '../../base/errors.js'
import type { Clock } from '../../base/clock.js'
import type { StreamRecord } from './stream-record.js'

/** how long a poll that has blocks keeps reading further ones, in ms. Under a quota, reading all could take minutes */
const COLLECTING_MS_MAX = 3_000

export interface BlockCollectorOptions {
  /** the maximum number of bytes of the blocks' data. The first block may be larger @default no limit */
  readonly limitBytes?: number
  /**
   * whether the caller may get only the first blocks, if further ones are slow to arrive or exceed its quota
   * @default false
   */
  readonly mayEndEarly?: boolean
}

/** Collects the blocks for a call that returns them all together, and decides when it has enough. */
export class BlockCollector {
  readonly blocks: StreamRecord[] = []
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #mayEndEarly: boolean
  #roomBytes: number
  /** when the first block arrived, by the monotonic clock */
  #firstMs: number | undefined

  constructor (
    clock: Pick<Clock, 'nowMs'>,
    { limitBytes = Infinity, mayEndEarly = false }: BlockCollectorOptions = {}
  ) {
    this.#clock = clock
    this.#roomBytes = limitBytes
    this.#mayEndEarly = mayEndEarly
  }

  /** true once the limit on bytes allows no further block */
  get isFull (): boolean {
    return this.#roomBytes <= 0
  }

  /** Adds blocks until one doesn't fit. Returns false if the caller should stop reading. */
  add (blocks: Iterable<StreamRecord>): boolean {
    for (const block of blocks) {
      const { length } = block.data
      if (this.isFull || (length > this.#roomBytes && this.blocks.length > 0)) {
        this.#roomBytes = 0
        return false
      }
      this.blocks.push(block)
      this.#roomBytes -= length
    }
    if (this.isFull || !this.#mayEndEarly || this.blocks.length === 0) {
      return !this.isFull
    }
    this.#firstMs ??= this.#clock.nowMs()

    return this.#clock.nowMs() - this.#firstMs < COLLECTING_MS_MAX
  }

  /**
   * Returns true if the caller should return the blocks instead of this error, because its quota is used up. The next
   * call would otherwise pay for the same blocks again, and fail at the same place.
   */
  endsWith (err: unknown): boolean {
    const isQuota = err instanceof QuotaError || (err instanceof Error && err.cause instanceof QuotaError)

    return isQuota && this.#mayEndEarly && this.blocks.length > 0
  }
}
