/** `test/end-to-end/learning-pages.test.ts` runs the README's commands and program. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { expectOutput } from './steps.js'

const read = (name: string): string => readFileSync(join(import.meta.dirname, '../../..', name), 'utf8')

describe('the README', () => {
  const readme = read('README.md')

  it('names only scripts that exist', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
    const named = [...readme.matchAll(/npm run (?:-s )?([a-z:]+)/g)].map(([, name]) => name)

    expect(named).to.not.be.empty
    expect(Object.keys(scripts)).to.include.members(named)
  })
})

describe('the output on a learning page', () => {
  it('may leave out parts of a line, and whole lines, but only where it says so', () => {
    const check = (printed: string) => () => {
      expectOutput('a command', printed, 'took … s (a+b)\n…\ndone\n')
    }

    expect(check('took 0.3  s (a+b)\ndone\n')).to.not.throw()
    expect(check('took 1 s (a+b)\none\ntwo\ndone\n')).to.not.throw()
    expect(check('took 1\n2 s (a+b)\ndone\n')).to.throw('a command')
    expect(check('took 1 s (a+b)\ndone\na warning\n')).to.throw('a command')
  })
})
