/** Finds records in a master's open segment, including uncommitted ones. Use an object only within one turn. */
import { BlockCursor, parseFrame } from '../../../../chain/index.js'
import { matches, RecordTerms } from '../../../../chain/records/selector.js'
import { candidatesOf, hashSelector, seekTerms, STILL_SEARCHING } from './candidates.js'
import { indexedRecordAt } from './index-pairs.js'
import type { Readable } from '../../../../actors/sealed/readable.js'
import type { Block, Frame, Height } from '../../../../chain/index.js'
import type { Selector } from '../../../../chain/records/selector.js'
import type { SeekOrdinal, SeekTerm } from './candidates.js'

export type MatchingRecord = Pick<Block, 'height' | 'data'>

export class OpenRecords {
  readonly #readable: Readable
  readonly #seek: SeekTerm
  /** the frame that was read last. The conditions of one frame often concern the records of one earlier frame */
  #frame: Frame | undefined

  /** @param seek - of an index that has reached the segment's end */
  constructor (readable: Readable, seek: SeekOrdinal) {
    this.#readable = readable
    this.#seek = seekTerms(seek)
  }

  /**
   * Returns the latest record that matches, at the height `from` or above; undefined if there is none. If a frame has
   * to be loaded first, it returns a promise instead, after which the caller asks again.
   *
   * @param onMiss - is called for each step that finds nothing. If it returns a promise, the search ends with that
   */
  latest (
    selector: Selector,
    from: Height,
    onMiss?: () => Promise<void> | undefined
  ): MatchingRecord | undefined | Promise<void> {
    const { end, header: { descriptor: { baseHeight, settings } } } = this.#readable.store
    const range = { from: Math.max(0, from - baseHeight), to: end - baseHeight, newestFirst: true }
    for (const ordinal of candidatesOf(hashSelector(selector), this.#seek, range)) {
      if (ordinal !== STILL_SEARCHING) {
        const cursor = this.#cursorAt(baseHeight + ordinal)
        if (cursor instanceof Promise) {
          return cursor
        }
        const data = indexedRecordAt(cursor, settings)
        if (data != null && matches(selector, new RecordTerms(data))) {
          return { height: cursor.height, data }
        }
      }
      const waiting = onMiss?.()
      if (waiting != null) {
        return waiting
      }
    }

    return undefined
  }

  #cursorAt (height: Height): BlockCursor | Promise<void> {
    const { store, read } = this.#readable
    if (this.#frame == null || height < this.#frame.height || height >= this.#frame.end) {
      const loading = store.load(height, store.end, 1)
      if (loading != null) {
        return loading
      }
      this.#frame = parseFrame(read(height, store.end, 1)[0]!)
    }
    const cursor = new BlockCursor(this.#frame)
    while (cursor.next() && cursor.height < height) {
      // The cursor only has to advance to the block.
    }

    return cursor
  }
}
