/**
 * Validates the options of public calls. Each call has a table with a line for each option. Unknown options, and values
 * of the wrong type or out of range, are rejected with the option's name and what it accepts. A new option is a line in
 * its interface and one in its table; the compiler asks for both (`satisfies OptionTable<...>`).
 */
import * as v from 'valibot'
import { DELAY_MS_MAX } from './clock.js'
import { InvalidArgumentError } from './errors.js'
import { notUndefinedText } from './undefined-options.js'

/** Validates one value. `Absent` is the type of the value used when none is given; `never` for required ones. */
export interface Validator<T, Absent = undefined> {
  /** what is accepted, to complete "limit is 1.5, not ..." */
  readonly words: string
  readonly absent: Absent
  /** the same validator for a required value */
  readonly needed: Validator<T, never>
  /** Returns the same validator with a default. */
  or(value: T): Validator<T, T>
  /**
   * Returns the same validator for an option that may be left out, but must not be undefined. Use it wherever leaving
   * the option out widens a selection or removes a check, because undefined usually comes from a missing field.
   *
   * @param effect - completes "Leave the option out to ..."
   */
  notUndefined(effect: string): Validator<T, Absent>
  /** false for the results of `needed` and `notUndefined` */
  readonly takesUndefined: boolean
  /** Returns the value, or the default. @throws {InvalidArgumentError} naming the value and what is accepted */
  check(given: unknown, name: string): T | Absent
}

/**
 * The only implementation. It isn't exported, because valibot is bundled, so the package's types must not refer to it.
 * The message of each issue is the text that follows the value's name.
 */
class SchemaValidator<T, Absent> implements Validator<T, Absent> {
  readonly words: string
  readonly absent: Absent
  readonly takesUndefined: boolean
  readonly schema: v.GenericSchema
  readonly #present: v.GenericSchema

  /** @param schema - `present`, together with what applies if no value is given */
  constructor (words: string, present: v.GenericSchema, absent: Absent, schema: v.GenericSchema = v.optional(present)) {
    this.words = words
    this.absent = absent
    this.takesUndefined = schema.type === 'optional'
    this.schema = schema
    this.#present = present
  }

  get needed (): Validator<T, never> {
    return new SchemaValidator<T, never>(this.words, this.#present, undefined as never, this.#present)
  }

  or (value: T): Validator<T, T> {
    return new SchemaValidator<T, T>(this.words, this.#present, value)
  }

  notUndefined (effect: string): Validator<T, Absent> {
    const defined = v.custom(value => value !== undefined, notUndefinedText(effect))
    const schema = v.exactOptional(v.pipe(defined, this.#present))

    return new SchemaValidator<T, Absent>(this.words, this.#present, this.absent, schema)
  }

  check (given: unknown, name: string): T | Absent {
    return parseOptions(this.schema, given, name) as T | undefined ?? this.absent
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
  /** the options of all calls whose modules are loaded, so that a test can go through them */
  static readonly all: Array<{ readonly call: string, readonly table: AnyTable }> = []
  readonly #call: string
  readonly #schema: v.GenericSchema
  readonly #lines: ReadonlyArray<readonly [name: string, validator: Validator<unknown, unknown>]>
  /** the result for a call without options */
  readonly #defaults: Checked<Table> | undefined

  constructor (call: string, table: Table) {
    Options.all.push({ call, table })
    this.#call = call
    this.#schema = objectSchema(table)
    this.#lines = Object.entries(table)
    this.#defaults = v.is(this.#schema, {}) ? Object.freeze(this.of({})) : undefined
  }

  /**
   * Returns the options with their defaults. The result is valid as options again.
   *
   * @throws {InvalidArgumentError} for an unknown option or an invalid value
   */
  of (given: unknown): Checked<Table> {
    if (given === undefined) {
      return this.#defaults ?? this.of({})
    }
    const parsed = parseOptions(this.#schema, given, this.#call) as Readonly<Record<string, unknown>>
    const values: Record<string, unknown> = {}
    for (const [name, { absent, takesUndefined }] of this.#lines) {
      const value = parsed[name] ?? absent
      if (value !== undefined || takesUndefined) {
        values[name] = value
      }
    }

    return values as Checked<Table>
  }
}

const CONFIG = { abortPipeEarly: true }

/** Returns the schema's output. @throws {InvalidArgumentError} with the name and the path of the invalid value */
function parseOptions (schema: v.GenericSchema, given: unknown, name: string): unknown {
  const { issues, output } = v.safeParse(schema, given, CONFIG)
  if (issues == null) {
    return output
  }

  // A misspelled option explains why a required one is missing.
  const { path = [], message } = issues.find(({ expected }) => expected === 'never') ?? issues[0]
  const steps = path.filter(({ origin }) => origin === 'value')
    .map(({ type, key }) => type === 'array' ? `[${key}]` : `: ${key as string}`)

  throw new InvalidArgumentError(`${name}${steps.join('')}${message}`)
}

function objectSchema (table: AnyTable): v.GenericSchema {
  const known = Object.keys(table)
  const wrongKey = ({ expected, path }: v.StrictObjectIssue): string => {
    const name = path![0].key as string
    if (expected !== 'never') {
      return `: ${name} is undefined, not ${table[name]!.words}`
    }
    const meant = nearest(name, known)
    const instead = meant == null ? `there are ${known.join(', ')}` : `did you mean ${meant}?`

    return `: there is no option ${name}; ${instead}`
  }

  return v.pipe(
    v.custom<Record<string, unknown>>(
      mayHoldOptions,
      ({ input }) => `: its options are ${shown(input)}, not an object`
    ),
    v.strictObject(Object.fromEntries(known.map(name => [name, schemaOf(table[name]!)])), wrongKey)
  )
}

/** A promise or a Map has no fields, so it would pass as no options at all, and lose a condition or a selection. */
function mayHoldOptions (value: unknown): boolean {
  return typeof value === 'object' && value !== null && !('then' in value) && !(Symbol.iterator in value)
}

function schemaOf (validator: Validator<unknown, unknown>): v.GenericSchema {
  return (validator as SchemaValidator<unknown, unknown>).schema
}

/** Returns a validator whose errors describe what `schema` accepts in these words. */
function described<T> (words: string, schema: v.GenericSchema): Validator<T> {
  return new SchemaValidator(words, v.message(schema, ({ input }) => ` is ${shown(input)}, not ${words}`), undefined)
}

/**
 * Accepts the values for which `is` returns true. Both functions may throw an {@link InvalidArgumentError} where
 * `words` wouldn't explain enough.
 *
 * @param convert - converts the given value before it is checked
 */
export function custom<T> (
  words: string,
  is: (value: unknown) => boolean,
  convert = (given: unknown): unknown => given
): Validator<T> {
  const check = v.rawTransform(({ dataset, addIssue }) => {
    try {
      const value = convert(dataset.value)
      if (!is(value)) {
        addIssue({ input: value })
      }
      return value
    } catch (err) {
      if (!(err instanceof InvalidArgumentError)) {
        throw err
      }
      addIssue({ message: `: ${err.message}` })
      return undefined
    }
  })

  return described(words, v.pipe(v.unknown(), check))
}

/** Accepts an integer. The error leaves out `to` where it is the largest safe integer. */
export function whole (from: number, to = Number.MAX_SAFE_INTEGER, unit?: string): Validator<number> {
  const range = to === Number.MAX_SAFE_INTEGER ? `from ${from}` : `from ${from} to ${to}`

  return described(
    `a whole number ${unit == null ? '' : `of ${unit} `}${range}`,
    v.pipe(v.number(), v.safeInteger(), v.minValue(from), v.maxValue(to))
  )
}

/** Accepts a duration that a timer can wait for. */
export function milliseconds (from: number): Validator<number> {
  return whole(from, DELAY_MS_MAX, 'milliseconds')
}

export function oneOf<const T extends string> (...values: readonly T[]): Validator<T> {
  return described(`one of ${values.join(', ')}`, v.picklist(values))
}

/** Accepts text of a limited length that every encoding preserves. */
export function text (lengthMax: number, lengthMin = 1): Validator<string> {
  return described(
    `text of ${lengthMin} to ${lengthMax} characters`,
    v.pipe(v.string(), v.minLength(lengthMin), v.maxLength(lengthMax), v.check(value => value.isWellFormed()))
  )
}

export function listOf<T> (each: Validator<T>, lengthMax = Number.MAX_SAFE_INTEGER): Validator<readonly T[]> {
  const most = lengthMax === Number.MAX_SAFE_INTEGER ? '' : ` of at most ${lengthMax}`

  return described(
    `a list${most}, each ${each.words}`,
    v.pipe(
      // The length comes first, so that the items of a huge list aren't checked.
      v.custom<unknown[]>(value => Array.isArray(value) && value.length <= lengthMax),
      v.config(v.array(schemaOf(each.needed)), { abortEarly: true })
    )
  )
}

/** Accepts an object with options of its own. Their defaults aren't filled in. */
export function group<O> (table: OptionTable<O> & AnyTable): Validator<O> {
  return described('an object', objectSchema(table))
}

/** Accepts an object that has the methods named. */
export function objectWith<T> (words: string, ...names: ReadonlyArray<keyof T & string>): Validator<T> {
  return described(
    words,
    v.custom(value => typeof value === 'object' && value !== null && names.every(name => name in value))
  )
}

export function callback<T extends (...args: never[]) => unknown> (): Validator<T> {
  return described('a function', v.function())
}

export const flag: Validator<boolean> = described('true or false', v.boolean())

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
