/**
 * The least and the greatest own time of each run of ordinals, by which a search skips records. In a key index, a run
 * has `RUN_RECORDS` ordinals. In a summary, each run is one segment.
 *
 * A bound is a pair (`key-pairs.ts`) of a time and the ordinal of a record with that time. So an erasure finds the
 * times of its records without their data.
 */
import { firstIndex } from '../../base/first-index.js'
import { isInAscending } from '../../chain/heights.js'
import { TIME_END } from '../../chain/records/records.js'
import { copyPair, hashAt, ordinalAt, PAIR_WORDS, pairOf } from './key-pairs.js'
import type { Run } from '../../chain/heights.js'
import type { TimeRange } from '../../chain/records/selector.js'

/** Shorter runs would gain little, because a search reads whole frames. The bounds take 3 bits for each record. */
export const RUN_RECORDS = 64
const RUN_WORDS = 2 * PAIR_WORDS
/** the ordinal of a bound that is no record's time */
const NO_ORDINAL = 0xffff_ffff
const EARLIEST = Uint32Array.from(pairOf(0, NO_ORDINAL))
const LATEST = Uint32Array.from(pairOf(TIME_END, NO_ORDINAL))
const WITHOUT_RECORDS = Uint32Array.of(...LATEST, ...EARLIEST)
/** the bounds of a run whose records may have any time */
export const ANY_TIME = Uint32Array.of(...EARLIEST, ...LATEST)

/** Two pairs for each run: its least time, and its greatest. */
export type TimeBounds = Uint32Array

/** Collects the bounds of an index. */
export class TimeBoundsBuilder {
  #words = new Uint32Array()
  #length = 0

  /** the bounds so far. They share their memory with the builder, whose later times only widen them */
  get bounds (): TimeBounds {
    return this.#words.subarray(0, this.#length)
  }

  add (ordinal: number, timeMs: number): void {
    const at = Math.floor(ordinal / RUN_RECORDS) * RUN_WORDS
    if (at >= this.#length) {
      this.#growTo(at + RUN_WORDS)
    }
    if (timeMs < hashAt(this.#words, at)) {
      this.#words.set(pairOf(timeMs, ordinal), at)
    }
    if (timeMs > hashAt(this.#words, at + PAIR_WORDS)) {
      this.#words.set(pairOf(timeMs, ordinal), at + PAIR_WORDS)
    }
  }

  #growTo (length: number): void {
    if (length > this.#words.length) {
      const words = new Uint32Array(2 * length)
      words.set(this.#words)
      this.#words = words
    }
    for (; this.#length < length; this.#length += RUN_WORDS) {
      this.#words.set(WITHOUT_RECORDS, this.#length)
    }
  }
}

/**
 * Returns the nearest ordinal whose run may have a time in a range, from `start` on in the direction `step`; undefined
 * if no run may have one. No record follows the last run.
 *
 * @param runOrdinals - the number of ordinals in a run
 */
export function seekTime (
  bounds: TimeBounds,
  runOrdinals: number,
  { from, until }: TimeRange,
  start: number,
  step: 1 | -1
): number | undefined {
  const runs = bounds.length / RUN_WORDS
  const first = Math.floor(start / runOrdinals)
  for (let run = step === 1 ? first : Math.min(first, runs - 1); run >= 0 && run < runs; run += step) {
    if (hashAt(bounds, run * RUN_WORDS) < until && hashAt(bounds, run * RUN_WORDS + PAIR_WORDS) >= from) {
      return step === 1 ? Math.max(start, run * runOrdinals) : Math.min(start, (run + 1) * runOrdinals - 1)
    }
  }

  return undefined
}

/** Returns the bounds of one run that covers all these runs. */
export function joinedBounds (bounds: TimeBounds): TimeBounds {
  const joined = WITHOUT_RECORDS.slice()
  for (let at = 0; at < bounds.length; at += RUN_WORDS) {
    if (hashAt(bounds, at) < hashAt(joined, 0)) {
      copyPair(bounds, at, joined, 0)
    }
    if (hashAt(bounds, at + PAIR_WORDS) > hashAt(joined, PAIR_WORDS)) {
      copyPair(bounds, at + PAIR_WORDS, joined, PAIR_WORDS)
    }
  }

  return joined
}

/** Returns a copy of some bounds in which one run has other ones. */
export function withRun (bounds: TimeBounds, run: number, ofRun: TimeBounds): TimeBounds {
  const changed = bounds.slice()
  changed.set(ofRun, run * RUN_WORDS)

  return changed
}

/**
 * Returns the bounds of an index without the times of erased records, or the same array if it has none of them.
 *
 * A run that loses a bound takes the nearest one of its two neighbours that still covers it, so that a sorted import
 * stays quick to search. Bounds from further away would show the erased time too closely.
 *
 * @param erased - ordinals, ascending
 */
export function boundsWithout (bounds: TimeBounds, erased: readonly Run[]): TimeBounds {
  const isKept = (at: number): boolean => !isInAscending(erased, ordinalAt(bounds, at))
  let changed = bounds
  for (let at = 0; at < bounds.length; at += PAIR_WORDS) {
    if (isKept(at)) {
      continue
    }
    changed = changed === bounds ? bounds.slice() : changed
    const isLeast = at % RUN_WORDS === 0
    if (isWhollyErased(Math.floor(at / RUN_WORDS), erased)) {
      changed.set(isLeast ? LATEST : EARLIEST, at)
    } else {
      changed.set(borrowedBound(bounds, at, isKept), at)
    }
  }

  return changed
}

function isWhollyErased (run: number, erased: readonly Run[]): boolean {
  const from = run * RUN_RECORDS
  const range = erased[firstIndex(erased.length, index => erased[index]!.to > from)]

  return range != null && range.from <= from && range.to >= from + RUN_RECORDS
}

/** Returns the bound of a neighbouring run that can take the place of the bound at a word. */
function borrowedBound (bounds: TimeBounds, at: number, isKept: (at: number) => boolean): Uint32Array {
  const runAt = at - at % RUN_WORDS
  const isLeast = at === runAt
  const distanceOf = (pair: Uint32Array): number => (hashAt(bounds, at) - hashAt(pair, 0)) * (isLeast ? 1 : -1)
  let nearest: Uint32Array = isLeast ? EARLIEST : LATEST
  for (const other of [runAt - RUN_WORDS, runAt - PAIR_WORDS, runAt + RUN_WORDS, runAt + RUN_WORDS + PAIR_WORDS]) {
    if (other >= 0 && other < bounds.length && isKept(other)) {
      const pair = bounds.subarray(other, other + PAIR_WORDS)
      if (distanceOf(pair) >= 0 && distanceOf(pair) < distanceOf(nearest)) {
        nearest = pair
      }
    }
  }

  return nearest
}
