/** Builders that declare Kafka's messages. The types of requests and responses are derived from the declarations. */

/** A range of versions as in Kafka's own definitions, with both ends included: `'3+'`, `'0-7'` or `'1'`. */
export type Versions = `${number}` | `${number}+` | `${number}-${number}`

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export interface FieldOptions {
  /** Versions that have the field. @default all versions of the structure around it */
  readonly versions?: Versions
  /** Versions in which the field may be null. @default none */
  readonly nullable?: Versions
  /** Makes the field a tagged field with this tag number. A tagged field is only sent if it is set. */
  readonly tag?: number
  /**
   * The value that the field has if a message lacks it. @default null if the field is nullable, otherwise zero or empty
   */
  readonly default?: number | boolean
}

/** How a value is written. */
export type Wire =
  | { readonly kind: 'bool' | 'float64' | 'string' | 'uuid' | 'bytes' | 'records' }
  | { readonly kind: 'int', readonly bytes: 1 | 2 | 4 | 8 }
  | { readonly kind: 'array', readonly item: Wire }
  | Struct

export interface Struct<F extends Fields = Fields> {
  readonly kind: 'struct'
  readonly fields: F
  /** Fields without a tag, in the order of their declaration. */
  readonly untagged: readonly NamedField[]
  /** Fields with a tag, in ascending order of their tags. */
  readonly tagged: ReadonlyArray<NamedField & { readonly tag: number }>
}

/** Describes a field that is decoded to `In` and encoded from `Out`. */
export interface Field<In = unknown, Out = unknown> {
  readonly wire: Wire
  readonly versions: VersionRange
  readonly nullable: VersionRange
  readonly tag: number | undefined
  readonly default: number | boolean | undefined
  /** This property is never set. It only carries the types for the compiler. */
  readonly types?: { readonly in: In, readonly out: Out }
}

export type NamedField = Field & { readonly name: string }
export type Fields = Readonly<Record<string, Field>>

/** A decoded structure has every field. */
export type Decoded<F extends Fields> = { readonly [K in keyof F]: NonNullable<F[K]['types']>['in'] }
/** A structure to encode may omit any field, which then has its default. */
export type Encodable<F extends Fields> = { readonly [K in keyof F]?: NonNullable<F[K]['types']>['out'] }
/** The type of the items of an array field. */
export type ItemOf<List extends readonly unknown[] | null | undefined> = NonNullable<List>[number]

type OrNull<T, Options> = Options extends { readonly nullable: Versions } ? T | null : T
type FieldWith<In, Out, Options> = Field<OrNull<In, Options>, OrNull<Out, Options>>
interface NoOptions {
  readonly nullable?: never
}

/** One kind of request and its response. */
export interface Api<Name extends string = string, Request extends Fields = Fields, Response extends Fields = Fields> {
  readonly name: Name
  readonly key: number
  /** Versions that the gateway serves. */
  readonly versions: VersionRange
  /** Versions with variable-length sizes and tagged fields. */
  readonly flexible: VersionRange
  readonly request: Struct<Request>
  readonly response: Struct<Response>
}

export const bool = scalar<boolean>({ kind: 'bool' })
export const int8 = scalar<number>({ kind: 'int', bytes: 1 })
export const int16 = scalar<number>({ kind: 'int', bytes: 2 })
export const int32 = scalar<number>({ kind: 'int', bytes: 4 })
/** Values beyond 53 bits aren't exact. */
export const int64 = scalar<number>({ kind: 'int', bytes: 8 })
export const float64 = scalar<number>({ kind: 'float64' })
export const string = scalar<string>({ kind: 'string' })
/** Values are 32 hex digits. */
export const uuid = scalar<string>({ kind: 'uuid' })
export const bytes = scalar<Uint8Array>({ kind: 'bytes' })
/** Record batches are encoded from a list of parts, so that they don't have to be copied. */
export const records = scalar<Uint8Array, readonly Uint8Array[]>({ kind: 'records' })

export function array<In, Out, const Options extends FieldOptions = NoOptions> (
  item: Field<In, Out>,
  options?: Options
): NoInfer<FieldWith<readonly In[], readonly Out[], Options>> {
  return fieldOf({ kind: 'array', item: item.wire }, options)
}

export function struct<F extends Fields, const Options extends FieldOptions = NoOptions> (
  fields: F,
  options?: Options
): NoInfer<FieldWith<Decoded<F>, Encodable<F>, Options>> {
  return fieldOf(structOf(fields), options)
}

/** Declares an array of structures. */
export function structs<F extends Fields, const Options extends FieldOptions = NoOptions> (
  fields: F,
  options?: Options
): NoInfer<FieldWith<ReadonlyArray<Decoded<F>>, ReadonlyArray<Encodable<F>>, Options>> {
  return fieldOf({ kind: 'array', item: structOf(fields) }, options)
}

export function defineApi<Name extends string, Request extends Fields, Response extends Fields> (
  { name, key, versions, flexible, request, response }: {
    readonly name: Name,
    readonly key: number,
    readonly versions: Versions,
    readonly flexible?: Versions,
    readonly request: Request,
    readonly response: Response
  }
): Api<Name, Request, Response> {
  return {
    name,
    key,
    versions: rangeOf(versions),
    flexible: rangeOf(flexible),
    request: structOf(request),
    response: structOf(response)
  }
}

export function hasVersion ({ min, max }: VersionRange, version: number): boolean {
  return version >= min && version <= max
}

function scalar<In, Out = In> (wire: Wire) {
  return <const Options extends FieldOptions = NoOptions>(options?: Options): NoInfer<FieldWith<In, Out, Options>> =>
    fieldOf(wire, options)
}

function fieldOf (wire: Wire, options: FieldOptions = {}): Field<never, never> {
  const { versions = '0+', nullable, tag } = options

  return { wire, versions: rangeOf(versions), nullable: rangeOf(nullable), tag, default: options.default }
}

function structOf<F extends Fields> (fields: F): Struct<F> {
  const named = Object.entries(fields).map(([name, field]) => ({ ...field, name }))

  return {
    kind: 'struct',
    fields,
    untagged: named.filter(({ tag }) => tag == null),
    tagged: named.flatMap(field => field.tag == null ? [] : { ...field, tag: field.tag }).sort((a, b) => a.tag - b.tag)
  }
}

/** Parses a range. For undefined, it returns a range that contains no version. */
function rangeOf (versions: Versions | undefined): VersionRange {
  if (versions == null) {
    return { min: Infinity, max: Infinity }
  }
  const [min = 0, max = min] = versions.split('-').map(version => Number.parseInt(version))

  return { min, max: versions.endsWith('+') ? Infinity : max }
}
