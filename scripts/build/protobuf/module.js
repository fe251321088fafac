// Generates the TypeScript module of a `.proto` file: a type and a codec for each message.
//
// - `uint64` is a `number`, and checked to be a safe integer in both directions.
// - A nested message is required unless it is `optional`.
// - A `oneof` is a union of objects with one key, and exactly one of its fields must be set.
// - The message `Empty` is `void`, so it can only be used in a `oneof`.
// - `src/chain/pb/options.proto` describes the options.
//
// In the generated code, `m` is the message, `w` the writer and `r` the reader. `$name` holds a field's value as it is
// on the wire.
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { OPTIONS_FILE, readSchema, SOURCE } from './schema.js'

const SCALARS = {
  bool: { type: 'boolean', wireType: 0, empty: 'false', isSet: value => value },
  bytes: { type: 'Uint8Array', wireType: 2, empty: 'pb.NO_BYTES', isSet: value => `${value}.length > 0` },
  string: { type: 'string', wireType: 2, empty: "''", isSet: value => `${value} !== ''` },
  uint32: { type: 'number', wireType: 0, empty: '0', isSet: value => `${value} !== 0` },
  uint64: { type: 'number', wireType: 0, empty: '0', isSet: value => `${value} !== 0` }
}

/** Returns the text of the module for a file, whose path is relative to `src/`. */
export function generateModule (path) {
  const schema = readSchema(path)
  const scope = new Scope(schema)
  const declarations = [
    ...schema.limits.map(({ name, value, comment }) => [...docOf(comment), `export const ${name} = ${value}`]),
    ...schema.messages.flatMap(message => [typeOf(message, scope), codecOf(message, scope)])
  ]

  return [
    [`// Generated from ${posix.basename(path)} by the build. Don't edit it.`, ...scope.header()],
    ...declarations
  ]
    .map(lines => `${lines.join('\n')}\n`).join('\n')
}

/** Resolves the names that a file uses, and collects the imports and constants that they need. */
class Scope {
  #schema
  #imported
  #fieldTypes
  #imports = new Map()
  #constants = new Map()

  constructor (schema) {
    this.#schema = schema
    this.#imported = schema.imports.map(readSchema)
    this.#fieldTypes = [posix.dirname(schema.path), 'protocols/wire', 'chain/pb']
      .map(folder => `${folder}/field-types.ts`)
      .filter(path => existsSync(join(SOURCE, path)))
      .map(path => ({ path, text: readFileSync(join(SOURCE, path), 'utf8') }))
  }

  message ({ type, label }) {
    const owner = [this.#schema, ...this.#imported].find(({ messages }) => messages.some(({ name }) => name === type))

    return owner === this.#schema ? type : this.#import(owner?.path, type, label)
  }

  limit ({ max, label }) {
    const owner = this.#imported.find(({ limits }) => limits.some(({ name }) => name === max))

    return this.#import(owner && OPTIONS_FILE, max, label)
  }

  fieldType ({ as, label }) {
    this.#import(this.#moduleOf(as)?.path, `type ${as}`, label)

    return as
  }

  /** Returns the name of the constant that converts a field, or undefined if its type needs no conversion. */
  converter ({ as, label }) {
    const name = `${as[0].toLowerCase()}${as.slice(1)}Field`
    const module = this.#moduleOf(as)

    return module?.text.includes(`export const ${name}:`) ? this.#import(module.path, name, label) : undefined
  }

  /** Returns the name of an array with a field's choices, each at the index of its number. */
  choices ({ label, type, choices }) {
    const names = type === 'string'
      ? choices.map(({ name }) => name)
      : Array.from(
        { length: Math.max(...choices.map(({ number }) => number)) + 1 },
        (_, at) => choices.find(({ number }) => number === at)?.name
      )
    const constant = label.replace('.', '_')
    this.#constants.set(constant, names.map(name => name == null ? 'undefined' : `'${name}'`).join(', '))

    return constant
  }

  header () {
    return [
      ...this.#schema.messages.length === 0 ? [] : [`import * as pb from '${this.#specifier('base/protobuf.ts')}'`],
      ...[...this.#imports].map(([path, names]) =>
        `import { ${[...names].join(', ')} } from '${this.#specifier(path)}'`
      ),
      ...[...this.#constants].map(([name, items]) => `const ${name} = [${items}] as const`)
    ]
  }

  #moduleOf (type) {
    return this.#fieldTypes.find(({ text }) =>
      new RegExp(`^export (interface |type (\\{[^}]*\\b)?)${type}\\b`, 'm').test(text)
    )
  }

  #import (path, name, label) {
    if (path == null) {
      throw new Error(`${this.#schema.path}: ${label} refers to ${name}, which isn't declared or imported`)
    }
    this.#imports.set(path, (this.#imports.get(path) ?? new Set()).add(name))

    return name
  }

  #specifier (path) {
    const relative = posix.relative(`/${posix.dirname(this.#schema.path)}`, `/${path}`)

    return relative.replace(/^(?!\.)/, './').replace(/\.ts$/, '.js').replace(/\.proto$/, '.pb.js')
  }
}

function typeOf (message, scope) {
  const { name, comment, unwrap, fields } = message
  const doc = docOf(comment)
  if (fields.length === 0) {
    return [...doc, `export type ${name} = ${name === 'Empty' ? 'void' : 'Record<string, never>'}`]
  }
  if (unwrap) {
    return [
      ...doc,
      `export type ${name} = ${valueType(fields[0], scope)}${isOptional(fields[0]) ? ' | undefined' : ''}`
    ]
  }

  const property = field => `readonly ${field.name}${isOptional(field) ? '?' : ''}: ${valueType(field, scope)}`
  const { common, variants } = partsOf(message)
  const properties = indented(common.flatMap(field => [...docOf(field.comment), property(field)]))
  if (variants.length === 0) {
    return [...doc, `export interface ${name} {`, ...properties, '}']
  }

  return [
    ...doc,
    ...common.length === 0 ? [`export type ${name} = (`] : [`export type ${name} = {`, ...properties, '} & ('],
    ...indented(variants.flatMap(field => [...docOf(field.comment), `| { ${property(field)} }`])),
    ')'
  ]
}

function valueType (field, scope) {
  const type = field.as != null
    ? scope.fieldType(field)
    : field.choices?.map(({ name }) => `'${name}'`).join(' | ') ?? wireTypeOf(field, scope)
  if (!field.repeated) {
    return type
  }

  return field.choices == null ? `readonly ${type}[]` : `ReadonlyArray<${type}>`
}

function wireTypeOf (field, scope) {
  return field.isMessage ? scope.message(field) : SCALARS[field.type].type
}

function codecOf (message, scope) {
  const { name, isStrict, fields } = message

  return [
    `export const ${name}: pb.Message<${name}> = /* @__PURE__ */ pb.defineMessage<${name}>({`,
    ...indented([
      `name: '${name}',`,
      ...isStrict ? ['isStrict: true,'] : [],
      `fields: { ${fields.map(field => `${field.id}: '${field.name}'`).join(', ')} },`,
      'write: (w, m) => {',
      ...indented(fields.flatMap(field => writeField(field, message.unwrap ? 'm' : `m.${field.name}`, scope))),
      '},',
      'read: (r, end) => {',
      ...indented([...readFields(message, scope), ...returnMessage(message, scope)]),
      '}'
    ]),
    '})'
  ]
}

function writeField (field, value, scope) {
  const local = `$${field.name}`
  const write = writeValue(field, local, scope)
  let lines
  if (field.repeated) {
    const items = field.clamp ? `${value}.slice(0, ${scope.limit(field)})` : value
    lines = block(`for (const item of ${items})`, [`const ${local} = ${toWire(field, 'item', scope)}`, ...write])
  } else {
    const hasPresence = field.isMessage || field.optional || field.oneof != null
    lines = [
      `const ${local}: ${wireTypeOf(field, scope)} = ${toWire(field, value, scope)}`,
      ...hasPresence ? write : block(`if (${SCALARS[field.type].isSet(local)})`, write)
    ]
  }
  if (field.oneof != null) {
    return block(`if ('${field.name}' in m)`, lines)
  }

  return isOptional(field) ? block(`if (${value} != null)`, lines) : lines
}

function writeValue (field, value, scope) {
  const tag = `w.uint32(${tagOf(field)})`
  if (field.isMessage) {
    return [`${scope.message(field)}.write(${tag}.fork(), ${value})`, 'w.ldelim()']
  }

  return [
    field.type === 'uint64' ? `pb.writeUint64(${tag}, ${value}, '${field.label}')` : `${tag}.${field.type}(${value})`
  ]
}

function toWire (field, value, scope) {
  if (field.choices != null) {
    return field.type === 'string' ? value : `${scope.choices(field)}.indexOf(${value})`
  }
  const converter = field.as && scope.converter(field)

  return converter == null ? value : `${converter}.encode(${value})`
}

/** Values are converted after the loop, so that a field that is sent many times isn't converted many times. */
function readFields (message, scope) {
  const { name, fields } = message
  const { common, variants } = partsOf(message)
  const variant = variants.map(field => `{ ${field.name}: ${valueType(field, scope)} }`).join(' | ')

  return [
    ...common.map(field => declareLocal(field, scope)),
    ...variants.length === 0 ? [] : [`let variant: ${variant} | undefined`],
    ...block('while (r.pos < end)', [
      'const tag = r.uint32()',
      ...block('switch (tag)', [
        ...fields.flatMap(field => [
          `case ${tagOf(field)}:`,
          ...indented([
            ...field.level == null ? [] : [`pb.needsLevel('${field.label}', ${field.level})`],
            ...readField(field, name, scope),
            'break'
          ])
        ]),
        'default:',
        `  pb.skipField(r, tag, ${name})`
      ])
    ]),
    `pb.checkEnd(r, end, '${name}')`
  ]
}

function declareLocal (field, scope) {
  if (field.repeated) {
    return `const $${field.name}: Array<${valueType({ ...field, repeated: false }, scope)}> = []`
  }
  // A nested message can be `undefined` itself, so a box tells whether it was read.
  if (field.isMessage) {
    return `let $${field.name}: [${wireTypeOf(field, scope)}] | undefined`
  }

  return `let $${field.name}: ${wireTypeOf(field, scope)}${
    field.optional ? ' | undefined' : ` = ${SCALARS[field.type].empty}`
  }`
}

function readField (field, messageName, scope) {
  const { name, label, type } = field
  let value = type === 'uint64' ? `pb.readUint64(r, '${label}')` : `r.${type}()`
  if (field.isMessage) {
    value = `${scope.message(field)}.read(r, pb.readEnd(r, end, '${label}'))`
  }
  if (field.oneof != null) {
    return [
      `pb.checkUnset(variant, '${messageName}.${field.oneof}')`,
      `variant = { ${name}: ${fromWire(field, value, scope)} }`
    ]
  }
  if (field.repeated) {
    return [
      ...field.max == null ? [] : [`pb.checkRoom($${name}, ${scope.limit(field)}, '${label}')`],
      `$${name}.push(${fromWire(field, value, scope)})`
    ]
  }

  return [`$${name} = ${field.isMessage ? `[${value}]` : value}`]
}

function returnMessage (message, scope) {
  const { name, unwrap, fields } = message
  const { common, variants } = partsOf(message)
  if (fields.length === 0) {
    return name === 'Empty' ? [] : ['return {}']
  }
  if (unwrap) {
    const value = valueOf(fields[0], scope)

    return [`return ${isOptional(fields[0]) ? `${isPresent(fields[0])} ? ${value} : undefined` : value}`]
  }

  const required = [
    ...common.filter(field => !isOptional(field)).map(field => `${field.name}: ${valueOf(field, scope)},`),
    ...variants.length === 0 ? [] : [`...pb.checkPresent(variant, '${name}.${variants[0].oneof}')`]
  ]

  return [
    ...block(`const m: pb.Writable<${name}> =`, required),
    ...common.filter(isOptional).flatMap(field =>
      block(`if (${isPresent(field)})`, [`m.${field.name} = ${valueOf(field, scope)}`])
    ),
    'return m'
  ]
}

function isPresent ({ name, type, repeated, optional }) {
  if (repeated) {
    return `$${name}.length > 0`
  }

  return optional ? `$${name} !== undefined` : SCALARS[type].isSet(`$${name}`)
}

function valueOf (field, scope) {
  const local = `$${field.name}`
  if (field.repeated) {
    return local
  }
  const box = field.optional ? local : `pb.checkPresent(${local}, '${field.label}')`

  return fromWire(field, field.isMessage ? `${box}[0]` : local, scope)
}

function fromWire (field, wire, scope) {
  const { label, type } = field
  let value = wire
  if (field.max != null && !field.repeated) {
    const max = scope.limit(field)
    const clamped = type === 'string' ? `${wire}.slice(0, ${max})` : `Math.min(${wire}, ${max})`
    value = field.clamp ? clamped : `pb.checkMax(${wire}, ${max}, '${label}')`
  }
  if (field.choices != null) {
    return `pb.checkChoice(${value}, ${scope.choices(field)}, '${label}')`
  }
  if (field.as == null) {
    return value
  }
  const converter = scope.converter(field)

  return converter == null ? `${value} as ${scope.fieldType(field)}` : `${converter}.decode(${value}, '${label}')`
}

function partsOf ({ fields }) {
  return { common: fields.filter(({ oneof }) => oneof == null), variants: fields.filter(({ oneof }) => oneof != null) }
}

function isOptional ({ optional, omitEmpty }) {
  return optional || omitEmpty
}

function tagOf ({ id, type, isMessage }) {
  return id * 8 + (isMessage ? 2 : SCALARS[type].wireType)
}

function docOf (comment) {
  const lines = comment?.split('\n') ?? []

  return lines.length > 1 ? ['/**', ...lines.map(line => ` * ${line}`), ' */'] : lines.map(line => `/** ${line} */`)
}

function block (head, lines) {
  return [`${head} {`, ...indented(lines), '}']
}

function indented (lines) {
  return lines.map(line => `  ${line}`)
}
