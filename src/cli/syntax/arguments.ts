/** Definitions of options and arguments. Their errors name the value, and the parser adds the option. */
import { lengthOf, TIME_WORDS, UNIT_WORDS } from '../../base/times.js'
import { parsePlace, parseUntil, POSITION_WORDS } from './place.js'
import { formatSize, parseSize } from './sizes.js'
import { asUsage, UsageError } from './usage-error.js'
import type { From } from '../../api/surface.js'

export interface NumberRange {
  readonly min: number
  readonly max: number
  /** unit, such as `blocks` @default none */
  readonly unit?: string
  /** @default false */
  readonly whole?: boolean
}

/** The shortest and the longest duration, such as `100ms` and `1d`. */
export interface DurationRange {
  readonly min: string
  readonly max: string
  /** The unit that the error suggests for a number without one. @default 's' */
  readonly unit?: string
}

export interface ValueOption<T> {
  readonly describe: string
  readonly value: string
  readonly coerce: (text: string) => T
}

/** A number in a range. */
export function numberOption ({ min, max, unit, whole = false }: NumberRange, describe: string): ValueOption<number> {
  const what = `a ${whole ? 'whole ' : ''}number ${unit == null ? '' : `of ${unit} `}from ${min} to ${max}`
  const coerce = (text: string): number => {
    const value = Number(text)
    if (!(value >= min && value <= max) || (whole && !Number.isInteger(value))) {
      throw new UsageError(`invalid value ${text}: expected ${what}`)
    }
    return value
  }

  return { describe, value: 'number', coerce }
}

/** A duration with a unit, such as `30s` or `7d`. Its value is in ms. */
export function durationOption ({ min, max, unit = 's' }: DurationRange, describe: string): ValueOption<number> {
  const coerce = (text: string): number => {
    const ms = lengthOf(text)
    if (ms == null && /^\d+(\.\d+)?$/.test(text)) {
      throw new UsageError(`${text} has no unit: write ${text}${unit}, for example. The units are ${UNIT_WORDS}`)
    }
    if (ms == null || ms < lengthOf(min)! || ms > lengthOf(max)!) {
      const units = ms == null ? `, in ${UNIT_WORDS}` : ''
      throw new UsageError(`invalid value ${text}: expected a duration from ${min} to ${max}${units}`)
    }
    return ms
  }

  return { describe, value: 'duration', coerce }
}

/** Text that is converted by `parse`, which throws a {@link UsageError} if it is invalid. */
export function textOption<T = string> (
  describe: string,
  parse = (text: string) => text as T
): ValueOption<NoInfer<T>> {
  return { describe, value: 'value', coerce: parse }
}

/** Checks an argument. @throws {UsageError} that begins with the argument's name */
export function named<T> (name: string, check: () => T): T {
  try {
    return check()
  } catch (err) {
    throw err instanceof UsageError ? new UsageError(`${name}: ${err.message}`, { cause: err.cause }) : err
  }
}

/** Returns a parser that leaves a text unchanged, and reports the error of a library's check as a usage error. */
export function checkedBy (check: (text: string) => unknown): (text: string) => string {
  return text => {
    asUsage(() => check(text))
    return text
  }
}

/** A number of bytes, such as `64MiB`. */
export function sizeOption (min: number, max: number, describe: string): ValueOption<number> {
  const coerce = (text: string): number => {
    const bytes = parseSize(text)
    if (bytes < min || bytes > max) {
      const range = max === Number.MAX_SAFE_INTEGER
        ? `at least ${formatSize(min)}`
        : `${formatSize(min)} to ${formatSize(max)}`
      throw new UsageError(`invalid size ${text}: expected ${range}`)
    }
    return bytes
  }

  return { describe, value: 'size', coerce }
}

/** How often output is refreshed. */
export const everyOption = { ...durationOption({ min: '100ms', max: '1h' }, 'time between refreshes'), default: '2s' }

/** A position in a stream, such as where a read, a group or a pipeline begins. */
export function positionOption (describe: string): ValueOption<From> {
  return { describe: `${describe}: ${POSITION_WORDS}`, value: 'position', coerce: parsePlace }
}

/** When something ends. */
export function untilOption (describe: string): ValueOption<Date> {
  return {
    describe: `${describe}: a duration from now such as 90d, or ${TIME_WORDS}`,
    value: 'time',
    coerce: parseUntil
  }
}

export const dropDeadLettersOption = {
  type: 'boolean',
  default: false,
  describe: "drop dead letters that aren't copied to their stream yet, instead of refusing"
} as const
