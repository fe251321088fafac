/**
 * Computes the size of a stream from its descriptors, wherever its segments are, to check quotas before the next
 * segment.
 */
import { nextCapacity } from '../../chain/index.js'
import { PAGE_BYTES } from '../../storage/segments/segment-header.js'
import type { Settings } from '../../chain/index.js'
import type { ShardCatalog } from '../ports.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** When a change of settings ends a segment, this fraction of its capacity doesn't count against the quota. */
const FREE_SHARE = 0.1

/** A stream's newest segment, which is sealed if the stream is locked. */
type NewestShard = Pick<SegmentOwner, 'stream' | 'descriptor' | 'store'>

export interface StreamBytesOptions {
  readonly segments: Pick<SegmentList, 'firstKept'>
  readonly sealHistory: Pick<SealHistory, 'find'>
  readonly catalog: Pick<ShardCatalog, 'archivedBelow'>
}

export class StreamBytes {
  readonly #options: StreamBytesOptions

  constructor (options: StreamBytesOptions) {
    this.#options = options
  }

  /** Returns the size of one copy of the frames that are kept, in bytes. */
  async of (newest: NewestShard): Promise<number> {
    const from = this.#firstKept(newest)
    const newestBytes = from > newest.descriptor.number ? 0 : newest.store.usedBytes

    return await this.#sealed(newest, from) + newestBytes + generationOf(newest, from)
  }

  /** Returns the disk space of all copies together, by default with the newest segment at its full capacity. */
  async ofCopies (owner: SegmentOwner, newestBytes = owner.descriptor.capacity): Promise<number> {
    return await this.#ofCopies(owner, this.#firstKept(owner), newestBytes, 0, owner.descriptor.settings)
  }

  /**
   * Like `ofCopies`, after another segment was added and those before a number were trimmed. If a change of settings
   * ends the newest segment, it counts with its actual size, and a small part is free: an exhausted quota must not
   * prevent the change. All segments count with the new replication, because they get that many copies.
   */
  async withNext (owner: SegmentOwner, keptFrom = 0, settings?: Settings): Promise<number> {
    const { descriptor, store } = owner
    const next = settings ?? descriptor.settings
    const from = Math.max(keptFrom, this.#firstKept(owner))
    const freeBytes = Math.floor(descriptor.capacity * FREE_SHARE) // the catalog only accepts whole bytes
    const before = settings == null
      ? await this.#ofCopies(owner, from, descriptor.capacity, 0, next)
      : await this.#ofCopies(owner, from, store.usedBytes, freeBytes, next)

    return before + nextCapacity(descriptor, next, settings == null) * next.replication
  }

  /** Archived segments count once. Each file also has a header, so that empty segments aren't free. */
  async #ofCopies (
    owner: SegmentOwner,
    from: number,
    newestBytes: number,
    freeBytes: number,
    { replication }: Settings
  ): Promise<number> {
    const { number } = owner.descriptor
    const files = async (from: number): Promise<number> =>
      await this.#sealed(owner, from) + Math.max(0, number - from) * PAGE_BYTES
    const firstLocal = Math.max(from, this.#options.catalog.archivedBelow(owner.stream))
    const local = await files(firstLocal)
    const archived = firstLocal === from ? 0 : await files(from) - local
    const copy = local + (from > number ? 0 : newestBytes) + generationOf(owner, from)

    return archived + Math.max(0, copy - freeBytes) * replication
  }

  /** Returns the size of the frames from a segment up to the newest one. Unknown segments count as full. */
  async #sealed (
    { stream, descriptor: { number, baseBytes = 0, settings } }: NewestShard,
    from: number
  ): Promise<number> {
    if (from === 0 || from >= number) {
      return from >= number ? 0 : baseBytes
    }
    const first = await this.#options.sealHistory.find(stream, { number: from })

    return first?.number === from
      ? baseBytes - first.baseBytes
      : Math.min(baseBytes, (number - from) * settings.segmentBytes)
  }

  #firstKept ({ stream }: NewestShard): number {
    return this.#options.segments.firstKept(stream)?.number ?? 0
  }
}

/** Returns the size of the stream's compacted records, or 0 if keeping the segments from `from` on trims them. */
function generationOf ({ descriptor: { firstKept, compacted } }: NewestShard, from: number): number {
  return from <= (firstKept?.number ?? 0) ? compacted?.bytes ?? 0 : 0
}
