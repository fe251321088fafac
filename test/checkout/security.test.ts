/** The table of what each party can do at worst is only worth something while its tests exist. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'

const root = join(import.meta.dirname, '../../..')
const TEST = /`(test\/[^`]+\.test\.ts)`: \*([^*]+)\*/g
const PARTIES = 6

/** The cells of a heading's table, without its head and its first column. */
function cellsUnder (heading: string, markdown: string): string[][] {
  const [, section = ''] = markdown.split(`\n## ${heading}\n`)
  const rows = section.split('\n## ')[0]!.split('\n').filter(line => line.startsWith('| '))

  return rows.slice(2).map(row => row.split(' | ').slice(1))
}

describe('the table of the worst case by role', () => {
  it('names a test that exists in each of its cells', () => {
    const rows = cellsUnder('Worst case by role', readFileSync(join(root, 'docs/internals/defenses.md'), 'utf8'))
    const missing = rows.flat().filter(cell => {
      const tests = [...cell.matchAll(TEST)]
      return tests.length === 0 ||
        !tests.every(([, path, title]) => readFileSync(join(root, path!), 'utf8').includes(title!))
    })

    expect(rows.map(row => row.length)).to.deep.equal(new Array(PARTIES).fill(3))
    expect(missing).to.deep.equal([])
  })
})
