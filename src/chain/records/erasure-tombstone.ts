/**
 * Before a key's records are erased from a table, the client that erases writes a tombstone for that key. A header
 * marks this tombstone, so that readers with the option `authors` can accept it from any key that may erase.
 */
import { decodeRecord } from './records.js'

export const ERASURE_HEADER = 'catenary-erasure'

/**
 * Returns true if a signed record is the tombstone of an erasure. It has nothing but its key, so a key that may erase
 * can't use the header to pass other data to readers that don't accept it as an author.
 */
export function isErasureTombstone (signed: Uint8Array): boolean {
  const { key, headers: [first, ...others], value } = decodeRecord(signed)

  return key != null && value == null && first?.name === ERASURE_HEADER && !first.value?.length && others.length === 1
}
