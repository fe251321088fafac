/**
 * The goal for a figure. Where possible, it is relative to another figure of the same run: a ratio is much the same on
 * any machine.
 */
import type { Summary } from './statistics.js'

/** What goals are about. */
export interface Measured extends Summary {
  readonly case: string
  readonly setting: string
  readonly subject: string
  readonly unit: string
  /** what all processes took together, in CPU seconds per million records: the sum of the medians */
  readonly cpu: number | undefined
}

export interface Goal {
  readonly atLeast?: number
  readonly atMost?: number
  /** what the figure is divided by, named by where it differs @default the figure is taken as it is */
  readonly of?: Partial<Pick<Measured, 'setting' | 'subject' | 'unit'>>
  /** the goal is for the CPU time of all processes, in seconds per million records */
  readonly isForCpu?: boolean
}

export interface Verdict {
  /** what the goal is about: the figure, its CPU time, or how many times another figure it is */
  readonly value: number
  readonly isReached: boolean
  /** all of it in words, but for the value */
  readonly wanted: string
}

/** How a figure stands to its goal; undefined if what it is held against wasn't measured. */
export function judge (
  figure: Measured,
  { atLeast, atMost, of, isForCpu = false }: Goal,
  all: readonly Measured[]
): Verdict | undefined {
  const other = of == null
    ? undefined
    : all.find(({ case: name, setting, subject, unit }) =>
      name === figure.case && setting === (of.setting ?? figure.setting) &&
      subject === (of.subject ?? figure.subject) && unit === (of.unit ?? figure.unit)
    )
  const measured = isForCpu ? figure.cpu : figure.median
  if (measured == null || (of != null && other == null)) {
    return undefined
  }
  const value = measured / (other?.median ?? 1)
  const bound = atLeast == null ? `at most ${atMost}` : `at least ${atLeast}`
  const what = of == null ? '' : ` times ${of.subject ?? of.setting ?? of.unit}`

  return {
    value,
    isReached: value >= (atLeast ?? -Infinity) && value <= (atMost ?? Infinity),
    wanted: `${isForCpu ? 'CPU ' : ''}${bound}${what}`
  }
}
