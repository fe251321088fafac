/** Appends the records of a request as one list. */
import { IdConflictError, LostRecordsError, TrimmedError } from '../../../base/errors.js'
import { partitionName, wholeNameOf } from '../../../chain/index.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import { asStored } from '../../../client/write/record-input.js'
import { HttpError } from '../problem.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CoreStream, StreamAppendOptions } from '../../../client/core-stream.js'
import type { Partition } from '../../../client/partition.js'
import type { ListAppendResult } from '../../../client/write/acked-batch.js'

export type ListCondition = Pick<StreamAppendOptions, 'expectTail' | 'ifAbsent' | 'ifHeight'>

/** Where a request's last record is. */
export interface Written {
  readonly partition: StreamId
  /** the height after the record */
  readonly end: Height
  /** undefined for a repeat whose last record is erased, compacted or trimmed */
  readonly token: string | undefined
  /** true if an earlier request has written the records */
  readonly isRepeat: boolean
}

/** @throws {IdConflictError} {@link HttpError} if an earlier request with the same id had other records */
export async function appendForClient (
  stream: CoreStream,
  blocks: readonly Uint8Array[],
  condition: ListCondition
): Promise<ListAppendResult> {
  // The node must not sign for its clients, which the library would do for a stream that requires signatures.
  const options = { ...condition, sign: false }
  const list = blocks.map(asStored)
  try {
    return await stream.append(list, options)
  } catch (err) {
    // The error's advice, to use another id, would make the client write a list's equal records twice.
    if (err instanceof IdConflictError && blocks.length > 1) {
      throw new HttpError(
        422,
        `An earlier request with this Idempotency-Key has written other records, from the height ${err.height} on. Those records are in the stream, so don't send them again with a new key. Only use a new key for records that the earlier request didn't have`
      )
    }
    // The node's writer fails once if a recovery has lost its earlier records, which belong to other requests.
    if (!(err instanceof LostRecordsError)) {
      throw err
    }
    return await stream.append(list, options)
  }
}

/** Returns where the last of `count` appended records is. */
export async function writtenBy (stream: CoreStream, result: ListAppendResult, count: number): Promise<Written> {
  const partition = await partitionWithNumber(stream, result.partition)
  const end = result.height + count
  // The result of a repeat only has the token of the first record.
  const token = result.tokens[count - 1] ?? await tokenAt(partition, end - 1)

  return { partition: partition.id, end, token, isRepeat: result.repeated === true }
}

/** After a stream has grown, a request for a single partition can be the repeat of a request that another one has. */
async function partitionWithNumber ({ parts }: CoreStream, number: number): Promise<Partition> {
  const { context, settings } = parts.first

  return parts.all[number - parts.base] ??
    await context.streams.openPartition(partitionName(wholeNameOf(settings), number))
}

/** Returns undefined if the record is erased, compacted or trimmed. */
async function tokenAt (partition: Partition, height: Height): Promise<string | undefined> {
  const { end } = await partition.tail()
  const range = { from: height, until: height + 1, horizon: ANY_HORIZON, fresh: true }
  if (height >= end) {
    return undefined // Nothing is left of the first request, so its repeat may claim any length.
  }
  try {
    for await (const { token } of partition.stream(range)) {
      return token
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
  }

  return undefined
}
