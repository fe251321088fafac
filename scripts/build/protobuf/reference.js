// Writes build/messages.md from the `.proto` files and the tables of calls. It needs a build.
//
//   node scripts/build/protobuf/reference.js
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { OPTIONS_FILE, readSchema, SOURCE } from './schema.js'

const PAGE = new URL('../../../build/messages.md', import.meta.url)
const INTRODUCTION = `# Messages

All calls and messages of the [wire protocols](../docs/reference/protocol.md), which also explains the rights and
the types of
fields. \`npm run docs\` writes this page from the \`.proto\` files.`

const limits = new Map(readSchema(OPTIONS_FILE).limits.map(({ name, value }) => [name, value]))
const files = readdirSync(SOURCE, { recursive: true }).map(file => file.replaceAll('\\', '/'))
  .filter(file => /^(protocols|features\/\w+\/protocol)\//.test(file)).sort()
const schemas = [
  ...files.filter(file => file.endsWith('.proto')),
  'chain/pb/descriptor.proto'
].map(readSchema)

const page = `${
  [
    INTRODUCTION,
    '## Calls',
    table(['call', 'protocol', 'right', 'request', 'response'], await callRows()),
    ...schemas.flatMap(({ path, messages }) => [`## \`${path}\``, ...messages.flatMap(sectionOf)])
  ].join('\n\n')
}\n`
mkdirSync(new URL('.', PAGE), { recursive: true })
writeFileSync(PAGE, page)

async function callRows () {
  const modules = files.filter(file => file.endsWith('/calls.ts') && !file.includes('/wire/'))
    .map(file => new URL(`../../../dist/src/${file.replace(/ts$/, 'js')}`, import.meta.url))
  const exported = (await Promise.all(modules.map(async url => Object.values(await import(url.href))))).flat()
  const typeOf = (envelope, call) =>
    schemas.flatMap(({ messages }) => messages).find(({ name }) => name === envelope.name)
      .fields.find(({ name }) => name === call).type

  return exported.filter(({ protocol }) => protocol != null).flatMap(({ protocol, right, calls, request, answer }) =>
    calls == null
      ? [[`\`${protocol.split('/')[2]}\``, `\`${protocol}\``, right, 'see the protocol', 'a sequence of messages']]
      : Object.entries(calls).map(([name, call]) => [
        `\`${name}\``,
        `\`${protocol}\``,
        call.right,
        typeOf(request, name),
        typeOf(answer, name)
      ])
  )
}

function sectionOf ({ name, comment, fields }) {
  const oneof = fields.filter(field => field.oneof != null).map(field => `\`${field.name}\``)
  const rows = fields.map(field => [field.id, `\`${field.name}\``, describeType(field), oneLine(field.comment)])

  return [
    `### ${name}`,
    ...comment == null ? [] : [comment],
    ...oneof.length === 0 ? [] : ['Exactly one of the fields that are marked `oneof` is set.'],
    ...rows.length === 0 ? [] : [table(['#', 'field', 'type', 'meaning'], rows)]
  ]
}

function describeType ({ type, repeated, optional, oneof, omitEmpty, as, max, clamp, choices, level }) {
  const label = repeated ? 'repeated ' : optional ? 'optional ' : oneof == null ? '' : 'oneof '
  const values = choices?.map(({ name, number }) => type === 'string' ? `\`${name}\`` : `${number} ${name}`)

  return [
    `${label}${type}${as == null ? '' : ` as ${as}`}`,
    ...values == null ? [] : [values.join(', ')],
    ...max == null ? [] : [`${clamp ? 'cut to' : 'at most'} ${limits.get(max).toLocaleString('en')}`],
    ...omitEmpty ? ['absent if empty'] : [],
    ...level == null ? [] : [`from level ${level}`]
  ].join('; ')
}

function oneLine (comment) {
  return comment?.replaceAll('\n', ' ') ?? ''
}

function table (head, rows) {
  return [head, head.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`).join('\n')
}
