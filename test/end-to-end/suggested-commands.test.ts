/** Every command that the console, a message or the console's runbooks suggest must exist as it is written. */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import ts from 'typescript'
import { commandTree, parse } from '../../src/cli/parse.js'
import type { SyntaxCommand } from '../../src/cli/syntax/syntax-command.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const ID = `b${'a'.repeat(52)}`
const PEER = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'
/** what is put in for an expression or a placeholder, by its text */
const SAMPLES: ReadonlyArray<readonly [RegExp, string]> = [
  [/token/i, `${ID}.${ID}`],
  [/^(segment|seal)$/, ID],
  [/^connectionOptions$/, '--key operator.key'],
  [/^trustOptions$/, `--stream ${ID}`],
  [/^trustKeyOptions$/, `--trust-key ${PEER}`],
  [/^admins\./, `--admins ${PEER}`],
  [/height|from|count|erasure$|\brun$/i, '1'],
  [/peer|user|^id$/i, PEER],
  [/right/i, 'read'],
  [/^flag$|^flags\.join/, '--key-index'],
  [/^format$/, '--binary'],
  [/./, 'orders']
]
/** A command begins with a word, and ends with its sentence or clause, or at a pipe. */
const COMMAND = /(?<![\w/.-])catenary (?=[a-z])((?:[^.,;:)|`\n]|[.,:](?=\S))+)/g
/** the commands with a value whose sentence goes on to say which options they need */
const UNFINISHED = new Set(['stream erase orders'])
/** marks the text that was put in */
const VALUE = '\0'

const sampleOf = (text: string): string => VALUE + SAMPLES.find(([pattern]) => pattern.test(text))![1]
const withSamples = (text: string): string => text.replaceAll(/<[a-z ]+>|\b[A-Z]{3,}\b/g, sampleOf)

/** Returns the texts that an expression can have. */
function textsOf (node: ts.Expression): string[] {
  if (ts.isTemplateExpression(node)) {
    return node.templateSpans.reduce(
      (texts, { expression, literal }) =>
        texts.flatMap(text => textsOf(expression).map(value => text + value + withSamples(literal.text))),
      [withSamples(node.head.text)]
    )
  }

  return ts.isStringLiteralLike(node)
    ? [withSamples(node.text)]
    : ts.isConditionalExpression(node)
    ? [...textsOf(node.whenTrue), ...textsOf(node.whenFalse)]
    : [sampleOf(node.getText())]
}

/** Returns the commands in the strings of the source files in a folder, each with its file. */
async function commandsIn (folder: string): Promise<Map<string, string>> {
  const commands = new Map<string, string>()
  const names = await readdir(join(ROOT, folder), { recursive: true })
  for (const name of names.filter(name => /\.tsx?$/.test(name))) {
    const source = await readFile(join(ROOT, folder, name), 'utf8')
    const visit = (node: ts.Node): void => {
      const texts = ts.isStringLiteralLike(node) || ts.isTemplateExpression(node) ? textsOf(node) : []
      texts.flatMap(text => [...text.matchAll(COMMAND)]).forEach(([, command]) => commands.set(command!, name))
      node.forEachChild(visit)
    }
    if (source.includes('catenary ')) {
      visit(ts.createSourceFile(name, source, ts.ScriptTarget.Latest, true))
    }
  }

  return commands
}

const wordsOf = (command: string): string[] => command.replaceAll(VALUE, '').replaceAll("'", '').trim().split(' ')

/** Returns why the parser rejects a complete command line. */
async function faultOf (command: string): Promise<string | undefined> {
  return await parse(wordsOf(command)).then(() => undefined, (err: Error) => err.message)
}

/** Like `faultOf`, but also accepts a sentence that only names a command, such as "catenary node list shows them". */
async function faultOfMention (command: string): Promise<string | undefined> {
  const words = wordsOf(command)
  const fault = await faultOf(command)
  if (fault == null || (command.includes(VALUE) && !UNFINISHED.has(words.join(' ')))) {
    return fault
  }
  const { help = '' } = await parse([...words.slice(0, 2), '--help']).catch(() => ({ help: '' }))
  const isNamed = help.startsWith(`Usage: catenary ${words.slice(0, help.includes('\nCommands:') ? 2 : 1).join(' ')}`)
  const hasOptions = words.every(word => !word.startsWith('--') || help.includes(`${word} `))

  return isNamed && hasOptions ? undefined : fault
}

async function faultsOf (commands: ReadonlyMap<string, string>, check: typeof faultOf): Promise<string[]> {
  expect(commands.size).to.be.above(10)
  const faults: string[] = []
  for (const [command, where] of commands) {
    const fault = await check(command)
    faults.push(...fault == null ? [] : [`${where}: catenary ${wordsOf(command).join(' ')}: ${fault}`])
  }

  return faults
}

describe('suggested commands', () => {
  it('are complete in the console, where a click copies them', async () => {
    expect(await faultsOf(await commandsIn('src/console-page'), faultOf)).to.deep.equal([])
  })

  it('are in the help of every command, as examples that the parser accepts', async () => {
    const variables: Readonly<Record<string, string>> = { $TOKEN: `${ID}.${ID}`, $STREAM_ID: ID }
    const all = (command: SyntaxCommand): SyntaxCommand[] => command.subcommands.flatMap(each => [each, ...all(each)])
    for (const { path } of all(await commandTree())) {
      const { help } = await parse([...path.split(' ').slice(1), '--help'])
      const examples = help!.split('\nExamples:\n')[1]?.split('\n').filter(line => !line.startsWith('  #')) ?? []
      expect(examples.filter(line => `${line} `.startsWith(`  ${path} `)), path).not.to.be.empty
      for (const line of examples) {
        const words = line.match(/'[^']*'|\S+/g)!.slice(1).map(word => word.replaceAll(/['"]/g, ''))
        await parse(words.map(word => variables[word] ?? word)).catch((err: Error) => {
          expect.fail(`${line}: ${err.message}`)
        })
      }
    }
  })

  it('exist in all messages', async () => {
    expect(await faultsOf(await commandsIn('src'), faultOfMention)).to.deep.equal([])
  })

  it('exist in the runbooks', async () => {
    const sections = (await readFile(join(ROOT, 'docs/operations/runbooks.md'), 'utf8')).split(/^#+ /m)
    const commands = sections.filter(section => section.startsWith('Catenary')).flatMap(section =>
      [...section.matchAll(/`catenary\s([^`]+)`/g)].map(([, command]) =>
        [withSamples(command!.replaceAll('\n', ' ')), section.split('\n')[0]!] as const
      )
    )

    expect(await faultsOf(new Map(commands), faultOfMention)).to.deep.equal([])
  })
})
