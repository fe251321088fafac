/** One measured quantity, with all of its runs. */
import { judge } from './goal.js'
import { median, summarize } from './statistics.js'
import type { Goal, Measured, Verdict } from './goal.js'

export interface Figure {
  /** the case's name, as it is given on the command line */
  readonly case: string
  /** what was asked for, in words: figures of one setting and one unit are compared with one another */
  readonly setting: string
  /** what was measured: `Catenary`, a peer, or a limit of the machine */
  readonly subject: string
  /** such as `records/s` or `ms, p99` */
  readonly unit: string
  /** one for each counted run */
  readonly runs: readonly number[]
  /** CPU seconds per million records of each process, one for each counted run */
  readonly cpu?: ReadonlyArray<ReadonlyMap<string, number>>
  /** others of the same setting and unit are divided by this one @default Catenary is the reference */
  readonly isReference?: boolean
  /** what a reader has to know of it */
  readonly note?: string
  /** what it should be */
  readonly goals?: readonly Goal[]
}

/** A figure as it is printed and written. */
export interface Row extends Measured {
  readonly runs: readonly number[]
  /**
   * this median divided by the reference's of the same setting and unit; undefined if there is none, or nothing else
   */
  readonly ofReference: number | undefined
  /** medians of the runs, by process, in CPU seconds per million records */
  readonly cpuSecondsPerMillion: Readonly<Record<string, number>> | undefined
  readonly note: string | undefined
  /** how it compares with its goals, as far as that is known */
  readonly goals: readonly Verdict[]
}

/** the subject that others are compared with, unless a figure is marked as the reference */
export const SELF = 'Catenary'
/** the subject that another build is, where one was named */
export const BUILD_BEFORE = 'the build before'

export function toRows (figures: readonly Figure[]): Row[] {
  const rows = figures.map((figure): Omit<Row, 'goals'> => {
    const { setting, subject, unit, runs, cpu, note } = figure
    const alike = figures.filter(other =>
      other.case === figure.case && other.setting === setting && other.unit === unit
    )
    const reference = alike.find(other => other.isReference) ?? alike.find(other => other.subject === SELF)
    const summary = summarize(runs)
    const cpuSecondsPerMillion = cpu == null ? undefined : medianByName(cpu)

    return {
      case: figure.case,
      setting,
      subject,
      unit,
      runs,
      ...summary,
      ofReference: reference == null || alike.length === 1 ? undefined : summary.median / median(reference.runs),
      cpu: cpuSecondsPerMillion == null
        ? undefined
        : Object.values(cpuSecondsPerMillion).reduce((sum, seconds) => sum + seconds, 0),
      cpuSecondsPerMillion,
      note
    }
  })

  return rows.map((row, index) => ({
    ...row,
    goals: (figures[index]!.goals ?? []).flatMap(goal => judge(row, goal, rows) ?? [])
  }))
}

function medianByName (runs: ReadonlyArray<ReadonlyMap<string, number>>): Record<string, number> {
  const names = new Set(runs.flatMap(run => [...run.keys()]))

  return Object.fromEntries([...names].map(name => [name, median(runs.map(run => run.get(name) ?? 0))]))
}

type Setting = readonly [setting: string, runs: readonly number[]]

/** A base setting, and others whose goals are multiples of it. */
export type Compared = [base: Setting, ...others: Array<[...Setting, { atMost: number } | { atLeast: number }]>]

/** Returns Catenary's figures of these settings. */
export function relativeTo (common: Pick<Figure, 'case' | 'unit'>, ...[[base, runs], ...others]: Compared): Figure[] {
  return [
    { ...common, subject: SELF, setting: base, runs },
    ...others.map(([setting, runs, goal]) => ({
      ...common,
      subject: SELF,
      setting,
      runs,
      goals: [{ ...goal, of: { setting: base } }]
    }))
  ]
}
