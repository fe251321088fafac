import type { ShardWatcher } from '../runtime/shard-selection.js'
import type { SegmentId, StreamId } from '../../chain/index.js'
import type { ShardRecord } from '../../storage/segment-store.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** The owners of a node's open shards, by segment, and that of each stream's newest segment. */
export class OpenShards implements Iterable<SegmentOwner> {
  readonly #owners = new Map<SegmentId, SegmentOwner>()
  readonly #tails = new Map<StreamId, SegmentOwner>()
  readonly #byStream = new Map<StreamId, readonly SegmentOwner[]>()
  readonly #watchers: Array<ShardWatcher<SegmentOwner>> = []
  /** how many of these segments each peer has a shard of */
  readonly #shared = new Map<string, number>()

  get size (): number {
    return this.#owners.size
  }

  get (segment: SegmentId): SegmentOwner | undefined {
    return this.#owners.get(segment)
  }

  /** Returns the owners of a stream's shards, ordered by number. */
  of (stream: StreamId): readonly SegmentOwner[] {
    return this.#byStream.get(stream) ?? []
  }

  [Symbol.iterator] (): Iterator<SegmentOwner> {
    return this.#owners.values()
  }

  /**
   * Returns the owner of a stream's newest segment. A failed one stays here with its queued appends until another one
   * runs.
   */
  tail (stream: StreamId): SegmentOwner | undefined {
    return this.#tails.get(stream)
  }

  /** Returns true if a peer has a shard of any of these segments. */
  isSharedWith (peer: string): boolean {
    return this.#shared.has(peer)
  }

  #countShared ({ descriptor }: SegmentOwner, change: 1 | -1): void {
    for (const { peerId } of descriptor.shards) {
      const count = (this.#shared.get(peerId) ?? 0) + change
      if (count === 0) {
        this.#shared.delete(peerId)
      } else {
        this.#shared.set(peerId, count)
      }
    }
  }

  watch (watcher: ShardWatcher<SegmentOwner>): void {
    this.#watchers.push(watcher)
  }

  /** Reports to the watchers that an owner is no longer quiesced. */
  wake (owner: SegmentOwner): void {
    if (this.#owners.get(owner.segment) === owner) {
      for (const watcher of this.#watchers) {
        watcher.onAwake(owner)
      }
    }
  }

  /** Adds a running owner, which replaces an earlier one of the same segment. */
  add (owner: SegmentOwner): void {
    const before = this.#tails.get(owner.stream)
    this.drop(owner.segment)
    this.#owners.set(owner.segment, owner)
    this.#countShared(owner, 1)
    const others = this.of(owner.stream)
    this.#byStream.set(owner.stream, others.concat(owner).sort((a, b) => a.descriptor.number - b.descriptor.number))
    this.wake(owner)
    if (before == null || before.descriptor.number <= owner.descriptor.number) {
      this.#tails.set(owner.stream, owner)
      if (before != null && before !== owner) {
        owner.adoptParked(before.takeParked())
      }
    }
    learnSealed(this.#owners.get(owner.openProof.certificate?.segment ?? ''), owner)
    learnSealed(owner, this.#tails.get(owner.stream))
  }

  /** Removes a failed owner that is about to be replaced. */
  drop (segment: SegmentId): void {
    const owner = this.#owners.get(segment)
    if (owner == null) {
      return
    }
    this.#owners.delete(segment)
    this.#countShared(owner, -1)
    const others = this.of(owner.stream).filter(other => other !== owner)
    if (others.length === 0) {
      this.#byStream.delete(owner.stream)
    } else {
      this.#byStream.set(owner.stream, others)
    }
    for (const watcher of this.#watchers) {
      watcher.onGone(owner)
    }
  }

  /** Removes a retired shard, whether its owner is running or has failed. */
  end ({ stream, segment }: Pick<ShardRecord, 'stream' | 'segment'>): void {
    this.drop(segment)
    if (this.#tails.get(stream)?.segment === segment) {
      this.#tails.delete(stream)
    }
  }
}

/**
 * Notifies a shard without a master that its segment is sealed, with the certificate in the next segment's open proof:
 * the other shards may have lost theirs.
 */
function learnSealed (owner?: SegmentOwner, next?: SegmentOwner): void {
  const certificate = next?.openProof.certificate
  if (
    owner != null && (owner.master == null || owner.isQuiesced) && owner.certificate == null &&
    certificate?.segment === owner.segment
  ) {
    owner.learnSealed(certificate)
  }
}
