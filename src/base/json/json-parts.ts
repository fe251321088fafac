/** Splits JSON without changing its bytes. Parsing and printing it would round large numbers. */
import { isWhitespace } from './json-scanner.js'

const [QUOTE, BACKSLASH, COMMA, COLON, LINE_FEED] = Buffer.from('"\\,:\n')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('[]{}')

/** Returns true if the bytes begin like an array. */
export function isArray (bytes: Buffer): boolean {
  return trimmed(bytes)[0] === OPEN_ARRAY
}

/** Returns true if the bytes begin like an object. */
export function isObject (bytes: Buffer): boolean {
  return trimmed(bytes)[0] === OPEN_OBJECT
}

/**
 * Yields the elements of an array, or the names and the values of an object in turn. The parts aren't checked. An array
 * is valid if all its parts are, because an array that isn't closed properly ends with an empty part.
 */
export function* partsOf (container: Buffer): Generator<Buffer, void, undefined> {
  const bytes = trimmed(container)
  const closing = bytes[0] === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT
  const inner = bytes.subarray(1, -1)
  if (bytes.length < 2 || bytes.at(-1) !== closing) {
    yield Buffer.alloc(0)
    return
  }
  if (trimmed(inner).length === 0) {
    return
  }
  for (let start = 0; start <= inner.length;) {
    const end = endOfPart(inner, start, closing === CLOSE_OBJECT)
    yield trimmed(inner.subarray(start, end))
    start = end + 1
  }
}

/** Yields the lines of JSON Lines that aren't blank. They aren't checked. */
export function* linesOf (text: Buffer): Generator<Buffer, void, undefined> {
  for (let start = 0; start < text.length; start++) {
    if (!isWhitespace(text[start])) {
      const found = text.indexOf(LINE_FEED!, start)
      const end = found === -1 ? text.length : found
      yield text.subarray(start, end)
      start = end
    }
  }
}

/** Returns the place of the next separator that is outside all strings and containers, or else the end. */
function endOfPart (bytes: Buffer, start: number, endsAtColon: boolean): number {
  let depth = 0
  for (let at = start; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === QUOTE) {
      at = endOfString(bytes, at)
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      depth++
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) {
      depth--
    } else if (depth === 0 && (byte === COMMA || (endsAtColon && byte === COLON))) {
      return at
    }
  }

  return bytes.length
}

/** Returns the place of the quote that ends the string which begins at `start`. */
function endOfString (bytes: Buffer, start: number): number {
  let at = start + 1
  while (at < bytes.length && bytes[at] !== QUOTE) {
    at += bytes[at] === BACKSLASH ? 2 : 1
  }

  return at
}

function trimmed (bytes: Buffer): Buffer {
  let start = 0
  let end = bytes.length
  while (start < end && isWhitespace(bytes[start])) {
    start++
  }
  while (start < end && isWhitespace(bytes[end - 1])) {
    end--
  }

  return end - start === bytes.length ? bytes : bytes.subarray(start, end)
}
