import { firstIndexIn } from '../base/first-index.js'
import type { Height } from './numbers.js'

/** Heights `[from, to)`. */
export interface Run {
  readonly from: Height
  readonly to: Height
}

export const ALL_HEIGHTS: Run = { from: 0, to: Infinity }

/** Returns ascending heights as the fewest runs. */
export function runsOf (heights: Iterable<Height>): Run[] {
  const runs: Array<{ from: Height, to: Height }> = []
  for (const height of heights) {
    const last = runs.at(-1)
    if (last?.to === height) {
      last.to++
    } else {
      runs.push({ from: height, to: height + 1 })
    }
  }

  return runs
}

/**
 * Returns the fewest runs with the same heights, without their other properties. @param runs - ordered by their
 * beginnings
 */
export function joined (runs: Iterable<Run>): Run[] {
  const all: Array<{ from: Height, to: Height }> = []
  for (const { from, to } of runs) {
    const last = all.at(-1)
    if (last != null && last.from <= from && from <= last.to) {
      last.to = Math.max(last.to, to)
    } else {
      all.push({ from, to })
    }
  }

  return all
}

/** Returns the parts of ascending runs that aren't in the other ascending runs. */
export function without (runs: readonly Run[], others: readonly Run[]): Run[] {
  const left: Run[] = []
  let index = 0
  for (const { from, to } of runs) {
    let at = from
    while (at < to) {
      while (index < others.length && others[index]!.to <= at) {
        index++
      }
      const other = others[index]
      const end = Math.min(to, other?.from ?? to)
      if (end > at) {
        left.push({ from: at, to: end })
      }
      at = Math.max(end, Math.min(to, other?.to ?? to))
    }
  }

  return left
}

export function* heightsOf (runs: readonly Run[]): Generator<Height, void, undefined> {
  for (const { from, to } of runs) {
    for (let height = from; height < to; height++) {
      yield height
    }
  }
}

export function countOf (runs: readonly Run[]): number {
  return runs.reduce((sum, { from, to }) => sum + to - from, 0)
}

/** Returns true if the height is in one of the runs. */
export function isIn (runs: readonly Run[], height: Height): boolean {
  return runs.some(({ from, to }) => from <= height && height < to)
}

/** Like `isIn`, for ascending runs without overlaps. It stays fast for millions of runs. */
export function isInAscending (runs: readonly Run[], height: Height): boolean {
  const run = runs[firstIndexIn(runs, ({ to }) => to > height)]

  return run != null && run.from <= height
}

/** Returns the fewest runs with the heights of both lists. It only sorts the part of `runs` that `added` touches. */
export function union (runs: readonly Run[], added: readonly Run[]): readonly Run[] {
  if (added.length === 0) {
    return runs
  }
  const first = firstIndexIn(runs, ({ to }) => to >= added[0]!.from)
  const end = firstIndexIn(runs, ({ from }) => from > added.at(-1)!.to)
  const touched = joined([...runs.slice(first, end), ...added].sort((a, b) => a.from - b.from))

  return runs.slice(0, first).concat(touched, runs.slice(end))
}
