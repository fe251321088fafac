/** Whatever the documents name must exist, so that renaming a test, an option or an error fails here. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { reference } from '../../scripts/build/reference.js'

const ROOT = join(import.meta.dirname, '../../..')
/** Placeholders, and names that belong to Node.js or Helm. */
const FOREIGN = ['test/features/NAME/', 'AbortError', '--import', '--no-hooks', '--max-old-space-size', '--ulimit']
/** the page that lists former names */
const RENAMES = 'CHANGELOG.md'
/** The parts of log lines and of the status that the pages for operators tell them to look for. */
const MESSAGES = [
  'could not compact',
  'cutting heights',
  'have lost committed records',
  'its epochs are used up',
  'quarantined segment',
  'refused to cut the committed records',
  'reports impossible values',
  'which this node had as master',
  'FORKED STREAM'
]

const tracked = (...patterns: string[]): string[] =>
  execFileSync('git', ['ls-files', ...patterns], { cwd: ROOT, encoding: 'utf8' }).trim().split('\n')
const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8')
const textOf = (...patterns: string[]): string => tracked(...patterns).map(read).join('\n')

/** Returns a page's pieces of inline code, each on one line. */
function codeOf (page: string): string[] {
  const prose = read(page).replaceAll(/^( *)```[^]*?^ *```/gm, '')

  return [...prose.matchAll(/`([^`]+)`/g)].map(([, code]) => code!.replaceAll(/\s+/g, ' '))
}

/** Returns the names in the pages' inline code that don't exist. A name is the first group of the pattern. */
function missing (pages: readonly string[], pattern: RegExp, exists: (name: string) => boolean): string[] {
  const named = pages.flatMap(page =>
    codeOf(page).flatMap(code => [...code.matchAll(pattern)]).map(([, name]) => ({ page, name: name! }))
  )
  expect(named, pattern.source).to.have.length.above(10)

  return named.filter(({ name }) => !FOREIGN.includes(name) && !exists(name)).map(({ page, name }) =>
    `${page}: ${name}`
  )
}

describe('the names in the documents', () => {
  const pages = tracked('*.md', ':!findings', `:!${RENAMES}`)
  const forUsers = tracked(
    '*README.md',
    'docs/guarantees.md',
    'docs/internals/invariants.md',
    'docs/learn',
    'docs/operations',
    'docs/reference',
    ':!findings',
    ':!scripts',
    ':!docs/reference/performance.md'
  )
  const sources = textOf('src/*.ts')

  it('are those of existing tests and other files', () => {
    const files = tracked()
    const exists = (path: string): boolean => {
      const pattern = new RegExp(`^${path.replace(/\/$/, '').replaceAll('.', '\\.').replaceAll('*', '[^/]*')}(/|$)`)

      return files.some(file => pattern.test(file))
    }

    expect(missing(pages, /^((?:test|src|scripts|deploy|examples|native)\/[\w./*-]*)$/g, exists)).to.deep.equal([])
  })

  it('are those of existing scripts and checks', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: object }
    const isCheck = (name: string): boolean => tracked(`scripts/checks/check-${name}.*`)[0] !== ''

    expect(missing(pages, /npm run (?:-s )?([a-z:-]+)/g, name => name in scripts)).to.deep.equal([])
    expect(missing(pages, /npm run check -- ([a-z]+)/g, isCheck)).to.deep.equal([])
  })

  it('are those of existing errors', () => {
    const python = read('clients/python/src/catenary/errors.py')
    const exists = (name: string): boolean =>
      name in globalThis || sources.includes(`class ${name} `) || python.includes(`class ${name}(`)

    expect(missing(pages, /^([A-Z]\w+Error)$/g, exists)).to.deep.equal([])
  })

  it('are those of existing commands', async () => {
    const commands = (await reference()).match(/(?<=^#+ catenary ).*/gm)!
    const isGroup = (name: string): boolean => commands.some(command => command.startsWith(`${name} `))
    const exists = (words: string): boolean => {
      const first = words.split(' ')[0]!

      return commands.includes(words) || (commands.includes(first) && !isGroup(first))
    }

    expect(missing(forUsers, /^catenary ([a-z][a-z-]*(?: [a-z][a-z-]*)?)/g, exists)).to.deep.equal([])
  })

  it('are those of existing options of the command line', async () => {
    const options = new Set([...(await reference()).match(/--[a-z-]+/g)!, '--help', '--version'])
    const exists = (name: string): boolean => options.has(name) || options.has(name.replace('--no-', '--'))

    expect(missing(forUsers, /(?<!^(?:npm|python3|helm|kubectl|kafka-\S+) .*)(?<![\w-])(--[a-z][a-z-]*)/g, exists))
      .to.deep.equal([])
  })

  it('are those of existing messages', () => {
    const quoted = tracked('docs/operations').flatMap(codeOf).join('\n')

    expect(MESSAGES.filter(message => !quoted.includes(message) || !sources.includes(message))).to.deep.equal([])
  })
})

describe('docs/internals/invariants.md', () => {
  it('names a test in each row of a table that has a column for them', () => {
    const tables = read('docs/internals/invariants.md').split('\n\n').filter(part => /^\|.*\| tests \|\n/.test(part))
    const rows = tables.flatMap(table => table.trim().split('\n').slice(2))

    expect(rows).to.have.length.above(100)
    expect(rows.filter(row => !/\| (the same|`test\/)[^|]*\|$/.test(row))).to.deep.equal([])
  })

  it('names only mistakes that the simulations can make', () => {
    const simulations = textOf('test/simulation', 'test/model', 'test/features/groups')
    const exists = (name: string): boolean => simulations.includes(`'${name}'`)

    expect(missing(['docs/internals/invariants.md'], /^([a-z]+(?:-[a-z]+)+)$/g, exists)).to.deep.equal([])
  })
})
