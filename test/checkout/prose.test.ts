/** How the documents are laid out, so that changes of them can be read line by line. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'

const root = join(import.meta.dirname, '../../..')
const WIDTH = 120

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

/** Returns the phrases in the prose of a document, with their lines. Ignores code, links and titles of tests. */
function stumbles (text: string): string[] {
  const blank = (match: string): string => match.replace(/[^\n]/g, ' ')
  const prose = text.replace(/^( *)(```|~~~)[^]*?^ *\2/gm, blank).replace(/`[^`\n]*`|\*[^*\n]+\*|\([^()\s]+\)/g, blank)

  return prose.split('\n').flatMap((line, index) =>
    Object.entries(PHRASES)
      .filter(([phrase]) => new RegExp(`\\b${phrase}\\b`, 'i').test(line))
      .map(([phrase, instead]) => `${index + 1}: "${phrase}", better: ${instead}`)
  )
}

describe('the documents', () => {
  it(`have no line of prose over ${WIDTH} characters`, () => {
    const long = 'word '.repeat(25)
    const names = execFileSync('git', ['ls-files', '*.md'], { cwd: root, encoding: 'utf8' }).trim().split('\n')

    expect(longLines(`${long}\n\`\`\`\n${long}\n\`\`\`\n| ${long} |\n# ${long}\n- ${long}`)).to.deep.equal([1, 7])
    expect(names).to.include('README.md')
    expect(names.flatMap(name => longLines(readFileSync(join(root, name), 'utf8')).map(line => `${name}:${line}`))).to
      .deep.equal([])
  })

  it('and the help use plain words', () => {
    const names = execFileSync('git', ['ls-files', '*.md', 'src/cli/help.ts'], { cwd: root, encoding: 'utf8' }).trim()
      .split('\n')

    expect(stumbles('Whoever asks\n```\nanew\n```\n`at once` is for good')).to.have.length(2)
    expect(names.flatMap(name => stumbles(readFileSync(join(root, name), 'utf8')).map(found => `${name}:${found}`))).to
      .deep.equal([])
  })
})

describe('the comments', () => {
  /** The formatter doesn't wrap comments. Addresses and directives for the linter can't be wrapped. */
  const isLong = (line: string): boolean =>
    line.length > WIDTH && /^ *(\/\/|\/?\*)/.test(line) && !/https?:|oxlint-/.test(line)

  it(`have no line over ${WIDTH} characters`, () => {
    const long = 'word '.repeat(25)
    const names = execFileSync('git', ['ls-files', '*.ts', '*.tsx', '*.js', '*.cjs', ':!*.pb.ts', ':!test/fixtures'], {
      cwd: root,
      encoding: 'utf8'
    }).trim().split('\n')

    expect([`  /** ${long} */`, `// ${long}`, `'${long}'`].map(isLong)).to.deep.equal([true, true, false])
    expect(names).to.include('src/index.ts')
    expect(names.filter(name => readFileSync(join(root, name), 'utf8').split('\n').some(isLong))).to.deep.equal([])
  })
})
