/**
 * Runs every `*.txt` of a folder: commands, `----`, the expected trace. With REWRITE=1 in the environment the traces
 * are rewritten instead; the difference is for a person to read.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'

const SEPARATOR = '----'

/** Gives what a command leads to, a line each. */
export interface Player {
  run(line: string): string[]
}

/** What the script's commands lead to, listed together with the commands. */
function play (text: string, player: Player): string {
  const played: string[] = []
  let isTrace = false

  for (const line of text.split('\n')) {
    if (line === '') {
      isTrace = false
    }
    if (isTrace) {
      continue
    }
    if (line === SEPARATOR) {
      isTrace = true
      continue
    }
    played.push(line)
    if (line !== '' && !line.startsWith('#')) {
      played.push(SEPARATOR, ...player.run(line))
    }
  }

  return played.join('\n')
}

/** A test for each script of a folder of `test/`, played by a player of its own. */
export function testScripts (name: string, makePlayer: () => Player): void {
  // the sources: traces are not compiled
  const folder = fileURLToPath(new URL(`../../test/${name}/`, import.meta.url))

  for (const file of readdirSync(folder).filter(file => file.endsWith('.txt')).sort()) {
    it(`${file.replace('.txt', '').replaceAll('-', ' ')} goes as written`, () => {
      const text = readFileSync(`${folder}${file}`, 'utf8')
      const played = play(text, makePlayer())
      if (process.env.REWRITE === '1') {
        writeFileSync(`${folder}${file}`, played)
      } else {
        expect(played).to.equal(text)
      }
    })
  }
}
