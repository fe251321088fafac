/** Reads the file of `stream erase --list`, which has one height or token in each line. */
import { InvalidArgumentError, TooLargeError } from '../../base/errors.js'
import { toText } from '../../chain/index.js'
import { BlockInput, findSources } from './input.js'
import type { Terminal } from '../output/terminal.js'

/** the most lines of a list, all of which stay in memory */
export const RECORD_LIST_LINES_MAX = 250_000
/** A token has about 110 characters, and may have spaces around it. */
const LINE_BYTES_MAX = 256

/** Returns the lines. @throws {InvalidArgumentError} if the file can't be read, or is over a limit */
export async function readRecordList (file: string, terminal: Terminal): Promise<string[]> {
  const options = { binary: false, crlf: true, skip: 0, recordBytesMax: LINE_BYTES_MAX, interrupt: terminal.interrupt }
  const input = new BlockInput(await findSources([file], terminal), options)
  const refusal = (why: string, cause?: unknown): Error =>
    new InvalidArgumentError(`--list: nothing was requested, because ${why}`, { cause })
  const lines: string[] = []
  try {
    for await (const some of input.blocks()) {
      if (input.taken > RECORD_LIST_LINES_MAX) {
        throw refusal(`${file} has more than ${RECORD_LIST_LINES_MAX} lines. Divide it into several lists`)
      }
      some.forEach(line => lines.push(toText(line)))
    }
  } catch (err) {
    throw err instanceof TooLargeError
      ? refusal(`line ${input.taken + 1} of ${file} is too long for a height or a token. Check the file`, err)
      : err
  }

  return lines
}
