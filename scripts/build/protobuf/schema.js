// Reads a `.proto` file into a plain description, and rejects what the generator doesn't support.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import protobuf from 'protobufjs'

export const SOURCE = fileURLToPath(new URL('../../../src/', import.meta.url))
export const OPTIONS_FILE = 'chain/pb/options.proto'

const SCALARS = ['bool', 'bytes', 'string', 'uint32', 'uint64']
const FIELD_OPTIONS = [
  '(as)',
  '(max)',
  '(clamp)',
  '(choices)',
  '(omit_empty)',
  '(level)',
  'packed',
  'proto3_optional'
]

/** Returns the messages and limits of a file, and the files that it imports. Paths are relative to `src/`. */
export function readSchema (path) {
  const { root: file, package: name, imports = [] } = protobuf.parse(readFileSync(join(SOURCE, path), 'utf8'), {
    keepCase: true,
    alternateCommentMode: true
  })
  if (name !== 'catenary') {
    throw new Error(`${path}: declare "package catenary;", so that its names don't collide with those of users`)
  }
  const root = file.get(name)
  const enums = root.nestedArray.filter(item => item instanceof protobuf.Enum)
  if (enums.length > 0 && path !== OPTIONS_FILE) {
    throw new Error(`${path}: enums aren't supported. Use the option (choices)`)
  }

  return {
    path,
    imports: imports.filter(file => !file.startsWith('google/')),
    limits: enums.flatMap(({ values, comments }) =>
      Object.entries(values).map(([name, value]) => ({ name, value, comment: comments[name] }))
    ),
    messages: root.nestedArray.filter(item => item instanceof protobuf.Type).map(type => messageOf(type, path))
  }
}

function messageOf (type, path) {
  const fields = type.fieldsArray.map(field => fieldOf(field, path))
  const unwrap = type.getOption('(unwrap)') === true
  if (unwrap && (fields.length !== 1 || fields[0].oneof != null)) {
    throw new Error(`${path}: ${type.name} has the option (unwrap), so it must have exactly one field`)
  }
  if (type.nestedArray.length > 0 || new Set(fields.flatMap(({ oneof }) => oneof ?? [])).size > 1) {
    throw new Error(`${path}: ${type.name} has a nested declaration or a second oneof, which aren't supported`)
  }

  return { name: type.name, comment: type.comment, unwrap, isStrict: type.getOption('(strict)') === true, fields }
}

function fieldOf (field, path) {
  const { name, id, type, repeated, comment } = field
  const options = field.options ?? {}
  const label = `${field.parent.name}.${name}`
  const isMessage = /^[A-Z]/.test(type)
  const optional = options.proto3_optional === true
  const unknown = Object.keys(options).find(option => !FIELD_OPTIONS.includes(option))
  const isPacked = repeated && !isMessage && type !== 'bytes' && type !== 'string' && options.packed !== false
  const problem = [
    [field.map || (!isMessage && !SCALARS.includes(type)), `must be a message or one of ${SCALARS.join(', ')}`],
    [unknown != null, `has the unknown option ${unknown}`],
    [type === 'Empty' && (optional || field.partOf == null), 'is Empty, so it must be in a oneof'],
    [
      options['(level)'] != null && !repeated && field.partOf == null && options['(omit_empty)'] == null,
      'has a level, so it must be able to be absent: make it optional, or add the option (omit_empty)'
    ],
    [isPacked, 'needs [packed = false]'],
    [options['(clamp)'] != null && options['(max)'] == null, 'has the option (clamp) without (max)'],
    [options['(max)'] != null && !repeated && !/^(string|uint)/.test(type), "can't have the option (max)"],
    [options['(omit_empty)'] != null && (optional || (isMessage && !repeated)), "can't have the option (omit_empty)"]
  ].find(([applies]) => applies)
  if (problem != null) {
    throw new Error(`${path}: ${label} ${problem[1]}`)
  }

  return {
    name,
    label,
    id,
    type,
    comment,
    isMessage,
    repeated,
    optional,
    oneof: optional ? undefined : field.partOf?.name,
    omitEmpty: options['(omit_empty)'] === true,
    level: options['(level)'],
    as: options['(as)'],
    max: options['(max)'],
    clamp: options['(clamp)'] === true,
    choices: options['(choices)']?.split(' ').map(choice => {
      const [name, number] = choice.split('=')

      return { name, number: Number(number) }
    })
  }
}
