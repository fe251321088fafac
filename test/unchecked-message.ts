/** Encodes and decodes messages with protobufjs, which ignores our field options, so that tests can forge them. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import protobuf from 'protobufjs'

export const SOURCE = join(import.meta.dirname, '../../src')

/** Fields as they are on the wire: ids are bytes, and a 64-bit value may be a bigint. */
export type WireFields = Record<string, unknown>

export interface UncheckedMessage {
  readonly encode: (fields: WireFields) => Uint8Array
  readonly decode: (bytes: Uint8Array) => WireFields
}

/** Loads a `.proto` file, whose path is relative to `src/`, with its imports. */
export function loadProto (path: string): protobuf.Root {
  const root = new protobuf.Root()
  root.resolvePath = (_origin, target) =>
    target.startsWith('google/') ? createRequire(import.meta.url).resolve(`protobufjs/${target}`) : join(SOURCE, target)

  return root.loadSync(path, { keepCase: true, alternateCommentMode: true })
}

export function uncheckedMessage (proto: string | protobuf.Root, name: string): UncheckedMessage {
  const type = (typeof proto === 'string' ? loadProto(proto) : proto).lookupType(`.${name}`)

  return {
    encode: fields => type.encode(type.fromObject(withoutBigints(fields) as WireFields)).finish(),
    decode: bytes => type.toObject(type.decode(bytes), { longs: Number })
  }
}

function withoutBigints (value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(withoutBigints)
  }
  if (typeof value === 'object' && value != null && !(value instanceof Uint8Array)) {
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutBigints(field)]))
  }

  return typeof value === 'bigint' ? String(value) : value
}
