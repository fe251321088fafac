import { METRICS_INTERVALS } from '../../protocols/observe/intervals.js'
import type { Series } from '../../protocols/observe/service.js'

const HOUR_MS = 3_600_000

/**
 * Combines what was known with what a node has sent, up to an hour of it. Intervals that neither has are NaN, such as
 * those while a node was down.
 */
export function merged (known: Series | undefined, more: Series): Series {
  const parts = [known, more].filter((part): part is Series => part?.everyMs === more.everyMs && part.count > 0)
  if (parts.length < 2) {
    return parts[0] ?? more
  }
  const { everyMs } = more
  const endMs = Math.max(...parts.map(({ endMs }) => endMs))
  const startMs = Math.max(endMs - HOUR_MS, Math.min(...parts.map(({ endMs, count }) => endMs - count * everyMs)))
  // a node that reports shorter intervals can't make the page allocate more
  const count = Math.min(METRICS_INTERVALS, Math.floor((endMs - startMs) / everyMs))
  const values = new Map<string, Float32Array>()
  for (const part of parts) {
    const offset = count - part.count - (endMs - part.endMs) / everyMs
    for (const [name, from] of part.values) {
      for (let at = Math.max(0, -offset); at < from.length; at++) {
        if (!Number.isNaN(from[at])) {
          const into = values.get(name) ?? new Float32Array(count).fill(NaN)
          into[offset + at] = from[at]!
          values.set(name, into)
        }
      }
    }
  }

  return { endMs, everyMs, count, values }
}
