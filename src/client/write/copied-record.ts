/**
 * A copy of a record must not keep the headers by which Catenary decides something. With the original's id, a copy that
 * is sent on would be dropped as a repeat. A signature is only valid in the original's partition, and so are
 * the mark of an erasure's tombstone and the state of a key. The count of a list belongs to the list's id.
 */
import { decodeRecord, encodeRecord, ID_HEADER, SIGNATURE_HEADER } from '../../chain/index.js'
import { ERASURE_HEADER } from '../../chain/records/erasure-tombstone.js'
import { COUNT_HEADER } from '../../chain/records/record-list.js'
import { STATE_HEADER } from '../../chain/records/state-header.js'
import type { RecordHeader } from '../../chain/index.js'

/**
 * the header with the original's id. Its name is as long as that of an id, so a copy fits wherever its original does
 */
const ORIGINAL_ID_HEADER = 'original-id'
const DROPPED_HEADERS = [SIGNATURE_HEADER, ERASURE_HEADER, COUNT_HEADER, STATE_HEADER]

interface KeptHeaders {
  /** true if the copy's id stays in use */
  readonly keepsId?: boolean
}

function isRenamed (name: string, { keepsId = false }: KeptHeaders): boolean {
  return name === ID_HEADER && !keepsId
}

/** Returns the headers for a copy: without the dropped ones, and with the id under a name that has no effect. */
export function copiedHeaders (headers: readonly RecordHeader[], kept: KeptHeaders = {}): RecordHeader[] {
  return headers
    .filter(({ name }) => !DROPPED_HEADERS.includes(name))
    .map(header => isRenamed(header.name, kept) ? { ...header, name: ORIGINAL_ID_HEADER } : header)
}

/**
 * Returns an encoded record with `copiedHeaders`. If that changes nothing, it returns the same bytes.
 *
 * @throws {MalformedRecordError} if the data isn't a record
 */
export function copiedRecord (data: Uint8Array, kept: KeptHeaders = {}): Uint8Array {
  const record = decodeRecord(data)
  const changes = record.headers.some(({ name }) => DROPPED_HEADERS.includes(name) || isRenamed(name, kept))

  return changes ? encodeRecord({ ...record, headers: copiedHeaders(record.headers, kept) }) : data
}
