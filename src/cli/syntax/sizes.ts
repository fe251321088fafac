import { UsageError } from './usage-error.js'

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1e3,
  kb: 1e3,
  kib: 1024,
  m: 1e6,
  mb: 1e6,
  mib: 1024 ** 2,
  g: 1e9,
  gb: 1e9,
  gib: 1024 ** 3,
  t: 1e12,
  tb: 1e12,
  tib: 1024 ** 4
}

/** Parses a size such as `64MiB`, `1.5 GB` or `4096`. Returns bytes. @throws {UsageError} */
export function parseSize (text: string): number {
  const [, digits, unit] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]*)\s*$/i.exec(text) ?? []
  const factor = UNITS[unit?.toLowerCase() ?? '']
  const exact = Number(digits) * (factor ?? Number.NaN)
  // 8.2 times a million isn't a whole number in floating point, but half a byte is a mistake
  const bytes = factor === 1 ? exact : Math.round(exact)
  if (!Number.isSafeInteger(bytes)) {
    throw new UsageError(`invalid size ${text}: expected one such as 64MiB`)
  }

  return bytes
}

/** Formats a time in microseconds since 1970. */
export function formatTime (timestamp: number): string {
  return new Date(Math.floor(timestamp / 1000)).toISOString()
}

/** Formats a duration in ms: `45 s`, `3 h`, `12 d`. */
export function formatDuration (ms: number): string {
  let value = Math.max(0, ms) / 1000
  for (const [unit, many] of [['s', 120], ['min', 120], ['h', 48]] as const) {
    if (value < many) {
      return `${Math.floor(value)} ${unit}`
    }
    value /= unit === 'h' ? 24 : 60
  }

  return `${Math.floor(value)} d`
}

export { formatCount } from '../../base/format-count.js'
export { formatSize } from '../../base/format-size.js'
