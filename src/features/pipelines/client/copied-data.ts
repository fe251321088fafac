/** Computes what a pipeline writes for a block, and to which partition. By default, it copies the block's content. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { bytesEqual, idOfRecord } from '../../../chain/index.js'
import { partitionOfRecord, partitionOfSequence } from '../../../chain/records/partitioner.js'
import { asStored, bytesFor, isRecordData } from '../../../client/write/record-input.js'
import { copiedRecord } from '../../../client/write/copied-record.js'
import { changedCopyOf, untypedDataOf } from '../../../client/write/typed-values.js'
import type { Settings } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { RecordInput } from '../../../client/write/record-input.js'
import type { Schema, ValueType } from '../../../client/schema.js'

/**
 * Returns the data to write for one record, or nothing to leave the record out. It is usually called once for each
 * record. It is called again for some records after a crash, an outage of the target, or a takeover by a client with
 * another peer id. The repeated call must return a record with the same key as the first call, so that the result goes
 * to the same partition.
 */
export type MapRecord<V = unknown, Data = RecordInput> = (
  block: StreamRecord<V>
) => Data | null | undefined | Promise<Data | null | undefined>

/** The result of a block, and its partition in the target. */
export interface Routed {
  readonly data: Uint8Array
  readonly partition: number
}

export type RouteBlock = (block: StreamRecord) => Routed | undefined | Promise<Routed | undefined>

/** The schemas of the handles that a pipeline reads and writes, if these are typed. */
export interface PipeSchemas {
  readonly source?: Schema | undefined
  readonly target?: ValueType | undefined
}

/** Returns a function that maps a block once, and routes the result to one of `count` partitions. */
export function routeInto (
  source: Described,
  target: Described,
  count: number,
  map: MapRecord | undefined,
  schemas: PipeSchemas = {}
): RouteBlock {
  const mapBlock = map ?? copyBetween(source, target)
  const { content, placedKeys = false } = target.settings
  const toBytes = bytesFor(content)
  const areRecords = content === 'records' && source.settings.content === 'records'
  const partitionOf = (data: Uint8Array, block: StreamRecord): number => {
    if (count === 1) {
      return 0
    }
    // If the pipeline has no map, and both streams have the same number of partitions, a block is copied into the
    // partition with the same number. `block.partitions` is the number of partitions that the source had when the block
    // was written, so adding partitions to the source later doesn't change where the result belongs.
    if (map == null && block.partitions === count) {
      return (placedKeys ? partitionOfRecord(data, count) : undefined) ?? block.partition
    }
    return (content === 'records' ? partitionOfRecord(data, count) : undefined) ??
      partitionOfSequence(block.height, block.partition, count)
  }
  const route = (mapped: RecordInput | null | undefined, block: StreamRecord): Routed | undefined => {
    if (mapped == null) {
      return undefined
    }
    if (source.settings.content === 'records') {
      checkNotWrapped(mapped, block, source)
      mapped = isDataOf(block, mapped) ? wholeRecordOf(block, source, target) : mapped
    }
    if (schemas.target != null && map != null) {
      mapped = untypedDataOf(schemas.target, mapped, content)
    } else if (schemas.target != null && block.valueBytes != null) {
      mapped = typedCopyOf(block, source, target, schemas.target) ?? mapped
    }
    const bytes = toBytes(mapped)
    const data = areRecords ? copiedRecord(bytes, { keepsId: map != null && !hasSameId(bytes, block.data) }) : bytes
    const partition = partitionOf(data, block)

    return { data, partition }
  }

  return block => {
    const mapped = mapBlock(block.withSchema(schemas.source))
    return isThenable(mapped) ? Promise.resolve(mapped).then(data => route(data, block)) : route(mapped, block)
  }
}

/** Returns true if a map's result has the id of its original. Any other id is one that the map has chosen. */
function hasSameId (result: Uint8Array, original: Uint8Array): boolean {
  const id = idOfRecord(result)
  const originalId = id == null ? undefined : idOfRecord(original)

  return id != null && originalId != null && bytesEqual(id, originalId)
}

/** Returns true for a promise of any realm or library. */
function isThenable<T> (value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}

type Described = { readonly settings: Pick<Settings, 'name' | 'content' | 'placedKeys'> }

/**
 * Returns the map of a pipeline that only copies. Between streams of the same kind, the data stays as it is. From a
 * stream of bytes to a stream of records, a block's data becomes a record's value. In the other direction, only the
 * record's value is copied. A tombstone has no value, so copying it into a stream of bytes stops the pipeline.
 */
function copyBetween ({ settings: source }: Described, { settings: target }: Described): MapRecord {
  if (source.content !== 'records' || target.content === 'records') {
    return ({ data }) => data
  }

  return block => {
    const { value } = block.parts()
    if (value == null) {
      throw new InvalidArgumentError(
        `record ${block.height} of ${source.name} is a tombstone, which ${target.name}, a stream of bytes, can't hold: write to a stream of records, or give a map that handles tombstones`
      )
    }
    return value
  }
}

/** Returns the copy of a block for a typed target; undefined if its schema leaves the value as it is. */
function typedCopyOf (
  block: StreamRecord,
  source: Described,
  target: Described,
  type: ValueType
): RecordInput | undefined {
  const value = changedCopyOf(type, block)
  if (value == null || target.settings.content !== 'records') {
    return value
  }

  return source.settings.content === 'records' ? { ...block.parts(), value } : { value }
}

/** Returns true if a map has returned `block.data` unchanged. */
function isDataOf ({ data }: StreamRecord, mapped: unknown): boolean {
  return ArrayBuffer.isView(mapped) && mapped.buffer === data.buffer && mapped.byteOffset === data.byteOffset &&
    mapped.byteLength === data.byteLength
}

/** @throws {InvalidArgumentError} if a map has taken a whole encoded record for that record's value */
function checkNotWrapped (mapped: RecordInput, block: StreamRecord, { settings: source }: Described): void {
  if (isRecordData(mapped) && isDataOf(block, mapped.value)) {
    throw new InvalidArgumentError(
      `the map returned a record of ${source.name} in its encoded form as a value, with its key and its headers: use record.bytes() instead of record.data`
    )
  }
}

/**
 * Returns an encoded record as the data for its copy, so that it doesn't become the value of another record.
 *
 * @throws {InvalidArgumentError} if the target is a stream of bytes, whose readers would misread the encoding
 */
function wholeRecordOf (block: StreamRecord, { settings: source }: Described, target: Described): RecordInput {
  const { name, content } = target.settings
  if (content !== 'records') {
    throw new InvalidArgumentError(
      `the map returned a record of ${source.name} in its encoded form, and ${name} is a stream of bytes: return record.bytes()`
    )
  }

  return asStored(block.data)
}
