/** Reports what this node has of a stream. */
import { areOnSameNodes } from '../../../placement/holders.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { OpenShard, StreamInventory } from '../protocol/redundancy.pb.js'

/**
 * A shard counts as a copy unless it lacks a committed block that is older than this, in microseconds. This tolerance
 * is needed because, under load, every follower lacks the blocks of the last milliseconds.
 */
export const LAG_MICROS_MAX = 2_000_000

export type InventoryOptions = Pick<Core, 'segments' | 'sealedSegments' | 'shards' | 'clock'>

/** Returns which segments of a stream this node has; undefined if this node knows no segment of the stream. */
export function inventoryOf (stream: StreamId, options: InventoryOptions): StreamInventory | undefined {
  const { segments, sealedSegments, shards, clock } = options
  const newest = segments.newest(stream)
  if (newest == null) {
    return undefined
  }

  const settledAt = clock.nowMicros() - LAG_MICROS_MAX
  const firstNeeded = segments.firstNeeded(stream)
  const sealed: Array<{ from: number, to: number }> = []
  const open: OpenShard[] = []
  let settledEnd = 0
  let hasMoved = false
  for (const listed of segments.of(stream)) {
    const { segment, number } = listed
    const owner = shards.owner(segment)
    const previous = sealed.at(-1)
    if (sealedSegments.serves(segment) || (owner != null && hasSeal(owner))) {
      if (previous?.to === number) {
        previous.to++
      } else {
        sealed.push({ from: number, to: number + 1 })
      }
    } else if (owner != null && !owner.stopped) {
      open.push({ number, end: Math.min(owner.commitEnd, owner.durableEnd) })
    }
    if (listed.baseTimestamp <= settledAt) {
      settledEnd = owner == null || owner.stopped ? listed.baseHeight : committedBefore(owner, settledAt)
    }
    hasMoved ||= number >= firstNeeded && !areOnSameNodes(listed.shards, newest.shards)
  }

  const { number, baseHeight, settings: { replication } } = newest

  return {
    stream,
    newest: { number, baseHeight, shards: newest.shards, replication },
    firstKept: segments.firstKept(stream)?.number ?? 0,
    settledEnd,
    sealed,
    open,
    hasMoved
  }
}

/** Returns true if a shard has all blocks up to its certified seal on disk, even if its file isn't finished yet. */
function hasSeal ({ certificate, commitEnd, durableEnd }: SegmentOwner): boolean {
  return certificate != null && Math.min(commitEnd, durableEnd) >= certificate.end
}

/** Returns the height after the last committed block that is older than a time. */
function committedBefore ({ store, commitEnd }: SegmentOwner, time: Timestamp): Height {
  return Math.min(commitEnd, store.heightAt(time) ?? commitEnd)
}
