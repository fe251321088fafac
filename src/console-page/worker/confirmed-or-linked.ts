/** Reads what a majority vouches for. Without a majority, takes the word of one node, and the page says so. */
import { NotKnownYetError, UnconfirmedError } from '../../base/errors.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import type { Client } from '../../api/client.js'
import type { Stream } from '../../api/stream.js'
import type { ReadBatch } from '../../client/read/survivor-batch.js'
import type { ReadOptions } from '../../client/read/read-options.js'
import type { Partition } from '../../client/partition.js'
import type { Trust } from '../../client/validators.js'
import type { Mark } from '../messages.js'

export interface OpenedStream {
  readonly stream: Partition
  /** false if only one node has said that the name means this stream */
  readonly isNameConfirmed: boolean
}

/** Makes a call, and repeats it with `trust: 'node'` if no majority confirms its result. */
export async function confirmedOrLinked<T> (call: (trust: Trust) => Promise<T>): Promise<T> {
  return await call('majority').catch(async (err: unknown) => {
    rethrowUnlessUnconfirmed(err)
    return await call('node')
  })
}

/** Opens a stream, or the first of its partitions. */
export async function openStream (client: Client, name: string, signal?: AbortSignal): Promise<OpenedStream> {
  return await confirmedOrLinked(async trust => ({
    stream: await client.openPartition(name, { trust, signal }),
    isNameConfirmed: trust === 'majority'
  }))
}

/** Opens a stream with all its partitions, or the one that the name selects. */
export async function openWhole (client: Client, name: string, signal?: AbortSignal): Promise<Stream> {
  return await confirmedOrLinked(async trust => await client.openStream(name, { trust, signal }))
}

/** Returns the end of a stream as one node has it, and whether there are no data blocks before it. */
export async function endOf (stream: Partition, signal: AbortSignal): Promise<{ end: number, isEmpty: boolean }> {
  try {
    const { end, token } = await stream.tail({ fresh: false, trust: 'node', signal })
    return { end, isEmpty: token == null }
  } catch (err) {
    if (!(err instanceof NotKnownYetError)) {
      throw err
    }
    return { end: err.end, isEmpty: false }
  }
}

/** Yields the confirmed batches of a range, and then the rest as far as one node knows that it is committed. */
export async function* batchesOf (
  stream: Partition,
  range: Pick<ReadOptions, 'from' | 'signal' | 'trust' | 'until'>
): AsyncGenerator<ReadBatch, void, undefined> {
  let { from } = range
  for (const options of [{}, { trust: 'node', fresh: false }] as const) {
    try {
      for await (const batch of stream.batches({ ...range, ...options, from, horizon: ANY_HORIZON })) {
        from = batch.to
        yield batch
      }
      return
    } catch (err) {
      rethrowUnlessUnconfirmed(err)
    }
  }
}

export function markOf ({ confirmedBy }: ReadBatch): Mark {
  return confirmedBy > 0 ? 'verified' : 'linked'
}

/** A node that has lost its master may not even know how far its blocks are committed. */
export function rethrowUnlessUnconfirmed (err: unknown): void {
  if (!(err instanceof UnconfirmedError || err instanceof NotKnownYetError)) {
    throw err
  }
}
