/**
 * Compares the messages that nodes decode strictly or store with those of the last release. An older node rejects what
 * it doesn't know, so a newer one may only accept that from a new level on. Each release records the next baseline:
 *
 *   npm run strict-fields
 */
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import protobuf from 'protobufjs'
import { LEVEL_MAX, withNeed } from '../../src/base/level.js'
import { decodeSeal, encodeSeal, SealReason } from '../../src/chain/index.js'
import { loadProto, SOURCE } from '../../test/unchecked-message.js'

export const BASELINE_FILE = join(SOURCE, '../test/fixtures/strict-fields.json')
/** Hints and answers that travel in fields of bytes. Other answers have a field `failure`. */
const LENIENT = ['Failure', 'TailBundle', 'TailEnvelope', 'TailPayload', 'Statement', 'ErasureStatement']

/** The highest level, and the definition of each field and seal reason, such as `Seal.reason: '1 uint32, level 1'`. */
export interface StrictFields {
  readonly level: number
  readonly fields: Readonly<Record<string, string>>
}

export function strictFields (): StrictFields {
  const root = loadProto('chain/pb/options.proto')
  const paths = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' }).filter(path => path.endsWith('.proto'))
  root.loadSync(paths.map(path => path.replaceAll('\\', '/')), { keepCase: true }).resolveAll()
  const all = (root.lookup('catenary') as protobuf.Namespace).nestedArray.filter(item => item instanceof protobuf.Type)
  const isStrict = (type: protobuf.Type): boolean => type.getOption('(strict)') === true
  const lenient = reachedFrom(
    all.filter(type => !isStrict(type) && (LENIENT.includes(type.name) || 'failure' in type.fields))
  )
  const strict = [...reachedFrom(all.filter(type => isStrict(type) || !lenient.has(type)))]
  const reasons = Object.values(SealReason).filter(reason => typeof reason === 'number')

  return {
    level: LEVEL_MAX,
    fields: Object.fromEntries([
      // a message without fields is listed, too
      ...strict.flatMap(({ name, fieldsArray }) => [
        ...fieldsArray.length === 0 ? [[`${name}.`, 'no fields']] : [],
        ...fieldsArray.map(field => [`${name}.${field.name}`, definitionOf(field)])
      ]),
      ...reasons.map(reason => [`SealReason.${SealReason[reason]}`, `${reason}, level ${levelOf(reason)}`])
    ].sort(([a], [b]) => a! < b! ? -1 : 1))
  }
}

/** Returns a sentence for each difference on which a node of the release and one of this build could disagree. */
export function unsafeChanges (released: StrictFields, { level, fields }: StrictFields): string[] {
  const messages = new Set(Object.keys(released.fields).map(name => name.split('.')[0]))
  // A release adds at most one level, which needn't have the next number.
  const next = Math.max(level, released.level + 1)
  const isLeveled = (definition: string): boolean => level === next && definition.endsWith(`level ${next}`)

  return [
    ...Object.entries(released.fields).filter(([name, before]) => !name.endsWith('.') && fields[name] !== before)
      .map(([name, before]) => `${name} was released as "${before}". Keep it, and add a field with a new level`),
    // a new message is only reached through a new field
    ...Object.entries(fields)
      .filter(([name, now]) => !(name in released.fields) && messages.has(name.split('.')[0]) && !isLeveled(now))
      .map(([name]) => `${name} is new, so it needs the level ${next}, and LEVEL_MAX must include that`)
  ]
}

function reachedFrom (roots: readonly protobuf.Type[]): Set<protobuf.Type> {
  const reached = new Set(roots)
  for (const { fieldsArray } of reached) {
    fieldsArray.forEach(({ resolvedType }) => resolvedType instanceof protobuf.Type && reached.add(resolvedType))
  }

  return reached
}

function definitionOf (field: protobuf.Field): string {
  const option = (name: string): string | undefined => field.getOption(`(${name})`) as string | undefined
  const max = field.root.lookupEnum('Limit').values[option('max') ?? '']
  const label = field.repeated ? 'repeated ' : field.partOf == null ? '' : 'optional '

  return [
    `${field.id} ${label}${field.type}`,
    ...['as', 'choices', 'clamp'].flatMap(name => option(name) == null ? [] : `${name} ${option(name)}`),
    ...max == null ? [] : [`max ${max}`],
    `level ${option('level') ?? 1}`
  ].join(', ')
}

function levelOf (reason: SealReason): number {
  const [, need] = withNeed(() => {
    try {
      decodeSeal(encodeSeal({ reason }))
    } catch {
      // most reasons need further fields, which are checked after the level
    }
  })

  return need?.level ?? 1
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(BASELINE_FILE, `${JSON.stringify(strictFields(), undefined, 2)}\n`)
}
