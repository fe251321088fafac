/** What Fetch and ListOffsets both need: the partitions that this node serves, their ends and their frames. */
import { lruCache } from '../../../base/lru-cache.js'
import { ArchiveSlowError } from '../../archive/store/archived-store.js'
import { ArchiveDamagedError, ArchiveUnavailableError } from '../../../base/errors.js'
import { KAFKA } from '../wire/errors.js'
import { allowedPartition, startOf } from '../topics/topic-access.js'
import { policyOf } from '../topics/topic-policy.js'
import { localFrames } from '../../../node/services/local-frames.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Content, Height, StreamId } from '../../../chain/index.js'
import type { FramesPart, LocalFramesOptions } from '../../../node/services/local-frames.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { TopicPartition } from '../topics/topic-access.js'

/** the maximum number of streams whose ends are cached */
const ENDS_MAX = 65_536

type Runtime = Pick<GatewayRuntime, 'catalog' | 'access' | 'shards' | 'segments' | 'client'> & {
  readonly services: Pick<GatewayRuntime['services'], 'read'>
}

/**
 * A partition that this node serves to a client: as its master, as a follower in the client's zone, or because the
 * stream is locked and has no master.
 */
export interface Served {
  readonly peer: string
  readonly stream: StreamId
  readonly owner: SegmentOwner | undefined
  readonly format: Format
}

/** How a partition's blocks become records. */
interface Format {
  readonly content: Content
  readonly hasAppendTime: boolean
}

export class ServedPartitions {
  readonly #runtime: Runtime
  /** the height after the last record of each stream whose newest segment has no data yet, by that segment's id */
  readonly #ends = lruCache<string, Height>(ENDS_MAX)

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /**
   * Returns the partition, or the error code for the client. The code isn't thrown, because an exception costs much
   * more time.
   */
  find (partition: TopicPartition, session: Session, right: 'read' | 'find' = 'read'): Served | number {
    const served = this.findInAnyRole(partition, session, right)
    if (
      typeof served === 'number' || served.owner?.role === 'master' || this.#runtime.shards.hasLockedEnd(served.stream)
    ) {
      return served
    }

    return KAFKA.notLeader
  }

  /** Works like `find`, but leaves it to the caller to check that this node can serve the partition. */
  findInAnyRole (partition: TopicPartition, session: Session, right: 'read' | 'find' = 'read'): Served | number {
    const { catalog, shards } = this.#runtime
    const named = allowedPartition(this.#runtime, session, right, partition)
    if (typeof named === 'number') {
      return named
    }
    const { stream, genesis } = named
    const owner = shards.tail(stream)
    const isLocked = shards.hasLockedEnd(stream)
    const { content = 'bytes' } = genesis.descriptor.settings
    const { hasAppendTime } = policyOf(catalog, partition.topic)

    return { peer: session.peer, stream, owner: isLocked ? undefined : owner, format: { content, hasAppendTime } }
  }

  /** Returns the height after the last record, or undefined if only `endOf` can find it. */
  knownEnd (owner: SegmentOwner): Height | undefined {
    return owner.dataEnd ?? this.#ends.get(owner.segment)
  }

  /** Returns the height after the last record. */
  async endOf (stream: StreamId, owner: SegmentOwner | undefined): Promise<Height> {
    const end = owner?.dataEnd
    if (end != null) {
      return end
    }
    // A locked stream needs a cache key of its own. The stream's id won't do, because it is also the id of the first
    // segment, whose end may have been cached while the stream was empty.
    const key = owner?.segment ?? `${stream} locked at ${this.#runtime.segments.newest(stream)?.baseHeight}`
    const known = this.#ends.get(key)
    if (known != null) {
      return known
    }
    const { height } = await (await this.#runtime.client.openPartition(stream)).tail({ fresh: true })
    const found = height == null ? startOf(this.#runtime, stream) : height + 1
    // A record may have been written during the await. The end that was found is then outdated, so it isn't cached.
    if (owner?.dataEnd == null) {
      this.#ends.set(key, found)
    }

    return owner?.dataEnd ?? found
  }

  /**
   * Yields frames from this node's disk or from the archive. Frames that are in neither place are read from other
   * nodes. Nothing counts against the client's quota here.
   */
  parts (
    stream: StreamId,
    range: Pick<LocalFramesOptions, 'from' | 'until' | 'asStored' | 'archiveWaitMs' | 'roomBytes'>,
    { peer, signal }: Session
  ): AsyncIterable<FramesPart> {
    return localFrames(this.#runtime, stream, { ...range, reader: peer, isFinal: isOfArchive, signal })
  }
}

/** Returns true if a read has failed because the archive is slow, unavailable or damaged. */
export function isOfArchive (err: unknown): boolean {
  return err instanceof ArchiveSlowError || err instanceof ArchiveUnavailableError || err instanceof ArchiveDamagedError
}
