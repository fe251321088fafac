import { PassThrough } from 'node:stream'
import { expect } from 'chai'
import { isConfirmed } from '../../src/cli/output/confirm.js'
import type { Terminal } from '../../src/cli/output/terminal.js'

async function answerTo (
  answer: string,
  isTTY = true
): Promise<{ readonly isConfirmed: boolean, readonly asked: string }> {
  const stdin = Object.assign(new PassThrough(), { isTTY })
  const stderr = Object.assign(new PassThrough(), { isTTY })
  let asked = ''
  stderr.on('data', (chunk: Buffer) => {
    asked += chunk.toString()
  })
  stdin.end(answer)
  const result = await isConfirmed(
    'Delete them?',
    { stdin, stderr, interrupt: new AbortController().signal } as unknown as Terminal
  )

  return { isConfirmed: result, asked }
}

describe('a question at a terminal', () => {
  it('is confirmed by y alone', async () => {
    const answers = await Promise.all(
      ['y\n', 'Yes\n', 'n\n', '\n', 'no, why?\n', ''].map(async answer => (await answerTo(answer)).isConfirmed)
    )
    expect(answers).to.deep.equal([true, true, false, false, false, false])
    expect((await answerTo('n\n')).asked).to.contain('Delete them? [y/N] ')
  })

  it('is not asked where no person can answer', async () => {
    expect(await answerTo('', false)).to.deep.equal({ isConfirmed: true, asked: '' })
  })
})
