/**
 * Pipe stages that split bytes into blocks. They yield one array of blocks per chunk of input, so that many blocks take
 * only one step of the iteration.
 */
import { concat } from '../../chain/index.js'
import { ProtocolError, TooLargeError } from '../../base/errors.js'
import { callback, flag, Options, whole } from '../../base/options.js'
import type { OptionTable } from '../../base/options.js'

const NEWLINE = 0x0a
const CARRIAGE_RETURN = 0x0d
const LENGTH_BYTES = 4
const size = whole(0).needed

export interface CutOptions {
  /** number of records to leave out at the beginning, whatever their length @default 0 */
  readonly skip?: number | undefined
  /** called once with the number of records left out: fewer than `skip` if the input is shorter */
  readonly onSkipped?: ((count: number) => void) | undefined
}

export interface LineOptions extends CutOptions {
  /** remove a carriage return from the end of each line @default true */
  readonly crlf?: boolean | undefined
}

const cutTable = { skip: whole(0).or(0), onSkipped: callback<(count: number) => void>() } satisfies OptionTable<
  CutOptions
>
const lineOptions = new Options('toLines', { ...cutTable, crlf: flag.or(true) } satisfies OptionTable<LineOptions>)
const recordOptions = new Options('toRecords', cutTable)

type Cut = (source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>) => AsyncGenerator<Uint8Array[], void, undefined>

/**
 * Splits bytes into lines without their endings, LF or CRLF; all other bytes are kept. The last line may lack a line
 * feed. Lines alias the chunks, except those that span two chunks.
 *
 * @throws {InvalidArgumentError} if `bytesMax` is not a valid number of bytes
 * @throws {TooLargeError} naming the line that is longer than `bytesMax`, after the lines before it
 */
export function toLines (bytesMax: number, options?: LineOptions): Cut {
  size.check(bytesMax, 'toLines: bytesMax')
  const { skip, onSkipped, crlf } = lineOptions.of(options)
  const end = crlf ? withoutReturn : (line: Uint8Array): Uint8Array => line
  // An unfinished line may be one byte longer than `bytesMax`, because its last byte may be a carriage return that will
  // be removed.
  const restMax = crlf ? bytesMax + 1 : bytesMax

  return async function* (source) {
    let rest: Uint8Array[] = []
    let restBytes = 0
    let number = 1
    const tooLong = (length: number, limit: number): TooLargeError | undefined =>
      length > limit ? new TooLargeError(`Line ${number}`, length, bytesMax) : undefined

    for await (const chunk of source) {
      const lines: Uint8Array[] = []
      let error: TooLargeError | undefined
      let from = 0
      for (let to = chunk.indexOf(NEWLINE); to !== -1; to = chunk.indexOf(NEWLINE, from)) {
        if (number > skip) {
          const line = end(joined(rest, chunk.subarray(from, to)))
          error = tooLong(line.length, bytesMax)
          if (error != null) {
            break
          }
          lines.push(line)
        }
        rest = []
        restBytes = 0
        from = to + 1
        if (number++ === skip) {
          onSkipped?.(skip)
        }
      }
      if (error == null && from < chunk.length) {
        restBytes += chunk.length - from
        if (number > skip) {
          rest.push(chunk.subarray(from))
          error = tooLong(restBytes, restMax)
        }
      }
      if (lines.length > 0) {
        yield lines
      }
      if (error != null) {
        throw error
      }
    }

    if (number <= skip) {
      onSkipped?.(restBytes > 0 ? number : number - 1)
    } else if (restBytes > 0) {
      const line = end(joined(rest))
      const error = tooLong(line.length, bytesMax)
      if (error != null) {
        throw error
      }
      yield [line]
    }
  }
}

/**
 * Splits bytes into records, each preceded by its length as 4 bytes, little-endian.
 *
 * @throws {InvalidArgumentError} if `bytesMax` is not a valid number of bytes
 * @throws {TooLargeError} naming the record that is longer than `bytesMax`, after the records before it
 * @throws {ProtocolError} if the bytes end within a record
 */
export function toRecords (bytesMax: number, options?: CutOptions): Cut {
  size.check(bytesMax, 'toRecords: bytesMax')
  const { skip, onSkipped } = recordOptions.of(options)

  return async function* (source) {
    let rest: Uint8Array = new Uint8Array(0)
    let number = 1
    /** remaining bytes of a record that is left out */
    let unwanted: number | undefined

    for await (const chunk of source) {
      const bytes = rest.length === 0 ? chunk : concat([rest, chunk])
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
      const records: Uint8Array[] = []
      let error: TooLargeError | undefined
      let at = 0
      while (error == null) {
        if (unwanted != null) {
          const passed = Math.min(unwanted, bytes.length - at)
          unwanted -= passed
          at += passed
          if (unwanted > 0) {
            break
          }
          unwanted = undefined
          if (number++ === skip) {
            onSkipped?.(skip)
          }
        }
        if (at + LENGTH_BYTES > bytes.length) {
          break
        }
        const length = view.getUint32(at, true)
        const from = at + LENGTH_BYTES
        if (number <= skip) {
          unwanted = length
          at = from
        } else if (length > bytesMax) {
          error = new TooLargeError(`Record ${number}`, length, bytesMax)
        } else if (from + length > bytes.length) {
          break
        } else {
          at = from + length
          records.push(bytes.subarray(from, at))
          number++
        }
      }
      rest = bytes.subarray(at)
      if (records.length > 0) {
        yield records
      }
      if (error != null) {
        throw error
      }
    }

    if (rest.length > 0 || unwanted != null) {
      throw new ProtocolError(`the input ends within record ${number}`)
    }
    if (number <= skip) {
      onSkipped?.(number - 1)
    }
  }
}

function joined (rest: readonly Uint8Array[], last?: Uint8Array): Uint8Array {
  if (rest.length === 0 && last != null) {
    return last
  }

  return concat(last == null ? rest : [...rest, last])
}

function withoutReturn (line: Uint8Array): Uint8Array {
  return line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line
}
