/**
 * Validates the options of public calls. Each call has a table with a line for each option. Unknown options, and values
 * of the wrong type or out of range, are rejected with the option's name and what it accepts. A new option is a line in
 * its interface and one in its table; the compiler asks for both (`satisfies OptionTable<...>`).
 */
import { DELAY_MS_MAX } from './clock.js'
import { InvalidArgumentError } from './errors.js'

/** Validates one value. `Absent` is the type of the value used when none is given; `never` for required ones. */
export class Validator<T, Absent = undefined> {
  /** what is accepted, to complete "limit is 1.5, not ..." */
  readonly words: string
  readonly absent: Absent
  /** true if the value is required */
  readonly isNeeded: boolean
  readonly #is: (value: unknown, name: string) => boolean
  readonly #convert: ((value: unknown) => unknown) | undefined

  /**
   * `is` may throw its own error where `words` wouldn't explain enough.
   *
   * @param convert - converts the given value before it is checked; not applied within lists and groups
   */
  constructor (
    words: string,
    is: (value: unknown, name: string) => boolean,
    absent: Absent,
    isNeeded = false,
    convert?: (value: unknown) => unknown
  ) {
    this.words = words
    this.absent = absent
    this.isNeeded = isNeeded
    this.#is = is
    this.#convert = convert
  }

  /** Returns the same validator with a default. */
  or (value: T): Validator<T, T> {
    return new Validator<T, T>(this.words, this.#is, value, false, this.#convert)
  }

  /** Returns the same validator for a required value. */
  get needed (): Validator<T, never> {
    return new Validator<T, never>(this.words, this.#is, undefined as never, true, this.#convert)
  }

  /** Returns the value, or the default. @throws {InvalidArgumentError} naming the value and what is accepted */
  check (given: unknown, name: string): T | Absent {
    if (given === undefined && !this.isNeeded) {
      return this.absent
    }
    const value = this.#converted(given, name)
    if (!this.#is(value, name)) {
      throw new InvalidArgumentError(`${name} is ${shown(value)}, not ${this.words}`)
    }

    return value as T
  }

  #converted (given: unknown, name: string): unknown {
    try {
      return this.#convert == null ? given : this.#convert(given)
    } catch (err) {
      throw err instanceof InvalidArgumentError
        ? new InvalidArgumentError(`${name}: ${err.message}`, { cause: err })
        : err
    }
  }
}

/** A line for each option of `O`. */
export type OptionTable<O> = {
  readonly [K in keyof Required<O>]: Validator<Exclude<O[K], undefined>, Exclude<O[K], undefined> | undefined>
}
type AnyTable = Readonly<Record<string, Validator<unknown, unknown>>>
/** The options of a table after validation, with defaults filled in. */
export type Checked<Table> = {
  readonly [K in keyof Table]: Table[K] extends Validator<infer T, infer Absent> ? T | Absent
    : never
}

/** The options of one call. */
export class Options<Table extends AnyTable> {
  readonly #call: string
  readonly #kinds: ReadonlyMap<string, Validator<unknown, unknown>>
  readonly #lines: ReadonlyArray<readonly [name: string, kind: Validator<unknown, unknown>, fullName: string]>
  /** the result for a call without options */
  readonly #defaults: Checked<Table> | undefined

  constructor (call: string, table: Table) {
    this.#call = call
    this.#kinds = new Map(Object.entries(table))
    this.#lines = [...this.#kinds].map(([name, kind]) => [name, kind, `${call}: ${name}`])
    this.#defaults = this.#lines.some(([, kind]) => kind.isNeeded) ? undefined : Object.freeze(this.#check({}))
  }

  /** @throws {InvalidArgumentError} for an unknown option or an invalid value */
  of (given: unknown): Checked<Table> {
    if (given === undefined) {
      return this.#defaults ?? this.#check({})
    }
    if (typeof given !== 'object' || given === null || Array.isArray(given)) {
      throw new InvalidArgumentError(`${this.#call}: its options are ${shown(given)}, not an object`)
    }
    for (const name of Object.keys(given)) {
      if (!this.#kinds.has(name)) {
        throw new InvalidArgumentError(`${this.#call}: there is no option ${name}${this.#instead(name)}`)
      }
    }

    return this.#check(given)
  }

  #check (given: Readonly<Record<string, unknown>> | object): Checked<Table> {
    const values: Record<string, unknown> = {}
    for (const [name, kind, fullName] of this.#lines) {
      values[name] = kind.check((given as Readonly<Record<string, unknown>>)[name], fullName)
    }

    return values as Checked<Table>
  }

  #instead (name: string): string {
    const known = [...this.#kinds.keys()]
    const meant = nearest(name, known)

    return meant == null ? `; there are ${known.join(', ')}` : `; did you mean ${meant}?`
  }
}

/** Accepts an integer. The error leaves out `to` where it is the largest safe integer. */
export function whole (from: number, to = Number.MAX_SAFE_INTEGER): Validator<number> {
  return new Validator(`a whole number ${range(from, to)}`, value => isWithin(value, from, to), undefined)
}

/** Accepts a duration that a timer can wait for. */
export function milliseconds (from: number): Validator<number> {
  return new Validator(
    `a whole number of milliseconds ${range(from, DELAY_MS_MAX)}`,
    value => isWithin(value, from, DELAY_MS_MAX),
    undefined
  )
}

export function oneOf<const T extends string> (...values: readonly T[]): Validator<T> {
  return new Validator<T>(`one of ${values.join(', ')}`, value => values.includes(value as T), undefined)
}

/** Accepts text of a limited length that every encoding preserves. */
export function text (lengthMax: number): Validator<string> {
  return new Validator<string>(
    `text of 1 to ${lengthMax} characters`,
    value => typeof value === 'string' && value.length >= 1 && value.length <= lengthMax && value.isWellFormed(),
    undefined
  )
}

export function listOf<T> (each: Validator<T>, lengthMax = Number.MAX_SAFE_INTEGER): Validator<readonly T[]> {
  const most = lengthMax === Number.MAX_SAFE_INTEGER ? '' : ` of at most ${lengthMax}`

  return new Validator<readonly T[]>(`a list${most}, each ${each.words}`, (value, name) => {
    if (!Array.isArray(value) || value.length > lengthMax) {
      return false
    }
    value.forEach((item: unknown, index) => {
      each.needed.check(item, `${name}[${index}]`)
    })
    return true
  }, undefined)
}

/** Accepts an object with options of its own. */
export function group<O> (table: OptionTable<O> & AnyTable): Validator<O> {
  return new Validator<O>('an object', (value, name) => {
    new Options(name, table).of(value)
    return true
  }, undefined)
}

/** Accepts an object that has the methods named. */
export function objectWith<T> (words: string, ...names: ReadonlyArray<keyof T & string>): Validator<T> {
  return new Validator<T>(
    words,
    value => typeof value === 'object' && value !== null && names.every(name => name in value),
    undefined
  )
}

export function callback<T extends (...args: never[]) => unknown> (): Validator<T> {
  return new Validator<T>('a function', value => typeof value === 'function', undefined)
}

export const flag: Validator<boolean> = new Validator('true or false', value => typeof value === 'boolean', undefined)

/** Checked by its methods, because a signal of another realm isn't an instance of this realm's class. */
export const abortSignal: Validator<AbortSignal> = objectWith<AbortSignal>(
  'an AbortSignal',
  'aborted',
  'addEventListener',
  'removeEventListener'
)

/** Formats a value for an error message. */
export function shown (value: unknown): string {
  if (typeof value === 'string') {
    const most = 120
    return JSON.stringify(value.length > most ? `${value.slice(0, most)}…` : value)
  }
  if (typeof value === 'bigint') {
    return `${value}n`
  }
  if (typeof value === 'function') {
    return 'a function'
  }
  if (Array.isArray(value)) {
    return value.length === 0 ? 'an empty list' : 'a list'
  }
  if (value instanceof Date) {
    return Number.isNaN(value.getTime()) ? 'an invalid date' : value.toISOString()
  }
  if (typeof value !== 'object' || value === null) {
    return String(value)
  }

  const { constructor } = value as { constructor?: unknown }
  const name = typeof constructor === 'function' ? constructor.name : ''

  return name === '' || name === 'Object' ? 'an object' : `of class ${name}`
}

function isWithin (value: unknown, from: number, to: number): boolean {
  return Number.isSafeInteger(value) && value as number >= from && value as number <= to
}

function range (from: number, to: number): string {
  return to === Number.MAX_SAFE_INTEGER ? `from ${from}` : `from ${from} to ${to}`
}

/** Returns the known name that is at most a few letters away from the given one. */
function nearest (name: string, known: readonly string[]): string | undefined {
  const [meant] = known
    .map(each => ({ each, edits: editsBetween(name.toLowerCase(), each.toLowerCase()) }))
    .filter(({ each, edits }) => edits <= Math.max(2, Math.floor(each.length / 3)) && edits < each.length)
    .sort((a, b) => a.edits - b.edits)

  return meant?.each
}

/** Returns the edit distance: letters changed, added, left out or swapped with the next one. */
function editsBetween (a: string, b: string): number {
  let before: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let at = 1; at <= a.length; at++) {
    const row = [at]
    for (let other = 1; other <= b.length; other++) {
      const isSame = a[at - 1] === b[other - 1]
      const edits = [
        (last[other] as number) + 1,
        (row[other - 1] as number) + 1,
        (last[other - 1] as number) + (isSame ? 0 : 1)
      ]
      if (at > 1 && other > 1 && a[at - 1] === b[other - 2] && a[at - 2] === b[other - 1]) {
        edits.push((before[other - 2] as number) + 1)
      }
      row.push(Math.min(...edits))
    }
    before = last
    last = row
  }

  return last[b.length] as number
}
