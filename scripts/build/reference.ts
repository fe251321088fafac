/**
 * `npm run reference`: writes `docs/reference/commands.md` from the declarations of the commands and of the node
 * options, and the list of APIs in `docs/reference/kafka.md`.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { commandTree } from '../../src/cli/parse.js'
import { describeSpec } from '../../src/cli/syntax/syntax-command.js'
import { APIS } from '../../src/features/kafka/wire/apis.js'
import { flagsOf } from '../../src/node/start/option-kinds.js'
import { NODE_OPTIONS } from '../../src/node/start/options.js'
import type { OptionSpec } from '../../src/cli/syntax/syntax.js'
import type { SyntaxCommand } from '../../src/cli/syntax/syntax-command.js'

const REFERENCE_FILE = new URL('../../../docs/reference/commands.md', import.meta.url)
export const KAFKA_FILE = new URL('../../../docs/reference/kafka.md', import.meta.url)

/** A shorter description is repeated, because a link would be no easier to read. */
const REPEATED_LENGTH_MAX = 40

const INTRODUCTION = `# Reference of the command line

\`npm run reference\` generates this page from the source. \`catenary COMMAND --help\` prints the same descriptions.

- A \`<duration>\` has a unit: \`250ms\`, \`30s\`, \`10min\`, \`1.5h\`, \`7d\` or \`2w\`. Only \`0\` needs none.
- A \`<size>\` is a number of bytes, or has a unit: \`64KiB\`, \`1.5GiB\`, \`20MB\`.
- An option without a value is turned off by \`--no-\` before its name, as in \`--no-erasable\`.
- An advanced option only appears in \`--help --all\`, and may change in any version.
- Arguments after \`--\` are never options.
- The exit code is 0 after a success, 1 after a failure, and 2 for invalid arguments.`

const VARIABLES =
  `Each option can also be set by its environment variable, unless it is on the command line. An empty variable counts as
unset. Options without a value take \`true\` or \`false\`, and the values of a repeated option are separated by commas or
spaces. The third column names the option of \`createNode\`, which takes durations in ms and sizes in bytes.`

/** Returns the text of the page. */
export async function reference (): Promise<string> {
  const program = await commandTree()
  const common = program.createHelp().visibleOptions(program).map((
    { flags, description }
  ) => [code(flags), prose(description)])
  const overview = program.subcommands.map(command => [
    linkTo(command),
    prose(command.description())
  ])
  const explained = new Map<string, SyntaxCommand>()
  const parts = [
    INTRODUCTION,
    list(overview),
    '## Options of all commands',
    list(common),
    ...program.subcommands.flatMap(command => sectionsOf(command, '##', explained))
  ]

  return `${parts.join('\n\n')}\n`
}

/** Returns the page for Kafka users with the current list of APIs at its end. */
export async function kafkaPage (): Promise<string> {
  const page = await readFile(KAFKA_FILE, 'utf8')
  const apis = [...APIS.values()].sort((a, b) => a.key - b.key).map((
    { name, versions: { min, max } }
  ) => `${name} ${min === max ? min : `${min}–${max}`}`)

  return `${page.slice(0, page.lastIndexOf('\n\n'))}\n\n${wrapped(`${apis.join(', ')}.`)}\n`
}

/** @param explained - the first command with each row of an argument or option. Later commands link to it */
function sectionsOf (command: SyntaxCommand, level: string, explained: Map<string, SyntaxCommand>): string[] {
  const { syntax, examples } = command
  const description = command.description().replace(/^./, letter => letter.toUpperCase())
  const flagOf = (name: string): string => code(command.options.find(({ long }) => long === `--${name}`)!.flags)
  const rows = [
    ...[...syntax.positionals].map(([name, spec]) => [code(`<${name}>`), prose(describeSpec(spec))]),
    ...[...syntax.flags].map(([name, spec]) => [flagOf(name), meaningOf(spec)])
  ]
  const nodeRows = (): string[][] =>
    [...syntax.flags].map(([name, spec]) => [
      flagOf(name),
      code(spec.variable!),
      libraryNameOf(name),
      meaningOf({ ...spec, variable: undefined })
    ])
  const usage = [
    `${command.synopsis}${command.isGroup ? ' <command>' : ''}`,
    ...examples.flatMap(({ line, about }) => ['', ...about == null ? [] : [`# ${about}`], line])
  ]

  return [
    `${level} ${command.path}`,
    wrapped(`${prose(description)}.`),
    ['```text', ...usage, '```'].join('\n'),
    ...command.path === 'catenary node'
      ? [`${level}# Node options`, VARIABLES, table(['option', 'variable', 'in a program', 'meaning'], nodeRows())]
      : rows.length === 0
      ? []
      : [list(withoutRepeats(rows, command, explained))],
    ...command.subcommands.flatMap(each => sectionsOf(each, `${level}#`, explained))
  ]
}

function meaningOf (spec: OptionSpec): string {
  return `${spec.isAdvanced === true ? '(advanced) ' : ''}${prose(describeSpec(spec))}`
}

/** Replaces the long rows that earlier commands have explained by one link to each of these commands. */
function withoutRepeats (rows: string[][], command: SyntaxCommand, explained: Map<string, SyntaxCommand>): string[][] {
  const repeats = new Map<SyntaxCommand, string[]>()
  const own = rows.filter(([name, meaning]) => {
    const first = explained.get(`${name} ${meaning}`)
    if (first == null || meaning!.length < REPEATED_LENGTH_MAX) {
      explained.set(`${name} ${meaning}`, command)
      return true
    }
    repeats.set(first, [...repeats.get(first) ?? [], name!])
    return false
  })

  return [...own, ...[...repeats].map(([first, names]) => [names.join(', '), `see ${linkTo(first)}`])]
}

function linkTo ({ path }: SyntaxCommand): string {
  return `[${path.replace('catenary ', '')}](#${path.replaceAll(' ', '-')})`
}

function list (rows: ReadonlyArray<readonly string[]>): string {
  return rows.map(row => `- ${row.join(': ')}`).join('\n')
}

/** Returns the option of `createNode` that a flag sets; nothing if only the command has it. */
function libraryNameOf (flag: string): string {
  const found = flagsOf(NODE_OPTIONS).find(option => option.flag.flag === flag)

  return found == null ? '' : code(found.path.join('.'))
}

function table (head: readonly string[], rows: ReadonlyArray<readonly string[]>): string {
  const lines = [head, head.map(() => '---'), ...rows]

  return lines.map(cells => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`).join('\n')
}

function code (text: string): string {
  return `\`${text}\``
}

/** Escapes what Markdown would interpret, and marks options and variables as code. */
function prose (text: string): string {
  return text.replaceAll(/[*<]/g, '\\$&').replaceAll(/(?<![\w-])(--[a-z][a-z-]*|CATENARY_[A-Z_]+)/g, '`$1`')
}

function wrapped (text: string): string {
  return text.replaceAll(/(.{1,120})(?: |$)/g, '$1\n').trimEnd()
}

if (process.argv[1] === import.meta.filename) {
  await writeFile(REFERENCE_FILE, await reference())
  await writeFile(KAFKA_FILE, await kafkaPage())
}
