/** Formats the values of a stream's settings as the command line accepts them. */
import { formatCount } from '../base/format-count.js'
import { formatSize } from '../base/format-size.js'
import { DURATION_UNITS_MS } from '../base/times.js'
import type { Compact, Settings } from '../chain/index.js'

/** Formats a duration in the largest unit that loses nothing: `7d`, `90s`. */
export function formatExactDuration (ms: number): string {
  const [unit, unitMs] = Object.entries(DURATION_UNITS_MS).findLast(([, each]) => ms % each === 0) ?? ['ms', 1]

  return ms === 0 ? '0s' : `${ms / unitMs}${unit}`
}

/** Formats a retention: `7d, 50.0 GiB`. */
export function formatRetention (retention: Settings['retention']): string {
  const { bytes = 0, ageMs = 0, segments = 0 } = retention ?? {}
  const parts = [
    ...ageMs > 0 ? [formatExactDuration(ageMs)] : [],
    ...bytes > 0 ? [formatSize(bytes)] : [],
    ...segments > 0 ? [formatCount(segments, 'segment')] : []
  ]

  return parts.length === 0 ? 'all' : parts.join(', ')
}

export function formatCompact ({ minLagMs, maxLagMs, tombstoneMs }: Compact): string {
  const [min, max, kept] = [minLagMs, maxLagMs, tombstoneMs].map(formatExactDuration)

  return `after ${min} to ${max}, tombstones stay for ${kept}`
}
