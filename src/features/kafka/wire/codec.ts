/** Decodes requests and encodes responses of Kafka's protocol, as the files in `messages/` declare them. */
import { allocatePooled } from '../../../base/garbage.js'
import { fromHex, fromText, toHex, toText } from '../../../chain/index.js'
import { ProtocolError } from '../../../base/errors.js'
import { hasVersion } from './schema.js'
import type { Api, Decoded, Encodable, Field, Fields, NamedField, Struct, Wire } from './schema.js'

/**
 * The maximum number of items in all lists of a request together. Two bytes on the wire can become an object in memory,
 * so the size of the request isn't a sufficient limit.
 */
export const ITEMS_MAX = 65_536

const INITIAL_BYTES = 512
const UUID_BYTES = 16
/** a structure that may be null is preceded by one of these bytes */
const NULL_STRUCT = -1
const PRESENT_STRUCT = 1
const TWO_TO_32 = 2 ** 32

export interface RequestHeader {
  readonly key: number
  readonly version: number
  readonly correlation: number
  readonly clientId: string
}

/** Reads a request's header. @throws {ProtocolError} if it is cut off */
export function decodeHeader (bytes: Uint8Array): RequestHeader {
  const reader = new Reader(bytes)

  return { key: reader.int(2), version: reader.int(2), correlation: reader.int(4), clientId: reader.text(true) ?? '' }
}

/**
 * Reads a request's fields. Byte fields alias the input. Unknown tagged fields are skipped.
 *
 * @throws {ProtocolError} if it is malformed
 */
export function decodeRequest<Request extends Fields> (
  api: Api<string, Request>,
  version: number,
  bytes: Uint8Array
): Decoded<Request> {
  const reader = new Reader(bytes)
  reader.int(8)
  reader.text(true)
  reader.isFlexible = hasVersion(api.flexible, version)
  reader.tags([], version, {})

  // the reader follows the same declaration from which this type is derived
  return reader.structure(api.request, version) as Decoded<Request>
}

/**
 * Encodes a response, preceded by its length. Returns the parts to send in order, and the error codes in the response.
 * Large parts, such as records, aren't copied.
 *
 * @throws {TypeError} if the response has a field that the API doesn't declare, or a value of the wrong type
 */
export function encodeResponse<Response extends Fields> (
  api: Api<string, Fields, Response>,
  version: number,
  correlation: number,
  response: NoInfer<Encodable<Response>>
): { readonly parts: readonly Uint8Array[], readonly errors: readonly number[] } {
  const isFlexible = hasVersion(api.flexible, version)
  const writer = new Writer(api.name, version, isFlexible)
  writer.int(0, 4)
  writer.int(correlation, 4)
  if (isFlexible && api.name !== 'ApiVersions') {
    // This is the number of tagged fields in the header. The response to ApiVersions omits even this number, because
    // clients read that response before they know the server's versions.
    writer.varint(0)
  }
  writer.structure(api.response, response)

  return { parts: writer.finish(), errors: writer.errors }
}

type Message = Record<string, unknown>

class Reader {
  isFlexible = false
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at = 0
  #items = 0

  constructor (bytes: Uint8Array) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  structure ({ untagged, tagged }: Struct, version: number): Message {
    const message: Message = {}
    for (const field of untagged) {
      message[field.name] = hasVersion(field.versions, version)
        ? this.#value(field.wire, version, hasVersion(field.nullable, version))
        : absentValue(field)
    }
    for (const field of tagged) {
      message[field.name] = absentValue(field)
    }
    this.tags(tagged, version, message)

    return message
  }

  /** Reads the tagged fields at the end of a structure into its message. */
  tags (known: Struct['tagged'], version: number, message: Message): void {
    for (let left = this.isFlexible ? this.#varint() : 0; left > 0; left--) {
      const tag = this.#varint()
      const size = this.#varint()
      const field = known.find(field => field.tag === tag && hasVersion(field.versions, version))
      if (field == null) {
        this.#take(size)
        continue
      }
      const end = this.#at + size
      message[field.name] = this.#value(field.wire, version, hasVersion(field.nullable, version))
      if (this.#at !== end) {
        throw new ProtocolError(`The tagged field ${field.name} of a request does not have its size of ${size} bytes`)
      }
    }
  }

  /** Reads a signed integer of up to 8 bytes. Beyond 53 bits, the result isn't exact. */
  int (size: number): number {
    const at = this.#skip(size)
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

  #value (wire: Wire, version: number, nullable: boolean): unknown {
    switch (wire.kind) {
      case 'int':
        return this.int(wire.bytes)
      case 'float64':
        return this.#view.getFloat64(this.#skip(8))
      case 'bool':
        return this.int(1) !== 0
      case 'string':
        return this.text(nullable)
      case 'uuid':
        return toHex(this.#take(UUID_BYTES))
      case 'bytes':
      case 'records': {
        const length = this.#length(4)
        return length === -1 && nullable ? null : this.#take(length)
      }
      case 'array':
        return this.#array(wire.item, version, nullable)
      case 'struct':
        return nullable && this.int(1) === NULL_STRUCT ? null : this.structure(wire, version)
    }
  }

  #array (item: Wire, version: number, nullable: boolean): unknown[] | null {
    const length = this.#length(4)
    if (length === -1 && nullable) {
      return null
    }
    this.#items += length
    if (length < 0 || length > this.#bytes.length - this.#at || this.#items > ITEMS_MAX) {
      throw new ProtocolError(`A request has a list of ${length} items at byte ${this.#at} of ${this.#bytes.length}`)
    }

    return Array.from({ length }, () => this.#value(item, version, false))
  }

  /** Reads a length, -1 for null. Flexible versions encode the length plus one, as a varint. */
  #length (size: number): number {
    return this.isFlexible ? this.#varint() - 1 : this.int(size)
  }

  #varint (): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.#bytes[this.#skip(1)]!
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) {
        return value
      }
    }

    throw new ProtocolError(`A request has a number of more than 5 bytes at byte ${this.#at}`)
  }

  #take (length: number): Uint8Array {
    return this.#bytes.subarray(this.#skip(length), this.#at)
  }

  /** Skips `length` bytes, and returns the position of the first skipped byte. */
  #skip (length: number): number {
    const at = this.#at
    if (length < 0 || length > this.#bytes.length - at) {
      throw new ProtocolError(`A request of ${this.#bytes.length} bytes has a field of ${length} bytes at byte ${at}`)
    }
    this.#at += length

    return at
  }
}

class Writer {
  readonly errors: number[] = []
  readonly #api: string
  readonly #version: number
  readonly #isFlexible: boolean
  readonly #parts: Uint8Array[] = []
  #buffer = allocatePooled(INITIAL_BYTES)
  #at = 0
  #partBytes = 0

  constructor (api: string, version: number, isFlexible: boolean) {
    this.#api = api
    this.#version = version
    this.#isFlexible = isFlexible
  }

  structure ({ fields, untagged, tagged }: Struct, message: Readonly<Message>): void {
    // The compiler misses a misspelled field in an object that is spread, or returned by a callback. So the names are
    // checked here.
    for (const name in message) {
      if (!Object.hasOwn(fields, name)) {
        throw new TypeError(`A ${this.#api} response has the field ${name}, which is not declared there`)
      }
    }
    for (const field of untagged) {
      if (hasVersion(field.versions, this.#version)) {
        this.#field(field, message[field.name])
      }
    }
    if (this.#isFlexible) {
      this.#tags(tagged, message)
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

  /** Returns all parts of the response, after writing the response's length into its first four bytes. */
  finish (): Uint8Array[] {
    this.#endPart()
    const { buffer, byteOffset } = this.#parts[0]!
    new DataView(buffer, byteOffset).setInt32(0, this.#partBytes - 4)

    return this.#parts
  }

  /** Writes the tagged fields that are set, each after its tag and its size. */
  #tags (tagged: Struct['tagged'], message: Readonly<Message>): void {
    const set = tagged.filter(({ name, versions }) => message[name] != null && hasVersion(versions, this.#version))
    this.varint(set.length)
    for (const field of set) {
      const writer = new Writer(this.#api, this.#version, true)
      writer.#field(field, message[field.name])
      writer.#endPart()
      this.varint(field.tag)
      this.varint(writer.#partBytes)
      this.#append(writer.#parts)
      this.errors.push(...writer.errors)
    }
  }

  #field ({ name, wire, nullable, default: absent }: NamedField, given: unknown): void {
    const value = given ?? absent
    if (wire.kind === 'struct' && hasVersion(nullable, this.#version)) {
      this.int(value == null ? NULL_STRUCT : PRESENT_STRUCT, 1)
      if (value == null) {
        return
      }
    } else if (value == null && hasVersion(nullable, this.#version)) {
      this.#length(-1, wire.kind === 'string' ? 2 : 4)
      return
    }
    if ((name === 'errorCode' || name === 'acknowledgeErrorCode') && typeof value === 'number' && value !== 0) {
      this.errors.push(value)
    }
    this.#value(name, wire, value ?? omittedValue(wire))
  }

  #value (name: string, wire: Wire, value: unknown): void {
    if (wire.kind === 'int' && typeof value === 'number') {
      this.int(value, wire.bytes)
    } else if (wire.kind === 'float64' && typeof value === 'number') {
      this.#reserve(8)
      this.#at = this.#buffer.writeDoubleBE(value, this.#at)
    } else if (wire.kind === 'bool' && typeof value === 'boolean') {
      this.int(value ? 1 : 0, 1)
    } else if (wire.kind === 'string' && typeof value === 'string') {
      this.#sized([fromText(value)], 2)
    } else if (wire.kind === 'uuid' && typeof value === 'string') {
      this.#copy(fromHex(value.padEnd(2 * UUID_BYTES, '0')))
    } else if (wire.kind === 'bytes' && value instanceof Uint8Array) {
      this.#sized([value], 4)
    } else if (wire.kind === 'records' && Array.isArray(value)) {
      this.#sized(value, 4)
    } else if (wire.kind === 'array' && Array.isArray(value)) {
      this.#length(value.length, 4)
      for (const item of value) {
        this.#value(name, wire.item, item)
      }
    } else if (wire.kind === 'struct' && isMessage(value)) {
      this.structure(wire, value)
    } else {
      throw new TypeError(`The field ${name} of a ${this.#api} response has a value that is not of type ${wire.kind}`)
    }
  }

  #sized (pieces: readonly Uint8Array[], size: number): void {
    this.#length(pieces.reduce((sum, { length }) => sum + length, 0), size)
    this.#append(pieces)
  }

  /**
   * Adds bytes to the response. Small pieces are copied into the current part, and each large piece becomes a part of
   * its own.
   */
  #append (pieces: readonly Uint8Array[]): void {
    for (const piece of pieces) {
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
      this.#buffer = allocatePooled(INITIAL_BYTES)
      this.#at = 0
    }
  }

  #reserve (length: number): void {
    if (this.#at + length > this.#buffer.length) {
      const grown = allocatePooled(Math.max(this.#at + length, this.#buffer.length * 2))
      grown.set(this.#buffer.subarray(0, this.#at))
      this.#buffer = grown
    }
  }
}

function isMessage (value: unknown): value is Message {
  return typeof value === 'object' && value != null
}

/** Returns the value of a field that a request doesn't have. */
function absentValue ({ wire, nullable, default: absent }: Field): unknown {
  return absent ?? (nullable.min < Infinity ? null : emptyValue(wire))
}

function emptyValue (wire: Wire): unknown {
  switch (wire.kind) {
    case 'int':
    case 'float64':
      return 0
    case 'bool':
      return false
    case 'string':
    case 'uuid':
      return ''
    case 'bytes':
    case 'records':
      return new Uint8Array(0)
    case 'array':
      return []
    case 'struct':
      return Object.fromEntries(Object.entries(wire.fields).map(([name, field]) => [name, absentValue(field)]))
  }
}

/** Returns the value that is written for a field that a response omits. */
function omittedValue (wire: Wire): unknown {
  switch (wire.kind) {
    case 'records':
      return []
    case 'struct':
      return {}
    default:
      return emptyValue(wire)
  }
}
