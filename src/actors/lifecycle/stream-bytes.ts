/**
 * Computes the disk space of a stream, as the master of its newest segment knows it, to check quotas before the next
 * segment.
 */
import { nextCapacity } from '../../chain/index.js'
import type { SegmentId, Settings } from '../../chain/index.js'
import type { Storage } from '../../storage/segment-store.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** fraction of a segment that a stream may use without charge for earlier segments when its settings change */
const FREE_SHARE = 0.1

export interface StreamBytesOptions {
  readonly segments: SegmentList
  readonly storage: Pick<Storage, 'fileBytes'>
  readonly shards: {
    /** returns the owner of an open segment */
    get(segment: SegmentId): SegmentOwner | undefined
  }
}

export class StreamBytes {
  readonly #options: StreamBytesOptions

  constructor (options: StreamBytesOptions) {
    this.#options = options
  }

  /**
   * Returns the size of one copy, in bytes.
   *
   * @param keptFrom - number of the first segment to count @default the first one that is kept
   * @param isGrowing - count the newest segment with its full capacity @default true
   */
  of (
    { stream, store, descriptor: { number, capacity, settings, firstKept, compacted } }: SegmentOwner,
    keptFrom = this.#options.segments.firstKept(stream)?.number ?? 0,
    isGrowing = true
  ): number {
    const { segments, storage, shards } = this.#options
    const { segment: newest } = store.header
    const others = segments.of(stream).filter(other => other.number >= keptFrom && other.segment !== newest)
      .map(({ segment }) => shards.get(segment)?.store.usedBytes ?? storage.fileBytes(segment) ?? settings.segmentBytes)
    const own = number < keptFrom ? 0 : isGrowing ? capacity : store.usedBytes
    const generation = keptFrom <= (firstKept?.number ?? 0) ? compacted?.bytes ?? 0 : 0

    return others.reduce((sum, bytes) => sum + bytes, own + generation)
  }

  /**
   * Returns the size of all copies together after another segment was added and those before a number were trimmed. If
   * a change of settings ends the newest segment, it counts with its actual size, and a small part is free: an
   * exhausted quota must not prevent the change.
   */
  withNext (owner: SegmentOwner, keptFrom = 0, settings?: Settings): number {
    const { settings: now } = owner.descriptor
    const next = settings ?? now
    const free = settings == null ? 0 : owner.descriptor.capacity * FREE_SHARE

    return Math.max(0, this.of(owner, keptFrom, settings == null) - free) * now.replication +
      nextCapacity(owner.descriptor, next, settings == null) * next.replication
  }
}
