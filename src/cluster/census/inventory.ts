/** Reports what this node has of a stream. */
import { joined, without } from '../../chain/heights.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Descriptor, Height, StreamId, Timestamp } from '../../chain/index.js'
import type { NewestListed, OpenShard, StreamInventory } from '../../protocols/redundancy/redundancy.pb.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { Clock } from '../../base/clock.js'

/**
 * A shard counts as a copy unless it lacks a committed block that is older than this, in microseconds. This tolerance
 * is needed because, under load, every follower lacks the blocks of the last milliseconds.
 */
export const LAG_MICROS_MAX = 2_000_000

export interface InventoryOptions {
  readonly segments: SegmentList
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly shards: Pick<ShardManager, 'owner' | 'ownersOf'>
  readonly heads: Pick<StreamHeads, 'isLocked'>
  readonly clock: Clock
}

/** Returns which segments of a stream this node has; undefined if this node knows no segment of the stream. */
export function inventoryOf (stream: StreamId, options: InventoryOptions): StreamInventory | undefined {
  const { segments, sealedSegments, shards, heads } = options
  const newest = segments.newest(stream)
  if (newest == null) {
    return undefined
  }

  const unlisted = { from: -1, to: segments.of(stream)[0]?.number ?? Infinity }
  const sealed = without(sealedSegments.held.servedRuns(stream), [unlisted])
  const open: OpenShard[] = []
  for (const owner of shards.ownersOf(stream).filter(({ segment }) => segments.getKept(segment) != null)) {
    const { number } = owner.descriptor
    if (hasSeal(owner)) {
      sealed.push({ from: number, to: number + 1 })
    } else if (!owner.stopped) {
      const { epoch, role } = owner.status
      const isMaster = role === 'master' && owner.isServed
      open.push({ number, end: Math.min(owner.commitEnd, owner.durableEnd), epoch, isMaster })
    }
  }

  const hasLastSeal = shards.ownersOf(stream)
    .some(({ descriptor, status }) => descriptor.baseHeight === newest.baseHeight && status.sealAppended)

  return {
    stream,
    newest: newestListedOf(newest),
    firstKept: segments.firstKept(stream)?.number ?? 0,
    settledEnd: settledEndOf(stream, options),
    sealed: joined(sealed.sort((a, b) => a.from - b.from)),
    open,
    hasMoved: segments.hasMoved(stream),
    isSealing: hasLastSeal && !heads.isLocked(stream)
  }
}

export function newestListedOf ({ number, baseHeight, shards, settings: { replication } }: Descriptor): NewestListed {
  return { number, baseHeight, shards, replication }
}

/** Returns the height below which every copy must have a stream's blocks, as far as this node knows. */
function settledEndOf (stream: StreamId, { segments, shards, clock }: InventoryOptions): Height {
  const settledAt = clock.nowMicros() - LAG_MICROS_MAX
  const listed = segments.of(stream).findLast(({ baseTimestamp }) => baseTimestamp <= settledAt)
  if (listed == null) {
    return 0
  }
  const owner = shards.owner(listed.segment)

  return owner == null || owner.stopped ? listed.baseHeight : committedBefore(owner, settledAt)
}

/** Returns true if a shard has all blocks up to its certified seal on disk, even if its file isn't finished yet. */
function hasSeal ({ certificate, commitEnd, durableEnd }: SegmentOwner): boolean {
  return certificate != null && Math.min(commitEnd, durableEnd) >= certificate.end
}

/** Returns the height after the last committed block that is older than a time. */
function committedBefore ({ store, commitEnd }: SegmentOwner, time: Timestamp): Height {
  return Math.min(commitEnd, store.heightAt(time) ?? commitEnd)
}
