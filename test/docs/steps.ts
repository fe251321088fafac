/**
 * Reads a learning page as a list of steps. A `js` or `python` block is a program, whose first line is a comment with
 * the name of its file. In a `console` block, `$ ` begins a command, `^C` stops the testnet, and all other lines are
 * output.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'

export type Step =
  { readonly kind: 'file', readonly name: string, readonly text: string } |
  { readonly kind: 'command', readonly line: string, readonly shown: string } |
  { readonly kind: 'interrupt' }

/** @throws if a page of `docs/learn/` has a block that isn't run. The README also has commands for a checkout */
export function stepsOf (page: string): Step[] {
  const text = readFileSync(join(import.meta.dirname, '../../..', page), 'utf8')

  return [...text.matchAll(/^ *```(\w*)\n(.*?)^ *```$/gms)].flatMap(([, language, code]): Step[] => {
    if (language === 'js') {
      const name = /^\/\/ ([\w-]+\.mjs)\n/.exec(code!)?.[1]
      const isRun = new RegExp(`^\\$ node (--\\S+ )*${name}|import(\\(| .* from )'\\./${name}'`, 'm').test(text)
      expect(isRun, `${page} runs ${name}`).to.equal(true)
      return [{ kind: 'file', name: name!, text: code! }]
    }
    if (language === 'python') {
      const name = /^# ([\w-]+\.py)\n/.exec(code!)?.[1]
      expect(text, `${page} runs ${name}`).to.include(`\n$ python3 ${name}`)
      return [{ kind: 'file', name: name!, text: code! }]
    }
    if (language === 'console') {
      return code!.split(/^(?=\$ |\^C$)/m).map(part => {
        const [line, ...shown] = part.split('\n')
        return line === '^C'
          ? { kind: 'interrupt' }
          : { kind: 'command', line: line!.slice(2), shown: shown.join('\n') }
      })
    }
    expect(page, `a record that isn't run:\n${code}`).to.equal('README.md')
    return []
  })
}

/** Compares output with a page's. `…` stands for any text within a line, and alone for any number of lines. */
export function expectOutput (command: string, printed: string, shown: string): void {
  const linesOf = (text: string): string[] =>
    text.split('\n').map(line => line.replaceAll(/ +/g, ' ').trim()).filter(line => line !== '')
  const pattern = linesOf(shown).map(line =>
    line === '…' ? '(?:.*\n)*' : `${line.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('…', '.*')}\n`
  ).join('')

  if (!new RegExp(`^${pattern}$`).test(linesOf(printed).map(line => `${line}\n`).join(''))) {
    expect(printed, command).to.equal(shown)
  }
}
