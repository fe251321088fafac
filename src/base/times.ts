/**
 * The one way in which people write dates, times and ages, for the command line and the library alike. A date or time
 * without an offset is local, and a date alone means its first moment. Libraries for dates would add over 50 KB to
 * what browsers load.
 */
import { InvalidArgumentError } from './errors.js'

const SECOND_MS = 1000

/** What an age or a duration may be counted in. `m` would be a minute or a month. */
export const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  s: SECOND_MS,
  min: 60 * SECOND_MS,
  h: 3_600 * SECOND_MS,
  d: 86_400 * SECOND_MS,
  w: 7 * 86_400 * SECOND_MS
}

/** The forms of a time, for errors and descriptions of options. */
export const TIME_WORDS =
  'a date such as 2030-01-31 or a time such as 2030-01-31T12:00, both local unless they end in Z or an offset such as +02:00'

const DATE = /^(\d{4})-(\d{2})-(\d{2})/
const TIME =
  /^(\d{4})-(\d{2})-(\d{2})(?:[T ](\d{2}):(\d{2})(?::(\d{2})(?:\.(\d{1,9}))?)?(?:(Z)|([+-])(\d{2}):(\d{2}))?)?$/i
const DURATION = /^(\d+) ?([a-z]+)$/

/** Returns the length of `12h` or `7d` in ms; undefined for text that isn't a duration of at least one second. */
export function durationOf (text: string): number | undefined {
  const [, digits, unit = ''] = DURATION.exec(text.trim()) ?? []
  const ms = Number(digits) * (Object.hasOwn(DURATION_UNITS_MS, unit) ? DURATION_UNITS_MS[unit]! : Number.NaN)

  return Number.isSafeInteger(ms) && ms > 0 ? ms : undefined
}

/** Returns NaN for an unknown unit. */
function msOfUnit (unit: string): number {
  if (unit === 'ms') {
    return 1
  }

  return Object.hasOwn(DURATION_UNITS_MS, unit) ? DURATION_UNITS_MS[unit]! : Number.NaN
}

/** The units of {@link lengthOf}, for errors and descriptions of options. */
export const UNIT_WORDS = 'ms, s, min, h, d and w'

/**
 * Returns the length of a setting such as `250ms`, `2.5s` or `7d`, rounded to ms. Only zero needs no unit. Undefined
 * for other text.
 */
export function lengthOf (text: string): number | undefined {
  const [, digits, unit = ''] = /^(\d+(?:\.\d+)?) ?([a-z]+)$/.exec(text) ?? []
  const ms = text === '0' ? 0 : Math.round(Number(digits) * msOfUnit(unit))

  return Number.isSafeInteger(ms) ? ms : undefined
}

/**
 * Parses a date or a time; fractions of a millisecond are cut off. Undefined for text that doesn't begin like a date.
 *
 * @throws {InvalidArgumentError} for a date or time that doesn't exist, such as 30 February, or that is followed by
 * other text
 */
export function parseTime (text: string): Date | undefined {
  if (!DATE.test(text)) {
    return undefined
  }
  const parts = TIME.exec(text)
  if (parts == null) {
    throw new InvalidArgumentError(`invalid time ${text}: expected ${TIME_WORDS}`)
  }
  const [year, month, day, hour, minute, second] = parts.slice(1, 7).map(part => Number(part ?? 0)) as [
    number,
    number,
    number,
    number,
    number,
    number
  ]
  const ms = Number((parts[7] ?? '').slice(0, 3).padEnd(3, '0'))
  const isUtc = parts[8] != null
  const sign = parts[9]
  const offsetHours = Number(parts[10] ?? 0)
  const offsetMinutes = Number(parts[11] ?? 0)
  if (year < 1970) {
    throw new InvalidArgumentError(`invalid time ${text}: it is before 1970`)
  }
  if (month < 1 || month > 12 || day < 1 || day > new Date(Date.UTC(year, month, 0)).getUTCDate()) {
    throw new InvalidArgumentError(`invalid date ${parts[0].slice(0, 10)}: it does not exist in the calendar`)
  }
  if (hour > 23 || minute > 59 || second > 59 || offsetHours > 23 || offsetMinutes > 59) {
    throw new InvalidArgumentError(`invalid time ${text}: hours go from 00 to 23, minutes and seconds from 00 to 59`)
  }
  if (!isUtc && sign == null) {
    return new Date(year, month - 1, day, hour, minute, second, ms)
  }

  return new Date(
    Date.UTC(year, month - 1, day, hour, minute, second, ms) -
      (sign === '-' ? -1 : 1) * (offsetHours * 60 + offsetMinutes) * 60 * SECOND_MS
  )
}

/**
 * Parses a time in the past: a date, a time, or an age such as `24h`. Undefined for other text.
 *
 * @throws {InvalidArgumentError} as `parseTime` does
 */
export function parsePast (text: string, nowMs = Date.now()): Date | undefined {
  const ageMs = durationOf(text)

  return ageMs == null ? parseTime(text) : new Date(Math.max(0, nowMs - ageMs))
}

/**
 * Parses a time in the future: a date, a time, or a duration from now such as `90d`. Undefined for other text.
 *
 * @throws {InvalidArgumentError} as `parseTime` does
 */
export function parseFuture (text: string, nowMs = Date.now()): Date | undefined {
  const durationMs = durationOf(text)

  return durationMs == null ? parseTime(text) : new Date(nowMs + durationMs)
}

/**
 * Formats a time so that its zone can't be mistaken: `2030-01-31T00:00:00+09:00 (2030-01-30T15:00:00Z)`; in UTC only
 * once.
 */
export function describeTime (time: Date): string {
  const utc = time.toISOString().replace('.000Z', 'Z')
  const offset = -time.getTimezoneOffset()
  if (offset === 0) {
    return utc
  }
  const local = new Date(time.getTime() + offset * 60 * SECOND_MS).toISOString().replace(/(\.000)?Z$/, '')
  const [hours, minutes] = [Math.floor(Math.abs(offset) / 60), Math.abs(offset) % 60].map(part =>
    String(part).padStart(2, '0')
  )

  return `${local}${offset < 0 ? '-' : '+'}${hours}:${minutes} (${utc})`
}
