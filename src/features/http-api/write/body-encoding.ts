/** Responses and events have text in UTF-8, so a body of text or JSON has to be in UTF-8 too. */
import { isUtf8 } from 'node:buffer'
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { HttpError } from '../problem.js'

const UTF_8_MARK = Buffer.from('\uFEFF')
const UTF_16_MARKS = [Buffer.of(0xff, 0xfe), Buffer.of(0xfe, 0xff)]
const BYTES_ADVICE = 'or use a stream with the type application/octet-stream'

/** Returns a body of JSON without its byte order mark. @throws {HttpError} if the mark is that of UTF-16 */
export function withoutMark (body: Buffer): Buffer {
  checkNotUtf16(body)

  return beginsWith(body, UTF_8_MARK) ? body.subarray(UTF_8_MARK.length) : body
}

/**
 * Checks that readers will get the characters that a body has. A read can begin or end at any record, so a character
 * can't continue in the next one.
 *
 * @param charset - the parameter of the body's `Content-Type`
 * @throws {HttpError} for another charset; {@link InvalidArgumentError} for bytes that aren't whole characters
 */
export function checkText (body: Buffer, charset = 'utf-8'): void {
  checkNotUtf16(body)
  if (!isSameInUtf8(body, charset)) {
    throw new HttpError(
      415,
      `Nothing was written, because the text has the charset ${shown(charset)}. Send it in UTF-8, ${BYTES_ADVICE}`
    )
  }
  if (!isUtf8(body)) {
    throw new InvalidArgumentError(
      `it is not text in UTF-8, or begins or ends within a character. Send whole characters, as a streaming decoder returns them, ${BYTES_ADVICE}`
    )
  }
}

/** Some libraries name ISO-8859-1 for any text, which is harmless as long as the text is ASCII. */
function isSameInUtf8 (body: Buffer, charset: string): boolean {
  try {
    const decoder = new TextDecoder(charset)

    return decoder.encoding === 'utf-8' || Buffer.from(decoder.decode(body)).equals(body)
  } catch {
    return false // The charset is unknown.
  }
}

function checkNotUtf16 (body: Buffer): void {
  if (UTF_16_MARKS.some(mark => beginsWith(body, mark))) {
    throw new HttpError(
      415,
      'Nothing was written, because the body begins with the byte order mark of UTF-16. Save it as UTF-8'
    )
  }
}

function beginsWith (body: Buffer, mark: Buffer): boolean {
  return body.subarray(0, mark.length).equals(mark)
}
