/** Gives records their ids, and makes the results of repeats. */
import { IdConflictError, InvalidArgumentError, ProtocolError } from '../../base/errors.js'
import {
  bytesEqual,
  decodeRecord,
  encodeRecord,
  fromText,
  hashToId,
  ID_BYTES_MAX,
  ID_HEADER,
  idOfRecord,
  isPlainRecord,
  signatureOfRecord
} from '../../chain/index.js'
import { COUNT_HEADER, listCountOf } from '../../chain/records/record-list.js'
import type { Block, Height, Receipt } from '../../chain/index.js'
import type { RepeatedId } from '../../protocols/append/repeated-ids.js'
import type { AppendResult, StreamAppendResult } from './acked-batch.js'

/** The partition that has the first record with an id. */
export interface ReceiptSource {
  fetch(token: string): Promise<Pick<Block, 'height' | 'data'>>
  receipt(height: Height, signal: AbortSignal | undefined): Promise<Receipt>
}

/** Returns the position of the committed record that has a repeat's id. @throws {IdConflictError} */
export function resultOfRepeat ({ first, differs }: RepeatedId): StreamAppendResult {
  const { partition, height, timestamp, segment, hash } = first!

  return asRepeat({ token: `${segment}.${hashToId(hash)}`, height, timestamp, provisional: false, partition }, differs)
}

/** Returns the result for a repeat of the record at `first`. @throws {IdConflictError} */
export function asRepeat (first: StreamAppendResult, differs: boolean): StreamAppendResult {
  if (differs) {
    throw new IdConflictError(first.token, first.height, first.timestamp)
  }

  return { ...first, repeated: true }
}

/** Reads the record that a master has named for a repeat, checks that it has the same id, and adds its receipt. */
export async function withReceipt<R extends AppendResult> (
  result: R,
  data: Uint8Array,
  target: ReceiptSource
): Promise<R> {
  const block = await target.fetch(result.token)
  const id = idOfRecord(block.data)
  if (block.height !== result.height || id == null || !bytesEqual(id, idOfRecord(data)!)) {
    throw new ProtocolError(`The master has reported a repeat of the record ${result.token}, which has another id`)
  }

  return { ...result, receipt: await target.receipt(result.height, undefined) }
}

/** Returns a copy of a record with an id as its last header. The id replaces any id that the record has. */
export function withId (data: Uint8Array, id: string): Uint8Array {
  const record = decodeRecord(data)
  const others = record.headers.filter(({ name }) => name !== ID_HEADER)

  return encodeRecord({ ...record, headers: [...others, { name: ID_HEADER, value: fromText(id) }] })
}

/**
 * Returns the record with a list's id, with a count that states the list's length. A wrong count is replaced, because
 * it would make a master compare a repeat with the records of other calls.
 *
 * @param willSign - true if the record is about to get a new signature
 * @throws {InvalidArgumentError} if the count would break the record's signature
 */
export function withListCount (data: Uint8Array, length: number, willSign: boolean): Uint8Array {
  if (listCountOf(data) === length) {
    return data
  }
  if (!willSign && signatureOfRecord(data) != null) {
    throw new InvalidArgumentError(
      `The signed record with the id must state how many records are written with it. Sign it with the header ${COUNT_HEADER}: ${length}`
    )
  }
  const record = decodeRecord(data)
  const headers = record.headers.filter(({ name }) => name !== COUNT_HEADER)
  if (length > 1) {
    headers.push({ name: COUNT_HEADER, value: fromText(`${length}`) })
  }

  return encodeRecord({ ...record, headers })
}

/** Returns true if a record has an id. @throws {InvalidArgumentError} for an id that would fail its whole frame */
export function hasValidId (data: Uint8Array): boolean {
  const id = isPlainRecord(data, 0, data.length) ? undefined : idOfRecord(data)
  if (id != null && (id.length === 0 || id.length > ID_BYTES_MAX)) {
    throw new InvalidArgumentError(`The header ${ID_HEADER} must have 1 to ${ID_BYTES_MAX} bytes, not ${id.length}`)
  }

  return id != null
}
