/**
 * Computes the size of a partition from the running totals in its descriptors. So no segment has to be read, and it
 * doesn't matter where the segments are stored.
 */
import { SEGMENTS_PER_LOOKUP } from './routing/segment-listing.js'
import type { Descriptor, Height } from '../chain/index.js'
import type { ClientContext } from './client-context.js'
import type { StreamOf } from './read/proven-segments.js'

/** What a stream keeps: archived segments and the survivors of compactions count, and trimmed segments don't. */
export interface StreamSize {
  /**
   * the number of records, including those that nodes write, such as seals. Heights that a recovery has skipped don't
   * count
   */
  readonly entries: number
  /** the bytes of one copy of these records, including the headers of their batches */
  readonly bytes: number
}

/**
 * A partition's newest segment. Its size isn't in any descriptor yet, because only the next segment's descriptor will
 * include it.
 */
export interface NewestSegment {
  readonly number: number
  readonly end: Height
  readonly bytes: number
}

type SizeContext = Pick<ClientContext, 'proven' | 'metadata'> & StreamOf

/**
 * Returns the size of what a partition keeps, up to the end of `newest`.
 *
 * @throws {StreamUnavailableError} if no node proves the newest segment, or the first segment that is kept
 */
export async function sizeUpTo (context: SizeContext, newest: NewestSegment, signal: AbortSignal): Promise<StreamSize> {
  const { descriptor: last } = await context.proven.at(context, newest.number, signal)
  const { descriptor: first } = await context.proven.at(context, last.firstKept?.number ?? 0, signal)
  const { records = 0, bytes = 0 } = last.compacted ?? {}

  return {
    entries: newest.end - first.baseHeight - (gapsBefore(last) - gapsBefore(first)) + records,
    bytes: (last.baseBytes ?? 0) - (first.baseBytes ?? 0) + newest.bytes + bytes
  }
}

/**
 * Asks the shards of the newest segment for that segment's size, which only they know.
 *
 * @throws {StreamUnavailableError}
 */
export async function newestSegment (
  { metadata, stream }: SizeContext,
  signal: AbortSignal
): Promise<Omit<NewestSegment, 'end'>> {
  const { master, tail: { number, shards } } = await metadata.newest(stream, signal)
  for (const { peerId } of [master ?? [], shards].flat()) {
    const answer = await metadata.ask(metadata.peer(peerId), { key: { stream }, fromNumber: number, limit: 1 }, signal)
      .catch(() => signal.throwIfAborted()) // Try the next shard.
    const bytes = answer?.segments[0]?.bytes
    if (bytes != null) {
      return { number, bytes }
    }
  }

  throw metadata.unavailable(stream)
}

/**
 * Returns the disk space of one copy of a partition's segments, as the nodes with files of them report it. It asks the
 * shards of the newest segment first, and other nodes only for segments that these shards lack.
 */
export async function storedBytesOf ({ metadata, stream }: SizeContext, signal: AbortSignal): Promise<number> {
  const { master, tail } = await metadata.newest(stream, signal)
  const peers = new Set([master ?? [], tail.shards].flat().map(({ peerId }) => peerId))
  const stored = new Map<number, number | undefined>()
  for (const peerId of peers) {
    for (let fromNumber = 0; fromNumber <= tail.number;) {
      const answer = await metadata.ask(metadata.peer(peerId), {
        key: { stream },
        fromNumber,
        limit: SEGMENTS_PER_LOOKUP
      }, signal)
        .catch(() => signal.throwIfAborted()) // Try the next node.
      for (const { number, storedBytes, shards, archived } of answer?.segments ?? []) {
        stored.set(number, stored.get(number) ?? storedBytes ?? (archived === true ? 0 : undefined))
        if (stored.get(number) == null) {
          for (const shard of shards) {
            peers.add(shard.peerId)
          }
        }
      }
      fromNumber = Math.max(fromNumber, answer?.segments.at(-1)?.number ?? Infinity) + 1
    }
    if (stored.size > 0 && ![...stored.values()].includes(undefined)) {
      break
    }
  }

  return [...stored.values()].reduce((sum: number, bytes = 0) => sum + bytes, 0)
}

function gapsBefore ({ lastRecovery }: Descriptor): number {
  return lastRecovery?.gaps ?? 0
}
