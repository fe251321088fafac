/** Typed streams: the values of their records are JSON, which the program's own validator checks in both directions. */
import { InvalidArgumentError, SchemaError } from '../base/errors.js'
import { callback, custom, oneOf } from '../base/options.js'
import { describeThrown } from '../base/describe-thrown.js'
import type { Height } from '../chain/index.js'
import type { RecordInput, RecordData } from './write/record-input.js'

/** A `SchemaError` has at most this many issues, because a large value may have an issue in each of its parts. */
const ISSUES_MAX = 10
/** Each issue is cut to this many characters, because it may quote a large value. */
const ISSUE_LENGTH_MAX = 200
/** matches the errors that Zod 3 and 4 throw when `parse` meets an asynchronous step */
const ZOD_IS_ASYNCHRONOUS = /^(Async|Encountered Promise).* during synchronous parse/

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

/**
 * How a typed handle writes a value. By default, it stores the schema's result, and refuses a result that isn't plain
 * JSON, or that the schema doesn't accept unchanged. A schema that converts values needs one of these options.
 */
export interface StoreOptions<T = unknown> {
  /** turns the schema's result into plain JSON, from which the schema makes that result again */
  readonly encode?: ((result: T) => unknown) | undefined
  /**
   * With `input`, the handle stores each valid value as it was passed, including the fields that the schema removes.
   * That needs a Standard Schema: a plain function is refused.
   *
   * @default 'result'
   */
  readonly store?: 'result' | 'input' | undefined
}

/** The schema of a typed handle, and how that handle writes values. */
export interface ValueType extends StoreOptions {
  readonly schema: Schema
}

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
export type DataOf<In> = [In] extends [never] ? RecordInput : TypedRecord<In> | TypedTombstone
/** The data that the stream handle `S` accepts. */
export type DataFor<S> = S extends { append(data: infer Data): unknown } ? Data : RecordInput

const schemaOption = custom<Schema>(
  'a Standard Schema or a function',
  value => typeof value === 'function' || (Object(value) as Partial<StandardSchema>)['~standard']?.version === 1
)
const encodeOption = callback<(result: unknown) => unknown>()
const storeOption = oneOf('result', 'input')

/** Validates the options of a typed handle. @throws {InvalidArgumentError} */
export function valueTypeOf (call: string, options: { readonly [Name in keyof ValueType]?: unknown }): ValueType {
  const schema = schemaOption.needed.check(options.schema, `${call}: schema`)
  const encode = encodeOption.check(options.encode, `${call}: encode`)
  const store = storeOption.check(options.store, `${call}: store`)
  if (encode != null && store === 'input') {
    throw new InvalidArgumentError(`${call}: encode has no effect with store: 'input'. Pass only one of them`)
  }
  if (store === 'input' && !('~standard' in schema)) {
    throw new InvalidArgumentError(
      `${call}: store: 'input' can't be used with a plain function as the schema, because a function that returns its errors would let every value pass. Pass the validator's schema object, or leave the option out`
    )
  }

  return { schema, encode, store }
}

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
export function resultOfSchema (schema: Schema, value: unknown): SchemaResult<unknown> {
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
    const message = describeThrown(err)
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
export function unusableSchema (problem: string, cause?: unknown): InvalidArgumentError {
  return new InvalidArgumentError(`schema: ${problem}`, { category: 'failed', ...cause == null ? {} : { cause } })
}

function textOfIssue ({ message, path = [] }: SchemaIssue): string {
  const place = Array.from(path, step => String(typeof step === 'object' ? step.key : step)).join('.')

  return (place === '' ? message : `${place}: ${message}`).slice(0, ISSUE_LENGTH_MAX)
}
