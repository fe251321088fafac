import { GROUP_READ_TIMEOUT_MS, logOf, readGroupState, readHistory } from './group-log.js'
import { lruCache } from '../../../base/lru-cache.js'
import { groupStreamName, kindOf, sourceOfGroupStream, wholeNameOf } from '../../../chain/index.js'
import {
  BusyError,
  ClosedError,
  GroupDiffersError,
  InvalidArgumentError,
  NotAllowedError,
  NotRestoredError,
  StreamRemovedError,
  TailMismatchError
} from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { resolveSettings } from '../../../client/stream-settings.js'
import { placeAt } from '../client/source-position.js'
import { encodeGroupBlock } from '../rules/codec.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { formatCount } from '../../../base/format-count.js'
import { checkLease, checkNotGone } from './group-checks.js'
import { whyUnsafeName } from '../../../base/shell.js'
import type { StreamCreator } from '../../../node/services/stream-creator.js'
import type { CatalogStream } from '../../../node/components/catalog-stream.js'
import type { GroupHistory } from './group-log.js'
import type { Access } from '../../../access/access.js'
import type { Clock } from '../../../base/clock.js'
import type { Settings, StreamId } from '../../../chain/index.js'
import type { Partition, StreamsOfCluster } from '../../../client/partition.js'
import type { GroupCommand, GroupOrder } from '../rules/types.js'
import type { CreateGroupRequest, GroupReport } from '../protocol/service.js'
import type { CatalogActor } from '../../../cluster/catalog.js'
import type { RunningGroups } from './group-checks.js'

const GROUP_SEGMENT_BYTES = 8 * 1024 * 1024
/**
 * The retention of a group's own stream. A coordinator only needs the last snapshot and what follows it, and far fewer
 * bytes than this are written between two snapshots.
 */
const GROUP_KEPT_BYTES = 64 * 1024 * 1024
/** the number of partitions for which the first block of a new group, with its settings, is written concurrently */
const BEGIN_CONCURRENCY = 32
/**
 * The settings of up to this many groups are cached, because every member requests them when it joins. The settings can
 * change, so they are only cached for `KNOWN_MS`.
 */
const KNOWN_MAX = 10_000
const KNOWN_MS = 5_000

const ORDERS: readonly GroupOrder[] = ['any', 'key', 'strict']

export interface GroupCreation extends CreateGroupRequest {
  /** the nonce for the geneses of the group's streams. Only this node itself can pass one @default a random nonce */
  readonly nonce?: string | undefined
}

/** The settings of a new group. */
type NewGroup =
  & Required<Pick<CreateGroupRequest, 'order' | 'sessionTimeoutMs' | 'maxDeliveries'>>
  & Pick<CreateGroupRequest, 'start'>
  & Partial<Pick<GroupReport, 'paused'>>

export interface GroupCreatorOptions {
  readonly access: Pick<Access, 'check' | 'demandUndenied'>
  readonly catalog: Pick<CatalogActor, 'whyGone' | 'byName' | 'byStream' | 'partitionsOf' | 'awaitsRestore'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  readonly client: Pick<StreamsOfCluster, 'openPartition'>
  readonly creator: Pick<StreamCreator, 'createGroupStreams'>
  /** peer id of this node */
  readonly self: string
  readonly clock: Clock
}

/** Creates a group's own stream for each partition of its source, and writes its settings as their first blocks. */
export class GroupCreator {
  readonly #options: GroupCreatorOptions
  readonly #coordinators: RunningGroups
  readonly #known = lruCache<StreamId, Promise<GroupReport>>(KNOWN_MAX)

  constructor (options: GroupCreatorOptions, coordinators: RunningGroups) {
    this.#options = options
    this.#coordinators = coordinators
  }

  /** Creates a group unless it exists, and returns its settings. */
  async create (request: GroupCreation, peer: string): Promise<GroupReport> {
    const { access, catalog, catalogStream, client } = this.#options
    const { source: id, name, order } = request
    if (catalog.byStream(id) == null) {
      await catalogStream.catchUp() // The caller may have learned of a new partition from another node.
    }
    const source = await client.openPartition(id)
    const group = groupStreamName(source.name, name)
    if (kindOf(group).name === 'ids') {
      throw new InvalidArgumentError(`The name ${name} is reserved for the ids of ${source.name}. Choose another name`)
    }
    access.demandUndenied(peer, peer, 'read', { name: group })
    if (catalog.byName(group) == null) {
      await catalogStream.catchUp()
    }
    if (catalog.byName(group) == null) {
      await this.#createStreams(source, request, peer)
    }
    const named = catalog.byName(group)
    if (named != null && catalog.awaitsRestore(named.stream)) {
      throw new NotRestoredError(group)
    }
    const made = await client.openPartition(named?.stream ?? group)

    const report = await this.#begun(made, source, request)
      .catch(
        (err: unknown) => {
          // A group with the same name was just deleted, and some nodes still resolve the name to its removed stream.
          // So the caller gets an error that it will retry.
          throw err instanceof StreamRemovedError && (err.stream === group || err.stream === made.id)
            ? new BusyError(`group ${name} was just removed`)
            : err
        }
      )
    if (report.source !== source.id) {
      throw new GroupDiffersError(name, `it reads ${report.source}, which has the name of ${source.id} by now`)
    }
    if (order != null && ORDERS.indexOf(report.order) < ORDERS.indexOf(order)) {
      throw new GroupDiffersError(
        name,
        `its order is ${report.order}, which doesn't keep the order ${order}. A group's order can't change: ` +
          'use another name, or delete the group and make it again from the height below which it has done all'
      )
    }
    await this.#beginOthers(made, source, request)

    return report
  }

  /** Drops a group's cached settings, because they have changed. */
  forget (stream: StreamId): void {
    this.#known.delete(stream)
  }

  /** Creates the group's own stream for each partition of the source that doesn't have one yet. */
  async #createStreams (source: Partition, request: GroupCreation, peer: string): Promise<void> {
    const { catalog, creator, self } = this.#options
    const { name } = request
    const partitions = catalog.partitionsOf(source.id)
    if (!partitions.some(({ stream }) => stream === source.id)) {
      throw new BusyError(`${source.name} is still being created`)
    }
    const missing = partitions.filter(partition => catalog.byName(groupStreamName(partition.name, name)) == null)
    const { settings } = await source.info({ last: 1 })
    if (missing[0] === partitions[0]) {
      await this.#checkNew(source, settings, request, peer)
    }

    const streams = missing.map(partition =>
      resolveSettings(groupStreamName(partition.name, name), {
        replication: settings.replication,
        segmentBytes: GROUP_SEGMENT_BYTES,
        retention: { bytes: GROUP_KEPT_BYTES },
        admins: []
      }, self)
    )
    await creator.createGroupStreams(streams, { isCounted: !this.#isForGateway(name, peer), nonce: request.nonce })
  }

  /**
   * Writes the first block of a new group for each other partition of the source, so that the group starts at about the
   * same moment in all of them. This is repeated as long as no member has used the group, because an earlier request
   * may have failed halfway.
   */
  async #beginOthers (made: Partition, source: Partition, request: CreateGroupRequest): Promise<void> {
    const { catalog, client } = this.#options
    const others = catalog.partitionsOf(source.id).filter(({ stream }) => stream !== source.id)
    if (others.length === 0 || source.settings.partition != null || (await made.tail()).end > 1) {
      return
    }
    await inParallel(others, BEGIN_CONCURRENCY, async partition => {
      const group = catalog.byName(groupStreamName(partition.name, request.name))
      if (group != null) {
        await this.#begun(
          await client.openPartition(group.stream),
          await client.openPartition(partition.stream),
          request
        )
      }
    })
  }

  /** Returns true if this node creates a share group. Its gateway has checked and charged the Kafka client. */
  #isForGateway (name: string, peer: string): boolean {
    return peer === this.#options.self && name.startsWith(SHARE_PREFIX)
  }

  /** Validates a new group before anything is created. */
  async #checkNew (source: Partition, settings: Settings, request: CreateGroupRequest, peer: string): Promise<void> {
    const { access, catalog, client } = this.#options
    const { name, order, sessionTimeoutMs, start = 0, starts } = request
    const partitions = catalog.partitionsOf(source.id)
    const whole = partitions[0]!.name
    const right = this.#isForGateway(name, peer) ? 'consume' : 'alter'
    await access.check(peer, right, { stream: source.id, name: source.name }).catch((err: unknown) => {
      throw err instanceof NotAllowedError
        ? new NotAllowedError(peer, `create the missing group ${name} of`, whole, 'admin')
        : err
    })
    if (sourceOfGroupStream(groupStreamName(whole, name)) !== whole) {
      throw new InvalidArgumentError(
        `${whole} can't have groups, because their streams would be taken for those of another stream. Use a stream whose name doesn't end in /groups`
      )
    }
    if (name.startsWith(SHARE_PREFIX) && !this.#isForGateway(name, peer)) {
      throw new InvalidArgumentError(
        `Group ${name} can't be created: names that begin with '${SHARE_PREFIX}' belong to Kafka's share groups. Use another name`
      )
    }
    const unsafe = this.#isForGateway(name, peer) ? undefined : whyUnsafeName(name)
    if (unsafe != null) {
      throw new InvalidArgumentError(`Group ${name} can't be created: ${unsafe}`)
    }
    if (order === 'key' && settings.content !== 'records') {
      throw new InvalidArgumentError(`order key requires a stream of records, and ${whole} is a stream of bytes`)
    }
    if (settings.durability !== 'sync') {
      throw new InvalidArgumentError(
        `a group requires a stream with durability sync, and ${source.name} has ${settings.durability}`
      )
    }
    checkLease(sessionTimeoutMs)
    if (starts == null ? start > 0 && partitions.length > 1 : starts.length !== partitions.length) {
      throw new InvalidArgumentError(
        `${whole} has ${formatCount(partitions.length, 'partition')}, so a group needs a start for each`
      )
    }
    await inParallel([...partitions.entries()], BEGIN_CONCURRENCY, async ([index, { stream }]) => {
      const height = starts?.[index] ?? start
      if (height > 0) {
        await placeAt(await client.openPartition(stream), height)
      }
    })
  }

  /**
   * Returns the settings and the start of a group on one partition. The settings are those of the group on partition 0.
   *
   * If the partition was added after the group was created, the group begins at the partition's start, because it would
   * otherwise skip the first records. In that case it also begins paused if the group on partition 0 is paused.
   */
  async #beginning (source: Partition, request: CreateGroupRequest): Promise<NewGroup> {
    const { catalog, client } = this.#options
    const { name, order = 'any', sessionTimeoutMs, maxDeliveries, start, starts } = request
    const partition = catalog.byStream(source.id)
    const whole = partition?.genesis.partitionOf
    const first = whole == null ? undefined : catalog.byName(groupStreamName(wholeNameOf(source.settings), name))
    const own = starts?.[source.settings.partition ?? 0] ?? start
    if (partition == null || whole == null || first == null) {
      return { order, sessionTimeoutMs, maxDeliveries, start: own }
    }
    const settings = await this.#begun(
      await client.openPartition(first.stream),
      await client.openPartition(whole),
      request
    )
    if (partition.height < first.height) {
      return { ...settings, start: own }
    }
    const signal = this.#options.clock.timeout(GROUP_READ_TIMEOUT_MS)
    const { paused } = await readGroupState(this.#options, first.stream, signal)

    return { ...settings, start: 0, paused }
  }

  /** Returns a group's settings, after writing them if the group is new. The result is cached for a few seconds. */
  async #begun (made: Partition, source: Partition, request: CreateGroupRequest): Promise<GroupReport> {
    checkNotGone(this.#options.catalog, this.#coordinators, made.id)
    const known = this.#known.get(made.id)
    if (known != null) {
      return await known
    }
    const reading = this.#begin(made, source, request)
    this.#known.set(made.id, reading)
    const forget = (): void => {
      if (this.#known.get(made.id) === reading) {
        this.#known.delete(made.id)
      }
    }
    reading.then(() => {
      this.#options.clock.after(KNOWN_MS, forget)
    }, forget)

    return await reading
  }

  /**
   * Reads a group's settings. If the group's stream is still empty, it first writes the settings as that stream's first
   * block. Any request may have to write them, because the request that created the stream may have failed halfway.
   */
  async #begin (made: Partition, source: Partition, request: CreateGroupRequest): Promise<GroupReport> {
    const { clock } = this.#options
    const read = async (): Promise<GroupReport> =>
      reportOf(made.id, await readHistory(logOf(made), made.id, clock.timeout(GROUP_READ_TIMEOUT_MS)))
    try {
      return await read()
    } catch (err) {
      if (!(err instanceof ClosedError)) {
        throw err
      }
    }
    const { order, sessionTimeoutMs, maxDeliveries, start, paused = '' } = await this.#beginning(source, request)
    checkLease(sessionTimeoutMs)
    const place = await placeAt(source, start ?? (await source.tail()).end)
    const created = {
      type: 'created',
      settings: { source: source.id, order, sessionTimeoutMs, maxDeliveries, fenceBase: clock.nowMicros() },
      start: place
    } as const
    const commands: GroupCommand[] = paused === '' ? [created] : [created, { type: 'paused', reason: paused }]
    await made.append(encodeGroupBlock({ commands, snapshotAt: 0 }), { expectTail: 'empty' }).catch(
      (err: unknown) => {
        if (!(err instanceof TailMismatchError)) {
          throw err
        }
      }
    )

    return await read()
  }
}

/** Returns the settings of a group from its stream, without its current state. */
function reportOf (stream: StreamId, { start, decided }: GroupHistory): GroupReport {
  const changed = decided.flatMap(({ commands }) => commands).findLast(({ type }) => type === 'changed') as
    | Extract<GroupCommand, { type: 'changed' }>
    | undefined
  const { source, order, sessionTimeoutMs, maxDeliveries } = changed?.settings ??
    (start.type === 'created' ? start.settings : start.snapshot.settings)
  const { height } = start.type === 'created' ? start.start : start.snapshot.next

  return {
    stream,
    source,
    order,
    sessionTimeoutMs,
    maxDeliveries,
    paused: '',
    resumesItself: false,
    full: '',
    members: 0,
    next: height,
    floor: height,
    leased: 0,
    waiting: 0,
    end: height,
    lost: 0,
    deadLetters: 0,
    lagRecords: 0,
    lagBytes: 0,
    isEstimate: false
  }
}
