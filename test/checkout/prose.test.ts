/** Checks the line length and the wording of documents, comments and test titles. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { reference } from '../../scripts/build/reference.js'
import { LEVEL_MAX } from '../../src/base/level.js'

const root = join(import.meta.dirname, '../../..')
const WIDTH = 120
const SCRIPTS = ['*.ts', '*.tsx', '*.js', '*.cjs', ':!test/fixtures']

const tracked = (...patterns: string[]): string[] =>
  execFileSync('git', ['ls-files', ...patterns], { cwd: root, encoding: 'utf8' }).trim().split('\n')
const read = (name: string): string => readFileSync(join(root, name), 'utf8')

/** Numbers of the lines of prose that are too long: code, tables and headings can't be wrapped. */
function longLines (markdown: string): number[] {
  let fence: string | undefined

  return markdown.split('\n').flatMap((line, index) => {
    const mark = /^ *(```|~~~)/.exec(line)?.[1]
    if (mark != null) {
      fence = fence == null ? mark : fence === mark ? undefined : fence
    }

    return fence == null && line.length > WIDTH && !/^ *(\||#)/.test(line) ? [index + 1] : []
  })
}

/** phrases that readers stumble over, and what to write instead */
const PHRASES: Readonly<Record<string, string>> = {
  whoever: 'the role: client, caller, operator',
  somebody: 'the role',
  nobody: 'no client, no node',
  anew: 'again',
  'for good': 'permanently',
  'at once': 'immediately or concurrently',
  'by itself': 'automatically',
  'any more': 'no longer',
  beside: 'alongside, besides or during',
  he: 'they, or the role',
  his: 'their'
}

const PHRASE = new RegExp(`\\b(${Object.keys(PHRASES).join('|').replaceAll(' ', '\\s+')})\\b`, 'gi')

/** Returns the phrases in prose, with their lines. Ignores code, links and quoted titles of tests. */
function stumbles (text: string): string[] {
  const blank = (match: string): string => match.replace(/[^\n]/g, '.')
  const prose = text.replace(/^( *)(```|~~~)[^]*?^ *\2/gm, blank).replace(/`[^`\n]*`|\*[^*\n]+\*|\([^()\s]+\)/g, blank)

  return [...prose.matchAll(PHRASE)].map(({ 0: found, index }) => {
    const phrase = found.toLowerCase().replace(/\s+/, ' ')

    return `${prose.slice(0, index).split('\n').length}: "${phrase}", better: ${PHRASES[phrase]}`
  })
}

/** a test's title, a line within a block comment, the start of a block comment, or a line comment */
const PROSE_IN_CODE =
  /\b(?:it|describe)\((['"`])(?<title>(?:\\.|(?!\1).)*)|(?:^ *\*|(?:^|[ {(])(?:\/\*\*?|\/\/|#)) (?<comment>.*?)(?:\*\/|$)/

/** Reduces each line of code to its comment or test title. */
function proseOf (code: string): string {
  return code.split('\n').map(line => {
    const { title, comment } = PROSE_IN_CODE.exec(line)?.groups ?? {}

    return title ?? comment ?? ''
  }).join('\n')
}

describe('the documents', () => {
  it(`have no line of prose over ${WIDTH} characters`, () => {
    const long = 'word '.repeat(25)
    const names = tracked('*.md')

    expect(longLines(`${long}\n\`\`\`\n${long}\n\`\`\`\n| ${long} |\n# ${long}\n- ${long}`)).to.deep.equal([1, 7])
    expect(names).to.include('README.md')
    expect(names.flatMap(name => longLines(read(name)).map(line => `${name}:${line}`))).to.deep.equal([])
  })

  it('and the help use plain words', async () => {
    const names = tracked('*.md')

    expect(stumbles('Whoever asks\n```\nanew\n```\n`at once` is for good')).to.have.length(2)
    expect(names.flatMap(name => stumbles(read(name)).map(found => `${name}:${found}`))).to.deep.equal([])
    expect(stumbles(await reference()), 'the help').to.deep.equal([])
  })
})

describe('the source and the pages', () => {
  it("name no level that this build doesn't have", () => {
    const namesHigherLevel = (name: string): boolean =>
      [...read(name).matchAll(/(?<![\w-])level (\d+)\b/gi)].some(([, level]) => Number(level) > LEVEL_MAX)

    expect(tracked('src', 'deploy', 'examples', '*.md', ':!findings').filter(namesHigherLevel)).to.deep.equal([])
  })
})

describe('the comments', () => {
  /** The formatter doesn't wrap comments. Addresses and directives for the linter can't be wrapped. */
  const isLong = (line: string): boolean =>
    line.length > WIDTH && /^ *(\/\/|\/?\*)/.test(line) && !/https?:|oxlint-/.test(line)

  it(`have no line over ${WIDTH} characters`, () => {
    const long = 'word '.repeat(25)
    const names = tracked(...SCRIPTS)

    expect([`  /** ${long} */`, `// ${long}`, `'${long}'`].map(isLong)).to.deep.equal([true, true, false])
    expect(names).to.include('src/api/index.ts')
    expect(names.filter(name => read(name).split('\n').some(isLong))).to.deep.equal([])
  })

  it('and the titles of tests use plain words', () => {
    const names = tracked(...SCRIPTS, '*.c', '*.h', '*.proto', '*.yaml', '*.yml', 'test/*.txt')
    const sample = ['/** X */', ' * X', 'f() // X', 'f(() => {/* X */})', '# X', "it('X', f)", "f('X')", '// `X`']

    expect(sample.map(line => stumbles(proseOf(line.replace('X', 'anew'))).length)).to.deep.equal([
      1,
      1,
      1,
      1,
      1,
      1,
      0,
      0
    ])
    expect(stumbles(proseOf('f()\n// not any\n// more'))).to.deep.equal(['2: "any more", better: no longer'])
    expect(names).to.include.members(['src/api/index.ts', 'native/ranges.c'])
    expect(names.flatMap(name => stumbles(proseOf(read(name))).map(found => `${name}:${found}`))).to.deep.equal([])
  })
})
