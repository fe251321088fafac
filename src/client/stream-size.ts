/** Computes what a partition keeps from the totals in its descriptors, so it doesn't matter where its segments are. */
import type { Descriptor, Height } from '../chain/index.js'
import type { ClientContext } from './client-context.js'
import type { StreamOf } from './read/proven-segments.js'

/** What a stream keeps: archived segments and the survivors of compactions count, and trimmed segments don't. */
export interface StreamSize {
  /** the number of blocks, including those that nodes write, such as seals. The gaps of recoveries have none */
  readonly blocks: number
  /** the size of one copy of their frames */
  readonly bytes: number
}

/** A partition's newest segment, whose size no descriptor has yet. */
export interface NewestSegment {
  readonly number: number
  readonly end: Height
  readonly bytes: number
}

type SizeContext = Pick<ClientContext, 'proven' | 'metadata'> & StreamOf

/** @throws {StreamUnavailableError} if no node proves the newest segment, or the first one that is kept */
export async function sizeUpTo (context: SizeContext, newest: NewestSegment, signal: AbortSignal): Promise<StreamSize> {
  const { descriptor: last } = await context.proven.at(context, newest.number, signal)
  const { descriptor: first } = await context.proven.at(context, last.firstKept?.number ?? 0, signal)
  const { records = 0, bytes = 0 } = last.compacted ?? {}

  return {
    blocks: newest.end - first.baseHeight - (gapsBefore(last) - gapsBefore(first)) + records,
    bytes: (last.baseBytes ?? 0) - (first.baseBytes ?? 0) + newest.bytes + bytes
  }
}

/** Asks for the newest segment, of which only its shards know the size. @throws {StreamUnavailableError} */
export async function newestSegment (
  { metadata, stream }: SizeContext,
  signal: AbortSignal
): Promise<Omit<NewestSegment, 'end'>> {
  const { master, tail: { number, shards } } = await metadata.newest(stream, signal)
  for (const { peerId } of [master ?? [], shards].flat()) {
    const answer = await metadata.ask(metadata.peer(peerId), { key: { stream }, fromNumber: number, limit: 1 }, signal)
      .catch(() => signal.throwIfAborted()) // try the next shard
    const bytes = answer?.segments[0]?.bytes
    if (bytes != null) {
      return { number, bytes }
    }
  }

  throw metadata.unavailable(stream)
}

function gapsBefore ({ lastRecovery }: Descriptor): number {
  return lastRecovery?.gaps ?? 0
}
