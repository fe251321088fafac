import { MalformedRecordError } from '../../base/errors.js'
import { BlockCursor } from '../frames/frame.js'
import { partitionOfRecord } from './partitioner.js'
import { idOfRecord, isPlainRecord, keyRangeOfRecord } from './records.js'
import type { Frame } from '../frames/frame.js'
import type { Settings } from '../seals/settings.js'

/** What a partition demands of new records, besides their format. */
export interface RecordRules {
  readonly isCompacted: boolean
  /** set if keys must belong to this partition */
  readonly placement?: { readonly partition: number, readonly partitions: number } | undefined
}

export function recordRulesOf ({ compact, placedKeys, partition = 0, partitions = 1 }: Settings): RecordRules {
  return {
    isCompacted: compact != null,
    placement: placedKeys === true && partitions > 1 ? { partition, partitions } : undefined
  }
}

/**
 * Checks the records of a frame. Returns true if any of them has an id.
 *
 * @throws {MalformedRecordError} naming the first block that isn't a valid record
 */
export function checkRecordFrame (frame: Frame, rules: RecordRules): boolean {
  let hasIds = false
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    try {
      const isPlain = !cursor.isErased && isPlainRecord(frame.bytes, cursor.dataOffset, cursor.dataBytes)
      const id = isPlain ? undefined : idOfRecord(cursor.data)
      hasIds ||= id != null
    } catch (err) {
      throw err instanceof MalformedRecordError
        ? new MalformedRecordError(`record ${cursor.index} of the batch: ${err.reason}`, err.at)
        : err
    }
    if (rules.isCompacted || rules.placement != null) {
      checkRecordKey(cursor.data, rules)
    }
  }

  return hasIds
}

/** @throws {MalformedRecordError} if a partition demands a key that a record lacks, or refuses the record's key */
export function checkRecordKey (record: Uint8Array, { isCompacted, placement }: RecordRules): void {
  if (isCompacted && keyRangeOfRecord(record) == null) {
    throw new MalformedRecordError(
      'it has no key, which a compacted stream requires. Give each record a key: on the command line, with --key-separator',
      0
    )
  }
  const home = placement && partitionOfRecord(record, placement.partitions)
  if (home != null && home !== placement!.partition) {
    throw new MalformedRecordError(
      `its key belongs to partition ${home} of this table, not to ${
        placement!.partition
      }. Let the client choose the partition: with kcat and librdkafka, set partitioner=murmur2_random`,
      0
    )
  }
}
