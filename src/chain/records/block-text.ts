/** Reads the parts of a block as text and JSON, for the blocks of streams and of proofs alike. */
import { InvalidArgumentError } from '../../base/errors.js'
import { decodeRecord } from './records.js'
import type { Height } from '../numbers.js'
import type { RecordParts } from './records.js'

export const UTF_8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const LENIENT_UTF_8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** Decodes a record so that it can be appended again: a tombstone has no field `value`, instead of an undefined one. */
export function appendableRecordOf (data: Uint8Array): RecordParts {
  const record = decodeRecord(data)
  if (record.value != null) {
    return record
  }
  const { value: _, ...tombstone } = record

  return tombstone
}

/** Decodes a block's value or key. A tombstone's value is empty. @throws {InvalidArgumentError} unless it is UTF-8 */
export function textOfPart (bytes: Uint8Array | undefined, height: Height, part = 'record'): string {
  try {
    return UTF_8.decode(bytes)
  } catch (cause) {
    const message = `The ${part} at height ${height} is not text in UTF-8`
    throw new InvalidArgumentError(message, { cause, category: 'failed' })
  }
}

/** Returns a record's key as text, if there is a record with a key. @throws as `textOfPart` */
export function textOfKey (record: RecordParts | undefined, height: Height): string | undefined {
  return record?.key == null ? undefined : textOfPart(record.key, height, 'key of the record')
}

/** Returns the last value of each header as text. It never throws, so that one binary header hides no other header. */
export function textOfHeaders (record: RecordParts | undefined): Record<string, string | undefined> {
  // Without a prototype, names such as `constructor` and `__proto__` are like any other.
  const texts = Object.create(null) as Record<string, string>
  for (const { name, value } of record?.headers ?? []) {
    texts[name] = LENIENT_UTF_8.decode(value)
  }

  return texts
}

/** Parses a block's value; null for a tombstone. @throws {InvalidArgumentError} if it isn't JSON */
export function jsonOfValue (value: Uint8Array | undefined, height: Height): unknown {
  if (value == null) {
    return null
  }
  const text = textOfPart(value, height)
  try {
    return JSON.parse(text)
  } catch (err) {
    // The parser's message is left out, because it quotes the data. Copies of the data in logs and dead letters would
    // outlive an erasure.
    const [, position] = /at position (\d+)(?: \(line \d+ column \d+\))?$/.exec((err as Error).message) ?? []
    throw new InvalidArgumentError(
      `The record at height ${height} is not JSON${position == null ? '' : `, at position ${position}`}`,
      { category: 'failed' }
    )
  }
}
