/** Checks that users meet one word for each thing. The architecture's glossary maps the core's words to theirs. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { reference } from '../../scripts/build/reference.js'
import { OVERVIEW } from '../../src/cli/commands/index.js'

const root = join(import.meta.dirname, '../../..')
/** one of the core's words, also as a part of a name. The verb "block" follows "can", "still" or "would" */
const CORE_WORD = /(?<![a-z]|(?:can|still|would) )(?:block|shard|frame)s?(?![a-z])/i
const CORE_WORD_IN_NAME = /[a-z](?:Block|Shard|Frame)s?(?![a-z])/
/** the name and the description of a metric */
const METRIC = /\.(?:counter|gauge|histogram)\(\s*['`]catenary_.*?['`],\s*(['"`]).*?\1/gs
/** the specifications, which describe the core's formats */
const SPECIFICATIONS = [':!docs/reference/formats.md', ':!docs/reference/protocol.md']

const tracked = (...patterns: string[]): string[] =>
  execFileSync('git', ['ls-files', ...patterns], { cwd: root, encoding: 'utf8' }).trim().split('\n')
const read = (name: string): string => readFileSync(join(root, name), 'utf8')

/** Returns the lines that have one of the core's words outside the target of a link. */
function linesWithCoreWords (text: string): string[] {
  const lines = text.replaceAll(/\]\([^)]*\)/g, ']').split('\n')

  return lines.filter(line => CORE_WORD.test(line) || CORE_WORD_IN_NAME.test(line))
}

function findIn (names: readonly string[]): string[] {
  return names.flatMap(name => linesWithCoreWords(read(name)).map(line => `${name}: ${line}`))
}

describe("the core's words", () => {
  it('are recognized in sentences and in names', () => {
    const found = ['3 blocks', 'Shard', 'lagBlocks', 'lag_blocks', '--frame-size']
    const others = ['blockchain', 'it can block a stream', 'framework', '[copies](a.md#shards)']

    expect(linesWithCoreWords([...found, ...others].join('\n'))).to.deep.equal(found)
  })

  it("aren't in the help", async () => {
    expect(linesWithCoreWords(OVERVIEW + await reference())).to.deep.equal([])
  })

  it("aren't in metrics, alerts or dashboards", () => {
    const metrics = tracked('src/*.ts').flatMap(name => read(name).match(METRIC) ?? [])

    expect(metrics).to.have.length.above(50)
    expect(linesWithCoreWords(metrics.join('\n'))).to.deep.equal([])
    expect(findIn(tracked('deploy/grafana'))).to.deep.equal([])
  })

  it("aren't on the pages for users", () => {
    const pages = ['README.md', 'docs/*.md', ':!docs/architecture.md', ':!docs/internals', ':!docs/decisions']

    expect(findIn(tracked(...pages, ...SPECIFICATIONS))).to.deep.equal([])
  })
})
