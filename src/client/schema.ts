/** Typed streams: the values of their records are JSON, which the program's own validator checks in both directions. */
import { InvalidArgumentError, SchemaError } from '../base/errors.js'
import { groupBy } from '../base/group-by.js'
import { custom } from '../base/options.js'
import { isRecordData, json } from './write/block-data.js'
import type { Content, Height } from '../chain/index.js'
import type { BlockData, RecordData } from './write/block-data.js'

/** A `SchemaError` has at most this many issues, because a large value may have an issue in each of its parts. */
const ISSUES_MAX = 10
/** Each issue is cut to this many characters, because it may quote a large value. */
const ISSUE_LENGTH_MAX = 200
/** matches the errors that Zod 3 and 4 throw when `parse` meets an asynchronous step */
const ZOD_IS_ASYNCHRONOUS = /^(Async|Encountered Promise).* during synchronous parse/
/** stands for a part of a schema's result that JSON can't hold */
const OPAQUE = '<catenary: opaque>'

/** the names and indexes that lead to a part of a value */
type PartPath = readonly string[]

interface SchemaIssue {
  readonly message: string
  readonly path?: ReadonlyArray<PropertyKey | { readonly key: PropertyKey }> | undefined
}

type SchemaResult<T> = { readonly value: T, readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] }

/** A validator with the interface of https://standardschema.dev, which accepts `In` and returns `T`. */
export interface StandardSchema<T = unknown, In = unknown> {
  readonly '~standard': {
    readonly version: 1,
    readonly validate: (value: unknown) => SchemaResult<T> | Promise<SchemaResult<T>>,
    readonly types?: { readonly input: In, readonly output: T } | undefined
  }
}

/** A Standard Schema, or a function that returns the checked value or throws. Either must be synchronous. */
export type Schema<T = unknown> = StandardSchema<T> | ((value: unknown) => T)

/** A record for a typed stream. */
export interface TypedRecord<In> extends Omit<RecordData, 'value'> {
  /** the value, whose checked form is written as JSON. It can't be null */
  readonly value: In
}

/** Deletes a key in a typed stream. */
export interface TypedTombstone extends Omit<RecordData, 'key' | 'value'> {
  readonly key: NonNullable<RecordData['key']>
  readonly tombstone: true
}

/** The type that a stream of `T` accepts, unless its schema has another. It is `never` for an untyped stream. */
export type InputOf<T> = unknown extends T ? never : T
/** The data that a stream with the input type `In` accepts. */
export type DataOf<In> = [In] extends [never] ? BlockData : TypedRecord<In> | TypedTombstone
/** The data that the stream handle `S` accepts. */
export type DataFor<S> = S extends { append(data: infer Data): unknown } ? Data : BlockData

export const schemaOption = custom<Schema>(
  'a Standard Schema or a function',
  value => typeof value === 'function' || (Object(value) as Partial<StandardSchema>)['~standard']?.version === 1
)

/**
 * Returns the schema's result for a value.
 *
 * @param height - the height of the value's block, if the value was read
 * @throws {SchemaError}; {@link InvalidArgumentError} if the schema is asynchronous
 */
export function applySchema (schema: Schema, value: unknown, height?: Height): unknown {
  const result = resultOfSchema(schema, value)
  if (result.issues != null) {
    throw new SchemaError(Array.from(result.issues).slice(0, ISSUES_MAX).map(textOfIssue), height)
  }
  if (!('~standard' in schema) && typeof result.value === 'boolean' && result.value !== value) {
    throw unusableSchema('the function has returned true or false. Make it return the value, or throw if that is wrong')
  }

  return result.value
}

/** An exception of the validator counts as an issue. @throws {InvalidArgumentError} if the schema is asynchronous */
function resultOfSchema (schema: Schema, value: unknown): SchemaResult<unknown> {
  try {
    const result = '~standard' in schema ? schema['~standard'].validate(value) : resultOfParser(schema, value)
    if (!('then' in result)) {
      return result
    }
    result.then(undefined, () => {/* an error is reported below instead */})
    // Zod also returns a promise if a synchronous transformation throws. Its own method tells the two cases apart.
    const zod = schema as { '~standard'?: { vendor?: string }, parse?: (value: unknown) => unknown }
    if (zod['~standard']?.vendor === 'zod') {
      zod.parse?.(value)
    }
  } catch (err) {
    const message = err instanceof Error ? err.message : String(err)
    if (!ZOD_IS_ASYNCHRONOUS.test(message)) {
      return { issues: [{ message }] }
    }
  }

  throw unusableSchema(
    'the validator has returned a promise. Pass a synchronous schema, or a function that returns the value'
  )
}

function resultOfParser (parse: (value: unknown) => unknown, given: unknown): SchemaResult<unknown> | Promise<never> {
  const value = parse(given)

  return value instanceof Promise ? value as Promise<never> : { value }
}

/** The category isn't `invalid`, because the program is at fault, and not the sender of the value. */
function unusableSchema (problem: string): InvalidArgumentError {
  return new InvalidArgumentError(`schema: ${problem}`, { category: 'failed' })
}

function pathOfIssue ({ path = [] }: SchemaIssue): PartPath {
  return Array.from(path, step => String(typeof step === 'object' ? step.key : step))
}

function textOfIssue (issue: SchemaIssue): string {
  const { message } = issue
  const place = pathOfIssue(issue).join('.')

  return (place === '' ? message : `${place}: ${message}`).slice(0, ISSUE_LENGTH_MAX)
}

/**
 * Converts a typed record to the data that an untyped stream accepts. The schema checks the value as a reader will
 * parse it, so that a value which JSON changes, such as a Date, can't become a record that readers refuse.
 *
 * @throws {SchemaError} {@link InvalidArgumentError}
 */
export function untypedDataOf (schema: Schema, data: unknown, content: Content | undefined): BlockData {
  if ('tombstone' in Object(data)) {
    const { tombstone, ...record } = data as RecordData & { readonly tombstone: unknown }
    if (tombstone !== true || record.key == null || 'value' in record) {
      throw new InvalidArgumentError('A tombstone is { key, tombstone: true }, without a value')
    }
    return { ...record, value: null }
  }
  if (!isRecordData(data) || data.value === undefined) {
    throw new InvalidArgumentError(
      'A typed stream takes { value }, optionally with key, headers and time. To delete a key, pass { key, tombstone: true }'
    )
  }
  const given = json(data.value)
  checkNothingLost(data.value)
  const value = jsonToStore(schema, given)

  return content !== 'records' && Object.keys(data).length === 1 ? value : { ...data, value }
}

/** @throws {SchemaError} for a part that JSON turns into null or an empty object, which the schema may accept */
function checkNothingLost (value: unknown): void {
  const pending = [value]
  while (pending.length > 0) {
    const part = pending.pop()
    if (isOpaque(part)) {
      const name = typeof part === 'number' ? `the number ${part}` : `this ${builtInTypeOf(part)}`
      throw new SchemaError([`JSON can't hold ${name}. Pass plain objects, arrays, text and finite numbers`])
    }
    if (typeof part !== 'object' || part === null || 'toJSON' in part) {
      continue
    }
    for (const inner of Object.values(part)) {
      pending.push(inner)
    }
  }
}

function builtInTypeOf (value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** Returns true for a value whose content JSON loses, such as NaN, an invalid Date, a Map or a Promise. */
function isOpaque (value: unknown): boolean {
  if (typeof value === 'number' || value instanceof Date) {
    return !Number.isFinite(Number(value))
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value) || 'toJSON' in value) {
    return false
  }
  const type = builtInTypeOf(value)

  return ['Map', 'Set', 'Error'].includes(type) || (type !== 'Object' && Object.keys(value).length === 0)
}

/** Returns true for an instance that has methods or getters but no public field, so that its state must be private. */
function hasOnlyPrivateState (value: unknown): boolean {
  if (builtInTypeOf(value) !== 'Object' || Object.keys(value as object).length > 0) {
    return false
  }
  const prototype: unknown = Object.getPrototypeOf(value)
  const isInstance = prototype != null && Object.getPrototypeOf(prototype) != null

  return isInstance && Object.getOwnPropertyNames(prototype).some(name => name !== 'constructor')
}

/** Returns the JSON of the schema's result, in a form from which a reader gets that same result. */
function jsonToStore (schema: Schema, given: string): string {
  const result = given === 'null' ? null : applySchema(schema, JSON.parse(given))
  const wanted = comparableOf(result)
  if (wanted === 'null') {
    // A reader couldn't tell null from a tombstone, and an update that returns it would delete the key.
    throw new SchemaError(['the value must not be null'])
  }
  if (wanted === given) {
    return given
  }
  if (wanted == null) {
    throw unusableSchema('the validator has returned no value. Make it return the value that it has checked')
  }

  const repaired = (refused: readonly PartPath[]): string =>
    json(withGivenTypes(JSON.parse(wanted), JSON.parse(given), refused))
  const isWanted = (read: SchemaResult<unknown>): boolean => read.issues == null && comparableOf(read.value) === wanted

  const stored = wanted.includes(OPAQUE) ? repaired([]) : wanted
  const read = resultOfSchema(schema, JSON.parse(stored))
  if (isWanted(read)) {
    return stored
  }
  // Some validators only name their first issue, so the last attempt takes the whole value as refused.
  const attempts = read.issues == null ? [] : [Array.from(read.issues, pathOfIssue), [[]]]
  for (const refused of attempts) {
    const text = repaired(refused)
    if (isWanted(resultOfSchema(schema, JSON.parse(text)))) {
      return text
    }
  }

  throw unusableSchema(
    'it changes or refuses its own result, so the value would not be read as it was written. Transform the value before you write it, and give the stream a schema for the result'
  )
}

/** Returns a result as JSON, with the content of big integers, sets and maps, and `OPAQUE` for other lost parts. */
function comparableOf (result: unknown): string | undefined {
  try {
    return JSON.stringify(result, function (this: Record<string, unknown>, name, value: unknown) {
      if (typeof value === 'bigint') {
        return String(value)
      }
      if (value instanceof Set || value instanceof Map) {
        return [...value] as unknown[]
      }
      // An invalid Date has already become null.
      return isOpaque(value ?? this[name]) || hasOnlyPrivateState(value) ? OPAQUE : value
    })
  } catch (err) {
    throw new InvalidArgumentError(`json: ${(err as Error).message}`, { cause: err })
  }
}

/**
 * Returns a schema's result, with the given value in each place that is opaque, or where the schema has changed the
 * type and refuses the new one. A default that the schema refuses is left out, so that readers fill it in.
 *
 * @param isInRefused - true if a refused part contains this part
 */
function withGivenTypes (result: unknown, given: unknown, refused: readonly PartPath[], isInRefused = false): unknown {
  if (result === OPAQUE) {
    return unconverted(given)
  }
  const isNamed = refused.some(path => path.length === 0)
  const isRefused = isNamed || isInRefused
  const hasOtherType = builtInTypeOf(result) !== builtInTypeOf(given)
  // A field that the schema has blanked may be a secret, so a vague refusal doesn't bring it back.
  const needsGiven = given === undefined || result === null ? isNamed : isRefused || refused.length > 0
  if (hasOtherType && needsGiven) {
    return unconverted(given)
  }
  if (typeof result !== 'object' || result === null) {
    return result
  }
  if (hasOtherType && JSON.stringify(result).includes(OPAQUE)) {
    return unconverted(given)
  }

  const fields = new Map<string, unknown>(hasOtherType ? [] : Object.entries(given as object))
  const byField = groupBy(refused, path => path[0])
  const entries = Object.entries(result).map(([name, item]) => {
    const paths = byField.get(name)?.map(path => path.slice(1)) ?? []
    return [name, withGivenTypes(item, fields.get(name), paths, isRefused)] as const
  })

  return Array.isArray(result) ? entries.map(([, item]) => item) : Object.fromEntries(entries)
}

/** Returns a given part to store instead of its result. It refuses objects, whose fields the schema may remove. */
function unconverted (given: unknown): unknown {
  const parts = [given].flat(Infinity)
  if (parts.some(part => builtInTypeOf(part) === 'Object' && Object.keys(part as object).length > 0)) {
    throw unusableSchema('it converts an object to another type. Convert the value after you have read it')
  }

  return given
}
