/**
 * Keeps two heights for each open segment in the node's database: how far the segment is synced (its mark), and how far
 * it is known to be committed (decided). Both change with every append, so they are collected in memory and written at
 * intervals. After a crash they may therefore be too low, but never too high.
 */
import type { Clock } from '../../base/clock.js'
import type { Height, SegmentId } from '../../chain/index.js'
import type { SealPlace } from '../segment-store.js'
import type { NodeState } from './node-state.js'

export interface SegmentMarksOptions {
  readonly state: NodeState
  readonly clock: Clock
  /** how long a new height may wait until it is written, in ms */
  readonly intervalMs: number
  /** returns the height below which a segment is on disk now; undefined if its file isn't open */
  readonly durableEndOf: (segment: SegmentId) => Height | undefined
  /** called if a write in the background fails */
  readonly warn: (warning: Error) => void
}

export class SegmentMarks {
  readonly #options: SegmentMarksOptions
  /** for each segment, the height below which it is synced (its mark), if that isn't written to the database yet */
  readonly #synced = new Map<SegmentId, Height>()
  /** the committed heights that aren't written yet */
  readonly #decided = new Map<SegmentId, Height>()
  /** resolves when all writes that have begun are over */
  #writing: Promise<void> = Promise.resolve()
  #stopTimer: (() => void) | undefined
  #isStopped = false

  constructor (options: SegmentMarksOptions) {
    this.#options = options
  }

  markSynced (segment: SegmentId, end: Height): void {
    this.#writeLater(this.#synced, segment, end)
  }

  markDecided (segment: SegmentId, end: Height): void {
    this.#writeLater(this.#decided, segment, end)
  }

  async decided (segment: SegmentId): Promise<Height | undefined> {
    return this.#decided.get(segment) ??
      await this.#writing.then(async () => await this.#options.state.decided(segment))
  }

  /** Lowers a segment's synced height (its mark) to `end` if it is higher, and writes that to disk. */
  async lower (segment: SegmentId, end: Height): Promise<void> {
    const { state } = this.#options
    const waiting = this.#synced.get(segment)
    if (waiting != null && waiting > end) {
      this.#synced.set(segment, end)
    }
    await this.#writing // An earlier write of the higher mark must not arrive after this write.
    const mark = await state.mark(segment)
    if (mark != null && mark > end) {
      await state.putMarks(new Map([[segment, end]]), new Map(), true)
    }
  }

  /** Records where a segment is sealed. That replaces the segment's synced height and its committed height. */
  async putSeal (place: SealPlace): Promise<void> {
    this.forget(place.segment)
    await this.#writing // An earlier write of the mark must not arrive after the seal.
    await this.#options.state.putSeal(place)
  }

  /**
   * Call this after you have started a database write of your own that stores a segment's synced height. This class
   * then delays its next writes until `writing` has settled, so that your older height can't overwrite a newer one.
   */
  follow (writing: Promise<void>): void {
    this.#writing = Promise.allSettled([this.#writing, writing]).then(() => {})
  }

  /** Drops the heights of a segment that aren't written yet. */
  forget (segment: SegmentId): void {
    this.#synced.delete(segment)
    this.#decided.delete(segment)
  }

  /**
   * Stops the periodic writes to the database, and ignores all heights that are reported later. Call `flush` to write
   * the heights that are still pending.
   */
  stop (): void {
    this.#isStopped = true
    this.#stopTimer?.()
  }

  async flush (): Promise<void> {
    await this.#writing
    await this.#write()
  }

  #writeLater (heights: Map<SegmentId, Height>, segment: SegmentId, end: Height): void {
    if (this.#isStopped) {
      return
    }
    heights.set(segment, end)
    this.#stopTimer ??= this.#options.clock.after(this.#options.intervalMs, () => {
      this.#stopTimer = undefined
      this.#writing = this.#writing.then(async () => {
        await this.#write()
      }).catch(this.#options.warn)
    })
  }

  async #write (): Promise<void> {
    if (this.#synced.size === 0 && this.#decided.size === 0) {
      return
    }
    const { state, durableEndOf } = this.#options
    const marks = new Map<SegmentId, Height>()
    for (const [segment, end] of this.#synced) {
      // The log may have been truncated since it was synced, so the mark is limited to what is on disk now. The
      // committed heights need no such limit, because committed blocks are never truncated.
      marks.set(segment, Math.min(end, durableEndOf(segment) ?? end))
    }
    const writing = state.putMarks(marks, this.#decided, false)
    this.#synced.clear()
    this.#decided.clear()
    await writing
  }
}
