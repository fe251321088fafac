/** Turns a JSON array of any size into JSON Lines, so that one reader of lines serves both forms. */
import { InvalidArgumentError } from '../errors.js'
import { isWhitespace } from './json-scanner.js'

const [QUOTE, BACKSLASH, COMMA, LINE_FEED, RETURN, SPACE] = Buffer.from('"\\,\n\r ')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('[]{}')

/** It only finds the ends of the elements, and doesn't check them. Line breaks within an element become spaces. */
export class ArrayAsLines {
  #form: 'unknown' | 'lines' | 'array' = 'unknown'
  /** the number of open arrays and objects, including the outer array */
  #depth = 0
  #isInString = false
  #isEscaped = false
  /** true once anything but white space has followed the array */
  #hasTrailingText = false

  /** true once the text has begun like an array */
  get isArray (): boolean {
    return this.#form === 'array'
  }

  /**
   * Yields an array as a line for each element, and any other text unchanged.
   *
   * @param name - the text's name in errors
   * @throws {InvalidArgumentError} after the complete elements, if the array has no end, or text follows it
   */
  async *convert (chunks: AsyncIterable<Uint8Array>, name: string): AsyncGenerator<Uint8Array, void, undefined> {
    /** the line feeds before the first other character, which only count as lines outside an array */
    let blankLines = 0
    for await (let chunk of chunks) {
      if (this.#form === 'unknown') {
        const start = chunk.findIndex(byte => !isWhitespace(byte))
        blankLines += chunk.subarray(0, start === -1 ? undefined : start).filter(byte => byte === LINE_FEED).length
        if (start === -1) {
          continue
        }
        chunk = chunk.subarray(start)
        if (chunk[0] === OPEN_ARRAY) {
          this.#form = 'array'
          this.#depth = 1
          chunk = chunk.subarray(1)
        } else {
          this.#form = 'lines'
          yield Buffer.alloc(blankLines, LINE_FEED)
        }
      }
      yield this.isArray ? this.#linesOf(chunk) : chunk
      if (this.#hasTrailingText) {
        throw new InvalidArgumentError(`${name} has text after its array. Give one array, or one object in each line`)
      }
    }
    if (this.#depth > 0) {
      throw new InvalidArgumentError(`${name} ends within its array, so it is probably cut off. Export it again`)
    }
  }

  #linesOf (chunk: Uint8Array): Uint8Array {
    const lines = Buffer.allocUnsafe(chunk.length)
    let length = 0
    for (const byte of chunk) {
      if (this.#depth === 0) {
        this.#hasTrailingText ||= !isWhitespace(byte)
      } else if (this.#isInString) {
        this.#isInString = this.#isEscaped || byte !== QUOTE
        this.#isEscaped = !this.#isEscaped && byte === BACKSLASH
        lines[length++] = byte
      } else if (byte !== RETURN) {
        lines[length++] = this.#outsideStrings(byte)
      }
    }

    return lines.subarray(0, length)
  }

  /** Follows the nesting, and returns the byte that takes this byte's place. */
  #outsideStrings (byte: number): number {
    if (byte === QUOTE) {
      this.#isInString = true
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      this.#depth++
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) {
      this.#depth--
    } else if (byte === LINE_FEED) {
      return SPACE!
    }

    return this.#depth === 0 || (this.#depth === 1 && byte === COMMA) ? LINE_FEED! : byte
  }
}
