/** Turns text into the data of a server-sent event. It works on bytes, because a record can have millions of lines. */
import { concat } from '../../../chain/index.js'

const FIELD = Buffer.from('data:')
const LINE_END = Buffer.from('\n')
const LINE_FEED = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
/** what each line can add to the text: the field's name, and a space */
const LINE_EXTRA_BYTES = FIELD.length + 1

/** Returns a field `data` for each line of a text. CR, LF and CRLF each end a line. */
export function dataLinesOf (text: Buffer): Uint8Array {
  if (text[0] !== SPACE && !text.includes(LINE_FEED) && !text.includes(RETURN)) {
    return concat([FIELD, text, LINE_END])
  }
  const lines = Buffer.alloc(text.length + (countBreaks(text) + 1) * LINE_EXTRA_BYTES + LINE_END.length)
  let length = 0
  for (let at = 0; at <= text.length; at++) {
    lines.set(FIELD, length)
    length += FIELD.length
    // A client removes one space after the colon, so a line that begins with a space needs another one.
    if (text[at] === SPACE) {
      lines[length++] = SPACE
    }
    while (at < text.length && !isBreak(text[at]!)) {
      lines[length++] = text[at++]!
    }
    lines[length++] = LINE_FEED
    if (text[at] === RETURN && text[at + 1] === LINE_FEED) {
      at++
    }
  }

  return lines.subarray(0, length)
}

function countBreaks (text: Buffer): number {
  return text.reduce((count, byte) => isBreak(byte) ? count + 1 : count, 0)
}

function isBreak (byte: number): boolean {
  return byte === LINE_FEED || byte === RETURN
}
