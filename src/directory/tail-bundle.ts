/**
 * The messages of gossip: each has up to 32 tail records, because a message costs several times as much as a record.
 */
import { TAIL_BUNDLE_RECORDS_MAX } from '../chain/pb/options.pb.js'
import { TailBundle } from './pb/tail-record.pb.js'
import { NEWS_BYTES_MAX } from './ports.js'

/** the tag and the length that precede a record */
const RECORD_EXTRA_BYTES = 3

/** Returns as few messages as hold these records in their order. */
export function toBundles (records: readonly Uint8Array[]): Uint8Array[] {
  const bundles: Uint8Array[][] = []
  let bytes = Infinity
  for (const record of records) {
    bytes += RECORD_EXTRA_BYTES + record.length
    if (bytes > NEWS_BYTES_MAX || bundles.at(-1)!.length === TAIL_BUNDLE_RECORDS_MAX) {
      bundles.push([])
      bytes = RECORD_EXTRA_BYTES + record.length
    }
    bundles.at(-1)!.push(record)
  }

  return bundles.map(records => TailBundle.encode({ records }))
}

/** Returns copies of a message's records, which don't keep the message in memory; none if it is malformed. */
export function recordsIn (message: Uint8Array): Uint8Array[] {
  try {
    return TailBundle.decode(message).records.map(record => Uint8Array.from(record))
  } catch {
    return []
  }
}
