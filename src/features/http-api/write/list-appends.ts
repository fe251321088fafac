/** Appends the records of a request that has no producer, and compares a repeat with what was written first. */
import { IdConflictError, LostBlocksError, TrimmedError } from '../../../base/errors.js'
import { recoveryAround } from '../../../chain/index.js'
import {
  bytesEqual,
  decodeRecord,
  FRAME_BYTES_MAX,
  ID_HEADER,
  partitionName,
  toHex,
  wholeNameOf
} from '../../../chain/index.js'
import { partitionOfKey } from '../../../chain/records/partitioner.js'
import { contentHashOf, listCountOf } from '../../../chain/records/record-list.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import { HttpError } from '../problem.js'
import { findLoss } from '../../../client/read/resumed-read.js'
import { asStored } from '../../../client/write/block-data.js'
import type { Height, StreamId, StreamRecord } from '../../../chain/index.js'
import type { CoreStream, StreamAppendOptions } from '../../../client/core-stream.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { ListAppendResult } from '../../../client/write/acked-frame.js'
import type { Batch } from './batch.js'

/** Where a request's last record is. */
export interface Written {
  readonly partition: StreamId
  /** the height after the record */
  readonly end: Height
  /** undefined for a repeat whose last record is erased, compacted or trimmed */
  readonly token: string | undefined
  /** true if an earlier request has written all the records */
  readonly isRepeat?: boolean
}

/** The records that a partition has at the heights of a batch. */
interface Stored {
  readonly from: Height
  /** the records that aren't erased, compacted or trimmed */
  readonly blocks: readonly StreamBlock[]
  /** the headers that the stream indexes */
  readonly indexedHeaders: readonly string[] | undefined
}

export interface ListOptions {
  /** the condition of a request with a single batch */
  readonly expectTail?: string
  /** true if the caller may read the stream */
  readonly mayRead: boolean
}

/**
 * Appends one batch after the other, so that a failure leaves no gap within the request.
 *
 * @throws {IdConflictError} {@link HttpError} if an earlier request with the same id had other records
 */
export async function appendLists (
  stream: CoreStream,
  batches: readonly Batch[],
  { mayRead, ...condition }: ListOptions
): Promise<Written> {
  const { parts } = stream
  let partition = partitionForKeyless(stream, batches)
  let written: Written | undefined
  for (let batch = batches[0]; batch != null; batch = batch.next()) {
    // The library refuses to route a batch by its keys if the record with its id has none.
    const routing = written == null ? batch.records : batch.records.slice(0, 1)
    const hasKey = routing.some(({ key }) => key != null)
    const options = { ...condition, partition: hasKey ? undefined : partition }
    const result = await appendForClient(stream, batch, options, written)
    const target = await partitionWithNumber(stream, result.partition)
    if (written?.partition === target.id) {
      await checkNotLost(target, written.end, result.height)
    }
    const isRepeat = result.repeated === true
    let stored: readonly StreamBlock[] = []
    if (isRepeat) {
      const earlier = await earlierAttempt(target, result.height, batch)
      batch = earlier.batch
      stored = earlier.stored.blocks
      checkRepeat(batch, earlier.stored, mayRead)
    }
    const end = result.height + batch.blocks.length
    const token = result.tokens[batch.blocks.length - 1] ?? stored.find(({ height }) => height === end - 1)?.token
    partition = parts.isFixed ? undefined : result.partition
    written = { partition: target.id, end, token, isRepeat: isRepeat && written?.isRepeat !== false }
  }

  return written!
}

/** @param earlier - the end of the request's previous batch */
async function appendForClient (
  stream: CoreStream,
  { blocks }: Batch,
  given: Pick<StreamAppendOptions, 'expectTail' | 'partition'>,
  earlier: Written | undefined
): Promise<ListAppendResult> {
  // The node must not sign for its clients, which the library would do for a stream that requires signatures.
  const options = { ...given, sign: false }
  const list = blocks.map(asStored)
  try {
    return await stream.append(list, options)
  } catch (err) {
    // The error's advice, to use another id, would make the client write a list's equal records twice.
    if (err instanceof IdConflictError && (blocks.length > 1 || earlier != null)) {
      throw otherRecordsFrom(err.height)
    }
    // The node's writer fails once if a recovery has lost its earlier records, which usually belong to other requests.
    if (!(err instanceof LostBlocksError)) {
      throw err
    }
    if (earlier?.partition === err.stream && recoveryAround([err], earlier.end) != null) {
      throw new HttpError(503, err)
    }
    return await stream.append(list, options)
  }
}

/**
 * The node's writer only notices the loss of its own records, and not that of a batch which another node has written.
 *
 * @throws {HttpError} if a recovery below the height `next` has lost the batch that ends at `end`
 */
async function checkNotLost (partition: Partition, end: Height, next: Height): Promise<void> {
  const lost = await findLoss(partition, end, next)
  if (lost != null) {
    throw new HttpError(503, lost)
  }
}

/** Returns the position of a request with an id, if its last batch is the last that a locked partition has got. */
export async function listBeforeLock (
  partition: Partition,
  batches: readonly Batch[],
  { height: end, token }: { readonly height: Height, readonly token: string | undefined },
  mayRead: boolean
): Promise<Written | undefined> {
  const batch = batches.at(-1)!
  const from = end - batch.blocks.length
  const id = headerIn(batch.records[0]!, ID_HEADER)
  if (id == null || from < 0) {
    return undefined
  }
  const stored = await storedAt(partition, from, batch.blocks.length)
  const first = firstIn(stored)
  if (first == null || headerIn(decodeRecord(first), ID_HEADER) !== id) {
    return undefined
  }
  checkRepeat(batch, stored, mayRead)

  return { partition: partition.id, end, token, isRepeat: true }
}

/** After a stream has grown, a request for a single partition can be the repeat of a request that another one has. */
async function partitionWithNumber ({ parts }: CoreStream, number: number): Promise<Partition> {
  const { context, settings } = parts.first

  return parts.all[number - parts.base] ??
    await context.streams.openPartition(partitionName(wholeNameOf(settings), number))
}

/** Returns the partition of a request's keys, to which its batches without a key have to go too. */
function partitionForKeyless ({ parts }: CoreStream, batches: readonly Batch[]): number | undefined {
  const key = parts.count === 1
    ? undefined
    : batches.flatMap(({ records }) => records).find(({ key }) => key != null)?.key

  return key && partitionOfKey(key, parts.count)
}

/** Returns a repeated batch as the earlier attempt has cut it, and the records that are stored at its heights. */
async function earlierAttempt (
  partition: Partition,
  from: Height,
  repeated: Batch
): Promise<{ readonly batch: Batch, readonly stored: Stored }> {
  const stored = await storedAt(partition, from, repeated.blocks.length)
  const first = firstIn(stored)
  const batch = first == null ? repeated : repeated.cutLike(first)

  return { batch, stored: batch === repeated ? stored : await storedAt(partition, from, batch.blocks.length) }
}

async function storedAt (partition: Partition, from: Height, count: number): Promise<Stored> {
  const { end } = await partition.tail()
  const blocks: StreamBlock[] = []
  let bytes = 0
  try {
    for await (
      const block of partition.stream({ from, until: Math.min(from + count, end), horizon: ANY_HORIZON, fresh: true })
    ) {
      blocks.push(block)
      bytes += block.data.length
      if (bytes > FRAME_BYTES_MAX) {
        break // These records can't all be of one batch.
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
  }

  return { from, blocks, indexedHeaders: partition.settings.indexedHeaders }
}

/** Returns the record at a batch's first height, unless it is erased, compacted or trimmed. */
function firstIn ({ from, blocks: [block] }: Stored): Uint8Array | undefined {
  return block?.height === from ? block.data : undefined
}

/**
 * Compares a batch with the records that are stored at its heights. A locked stream compares nothing itself, and a
 * master can't compare the records that an earlier attempt has put into a longer batch.
 *
 * @throws {HttpError} if they differ
 */
function checkRepeat ({ blocks: repeated }: Batch, stored: Stored, mayRead: boolean): void {
  const { from, blocks, indexedHeaders } = stored
  const first = firstIn(stored)
  if (first == null) {
    return // Without the first record, it is unknown how many there were.
  }
  const count = listCountOf(repeated[0]!)
  // A request whose first record has its own id only gets its count when it is appended.
  const total = count.inBatch === repeated.length ? count.total : repeated.length
  const isSame = ({ height, data }: StreamBlock): boolean =>
    bytesEqual(contentHashOf(data, indexedHeaders), contentHashOf(repeated[height - from]!, indexedHeaders))
  // Any writer can store a false count, so the records after the first one may be other writers'. A caller that can't
  // read must not learn whether it has guessed them.
  const compared = mayRead ? blocks : blocks.slice(0, 1)
  if (listCountOf(first).total !== total || !compared.every(isSame)) {
    throw otherRecordsFrom(from)
  }
}

function otherRecordsFrom (from: Height): HttpError {
  return new HttpError(
    422,
    `An earlier request with this Idempotency-Key has written other records, from the height ${from} on. Those records are in the stream, so don't send them again with a new key. Only use a new key for records that the earlier request didn't have`
  )
}

function headerIn ({ headers }: StreamRecord, name: string): string | undefined {
  const value = headers.findLast(header => header.name === name)?.value

  return value && toHex(value)
}
