const QUOTE = 0x22
const COMMA = 0x2c
const OPENING_BRACKET = 0x5b
const BACKSLASH = 0x5c
const OPENING_BRACE = 0x7b

/**
 * Returns an upper bound for the number of values that `JSON.parse` builds inside a text's lists and objects, even if
 * the text turns out to be invalid. It builds nothing itself.
 */
export function countJsonValues (json: Uint8Array): number {
  let count = 0
  let isInText = false
  for (let at = 0; at < json.length; at++) {
    const byte = json[at]
    if (byte === QUOTE) {
      isInText = !isInText
    } else if (isInText) {
      at += Number(byte === BACKSLASH)
    } else if (byte === COMMA || byte === OPENING_BRACKET || byte === OPENING_BRACE) {
      count++
    }
  }

  return count
}
