/** Definitions of options and arguments. Their errors name the option and the value given. */
import { TIME_WORDS } from '../base/times.js'
import { parsePlace, parseUntil, POSITION_WORDS } from './place.js'
import { formatSize, parseSize } from './sizes.js'
import { UsageError } from './usage-error.js'
import type { From } from '../client/index.js'

export interface NumberRange {
  readonly min: number
  readonly max: number
  /** unit, such as `ms` @default none */
  readonly unit?: string
  /** @default false */
  readonly whole?: boolean
}

export interface ValueOption<T> {
  readonly describe: string
  readonly requiresArg: true
  readonly coerce: (given: unknown) => T
}

/** A number in a range. */
export function numberOption (name: string, range: NumberRange, describe: string): ValueOption<number> {
  const { min, max, unit, whole = false } = range
  const what = `a ${whole ? 'whole ' : ''}number ${unit == null ? '' : `of ${unit} `}from ${min} to ${max}`

  return {
    describe,
    requiresArg: true,
    coerce: once(name, text => {
      const value = Number(text)
      if (text === '' || !(value >= min && value <= max) || (whole && !Number.isInteger(value))) {
        throw new UsageError(`--${name}: invalid value ${text === '' ? "''" : text}: expected ${what}`)
      }
      return value
    })
  }
}

/** Text that is converted by `parse`. The option's name is added to a {@link UsageError} that it throws. */
export function textOption<T = string> (
  name: string,
  describe: string,
  parse?: (text: string) => T
): ValueOption<T> & { readonly type: 'string' } {
  return {
    type: 'string',
    describe,
    requiresArg: true,
    coerce: once(name, text => {
      if (text === '') {
        throw new UsageError(`--${name} is empty`)
      }
      return named(`--${name}`, () => parse == null ? text as T : parse(text))
    })
  }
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
    try {
      check(text)
      return text
    } catch (err) {
      throw new UsageError((err as Error).message, { cause: err })
    }
  }
}

/** Rejects an option that is given twice, since it is unclear which value was meant. */
function once<T> (name: string, parse: (text: string) => T): (given: unknown) => T {
  return given => {
    if (Array.isArray(given)) {
      throw new UsageError(`--${name} was given ${given.length} times, and accepts one value`)
    }
    return parse(String(given))
  }
}

/** A number of bytes, such as `64MiB`. */
export function sizeOption (
  name: string,
  min: number,
  max: number,
  describe: string
): ReturnType<typeof textOption<number>> {
  return textOption(name, describe, text => {
    const bytes = parseSize(text)
    if (bytes < min || bytes > max) {
      throw new UsageError(`invalid size ${text}: expected ${formatSize(min)} to ${formatSize(max)}`)
    }
    return bytes
  })
}

/** how often output is refreshed */
export const everyOption = {
  ...numberOption('every', { min: 0.1, max: 3_600, unit: 'seconds' }, 'seconds between refreshes'),
  default: 2
}

/** A position in a stream, such as where a read, a group or a pipeline begins. */
export function positionOption (name: string, describe: string): ReturnType<typeof textOption<From>> {
  return textOption<From>(name, `${describe}: ${POSITION_WORDS}`, parsePlace)
}

/** When something ends. */
export function untilOption (name: string, describe: string): ReturnType<typeof textOption<Date>> {
  return textOption<Date>(name, `${describe}: a duration from now such as 90d, or ${TIME_WORDS}`, parseUntil)
}

/**
 * Rewrites an error message of yargs with the names that users know.
 *
 * @param usage - the command as far as it was parsed, such as `stream create <name>`
 */
export function explain (message: string, usage: string, args: readonly string[]): string {
  const text = message.replaceAll(/\s*\n\s*/g, ' ').trim()
  const few = /^Not enough non-option arguments: got (\d+)/.exec(text)
  if (few != null) {
    const needed = usage.match(/<[^>]+>/g) ?? []
    return `${needed[Number(few[1])] ?? 'an argument'} is missing: catenary ${usage}`
  }
  const required = /^Missing required arguments?: (.*)$/.exec(text)
  if (required != null) {
    return `${listed(optionsOf(required[1]))} missing: catenary ${usage}`
  }
  const unknown = /^Unknown (?:argument|command)s?: (.*)$/.exec(text)
  if (unknown != null) {
    return unknownOf(namesOf(unknown[1]), usage, args)
  }
  const following = /^Not enough arguments following: (.*)$/.exec(text)
  if (following != null) {
    return `${optionsOf(following[1]).join(', ')} requires a value`
  }
  const choices = /Argument: (\S+), Given: (.*), Choices: (.*)$/.exec(text)
  if (choices != null) {
    return `--${choices[1]}: invalid value ${unquoted(choices[2])}: expected ${unquoted(choices[3])}`
  }
  const meant = /^Did you mean (.*)\?$/.exec(text)

  return meant == null ? text : `unknown command; did you mean ${meant[1]}?`
}

/** Describes unknown arguments as the user wrote them: yargs also names options in camel case. */
function unknownOf (names: readonly string[], usage: string, args: readonly string[]): string {
  const options = args.filter(arg => arg.startsWith('-')).map(arg =>
    arg.replace(/^-+(?:no-)?/, '').replace(/=.*$/s, '')
  )
  const written = names.filter(name =>
    args.includes(name) || options.includes(name) ||
    (name.length === 1 && options.some(option => option.includes(name)))
  )
  const said = (written.length > 0 ? written : names).map(name =>
    args.includes(name) ? name : `${name.length === 1 ? '-' : '--'}${name}`
  )
  if (said.every(name => name.startsWith('-'))) {
    return `unknown option ${said.join(', ')}`
  }

  return usage === '' || !/[<[]/.test(usage)
    ? `unknown command ${[usage, ...said].filter(part => part !== '').join(' ')}`
    : `unexpected argument ${said.join(' ')}: catenary ${usage}`
}

function optionsOf (names: string | undefined): string[] {
  return namesOf(names).map(name => `--${name}`)
}

function namesOf (names: string | undefined): string[] {
  return (names ?? '').split(', ')
}

function listed (names: readonly string[]): string {
  return names.length === 1 ? `${names[0]} is` : `${names.slice(0, -1).join(', ')} and ${names.at(-1)} are`
}

function unquoted (text: string | undefined): string {
  return (text ?? '').replaceAll('"', '')
}
