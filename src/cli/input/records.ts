/** Records on the command line: how lines are converted to records, and how records are printed. */
import { InvalidArgumentError, MalformedRecordError } from '../../base/errors.js'
import { encodeRecord, encodeValue, valueOfRecord } from '../../chain/index.js'
import { textOption } from '../syntax/arguments.js'
import { UsageError } from '../syntax/usage-error.js'
import type { Settings } from '../../chain/index.js'
import type { StreamRecord } from '../../api/surface.js'

export interface RecordOptions {
  /** text between key and value; without it, lines have no keys */
  readonly keySeparator?: string
  /** headers of each record */
  readonly headers: ReadonlyArray<readonly [name: string, value: string]>
  /** an empty value is written as a tombstone */
  readonly tombstones: boolean
}

/** how much of a line an error quotes */
const QUOTED_BYTES = 60

/** the options that turn lines into records */
export const recordOptions = {
  'key-separator': textOption(
    'text between key and value in each line, for a stream of records; a line without it has no key'
  ),
  header: {
    type: 'string',
    array: true,
    default: [] as string[],
    describe: 'header for each record, as name=value; can be repeated'
  },
  tombstones: {
    type: 'boolean',
    default: false,
    describe: 'write an empty value as a tombstone, which deletes its key'
  }
} as const

/**
 * Returns the function that converts a line or input record to a block. @throws {InvalidArgumentError} if the options
 * require a stream of records, and it isn't one; the function throws a {@link MalformedRecordError} if a key is missing
 */
export function recordMaker (
  { name, content, compact }: Pick<Settings, 'name' | 'content' | 'compact'>,
  { keySeparator, headers, tombstones }: RecordOptions
): (data: Uint8Array) => Uint8Array {
  if (content !== 'records') {
    if (keySeparator != null || headers.length > 0 || tombstones) {
      throw new InvalidArgumentError(
        `${name} is a stream of bytes: --key-separator, --header and --tombstones require a stream of records. Create one without --content bytes`
      )
    }
    return data => data
  }

  if (keySeparator == null && headers.length === 0 && !tombstones && compact == null) {
    return encodeValue
  }
  const separator = keySeparator == null ? undefined : Buffer.from(keySeparator)
  const all = headers.map(([name, value]) => ({ name, value: Buffer.from(value) }))
  encodeRecord({ headers: all }) // reports invalid headers before anything is read

  return data => {
    const line = Buffer.from(data.buffer, data.byteOffset, data.byteLength)
    const at = separator == null ? -1 : line.indexOf(separator)
    if (at === -1 && compact != null) {
      const quoted = JSON.stringify(line.subarray(0, QUOTED_BYTES).toString())
      const remedy = keySeparator == null
        ? "Write lines such as KEY:VALUE, and pass --key-separator ':'"
        : `Put a key and the --key-separator '${keySeparator}' before its value`
      throw new MalformedRecordError(
        `the line ${quoted} has no key, which ${name} needs as it is compacted. ${remedy}`,
        0
      )
    }
    const value = at === -1 ? line : line.subarray(at + separator!.length)

    return encodeRecord({
      key: at === -1 ? undefined : line.subarray(0, at),
      headers: all,
      value: tombstones && value.length === 0 ? undefined : value
    })
  }
}

/** @throws {InvalidArgumentError} unless the stream has records, which `--encoded` reads and writes */
export function checkEncoded ({ name, content }: Pick<Settings, 'name' | 'content'>): void {
  if (content !== 'records') {
    throw new InvalidArgumentError(`${name} is a stream of bytes, which has no encoded records. Leave out --encoded`)
  }
}

/** Parses `name=value`, as for `--header`. @throws {UsageError} */
export function parseHeader (text: string): readonly [name: string, value: string] {
  const at = text.indexOf('=')
  if (at < 1) {
    throw new UsageError(`--header: invalid value ${text === '' ? "''" : text}: expected name=value`)
  }

  return [text.slice(0, at), text.slice(at + 1)]
}

type Part = (block: StreamRecord, isRecord: boolean) => string | Uint8Array

const FIELDS: Readonly<Record<string, Part>> = {
  h: ({ height }) => String(height),
  p: ({ partition }) => String(partition),
  k: (block, isRecord) => (isRecord ? block.parts().key : undefined) ?? '',
  v: valueOf,
  H: (block, isRecord) =>
    isRecord
      ? Buffer.concat(
        block.parts().headers.flatMap((
          { name, value },
          index
        ) => [Buffer.from(`${index === 0 ? '' : ','}${name}=`), value ?? Buffer.alloc(0)])
      )
      : '',
  a: ({ author }) => author ?? '',
  t: ({ token }) => token,
  T: ({ timestamp }) => String(timestamp),
  '%': () => '%'
}
const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', '\\': '\\' }

/** the fields of a format, for help and errors */
export const FORMAT_WORDS =
  '%h height, %p partition, %k key, %v value, %H headers, %a author, %t token, %T time in µs, %% a percent sign; \\t and \\n'

/** Parses the format in which blocks are printed. @throws {UsageError} naming an unknown field */
export function parseFormat (format: string): Part {
  const parts = [...format.matchAll(/%(.?)|\\(.?)|[^%\\]+/gsu)].map(([text, field, escape]): Part => {
    const part = field == null ? undefined : FIELDS[field]
    const letter = escape == null ? text : ESCAPES[escape]
    if (field != null ? part == null : letter == null) {
      throw new UsageError(`invalid field ${text}: expected ${FORMAT_WORDS}`)
    }
    return part ?? (() => letter!)
  })

  return (block, isRecord) => Buffer.concat(parts.map(part => Buffer.from(part(block, isRecord) as Uint8Array)))
}

/** Returns the part of a block that is printed by default. */
export function valueOf ({ data }: Pick<StreamRecord, 'data'>, isRecord: boolean): Uint8Array {
  return isRecord ? valueOfRecord(data) ?? Buffer.alloc(0) : data
}

/** Returns the text if it is a valid format. @throws {UsageError} */
export function checkFormat (format: string): string {
  parseFormat(format)

  return format
}
