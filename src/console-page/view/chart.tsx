/** Draws charts as SVG. Libraries for charts would add over 50 KB to the page. */
import { useState } from 'preact/hooks'
import { HISTORY_EVERY_MS } from '../../protocols/observe/intervals.js'
import { duration, time } from './format.js'
import type { JSX } from 'preact'

/** a chart covers at least this time, and grows to an hour, so that the first minutes aren't a line at the edge */
const SHORTEST_MS = 5 * 60_000
const WIDTH = 320
const HEIGHT = 90
/** number of rows in a chart's table */
const ROWS_MAX = 12

/** Something that has happened at a time, in ms since 1970. */
export interface Marker {
  readonly atMs: number
  readonly text: string
}

interface ChartProps {
  readonly name: string
  /** NaN where a value is unknown */
  readonly values: Float32Array | undefined
  readonly times: { readonly everyMs: number, readonly endMs: number }
  readonly format: (value: number) => string
  readonly markers?: readonly Marker[]
  /** the top of the chart stands for at least this value, so that noise stays flat @default 0 */
  readonly topMin?: number
}

/** Values of the last hour. The text below it and its table say the same to screen readers. */
export function Chart (
  { name, values, times: { everyMs, endMs }, format, markers = [], topMin = 0 }: ChartProps
): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  const known = values?.filter(value => !Number.isNaN(value))
  if (values == null || known == null || known.length === 0) {
    return <p class='quiet'>No values yet.</p>
  }
  const most = Math.max(...known)
  const intervals = Math.max(values.length, SHORTEST_MS / everyMs)
  const lines = linesOf(values, intervals, topMin)
  const perRow = Math.ceil(values.length / ROWS_MAX)

  return (
    <>
      <div class='chart'>
        <span class='top' aria-hidden='true'>max: {format(most)}</span>
        <svg
          viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
          preserveAspectRatio='none'
          role='img'
          aria-label={`${name}: from ${format(Math.min(...known))} to ${format(most)}, last ${format(known.at(-1)!)}`}
        >
          <path class='area' d={lines.map(points => `M${points.join(' ')}V${HEIGHT}H${points[0]![0]}Z`).join('')} />
          <path d={pathOf(lines)} />
          {markers.filter(({ atMs }) => endMs - atMs < intervals * everyMs).map(({ atMs, text }) => (
            <path
              key={`${atMs} ${text}`}
              class='marker'
              d={`M${Math.min(WIDTH - 1, WIDTH * (1 - (endMs - atMs) / everyMs / intervals)).toFixed(1)},0V${HEIGHT}`}
            >
              <title>{minuteOf(atMs)} {text}</title>
            </path>
          ))}
        </svg>
      </div>
      <details
        class='axis'
        onToggle={event => {
          setOpen(event.currentTarget.open)
        }}
      >
        <summary title='Show the values as a table'>
          <span>{duration(intervals * everyMs)} ago</span>
          <span>
            last: {format(known.at(-1)!)}
            <span class='hidden'>, table of {name}</span>
          </span>
        </summary>
        {!isOpen ? '' : (
          <table>
            <thead>
              <tr>
                <th scope='col'>Until</th>
                <th scope='col' class='number'>At most</th>
              </tr>
            </thead>
            <tbody>
              {Array.from({ length: Math.ceil(values.length / perRow) }, (_, row) => {
                const to = values.length - row * perRow
                const some = values.slice(Math.max(0, to - perRow), to).filter(value => !Number.isNaN(value))
                return (
                  <tr key={row}>
                    <th scope='row'>{time((endMs - row * perRow * everyMs) * 1000, false).slice(0, 8)}</th>
                    <td class='number'>{some.length === 0 ? '–' : format(Math.max(...some))}</td>
                  </tr>
                )
              })}
            </tbody>
          </table>
        )}
      </details>
    </>
  )
}

/** A small line without axes for the history of a stream or a group. Screen readers get the number next to it. */
export function Sparkline ({ values, topMin = 0 }: Pick<ChartProps, 'topMin' | 'values'>): JSX.Element {
  const intervals = Math.max(values?.length ?? 0, SHORTEST_MS / HISTORY_EVERY_MS)

  return (
    <svg class='spark' viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio='none' aria-hidden='true'>
      {values == null ? '' : <path d={pathOf(linesOf(values, intervals, topMin))} />}
    </svg>
  )
}

export const minuteOf = (atMs: number): string => time(atMs * 1000, false).slice(0, 5)

type Line = ReadonlyArray<readonly [x: number, y: number]>

/** Returns a line for each run of known values. A value is drawn at the end of its interval. */
function linesOf (values: Float32Array, intervals: number, topMin: number): readonly Line[] {
  const most = values.reduce((most, value) => value > most ? value : most, topMin) || 1
  const x = (at: number): number => Math.round((intervals - values.length + at) / intervals * WIDTH * 10) / 10
  const lines: Array<Array<readonly [number, number]>> = []
  values.forEach((value, at) => {
    if (!Number.isNaN(value)) {
      const y = Math.round(HEIGHT - 1 - value / most * (HEIGHT - 2))
      if (Number.isNaN(values[at - 1] ?? NaN)) {
        lines.push([[x(at), y]])
      }
      lines.at(-1)!.push([x(at + 1), y])
    }
  })

  return lines
}

function pathOf (lines: readonly Line[]): string {
  return lines.map(points => `M${points.join(' ')}`).join('')
}
