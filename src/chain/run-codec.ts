/** Encodes runs: for each, its distance from the end of the previous one and its length, as varints. */
import { InvalidArgumentError } from '../base/errors.js'
import type { Run } from './heights.js'

/** most bytes of a varint below 2^53 */
const VARINT_BYTES_MAX = 8
const LOW_BITS = 0x7f
const MORE_BIT = 0x80

/** @param runs - ascending, without overlaps */
export function encodeRuns (runs: readonly Run[]): Uint8Array {
  const bytes = new Uint8Array(runs.length * 2 * VARINT_BYTES_MAX)
  let at = 0
  const write = (value: number): void => {
    let left = value
    while (left >= MORE_BIT) {
      bytes[at++] = left % MORE_BIT + MORE_BIT
      left = Math.floor(left / MORE_BIT)
    }
    bytes[at++] = left
  }
  let end = 0
  for (const { from, to } of runs) {
    write(from - end)
    write(to - from)
    end = to
  }

  return bytes.slice(0, at)
}

/** @throws {InvalidArgumentError} if the bytes are not runs, or more than `runsMax` */
export function decodeRuns (bytes: Uint8Array, runsMax = Infinity): Run[] {
  const runs: Run[] = []
  let at = 0
  const read = (): number => {
    let value = 0
    let scale = 1
    for (let index = 0; index < VARINT_BYTES_MAX; index++) {
      const byte = bytes[at++] ?? NaN
      value += (byte & LOW_BITS) * scale
      scale *= MORE_BIT
      if (byte < MORE_BIT) {
        return value
      }
    }
    return NaN
  }
  for (let end = 0; at < bytes.length;) {
    const from = end + read()
    end = from + read()
    if (!(end > from) || end > Number.MAX_SAFE_INTEGER || at > bytes.length || runs.length === runsMax) {
      throw new InvalidArgumentError(
        runs.length === runsMax ? `more than ${runsMax} runs of blocks` : `the runs of blocks are damaged at byte ${at}`
      )
    }
    runs.push({ from, to: end })
  }

  return runs
}
