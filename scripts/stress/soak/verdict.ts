/**
 * Decides whether the figures of a soak grow with the number of operations.
 *
 * The first third of a run is its warm-up. The rest is cut into three windows, and each is represented by its floor.
 * A sawtooth that is shorter than a window doesn't move the floor, and neither does a busy moment of the machine. A
 * figure grows if its floor rises by more than its tolerance from each window to the next: a leak does that, but not a
 * pool or a file that is enlarged once.
 */
import { median, percentile } from '../../bench/harness/statistics.js'

const KIB = 1024
const MIB = 1024 * KIB
const WINDOWS = 3
/** the floor of a window is the value that this share of its samples doesn't exceed */
const FLOOR_SHARE = 0.1
/** the fewest samples that give each window two */
export const SAMPLES_MIN = 10

interface FigureRule {
  readonly title: string
  readonly unit: 'bytes' | 'ms' | ''
  /** how far the floor may rise from one window to the next: an amount, plus a share of the floor */
  readonly noise: number
  readonly noiseShare?: number
  /** how much is kept on purpose for each created stream or connection: see docs/internals/soak.md */
  readonly kept?: number
}

export const FIGURES = {
  heap: { title: 'heap', unit: 'bytes', noise: 256 * KIB, kept: 512 },
  external: { title: 'memory outside the heap', unit: 'bytes', noise: 512 * KIB },
  resident: { title: 'resident memory', unit: 'bytes', noise: 8 * MIB },
  descriptors: { title: 'descriptors', unit: '', noise: 3 },
  maps: { title: 'maps of files', unit: '', noise: 10 },
  files: { title: 'files', unit: '', noise: 10 },
  disk: { title: 'disk space', unit: 'bytes', noise: MIB, kept: 2 * KIB },
  cpuMs: { title: 'CPU time per operation', unit: 'ms', noise: 0, noiseShare: 0.1 }
} satisfies Record<string, FigureRule>

export type Figure = keyof typeof FIGURES
export type Figures = Partial<Record<Figure, number>>

/** One line of a run's samples. The counts and `cpuMs` are totals since its start. */
export interface Sample {
  readonly minute: number
  readonly operations: number
  readonly failed: number
  /** streams and connections */
  readonly created: number
  /** by the name of a process or a folder */
  readonly subjects: Readonly<Record<string, Figures>>
}

export interface Point {
  readonly minute: number
  readonly created: number
  readonly value: number
}

export interface Finding {
  readonly subject: string
  readonly figure: Figure
  /** of each window */
  readonly floors: readonly number[]
  /** the rise from the first floor to the last, for each created stream or connection */
  readonly growth: number
  readonly grows: boolean
  /** the smallest further leak for each created stream or connection with which it would grow; 0 if it does */
  readonly smallestLeak: number
}

/** Returns the values of one figure; none if the subject doesn't have it. */
export function seriesOf (samples: readonly Sample[], subject: string, figure: Figure): Point[] {
  return samples.flatMap(({ minute, created, operations, subjects }, index) => {
    const before = samples[index - 1]
    const total = subjects[subject]?.[figure] ?? NaN
    const value = figure === 'cpuMs'
      ? (total - (before?.subjects[subject]?.cpuMs ?? NaN)) / (operations - (before?.operations ?? NaN))
      : total

    return Number.isFinite(value) ? [{ minute, created, value }] : []
  })
}

/** Returns a finding for each figure of each subject. @throws {RangeError} if there are too few samples */
export function judge (samples: readonly Sample[]): Finding[] {
  if (samples.length < SAMPLES_MIN) {
    throw new RangeError(`A verdict needs ${SAMPLES_MIN} samples, and there are ${samples.length}. Run for longer`)
  }

  return Object.keys(samples[0]!.subjects).flatMap(subject =>
    (Object.keys(FIGURES) as Figure[]).flatMap(figure => {
      const points = seriesOf(samples, subject, figure)
      return points.length === 0 ? [] : [{ subject, figure, ...judgeSeries(points, FIGURES[figure]) }]
    })
  )
}

function judgeSeries (points: readonly Point[], rule: FigureRule): Omit<Finding, 'subject' | 'figure'> {
  const { noise, noiseShare = 0, kept = 0 } = rule
  const length = Math.floor(points.length * 2 / 3 / WINDOWS)
  const windows = Array.from(
    { length: WINDOWS },
    (_, index) => points.slice((index - WINDOWS) * length).slice(0, length)
  )
  const floorsWith = (leak: number): number[] =>
    windows.map(window => percentile(window.map(({ created, value }) => value + leak * created), FLOOR_SHARE))
  const floors = floorsWith(0)
  const growsWith = (leak: number): boolean =>
    floorsWith(leak - kept).every((floor, index, all) =>
      index === 0 || floor - all[index - 1]! > noise + noiseShare * floors[0]!
    )
  const created = windows.map(window => median(window.map(({ created }) => created)))

  return {
    floors,
    growth: (floors.at(-1)! - floors[0]!) / (created.at(-1)! - created[0]!),
    grows: growsWith(0),
    smallestLeak: growsWith(0) ? 0 : smallestThat(growsWith)
  }
}

/** Returns the smallest positive number that passes a test, within 1%; Infinity if none does. */
function smallestThat (passes: (value: number) => boolean): number {
  for (let value = 1e-6; value < 1e12; value *= 1.01) {
    if (passes(value)) {
      return value
    }
  }

  return Infinity
}
