import { firstIndexIn } from '../../base/first-index.js'
import { interned } from '../../base/interned.js'
import { joined, without } from '../../chain/heights.js'
import type { Run } from '../../chain/heights.js'
import type { Height, SegmentId, StreamId } from '../../chain/index.js'
import type { ShardRecord } from '../../storage/segment-store.js'

/** The part of a shard's record that is always in memory. A node may have hundreds of thousands of them. */
export interface HeldShard
  extends Pick<ShardRecord, 'stream' | 'segment' | 'number' | 'state' | 'erasedTo' | 'isLastCopy'>
{
  /** the height after the segment's seal; undefined if the record has no certificate */
  readonly certifiedEnd?: Height
}

/** Returns the part of a record that stays in memory. */
export function heldShardOf (record: ShardRecord): HeldShard {
  return {
    stream: interned(record.stream),
    segment: interned(record.segment),
    number: record.number,
    state: record.state,
    erasedTo: record.erasedTo,
    isLastCopy: record.isLastCopy,
    certifiedEnd: record.certificate?.end
  }
}

/**
 * The shards of a node that aren't open, with indexes, so that no question about them has to visit all. A shard is
 * served if its state is `sealed`. The returned lists are the indexes themselves: copy them before an `await`.
 */
export class HeldShards {
  readonly #byId = new Map<SegmentId, HeldShard>()
  /** Each list is ordered by number. After a recovery, two shards can have the same number. */
  readonly #byStream = new Map<StreamId, HeldShard[]>()
  readonly #servedRuns = new Map<StreamId, readonly Run[]>()
  readonly #served: SegmentId[]

  constructor (shards: readonly HeldShard[] = []) {
    for (const shard of shards.toSorted((a, b) => a.number - b.number)) {
      const list = this.#byStream.get(shard.stream) ?? []
      list.push(shard)
      this.#byStream.set(shard.stream, list)
      this.#byId.set(shard.segment, shard)
    }
    for (const [stream, list] of this.#byStream) {
      this.#servedRuns.set(stream, joined(list.filter(isServed).map(runOfShard)))
    }
    this.#served = shards.filter(isServed).map(({ segment }) => segment).sort()
  }

  get streams (): Iterable<StreamId> {
    return this.#byStream.keys()
  }

  /** the ids of the served shards, in ascending order */
  get served (): readonly SegmentId[] {
    return this.#served
  }

  get (segment: SegmentId): HeldShard | undefined {
    return this.#byId.get(segment)
  }

  /** Returns a stream's shards, ordered by number. */
  of (stream: StreamId): readonly HeldShard[] {
    return this.#byStream.get(stream) ?? []
  }

  /** Returns how many shards of a stream have a lower number. */
  countBefore (stream: StreamId, number: number): number {
    return firstIndexIn(this.of(stream), shard => shard.number >= number)
  }

  /** Returns a stream's shards with the numbers `[from, to)`, in a new list. */
  between (stream: StreamId, from: number, to: number): HeldShard[] {
    return this.of(stream).slice(this.countBefore(stream, from), this.countBefore(stream, to))
  }

  /** Returns the numbers of a stream's served shards, as ascending ranges. */
  servedRuns (stream: StreamId): readonly Run[] {
    return this.#servedRuns.get(stream) ?? []
  }

  /** Adds a shard, or replaces the one of the same segment. */
  set (shard: HeldShard): void {
    const { stream, segment, number } = shard
    this.delete(segment)
    const list = this.#byStream.get(stream) ?? []
    list.splice(this.countBefore(stream, number + 1), 0, shard)
    this.#byStream.set(stream, list)
    this.#byId.set(segment, shard)
    if (isServed(shard)) {
      this.#served.splice(this.#servedIndexOf(segment), 0, segment)
      const runs = [...this.servedRuns(stream), runOfShard(shard)].sort((a, b) => a.from - b.from)
      this.#servedRuns.set(stream, joined(runs))
    }
  }

  delete (segment: SegmentId): void {
    const shard = this.#byId.get(segment)
    if (shard == null) {
      return
    }
    const { stream, number } = shard
    const list = this.#byStream.get(stream)!
    list.splice(list.indexOf(shard, this.countBefore(stream, number)), 1)
    this.#byId.delete(segment)
    if (isServed(shard)) {
      this.#served.splice(this.#servedIndexOf(segment), 1)
    }
    if (list.length === 0) {
      this.#byStream.delete(stream)
      this.#servedRuns.delete(stream)
    } else if (!this.between(stream, number, number + 1).some(isServed)) {
      this.#servedRuns.set(stream, without(this.servedRuns(stream), [runOfShard(shard)]))
    }
  }

  #servedIndexOf (segment: SegmentId): number {
    return firstIndexIn(this.#served, other => other >= segment)
  }
}

function isServed ({ state }: HeldShard): boolean {
  return state === 'sealed'
}

function runOfShard ({ number }: HeldShard): Run {
  return { from: number, to: number + 1 }
}
