/** Reads what a majority vouches for. Without a majority, takes the word of one node, and the page says so. */
import { UnconfirmedError } from '../../../base/errors.js'
import type { Client, ReadOptions, Stream, Trust, VerifiedBatch } from '../../../client/index.js'
import type { Mark } from '../messages.js'

export interface OpenedStream {
  readonly stream: Stream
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

export async function openStream (client: Client, name: string, signal?: AbortSignal): Promise<OpenedStream> {
  return await confirmedOrLinked(async trust => ({
    stream: await client.openStream(name, { trust, signal }),
    isNameConfirmed: trust === 'majority'
  }))
}

/** Yields the confirmed batches of a range, and then the rest as one node has it. */
export async function* batchesOf (
  stream: Stream,
  range: Pick<ReadOptions, 'from' | 'signal' | 'until'>
): AsyncGenerator<VerifiedBatch, void, undefined> {
  let { from } = range
  try {
    for await (const batch of stream.frames(range)) {
      from = batch.to
      yield batch
    }
  } catch (err) {
    rethrowUnlessUnconfirmed(err)
    yield* stream.frames({ ...range, from, fresh: false, trust: 'node' })
  }
}

export function markOf ({ confirmedBy }: VerifiedBatch): Mark {
  return confirmedBy > 0 ? 'verified' : 'linked'
}

export function rethrowUnlessUnconfirmed (err: unknown): void {
  if (!(err instanceof UnconfirmedError)) {
    throw err
  }
}
