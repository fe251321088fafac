import { count, duration, time } from './format.js'
import type { JSX } from 'preact'
import type { RatesView } from '../worker/write-rates.js'

/** number of intervals of an hour, and the fewest that the chart has room for */
const INTERVALS = 120
const INTERVALS_MIN = 20
const CHART = { width: 320, height: 90 }
const SPARK = { width: 90, height: 18 }

/** The write rate of the last hour. */
export function RateChart ({ rates: { total, everyMs, endMs } }: { readonly rates: RatesView }): JSX.Element {
  const most = Math.max(1, ...total)
  // a new cluster's first minutes aren't a line at the edge
  const intervals = Math.min(INTERVALS, Math.max(INTERVALS_MIN, total.length))
  if (total.length < 2) {
    return <p class='quiet'>The chart begins after the first minute.</p>
  }
  const words = `at most ${count(most)}, ${count(total.at(-1) ?? 0)} at ${time(endMs * 1000, false).slice(0, 5)}`

  return (
    <>
      <svg
        class='chart'
        viewBox={`0 0 ${CHART.width} ${CHART.height}`}
        preserveAspectRatio='none'
        role='img'
        aria-label={`Write rate: ${words} blocks/s`}
      >
        <polygon
          points={`${startOf(total, intervals, CHART.width)},${CHART.height} ${
            pointsOf(total, most, intervals, CHART)
          } ${CHART.width},${CHART.height}`}
        />
        <polyline points={pointsOf(total, most, intervals, CHART)} />
      </svg>
      <p class='axis'>
        <span>{duration(intervals * everyMs)} ago</span>
        <span>{words}</span>
      </p>
    </>
  )
}

/** A small line without axes. Screen readers get the same from the number next to it. */
export function Sparkline ({ rates }: { readonly rates: Float32Array | undefined }): JSX.Element {
  return (
    <svg class='spark' viewBox={`0 0 ${SPARK.width} ${SPARK.height}`} preserveAspectRatio='none' aria-hidden='true'>
      {rates == null || rates.length < 2
        ? ''
        : <polyline points={pointsOf(rates, Math.max(1, ...rates), INTERVALS, SPARK)} />}
    </svg>
  )
}

function startOf (values: Float32Array, intervals: number, width: number): string {
  return ((intervals - values.length) / (intervals - 1) * width).toFixed(1)
}

function pointsOf (
  values: Float32Array,
  most: number,
  intervals: number,
  { width, height }: { readonly width: number, readonly height: number }
): string {
  return Array.from(
    values,
    (value, at) =>
      `${((intervals - values.length + at) / (intervals - 1) * width).toFixed(1)},${
        (height - 1 - value / most * (height - 4)).toFixed(1)
      }`
  ).join(' ')
}
