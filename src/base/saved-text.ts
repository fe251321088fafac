/** Reads text as people save it: in UTF-8, or in UTF-16 after a byte order mark. */
import { getBOMEncoding } from '@exodus/bytes/encoding-browser.js'
import { concat } from 'uint8arrays/concat'
import { InvalidArgumentError } from './errors.js'

const UTF8_MARK_BYTES = 3
/** No byte order mark begins with a lower byte, so a short line needn't wait for further input. */
const MARK_START_MIN = 0xef

/**
 * Returns a file in UTF-8 without a byte order mark. A file without a mark is returned unchanged.
 *
 * @throws {InvalidArgumentError} for invalid UTF-16
 */
export function toUtf8 (file: Uint8Array): Uint8Array {
  return converterFor(file)(file, true)
}

/** Like `toUtf8`, for a file in chunks. It yields no empty chunk. */
export async function* inUtf8 (
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
): AsyncGenerator<Uint8Array, void, undefined> {
  let start: Uint8Array = new Uint8Array(0)
  let convert: Converter | undefined
  for await (let chunk of chunks) {
    if (convert == null) {
      start = start.length === 0 ? chunk : concat([start, chunk])
      if (start.length < UTF8_MARK_BYTES && (start[0] ?? MARK_START_MIN) >= MARK_START_MIN) {
        continue
      }
      convert = converterFor(start)
      chunk = start
    }
    yield* unlessEmpty(convert(chunk, false))
  }
  yield* unlessEmpty(convert?.(new Uint8Array(0), true) ?? toUtf8(start))
}

type Converter = (chunk: Uint8Array, isLast: boolean) => Uint8Array

/** UTF-8 isn't decoded, so that bytes in another encoding stay as they are. */
function converterFor (start: Uint8Array): Converter {
  const encoding = getBOMEncoding(start)
  if (encoding == null || encoding === 'utf-8') {
    let markBytes = encoding == null ? 0 : UTF8_MARK_BYTES
    return chunk => {
      const rest = chunk.subarray(markBytes)
      markBytes = 0
      return rest
    }
  }
  const decoder = new TextDecoder(encoding, { fatal: true })
  const encoder = new TextEncoder()

  return (chunk, isLast) => {
    try {
      return encoder.encode(decoder.decode(chunk, { stream: !isLast }))
    } catch (err) {
      throw new InvalidArgumentError(
        'The text has the byte order mark of UTF-16, but is cut off or invalid. Save it again, as UTF-8',
        { cause: err }
      )
    }
  }
}

function unlessEmpty (bytes: Uint8Array): Uint8Array[] {
  return bytes.length === 0 ? [] : [bytes]
}
