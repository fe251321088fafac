/** Decodes requests and encodes responses of Kafka's protocol, as `message-table.ts` describes them. */
import { fromText, toText } from '../chain/index.js'
import { ProtocolError } from '../base/errors.js'
import { MESSAGE_TABLE } from './message-table.js'

/** most items in all lists of a request together: two bytes on the wire can become an object in memory */
export const ITEMS_MAX = 65_536

const INITIAL_BYTES = 512
const UUID_BYTES = 16
const TWO_TO_32 = 2 ** 32

/** A decoded structure, or one to encode. Field names are those of the message table. */
export type Message = { readonly [field: string]: Value }
/** `Uint8Array[]` are the parts of records to send, in order. */
export type Value =
  | undefined
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Uint8Array[]
  | Message
  | readonly Value[]

/** One kind of request and its response. */
export interface Api {
  readonly key: number
  readonly name: string
  readonly min: number
  readonly max: number
  /** first version with variable-length sizes and tagged fields */
  readonly flexible: number
  readonly request: readonly Field[]
  readonly response: readonly Field[]
}

type Type = string | { readonly list: Type } | { readonly fields: readonly Field[] }

interface Field {
  readonly name: string
  readonly type: Type
  /** first version in which the field may be null */
  readonly nullableFrom: number
  readonly absent: Value
  /** versions that have the field */
  readonly min: number
  readonly max: number
}

export interface RequestHeader {
  readonly key: number
  readonly version: number
  readonly correlation: number
  readonly clientId: string
}

/** Reads the message table. */
class TableReader {
  readonly #text: string
  #at = 0

  constructor (text: string) {
    this.#text = text
  }

  fields (): Field[] {
    const fields: Field[] = []
    while (this.#at < this.#text.length && this.#text[this.#at] !== '}') {
      fields.push(this.#field())
      this.#match(/ */y)
    }

    return fields
  }

  #field (): Field {
    const name = this.#match(/\w+:/y).slice(0, -1)
    const type = this.#type()
    const nullable = this.#match(/\?\d*|/y)
    const absent = this.#match(/=[-\w]+|/y).slice(1)
    const [, min = '0', plus = '', max = min] = /^@(\d+)(\+|-)?(\d+)?$/.exec(this.#match(/@[\d+-]+|/y)) ??
      [undefined, '0', '+']

    return {
      name,
      type,
      nullableFrom: nullable === '' ? Infinity : Number(nullable.slice(1)),
      absent: absent === '' ? undefined : absent === 'true' ? true : Number(absent),
      min: Number(min),
      max: plus === '+' ? Infinity : Number(max)
    }
  }

  #type (): Type {
    if (this.#match(/\[|/y) !== '') {
      const list = this.#type()
      this.#match(/\]/y)
      return { list }
    }
    if (this.#match(/\{|/y) !== '') {
      const fields = this.fields()
      this.#match(/\}/y)
      return { fields }
    }

    return this.#match(/\w+/y)
  }

  #match (pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#text)
    if (found == null) {
      throw new ProtocolError(
        `The message table has no ${pattern.source} at ${this.#text.slice(this.#at, this.#at + 40)}`
      )
    }
    this.#at = pattern.lastIndex

    return found[0]
  }
}

/** all requests that the gateway knows, by key */
export const APIS: ReadonlyMap<number, Api> = new Map(
  MESSAGE_TABLE.trim().replaceAll('\n  ', ' ').split(/\n(?=\d)/).map(text => {
    const [head = '', request = '', response = ''] = text.split(/\n[<>] /)
    const [key, name = '', versions = '', flexible] = head.split(' ')
    const [min, max] = versions.split('-')

    return [Number(key), {
      key: Number(key),
      name,
      min: Number(min),
      max: Number(max),
      flexible: flexible === '-' ? Infinity : Number(flexible),
      request: new TableReader(request).fields(),
      response: new TableReader(response).fields()
    }]
  })
)

/** Reads a request's header. @throws {ProtocolError} if it is cut off */
export function decodeHeader (bytes: Uint8Array): RequestHeader {
  const reader = new Reader(bytes, false)

  return { key: reader.int(2), version: reader.int(2), correlation: reader.int(4), clientId: reader.text(true) ?? '' }
}

/** Reads a request's fields. Byte fields alias the input. @throws {ProtocolError} if it is malformed */
export function decodeRequest (api: Api, version: number, bytes: Uint8Array): Message {
  const reader = new Reader(bytes, false)
  reader.int(8)
  reader.text(true)
  reader.isFlexible = version >= api.flexible
  reader.skipTags()

  return reader.structure(api.request, version)
}

/**
 * Encodes a response with its length. Returns the parts to send in order, of which those with records aren't copied,
 * and the error codes in it.
 */
export function encodeResponse (
  api: Api,
  version: number,
  correlation: number,
  response: Message
): { readonly parts: readonly Uint8Array[], readonly errors: readonly number[] } {
  const isFlexible = version >= api.flexible
  const writer = new Writer(isFlexible)
  writer.int(0, 4)
  writer.int(correlation, 4)
  if (isFlexible && api.name !== 'ApiVersions') {
    writer.varint(0) // clients read this response before they know the server's versions
  }
  writer.structure(api.response, version, response)

  return { parts: writer.finish(), errors: writer.errors }
}

class Reader {
  isFlexible: boolean
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at = 0
  #items = 0

  constructor (bytes: Uint8Array, isFlexible: boolean) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.isFlexible = isFlexible
  }

  structure (fields: readonly Field[], version: number): Message {
    const message: Record<string, Value> = {}
    for (const { name, type, nullableFrom, absent, min, max } of fields) {
      if (version >= min && version <= max) {
        const value = this.#value(type, version, version >= nullableFrom)
        if (name !== '_') {
          message[name] = value
        }
      } else if (name !== '_') {
        message[name] = absent ?? defaultOf(type, nullableFrom < Infinity)
      }
    }
    this.skipTags()

    return message
  }

  skipTags (): void {
    if (this.isFlexible) {
      for (let left = this.#varint(); left > 0; left--) {
        this.#varint()
        this.#take(this.#varint())
      }
    }
  }

  /** Reads a signed integer of up to 8 bytes. Beyond 53 bits, it isn't exact. */
  int (size: number): number {
    const at = this.#at
    this.#take(size)
    switch (size) {
      case 1:
        return this.#view.getInt8(at)
      case 2:
        return this.#view.getInt16(at)
      case 4:
        return this.#view.getInt32(at)
      default:
        return this.#view.getInt32(at) * TWO_TO_32 + this.#view.getUint32(at + 4)
    }
  }

  text (nullable: boolean): string | null {
    const length = this.#length(2)

    return length === -1 && nullable ? null : toText(this.#take(length))
  }

  #value (type: Type, version: number, nullable: boolean): Value {
    if (typeof type !== 'string') {
      return 'list' in type ? this.#list(type.list, version, nullable) : this.structure(type.fields, version)
    }
    switch (type) {
      case 'b':
        return this.int(1) !== 0
      case 's':
        return this.text(nullable)
      case 'u':
        return Buffer.from(this.#take(UUID_BYTES)).toString('hex')
      case 'B':
      case 'R': {
        const length = this.#length(4)
        return length === -1 && nullable ? null : this.#take(length)
      }
      default:
        return this.int(Number(type.slice(1)) / 8)
    }
  }

  #list (type: Type, version: number, nullable: boolean): readonly Value[] | null {
    const length = this.#length(4)
    if (length === -1 && nullable) {
      return null
    }
    this.#items += length
    if (length < 0 || length > this.#bytes.length - this.#at || this.#items > ITEMS_MAX) {
      throw new ProtocolError(`A request has a list of ${length} items at byte ${this.#at} of ${this.#bytes.length}`)
    }

    return Array.from({ length }, () => this.#value(type, version, false))
  }

  /** Reads a length, -1 for null. Flexible versions have the length plus one as a varint. */
  #length (size: number): number {
    return this.isFlexible ? this.#varint() - 1 : this.int(size)
  }

  #varint (): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.#take(1)[0]!
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) {
        return value
      }
    }

    throw new ProtocolError(`A request has a number of more than 5 bytes at byte ${this.#at}`)
  }

  #take (length: number): Uint8Array {
    const at = this.#at
    if (length < 0 || length > this.#bytes.length - at) {
      throw new ProtocolError(`A request of ${this.#bytes.length} bytes has a field of ${length} bytes at byte ${at}`)
    }
    this.#at += length

    return this.#bytes.subarray(at, this.#at)
  }
}

class Writer {
  readonly errors: number[] = []
  readonly #isFlexible: boolean
  readonly #parts: Uint8Array[] = []
  #buffer = Buffer.allocUnsafe(INITIAL_BYTES)
  #at = 0
  #partBytes = 0

  constructor (isFlexible: boolean) {
    this.#isFlexible = isFlexible
  }

  structure (fields: readonly Field[], version: number, message: Message): void {
    for (const { name, type, nullableFrom, absent, min, max } of fields) {
      if (version >= min && version <= max) {
        const given = name === '_' ? undefined : message[name]
        const isNullable = version >= nullableFrom
        if (name === 'error' && given != null && given !== 0) {
          this.errors.push(given as number)
        }
        this.#value(
          type,
          version,
          (given === null && !isNullable ? undefined : given) ?? absent ?? defaultOf(type, isNullable)
        )
      }
    }
    if (this.#isFlexible) {
      this.varint(0)
    }
  }

  int (value: number, size: number): void {
    this.#reserve(size)
    if (size === 8) {
      this.#buffer.writeInt32BE(Math.floor(value / TWO_TO_32), this.#at)
      this.#buffer.writeUInt32BE(value >>> 0, this.#at + 4)
    } else {
      this.#buffer.writeIntBE(value, this.#at, size)
    }
    this.#at += size
  }

  varint (value: number): void {
    this.#reserve(5)
    let left = value
    for (; left > 0x7f; left = Math.floor(left / 0x80)) {
      this.#buffer[this.#at++] = (left & 0x7f) | 0x80
    }
    this.#buffer[this.#at++] = left
  }

  /** Returns all parts, after writing their length into the first four bytes. */
  finish (): Uint8Array[] {
    this.#endPart()
    const [first] = this.#parts as [Buffer]
    first.writeInt32BE(this.#partBytes - 4, 0)

    return this.#parts
  }

  #value (type: Type, version: number, value: Value): void {
    if (typeof type !== 'string') {
      if ('fields' in type) {
        this.structure(type.fields, version, value as Message)
        return
      }
      const list = value as readonly Value[] | null
      this.#length(list?.length ?? -1, 4)
      list?.forEach(item => {
        this.#value(type.list, version, item)
      })
      return
    }
    switch (type) {
      case 'b':
        this.int(value === true ? 1 : 0, 1)
        break
      case 's':
        this.#sized(value == null ? null : [fromText(value as string)], 2)
        break
      case 'u':
        this.#copy(Buffer.from((value as string).padEnd(2 * UUID_BYTES, '0'), 'hex'))
        break
      case 'B':
        this.#sized(value == null ? null : [value as Uint8Array], 4)
        break
      case 'R':
        this.#sized(value as readonly Uint8Array[] | null, 4)
        break
      default:
        this.int(value as number, Number(type.slice(1)) / 8)
    }
  }

  #sized (pieces: readonly Uint8Array[] | null, size: number): void {
    this.#length(pieces?.reduce((sum, { length }) => sum + length, 0) ?? -1, size)
    for (const piece of pieces ?? []) {
      if (piece.length < INITIAL_BYTES) {
        this.#copy(piece)
      } else {
        this.#endPart()
        this.#parts.push(piece)
        this.#partBytes += piece.length
      }
    }
  }

  #length (length: number, size: number): void {
    if (this.#isFlexible) {
      this.varint(length + 1)
    } else {
      this.int(length, size)
    }
  }

  #copy (bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #endPart (): void {
    if (this.#at > 0) {
      this.#parts.push(this.#buffer.subarray(0, this.#at))
      this.#partBytes += this.#at
      this.#buffer = Buffer.allocUnsafe(INITIAL_BYTES)
      this.#at = 0
    }
  }

  #reserve (length: number): void {
    if (this.#at + length > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(Math.max(this.#at + length, this.#buffer.length * 2))
      grown.set(this.#buffer.subarray(0, this.#at))
      this.#buffer = grown
    }
  }
}

function defaultOf (type: Type, isNullable: boolean): Value {
  if (isNullable) {
    return null
  }
  if (typeof type !== 'string') {
    return 'list' in type ? [] : {}
  }

  return type === 'b'
    ? false
    : type === 's' || type === 'u'
    ? ''
    : type === 'B'
    ? new Uint8Array(0)
    : type === 'R'
    ? []
    : 0
}
