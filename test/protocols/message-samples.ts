/** Derives valid samples of every message from the `.proto` files, so that a new message is tested without any work. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import { loadProto, SOURCE, uncheckedMessage } from '../unchecked-message.js'
import type { Message } from '../../src/base/protobuf.js'
import type { WireFields } from '../unchecked-message.js'

export interface SampledMessage {
  readonly path: string
  readonly type: protobuf.Type
  readonly codec: Message<unknown>
  readonly samples: readonly WireFields[]
  /** Encodes with protobufjs, which checks nothing. */
  readonly encode: (fields: WireFields) => Uint8Array
  readonly decode: (bytes: Uint8Array) => WireFields
}

/** Values for the types that have checks. */
const BY_TYPE: Readonly<Record<string, unknown>> = {
  StreamId: Buffer.alloc(32, 1),
  SegmentId: Buffer.alloc(32, 2),
  ActiveSegmentId: Buffer.alloc(32, 2),
  Hash: Buffer.alloc(32, 3),
  Hashes: Buffer.alloc(64, 4),
  Hex128: Buffer.alloc(16, 5),
  Hex256: Buffer.alloc(32, 6),
  Certificate: readFileSync(join(SOURCE, '../test/fixtures/receipt.bin')),
  Codec: 4,
  Runs: Buffer.of(3, 2, 1, 1),
  HeightRanges: Buffer.of(3, 2, 1, 1)
}
/** Values for the fields that must fit others. */
const BY_NAME: Readonly<Record<string, unknown>> = {
  'MaskedSettings.settings': { replication: 3 },
  'MaskedSettings.mask': 'replication',
  'LeaseResult.runs': BY_TYPE.Runs,
  'EncodedHistory.endMs': 14,
  'EncodedHistory.count': 1,
  'EncodedSeries.endMs': 14,
  'EncodedSeries.count': 1
}
/** Four bytes are also one float of a series. */
const BY_SCALAR: Readonly<Record<string, unknown>> = {
  bool: true,
  bytes: Buffer.of(0, 0, 0x80, 0x3f),
  string: 'text',
  uint32: 7,
  uint64: 2 ** 31 - 1
}

const paths = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })
  .map(path => path.replaceAll('\\', '/'))
  .filter(path => path.endsWith('.proto') && !path.endsWith('/options.proto'))
  .sort()

export const MESSAGES: readonly SampledMessage[] = (await Promise.all(paths.map(async path => {
  const codecs = await import(`../../src/${path.replace(/\.proto$/, '.pb.js')}`) as Record<string, Message<unknown>>
  const root = loadProto(path)

  return Object.entries(codecs).map(([name, codec]) => {
    const type = root.lookupType(`.${name}`)

    return { path, type, codec, samples: samplesOf(type), ...uncheckedMessage(root, name) }
  })
}))).flat()

/** Returns true for a field of a `oneof`. protobufjs also puts each `optional` field into one. */
export function isVariant (field: protobuf.Field): boolean {
  return field.partOf != null && field.getOption('proto3_optional') !== true
}

/** Returns a sample with all fields, or one for each field of a `oneof`. */
function samplesOf ({ fieldsArray }: protobuf.Type): WireFields[] {
  const fieldsOf = (fields: readonly protobuf.Field[]): WireFields =>
    Object.fromEntries(fields.map(field => [field.name, field.repeated ? [valueOf(field)] : valueOf(field)]))
  const common = fieldsArray.filter(field => !isVariant(field))
  const variants = fieldsArray.filter(isVariant)

  return variants.length === 0 ? [fieldsOf(common)] : variants.map(variant => fieldsOf([...common, variant]))
}

function valueOf (field: protobuf.Field): unknown {
  const { name, parent, type, resolvedType } = field.resolve()
  const [choice, number] = (field.getOption('(choices)') as string | undefined)?.split(' ').at(-1)?.split('=') ?? []

  return BY_NAME[`${parent!.name}.${name}`] ??
    (resolvedType instanceof protobuf.Type ? samplesOf(resolvedType)[0] : undefined) ??
    (number == null ? choice : Number(number)) ??
    BY_TYPE[String(field.getOption('(as)'))] ??
    BY_SCALAR[type]
}
