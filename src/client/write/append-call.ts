/** One call of `append`, or one transaction with conditions: its records, its conditions, and its partition. */
import { InvalidArgumentError } from '../../base/errors.js'
import { shown } from '../../base/options.js'
import { keyOfRecord } from '../../chain/index.js'
import { partitionOfId, partitionOfKey } from '../../chain/records/partitioner.js'
import { partitionsOfKeys } from '../selection.js'
import type { Height } from '../../chain/index.js'
import type { KeyCondition } from '../../protocols/append/service.js'
import type { Heights } from '../partitions/position.js'
import type { Selection } from '../selection.js'
import type { APPEND_OPTIONS } from './write-options.js'

export type CheckedAppend = ReturnType<typeof APPEND_OPTIONS.of> & { readonly partition?: number | undefined }

export interface AppendCall {
  /** the data of blocks that are written to one frame, so that all or none of them are written */
  readonly blocks: readonly Uint8Array[]
  /** true if the blocks are records, and not plain bytes */
  readonly hasRecords: boolean
  /** true if the first record has an id. No other record has one */
  readonly hasId: boolean
  /** the conditions on keys, whose indexes refer to `blocks` */
  readonly keyConditions: readonly KeyCondition[]
  readonly ifNone?: { readonly selection: Selection, readonly from: Height | Heights } | undefined
  /** true for a transaction, whose `KeyConflictError` has the index of the record */
  readonly isTransaction?: boolean
  readonly options: Pick<
    CheckedAppend,
    'ack' | 'ackTimeoutMs' | 'proof' | 'sign' | 'expectTail' | 'partition' | 'signal'
  >
}

export function isConditional ({ keyConditions, ifNone, options }: AppendCall): boolean {
  return keyConditions.length > 0 || ifNone != null || options.expectTail != null
}

/** Returns true for a single block without an id or a condition, which any writer can send. */
export function isPlainCall (call: AppendCall): boolean {
  return call.blocks.length === 1 && !call.hasId && !isConditional(call)
}

/**
 * Returns the partition, among `count`, that a call's keys or its id belong to; undefined if it has neither.
 *
 * @throws {InvalidArgumentError} if its keys belong to several partitions
 */
export function partitionOfCall ({ blocks, hasRecords, hasId }: AppendCall, count: number): number | undefined {
  if (count === 1) {
    return 0
  }
  const [first, ...others] = hasRecords ? blocks.flatMap(record => keyOfRecord(record) ?? []) : []
  if (first == null) {
    return hasId ? partitionOfId(blocks[0]!, count) : undefined
  }
  const partition = partitionOfKey(first, count)
  const stray = others.find(key => partitionOfKey(key, count) !== partition)
  if (stray != null) {
    const keys = [first, stray].map(key => shown(new TextDecoder().decode(key))).join(' and ')
    throw new InvalidArgumentError(
      `append: a list is written to one partition, but the keys ${keys} belong to different ones. Use a transaction, or a stream with one partition`
    )
  }
  if (hasId && keyOfRecord(blocks[0]!) == null) {
    throw new InvalidArgumentError(
      "append: the first record of this list has the id but no key, so its repeats could reach another partition. Give it the other records' key"
    )
  }

  return partition
}

/**
 * @param partition - the partition, among `count`, that gets the records; undefined if any partition may get them
 * @throws {InvalidArgumentError} if other partitions could have records that match the call's `ifNone`, or if its
 * position names a partition that the stream doesn't have
 */
export function checkOnePartition ({ ifNone }: AppendCall, partition: number | undefined, count: number): void {
  if (typeof ifNone?.from === 'object' && ifNone.from.length > count) {
    const highest = ifNone.from.length - 1
    throw new InvalidArgumentError(
      `append: ifNone: the stream has no partition ${highest}. Use the position of a read of this stream`
    )
  }
  if (ifNone == null || count === 1) {
    return
  }
  const selected = partitionsOfKeys(ifNone.selection, count)
  if (partition == null || selected?.size !== 1 || !selected.has(partition)) {
    throw new InvalidArgumentError(
      "append: ifNone: the stream has several partitions, so every clause needs a key of the records' own partition. For a rule across entities, use a stream with one partition"
    )
  }
}
