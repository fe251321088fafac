import { createInterface } from 'node:readline/promises'
import { Cancellation } from '../../base/abort.js'
import type { Terminal } from './terminal.js'

/**
 * Asks for confirmation on a terminal; an answer that starts with y confirms. Without a terminal, as in a script,
 * returns true.
 */
export async function isConfirmed (question: string, { stdin, stderr, interrupt }: Terminal): Promise<boolean> {
  if (!('isTTY' in stdin) || stdin.isTTY !== true || stderr.isTTY !== true) {
    return true
  }
  const asking = new Cancellation(interrupt)
  const lines = createInterface({ input: stdin, output: stderr })
  try {
    // at the end of the input it would wait forever
    lines.once('close', () => {
      asking.abort(new Error('the input has ended'))
    })
    const answer = await lines.question(`${question} [y/N] `, { signal: asking.signal }).catch(() => {
      interrupt.throwIfAborted()
      return ''
    })

    return /^y/i.test(answer.trim())
  } finally {
    lines.close()
  }
}
