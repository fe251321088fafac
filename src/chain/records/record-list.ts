/**
 * A list has one id, which belongs to its first record. That record also states how many records the list has, so that
 * a repeat can be compared with all of them. It has no hash of the other records, which would outlast their erasure.
 */
import { concat, fromText, toHex, toText } from '../bytes.js'
import { sha256 } from '../platform/sha256.js'
import { SIGNATURE_HEADER } from './record-signature.js'
import { decodeRecord, encodedHeadersOf, encodeRecord, hasHeader } from './records.js'

/** the header with the number of records of a list that has an id */
export const COUNT_HEADER = 'catenary-count'
const COUNT = /^[1-9]\d{0,8}$/
/** These headers are never compared as content, even if a stream indexes them. Each has a rule of its own. */
const UNCOMPARED_HEADERS = [COUNT_HEADER, SIGNATURE_HEADER]
/** the size of the hash by which a record is compared with its repeat */
export const CONTENT_HASH_BYTES = 16

/** Returns how many records an encoded record stands for. Without a valid count, it only stands for itself. */
export function listCountOf (record: Uint8Array): number {
  if (!hasHeader(record, COUNT_HEADER)) {
    return 1
  }
  const { value = new Uint8Array() } = decodeRecord(record).headers.findLast(({ name }) => name === COUNT_HEADER)!
  const text = toText(value)

  return COUNT.test(text) ? Number(text) : 1
}

/**
 * Returns the hash by which a record is compared with its repeat. It covers the key, the value and the indexed headers.
 * The time and other headers, such as `traceparent`, often differ between the deliveries of one request. The order of
 * the headers doesn't count, as in a search.
 */
export function contentHashOf (record: Uint8Array, indexedHeaders: readonly string[] = []): Uint8Array {
  const { key, value } = decodeRecord(record)
  const names = indexedHeaders.filter(name => !UNCOMPARED_HEADERS.includes(name))
  const headers = new Set(encodedHeadersOf(record, names).map(toHex))
  const keyAndValue = sha256(encodeRecord({ key, headers: [], value }))

  return sha256(concat([keyAndValue, fromText([...headers].sort().join())])).subarray(0, CONTENT_HASH_BYTES)
}
