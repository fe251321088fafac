/**
 * Keeps the order of each key in a consumer group while the group's stream gets more partitions.
 *
 * When partitions are added, a key may move to another partition. Each partition marks that moment with a fence in its
 * chain. The key's older blocks are then before the fence in one partition, and its newer blocks after the fence in
 * another. So the group of a partition only passes its fence once the groups of all other partitions are done with the
 * blocks before their fences.
 */
import { ClosedError, TrimmedError } from '../../../base/errors.js'
import { logOf, readHistory, stateOf } from './group-log.js'
import { lruCache } from '../../../base/lru-cache.js'
import { BlockKind, groupStreamName, partitionCountOf } from '../../../chain/index.js'
import { intendedCount } from '../../../cluster/state/partitions.js'
import { partitionsIn } from './group-source.js'
import type { Clock } from '../../../base/clock.js'
import type { Logger } from '../../../base/log.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { CatalogStream } from '../../../node/components/catalog-stream.js'

/** the interval at which a partition is checked again while its group hasn't reached the fence, in ms */
const POLL_MS = 250
/**
 * Once a partition's group is known to be done with the blocks before its fence, that result is cached for this long,
 * in ms, because the other coordinators on this node need it too.
 */
const DONE_MS = 60_000
const CHECK_TIMEOUT_MS = 10_000
/** maximum number of remembered checks */
const CHECKS_MAX = 16_384

export interface GroupBarrierOptions {
  readonly catalog: Pick<CatalogActor, 'byName' | 'partitionCount' | 'partitionsOf'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly clock: Clock
  readonly logger: (name: string) => Logger
}

/** A group on one partition that has reached a fence: the point at which the stream got more partitions. */
export interface WaitingGroup {
  /** the group's name */
  readonly name: string
  /** the partition that the group reads */
  readonly source: StreamId
  /** the number of partitions after the fence */
  readonly partitions: number
}

interface Check {
  readonly isDone: Promise<boolean>
  untilMs: number
}

export class GroupBarrier {
  readonly #options: GroupBarrierOptions
  readonly #checks = lruCache<string, Check>(CHECKS_MAX)

  constructor (options: GroupBarrierOptions) {
    this.#options = options
  }

  /**
   * Resolves once the group may read beyond its partition's fence (the point at which the stream got more partitions),
   * or the signal aborts. Calls `onWait` with the name of each partition that it has to wait for.
   */
  async pass (group: WaitingGroup, onWait: (partition: string) => void, signal: AbortSignal): Promise<void> {
    const { catalog, catalogStream, clock } = this.#options
    const { source, partitions } = group
    if (catalog.partitionCount(source) < partitions) {
      await catalogStream.catchUp()
    }
    const earlier = catalog.partitionsOf(source).filter(other =>
      other.stream !== source && intendedCount(other) < partitions
    )
    for (const other of earlier) {
      while (!signal.aborted && !await this.#check(other, group)) {
        onWait(other.name)
        await clock.delay(POLL_MS, signal)
      }
    }
  }

  /**
   * Forgets which partitions' groups are done with the blocks before their fences. Call this when a group is moved or
   * resumed, because that group's position may then be before a fence again.
   */
  forget (): void {
    this.#checks.clear()
  }

  /** Like `#isDone`, but all coordinators on this node share the result for a while. */
  async #check (other: NamedStream, group: WaitingGroup): Promise<boolean> {
    const { catalog, clock, logger } = this.#options
    const stream = catalog.byName(groupStreamName(other.name, group.name))?.stream
    const key = `${other.stream} ${stream} ${group.partitions}`
    const known = this.#checks.get(key)
    if (known != null && clock.nowMs() < known.untilMs) {
      return await known.isDone
    }

    const check: Check = {
      untilMs: Infinity,
      isDone: this.#isDone(other, stream, group.partitions).catch((err: unknown) => {
        logger('groups')('could not check group %s on %s, will retry: %e', group.name, other.name, err)
        return false
      }).then(isDone => {
        check.untilMs = clock.nowMs() + (isDone ? DONE_MS : POLL_MS)
        return isDone
      })
    }
    this.#checks.set(key, check)

    return await check.isDone
  }

  /**
   * Returns true if a partition has written its fence or is locked, and its group is done with all blocks before the
   * fence or the lock.
   */
  async #isDone (partition: NamedStream, group: StreamId | undefined, partitions: number): Promise<boolean> {
    const { client, clock } = this.#options
    const signal = clock.timeout(CHECK_TIMEOUT_MS)
    const source = await client.openPartition(partition.stream, { signal })
    const { settings, locked } = await source.info({ last: 1, signal })
    if (!locked && partitionCountOf(settings) < partitions) {
      return false
    }

    return !await hasDataBefore(source, await this.#floorOf(group, signal), partitions, signal)
  }

  /**
   * Returns the height below which a group has done all blocks; 0 if the group hasn't begun on that partition. It reads
   * the group's own stream, so it needs no coordinator, and only sees what is committed.
   */
  async #floorOf (group: StreamId | undefined, signal: AbortSignal): Promise<Height> {
    const { client, clock } = this.#options
    if (group == null) {
      return 0
    }
    try {
      return stateOf(await readHistory(logOf(await client.openPartition(group, { signal })), group, signal), clock)
        .floor
    } catch (err) {
      if (err instanceof ClosedError) {
        return 0
      }
      throw err
    }
  }
}

/**
 * Returns true if a data block at or after `from` was written while the stream had fewer than `partitions` partitions.
 */
async function hasDataBefore (
  source: Partition,
  from: Height,
  partitions: number,
  signal: AbortSignal
): Promise<boolean> {
  try {
    for await (const batch of source.frames({ from, signal })) {
      if (partitionsIn(batch) >= partitions) {
        return false
      }
      if (batch.frames.some(({ kind, end }) => kind === BlockKind.data && end > from)) {
        return true
      }
    }
  } catch (err) {
    if (err instanceof TrimmedError && err.height > from) {
      return await hasDataBefore(source, err.height, partitions, signal)
    }
    throw err
  }

  return false
}
