import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import { parse } from '../../src/cli/parse.js'

const OPERATIONS = [
  'deployment',
  'kubernetes',
  'nodes',
  'kafka',
  'console',
  'troubleshooting',
  'backup',
  'standby',
  'drills',
  'disaster-recovery'
]
const PAGES = [
  'docs/reference/command-line.md',
  'docs/reference/erasure.md',
  'docs/reference/groups.md',
  'docs/reference/proofs.md',
  'docs/reference/kafka.md',
  ...OPERATIONS.map(name => `docs/operations/${name}.md`)
]

/** Returns the command lines on a page, without their shell syntax. */
function commandsOf (page: string): string[] {
  const blocks = [...page.matchAll(/^```(\w*)[^\n]*\n(.*?)^```$/gms)].filter(([, language]) =>
    ['', 'sh', 'ini'].includes(language!)
  ).map(([, , block]) => block!)

  return blocks.map(block => block.replaceAll(/ *\\\n */g, ' ')).flatMap(
    block => [
      ...block.matchAll(
        /(?:^|[ $|])(?:npx )?catenary ((?:node|cluster|backup|restore|stream|append|read|follow|fetch|status|scrub|verify-proof|testnet|top|bench|group|prove|publish|completion)\b.*)$/gm
      )
    ]
  )
    .map(([, line]) => line!.replace(/ *(?:[|>&#].*)?$/, ''))
}

describe('the documents', () => {
  for (const name of PAGES) {
    it(`${name} has only command lines that there are`, async () => {
      const commands = commandsOf(await readFile(new URL(`../../../${name}`, import.meta.url), 'utf8'))
      expect(commands).to.not.have.length(0)

      for (const command of commands.filter(command => !command.includes('…'))) {
        const words = (command.match(/'[^']*'|\S+/g) ?? []).map(word => word.replaceAll("'", ''))
        expect(await parse(words).then(() => 'understood', (err: unknown) => (err as Error).message), command).to.equal(
          'understood'
        )
      }
    })
  }
})
