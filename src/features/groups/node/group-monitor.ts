/**
 * Measures the lag of each group whose own stream this node is master of, for the metrics. That includes groups without
 * members, because a group whose consumers have stopped is the important case. The state of such a group is cached
 * until its stream changes.
 */
import { shareGroupOf } from '../../../chain/share-prefix.js'
import { groupOfStream, groupStreamName, kindOf, sourceOfGroupStream } from '../../../chain/index.js'
import { lruCache } from '../../../base/lru-cache.js'
import { Job } from '../../../actors/runtime/job.js'
import { lagOf } from './group-lag.js'
import { ShardSelection } from '../../../actors/runtime/shard-selection.js'
import type { SelectableShard, SelectableShards } from '../../../actors/runtime/shard-selection.js'
import type { Meter } from '../../../base/meter.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'
import type { GroupState } from '../rules/group-state.js'
import type { CommittedPosition } from '../rules/types.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../base/clock.js'
import type { Logger } from '../../../base/log.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { UnattendedGroup } from './dead-letter-guard.js'
import type { NodeGroupService } from './group-service.js'
import type { NodeObserveService } from '../../../node/services/observe-service.js'

const EVERY_MS = 15_000
/**
 * The maximum number of groups that a node reports, because each adds four series to the metrics. If there are more,
 * the node reports those whose first unfinished blocks are the oldest.
 */
export const GROUPS_REPORTED_MAX = 256
/** the number of groups without members whose states are cached. A state takes up to about 100 KiB */
const STATES_KEPT_MAX = 64
/** the number of bytes of a source that are read to count a lag exactly. The rest of a larger lag is estimated */
const COUNTED_BYTES = 64 * 1024

/** A stream whose newest segment this node is master of. */
interface MasteredStream {
  readonly stream: StreamId
  readonly name: string
  readonly end: Height
}

type MonitoredShard = SelectableShard & Pick<SegmentOwner, 'role' | 'stream' | 'commitEnd'>

export interface GroupMonitorOptions {
  readonly shards: SelectableShards<MonitoredShard>
  readonly catalog: Pick<CatalogActor, 'nameOf' | 'byName' | 'byStream' | 'partitionsOf'>
  readonly services: {
    readonly group: Pick<NodeGroupService, 'liveState' | 'readState'>,
    readonly observe: Pick<NodeObserveService, 'recordLags'>
  }
  /**
   * Functions that return the positions of other features' groups that are coordinated here, such as Kafka's groups.
   */
  readonly positions: Iterable<() => Iterable<CommittedPosition>>
  /** These functions are called at each measurement of an unattended group. They must neither throw nor block. */
  readonly onUnattended: Iterable<(group: UnattendedGroup) => void>
  /** the node's own client */
  readonly client: CoreClient
  readonly meter: Meter
  readonly clock: Clock
  readonly logger: (name: string) => Logger
}

interface MeasuredSource {
  readonly blocks: Partition
  readonly end: Height
}

interface Measured {
  readonly labels: { readonly stream: string, readonly group: string }
  readonly lagRecords: number
  /** when the group's oldest unfinished block was written, by the monotonic clock; undefined if there is none */
  readonly behindSinceMs: number | undefined
  readonly isPaused: boolean
  readonly deadLetters: number
}

export class GroupMonitor extends Job {
  readonly #options: GroupMonitorOptions
  readonly #log: Logger
  readonly #states = lruCache<StreamId, { readonly end: Height, readonly state: GroupState }>(STATES_KEPT_MAX)
  readonly #groups: ShardSelection<MonitoredShard, MasteredStream>
  #measured: ReadonlyMap<StreamId, Measured> = new Map()
  /** the lags of the groups of Kafka clients, and those in added partitions where a group has no state yet */
  #committed: readonly Measured[] = []

  constructor (options: GroupMonitorOptions) {
    const log = options.logger('groups')
    super('lag of groups', EVERY_MS, { ...options, log })
    this.#options = options
    this.#groups = new ShardSelection(options, shard => this.#masteredGroupOf(shard))
    this.#log = log
    const { meter } = options
    const offer = (name: string, help: string, valueOf: (measured: Measured) => number): void => {
      meter.gauge(
        name,
        help,
        () => this.#reported().map(measured => ({ labels: measured.labels, value: valueOf(measured) })),
        ['stream', 'group']
      )
    }
    offer(
      'catenary_group_lag_records',
      'Records that the group has not done yet; estimated if they are many',
      ({ lagRecords }) => lagRecords
    )
    offer(
      'catenary_group_lag_seconds',
      'Age of the oldest record that the group has not done yet',
      measured => this.#lagSeconds(measured)
    )
    offer(
      'catenary_group_paused',
      '1 if the group is paused, by an admin or because too much failed',
      ({ isPaused }) => isPaused ? 1 : 0
    )
    offer(
      'catenary_group_dead_letters',
      'Dead letters of the group that wait to be retried, skipped or copied to a stream',
      ({ deadLetters }) => deadLetters
    )
  }

  protected override readonly canWait = (): boolean => true

  protected async run (signal: AbortSignal): Promise<void> {
    const groups = this.#groups.values()
    const measured = new Map<StreamId, Measured>()
    // Each source is opened only once, and all its groups are measured against the same end.
    const sources = new Map<StreamId, MeasuredSource>()
    for (const group of groups) {
      signal.throwIfAborted()
      try {
        measured.set(group.stream, await this.#measure(group, sources, signal))
      } catch (err) {
        // The group is being created, or its source can't be read now. Its last measurement is kept, so its lag in
        // seconds continues to grow.
        this.#log('could not measure the lag of %s: %e', group.name, err)
        const before = this.#measured.get(group.stream)
        if (before != null) {
          measured.set(group.stream, before)
        }
      }
    }
    this.#measured = measured
    this.#options.services.observe.recordLags([...measured].map(([stream, group]) => [stream, this.#lagSeconds(group)]))
    this.#committed = await this.#measureCommitted(sources, signal)
  }

  #lagSeconds ({ behindSinceMs }: Measured): number {
    return behindSinceMs == null ? 0 : Math.max(0, this.#options.clock.nowMs() - behindSinceMs) / 1000
  }

  /** Yields the positions that have no stream of their own. */
  *#positions (): Generator<CommittedPosition, void, undefined> {
    const { positions, catalog } = this.#options
    for (const positionsOf of positions) {
      for (const { group, stream, height } of positionsOf()) {
        yield { group, stream, height: Math.max(height, catalog.byStream(stream)?.kafkaStart ?? 0) }
      }
    }
    for (const [stream, { labels }] of this.#measured) {
      const own = catalog.byStream(stream)
      const first = catalog.byName(labels.stream)
      if (own == null || first == null || first.genesis.partitionOf != null) {
        continue
      }
      // A group gets its state in an added partition when it is next used, and then begins at the partition's start.
      const name = groupOfStream(own.name)
      for (const partition of catalog.partitionsOf(first.stream)) {
        if (partition.height > own.height && catalog.byName(groupStreamName(partition.name, name)) == null) {
          yield { group: labels.group, stream: partition.stream, height: this.#startFor(name, partition.stream) }
        }
      }
    }
  }

  /** Returns the first height that a group can receive. DeleteRecords only hides records from Kafka's clients. */
  #startFor (group: string, source: StreamId): Height {
    const { catalog } = this.#options
    const isShared = shareGroupOf(group) != null

    return isShared ? catalog.byStream(source)?.kafkaStart ?? 0 : 0
  }

  async #measureCommitted (sources: Map<StreamId, MeasuredSource>, signal: AbortSignal): Promise<Measured[]> {
    const { catalog } = this.#options
    const measured: Measured[] = []
    for (const { group, stream, height } of [...this.#positions()]) {
      try {
        const state = { floor: height, isLeft: (at: Height) => at >= height }
        const labels = { stream: catalog.nameOf(stream) ?? stream, group }
        measured.push({
          labels,
          ...await this.#lagOf(stream, state, 0, sources, signal),
          isPaused: false,
          deadLetters: 0
        })
      } catch (err) {
        signal.throwIfAborted()
        this.#log('could not measure the lag of group %s in %s: %e', group, stream, err)
      }
    }

    return measured
  }

  async #measure (
    { stream, name, end }: MasteredStream,
    sources: Map<StreamId, MeasuredSource>,
    signal: AbortSignal
  ): Promise<Measured> {
    const { onUnattended, services } = this.#options
    const state = await this.#stateOf(stream, end, signal)
    const { source } = state.settings
    const group = groupOfStream(name)
    // A stored state may still list members, but no member is connected unless the coordinator is running.
    if (state.deadLetters.size > 0 && (services.group.liveState(stream)?.sessions.size ?? 0) === 0) {
      for (const notify of onUnattended) {
        notify({ name: group, stream, source })
      }
    }

    return {
      labels: { stream: sourceOfGroupStream(name), group },
      ...await this.#lagOf(source, state, this.#startFor(group, source), sources, signal),
      isPaused: state.paused !== '',
      deadLetters: state.deadLetters.size
    }
  }

  async #lagOf (
    id: StreamId,
    state: Pick<GroupState, 'floor' | 'isLeft'>,
    start: Height,
    sources: Map<StreamId, MeasuredSource>,
    signal: AbortSignal
  ): Promise<Pick<Measured, 'lagRecords' | 'behindSinceMs'>> {
    const { client, clock } = this.#options
    let source = sources.get(id)
    if (source == null) {
      const blocks = await client.openPartition(id, { signal })
      source = { blocks, end: await blocks.heightOf('end', { signal }) }
      sources.set(id, source)
    }
    const { lagRecords, oldestMs } = await lagOf(source.blocks, state, source.end, clock, {
      countedBytes: COUNTED_BYTES,
      start,
      signal
    })

    return { lagRecords, behindSinceMs: oldestMs == null ? undefined : clock.nowMs() - oldestMs }
  }

  async #stateOf (stream: StreamId, end: Height, signal: AbortSignal): Promise<GroupState> {
    const { group } = this.#options.services
    const live = group.liveState(stream)
    if (live != null) {
      this.#states.delete(stream)
      return live
    }
    const known = this.#states.get(stream)
    if (known?.end === end) {
      return known.state
    }
    const state = await group.readState(stream, signal)
    this.#states.set(stream, { end, state })

    return state
  }

  /** Returns false unless the shard is the master of a group's stream. */
  #masteredGroupOf ({ role, stream, commitEnd }: MonitoredShard): MasteredStream | false {
    if (role !== 'master') {
      return false
    }
    const name = this.#options.catalog.nameOf(stream) ?? ''
    const isGroup = kindOf(name).name === 'group' && sourceOfGroupStream(name) !== ''

    return isGroup && { stream, name, end: commitEnd }
  }

  /** Returns the measured groups, without those that another node has taken over and reports. */
  #reported (): Measured[] {
    const mastered = new Set(this.#groups.values().map(({ stream }) => stream))
    const reported = [
      ...[...this.#measured].filter(([stream]) => mastered.has(stream)).map(([, measured]) => measured),
      ...this.#committed
    ]

    return reported.length <= GROUPS_REPORTED_MAX
      ? reported
      : reported.sort((a, b) => (a.behindSinceMs ?? Infinity) - (b.behindSinceMs ?? Infinity)).slice(
        0,
        GROUPS_REPORTED_MAX
      )
  }
}
