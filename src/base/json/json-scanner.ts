/**
 * Checks JSON without building its value, which can take a hundred times the memory of the text. The check needs one
 * byte for each level of nesting.
 */
import { isUtf8 } from 'node:buffer'

const [QUOTE, BACKSLASH, COMMA, COLON] = Buffer.from('"\\,:')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('[]{}')
const [MINUS, PLUS, POINT, SMALL_E, CAPITAL_E, SMALL_U] = Buffer.from('-+.eEu')
const [TAB, LINE_FEED, RETURN] = Buffer.from('\t\n\r')
const SPACE = 0x20
const ZERO = 0x30
const NINE = 0x39
const WORDS = ['true', 'false', 'null'].map(word => Buffer.from(word))
const ESCAPED = new Set(Buffer.from('"\\/bfnrt'))
const HEX_DIGITS = new Set(Buffer.from('0123456789abcdefABCDEF'))
const ESCAPE_DIGITS = 4
/** stands for the byte after the last one */
const END = -1
/** Few values are nested more deeply than this, so all scans share the memory for these levels. */
const USUAL_LEVELS = new Uint8Array(256)

/** What parsing a text would build. */
export interface JsonSize {
  /** the number of values at all levels, including arrays and objects */
  readonly values: number
  /** the most arrays and objects that are inside each other */
  readonly depth: number
}

/** Returns undefined unless the bytes are exactly one JSON value in UTF-8. */
export function measureJson (bytes: Uint8Array): JsonSize | undefined {
  const scanner = new JsonScanner(bytes)

  return scanner.scan() && isUtf8(bytes) ? { values: scanner.values, depth: scanner.deepest } : undefined
}

/** Returns true if the bytes are exactly one JSON value in UTF-8. */
export function isJson (bytes: Uint8Array): boolean {
  return measureJson(bytes) != null
}

export function isWhitespace (byte: number | undefined): boolean {
  return byte === SPACE || byte === LINE_FEED || byte === RETURN || byte === TAB
}

/** The methods that skip something return false if the text doesn't have it. */
class JsonScanner {
  values = 0
  deepest = 0
  readonly #bytes: Uint8Array
  #at = 0
  #depth = 0
  /** the closing bracket of each open container, beginning with the outermost */
  #closings = USUAL_LEVELS

  constructor (bytes: Uint8Array) {
    this.#bytes = bytes
  }

  scan (): boolean {
    while (this.#skipFirstValue()) {
      this.#skipClosings()
      if (this.#depth === 0) {
        return this.#at === this.#bytes.length
      }
      if (!this.#skip(COMMA) || !this.#skipName()) {
        return false
      }
    }

    return false
  }

  /** Enters containers until it reaches a value without parts, or the end of an empty container. */
  #skipFirstValue (): boolean {
    for (;;) {
      this.values++
      this.#skipWhitespace()
      const byte = this.#peek()
      if (byte !== OPEN_ARRAY && byte !== OPEN_OBJECT) {
        return this.#skipScalar(byte)
      }
      const closing = byte === OPEN_ARRAY ? CLOSE_ARRAY! : CLOSE_OBJECT!
      this.#enter(closing)
      this.#skipWhitespace()
      if (this.#peek() === closing) {
        return true
      }
      if (!this.#skipName()) {
        return false
      }
    }
  }

  #enter (closing: number): void {
    if (this.#depth === this.#closings.length) {
      const closings = new Uint8Array(2 * this.#depth)
      closings.set(this.#closings)
      this.#closings = closings
    }
    this.#closings[this.#depth++] = closing
    this.deepest = Math.max(this.deepest, this.#depth)
    this.#at++
  }

  #skipClosings (): void {
    this.#skipWhitespace()
    while (this.#depth > 0 && this.#skip(this.#closings[this.#depth - 1])) {
      this.#depth--
      this.#skipWhitespace()
    }
  }

  /** Skips the name and the colon before a value, if the innermost container is an object. */
  #skipName (): boolean {
    if (this.#closings[this.#depth - 1] === CLOSE_ARRAY) {
      return true
    }
    this.#skipWhitespace()
    if (!this.#skipString()) {
      return false
    }
    this.#skipWhitespace()

    return this.#skip(COLON)
  }

  #skipScalar (first: number): boolean {
    if (first === QUOTE) {
      return this.#skipString()
    }
    if (first === MINUS || isDigit(first)) {
      return this.#skipNumber()
    }

    return WORDS.find(word => word[0] === first)?.every(byte => this.#skip(byte)) === true
  }

  #skipString (): boolean {
    if (!this.#skip(QUOTE)) {
      return false
    }
    const bytes = this.#bytes
    for (let at = this.#at; at < bytes.length; at++) {
      const byte = bytes[at]!
      if (byte === QUOTE) {
        this.#at = at + 1
        return true
      }
      if (byte === BACKSLASH) {
        at++
        if (!isEscape(bytes, at)) {
          return false
        }
      } else if (byte < SPACE) {
        return false
      }
    }

    return false
  }

  #skipNumber (): boolean {
    this.#skip(MINUS)
    if (!this.#skip(ZERO) && !this.#skipDigits()) {
      return false
    }
    if (this.#skip(POINT) && !this.#skipDigits()) {
      return false
    }
    if (!this.#skip(SMALL_E) && !this.#skip(CAPITAL_E)) {
      return true
    }
    if (!this.#skip(PLUS)) {
      this.#skip(MINUS)
    }

    return this.#skipDigits()
  }

  #skipDigits (): boolean {
    const from = this.#at
    while (isDigit(this.#peek())) {
      this.#at++
    }

    return this.#at > from
  }

  #skipWhitespace (): void {
    while (isWhitespace(this.#peek())) {
      this.#at++
    }
  }

  #skip (byte: number | undefined): boolean {
    if (this.#peek() !== byte) {
      return false
    }
    this.#at++

    return true
  }

  #peek (): number {
    return this.#at < this.#bytes.length ? this.#bytes[this.#at]! : END
  }
}

function isDigit (byte: number): boolean {
  return byte >= ZERO && byte <= NINE
}

/** @param at - the place after a backslash */
function isEscape (bytes: Uint8Array, at: number): boolean {
  if (bytes[at] !== SMALL_U) {
    return ESCAPED.has(bytes[at] ?? END)
  }
  for (let digit = 1; digit <= ESCAPE_DIGITS; digit++) {
    if (!HEX_DIGITS.has(bytes[at + digit] ?? END)) {
      return false
    }
  }

  return true
}
