import { InvalidArgumentError } from '../../../base/errors.js'
import { StreamNotFoundError } from '../../../base/errors.js'
import { GroupConsumer, groupName } from './group-consumer.js'
import { GroupMembership } from './group-membership.js'
import { GROUP_OPTIONS } from './group-options.js'
import { CALL_OPTIONS } from '../../../client/options.js'
import { MemberPool } from './member-pool.js'
import { formatHeights, needsPartition, position } from '../../../client/partitions/position.js'
import type { Height } from '../../../chain/index.js'
import type { DeadLetter, GroupMember, GroupReport } from '../protocol/service.js'
import type { Group } from './partition-group.js'
import type { MemberPlan, Membership, Supply } from './group-membership.js'
import type { GroupOptions, GroupUpdate } from './group-options.js'
import type { CallOptions } from '../../../client/options.js'
import type { CallLimits } from '../../../client/routing/router.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { Place, Position } from '../../../client/partitions/position.js'

/** the reason of the pause while a group is moved */
const MOVING = 'it is being moved'

export interface PartitionedGroupOptions extends Omit<GroupOptions, 'from'> {
  /** where a new group begins. In partitions that are added later, it begins at the start @default 'end' */
  readonly from?: Position | undefined
}

/**
 * The state of a group in all partitions. Numbers of blocks and bytes are sums, `members` counts the consumers, and
 * reasons name the first partition that has one.
 */
export interface PartitionedGroupReport extends Omit<GroupReport, 'floor' | 'next' | 'end'> {
  /** the position below which all blocks are completed */
  readonly floor: string
  /** the position up to which the group has read */
  readonly next: string
  readonly end: string
  readonly partitions: readonly GroupReport[]
}

/** Joins the groups of a stream's partitions. */
class PoolMembership implements Membership {
  readonly name: string
  readonly #partitions: Partitions
  readonly #options: ReturnType<typeof GROUP_OPTIONS.of>
  readonly #from: Place
  readonly #memberships: GroupMembership[] = []
  /** where a new group begins, once it is looked up */
  #starts: Height[] | undefined

  constructor (partitions: Partitions, name: string, options: PartitionedGroupOptions | undefined) {
    this.name = groupName.check(name, 'group: name')
    this.#partitions = partitions
    this.#from = position.or('end').check(options?.from, 'group: from')
    const from = this.#from === 'end' ? 'end' : 'start'
    this.#options = GROUP_OPTIONS.of(options?.from === undefined ? options : { ...options, from })
  }

  /** Creates the group in all partitions, unless it exists. */
  async create (limits: CallLimits & { readonly signal: AbortSignal }): Promise<GroupReport> {
    if (typeof this.#from !== 'string' && this.#starts == null) {
      await this.#partitions.refresh(limits.signal)
      this.#starts = (await this.#partitions.heightsOf(this.#from, limits.signal)).map(height => height ?? 0)
    }

    return await this.#of(0).create(limits, this.#starts)
  }

  async join (how: MemberPlan, signal: AbortSignal): Promise<Supply> {
    const partitions = this.#partitions
    const first = partitions.first.group(this.name)
    await this.create({ signal })

    return new MemberPool({
      partitions,
      group: this.name,
      how,
      membershipOf: partition => this.#of(partition),
      members: async signal => await first.members({ signal })
    }, signal)
  }

  async leave (member: Supply): Promise<void> {
    await member.leave()
  }

  #of (partition: number): GroupMembership {
    return this.#memberships[partition] ??= new GroupMembership(
      this.#partitions.at(partition).groupSource,
      this.name,
      // partition 0 has already reported settings that differ, and the others take them over
      partition === 0 ? this.#options : GROUP_OPTIONS.of({ from: 'start', deadLetters: this.#options.deadLetters })
    )
  }
}

/**
 * A consumer group of a stream with partitions: an ordinary {@link Group} in each of them. Its members share the
 * partitions, and `concurrency` limits a member's handlers for all of them together. Order, fences and dead letters
 * belong to one partition. With order `key`, the records of a key are handled in order also when partitions are added.
 */
export class PartitionedGroup extends GroupConsumer {
  readonly #partitions: Partitions
  readonly #membership: PoolMembership

  /** @internal */
  constructor (partitions: Partitions, name: string, options: PartitionedGroupOptions | undefined) {
    const membership = new PoolMembership(partitions, name, options)
    super(partitions.context, membership)
    this.#partitions = partitions
    this.#membership = membership
  }

  /**
   * Creates the group in all partitions if it doesn't exist, and resolves with its settings, as partition 0 has them.
   */
  async create (options: CallOptions = {}): Promise<GroupReport> {
    const { signal } = CALL_OPTIONS.group.of(options)

    return await this.#partitions.context.calls.write(signal, async limits => await this.#membership.create(limits))
  }

  /** Returns the group's current state. @throws {StreamNotFoundError} if it doesn't exist */
  async info (options: CallOptions = {}): Promise<PartitionedGroupReport> {
    return sumOfReports(await this.#each(options, async (group, options) => await group.info(options)))
  }

  /** Lists the group's current members. A consumer is listed once for each partition that it serves. */
  async members (options: CallOptions = {}): Promise<Array<GroupMember & { readonly partition: number }>> {
    return withPartitions(await this.#each(options, async (group, options) => await group.members(options)))
  }

  /** Returns the dead letters of all partitions. */
  async deadLetters (options: CallOptions = {}): Promise<Array<DeadLetter & { readonly partition: number }>> {
    return withPartitions(await this.#each(options, async (group, options) => await group.deadLetters(options)))
  }

  /** Redelivers all dead letters. For single ones, use the group of their partition. */
  async retry (heights?: readonly never[], options: CallOptions = {}): Promise<void> {
    checkNoHeights(heights, 'retry')
    await this.#each(options, async (group, options) => group.retry(undefined, options))
  }

  /** Skips all dead letters. For single blocks, use the group of their partition. */
  async skip (heights?: readonly never[], options: CallOptions = {}): Promise<void> {
    checkNoHeights(heights, 'skip')
    await this.#each(options, async (group, options) => group.skip(undefined, options))
  }

  /** Permanently deletes the group in all partitions. */
  async delete (options: CallOptions = {}): Promise<void> {
    await this.#partitions.first.group(this.name).delete(options)
  }

  /** Changes settings in all partitions, as `Group.update` does. If it fails for some, repeat it. */
  async update (settings: GroupUpdate, options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.update(settings, options))
  }

  /** Stops deliveries in all partitions until `resume`. */
  async pause (reason?: string, options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.pause(reason, options))
  }

  async resume (options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.resume(options))
  }

  /**
   * Moves the group in all partitions, and resolves with its new position. If partitions were ever added, it pauses the
   * group meanwhile, so that no key gets ahead in its later partition. If it fails, repeat it: the group stays paused.
   */
  async moveTo (to: Position, options: CallOptions = {}): Promise<string> {
    const place = position.needed.check(to, 'moveTo: position')
    const { signal } = CALL_OPTIONS.group.of(options)
    const partitions = this.#partitions
    const heights = await partitions.context.calls.run(signal, async signal => {
      await partitions.refresh(signal)
      const heights = await partitions.heightsOf(place, signal)
      // before any partition is paused or moved
      await partitions.each(async (stream, partition) => {
        const height = Array.isArray(place) ? heights[partition] ?? 0 : 0
        if (height > 0 && height > (await stream.tail({ signal })).end) {
          throw new InvalidArgumentError(`${stream.name} has no block below height ${height}`)
        }
      })
      return heights
    })

    const paused = partitions.counts.length === 1 ? [] : await this.#each(options, async (group, options) => {
      const { paused, resumesItself } = await group.info(options)
      const isOurs = paused === '' || resumesItself || paused === MOVING
      if (isOurs) {
        await group.pause(MOVING, options)
      }
      return isOurs
    })
    const moved = await this.#each(
      options,
      async (group, options, partition) => group.moveTo(heights[partition] ?? 0, options)
    )
    if (paused.length > 0) {
      await this.#each(
        options,
        async (group, options, partition) => paused[partition] === true ? group.resume(options) : undefined
      )
    }

    return formatHeights(moved)
  }

  async #each<T> (
    options: CallOptions,
    work: (group: Group, options: CallOptions, partition: number) => Promise<T>
  ): Promise<T[]> {
    const partitions = this.#partitions

    return await partitions.context.calls.run(CALL_OPTIONS.group.of(options).signal, async signal => {
      await partitions.refresh(signal)
      // fails if the group doesn't exist, before it is completed in partitions that were added
      await partitions.first.group(this.name).members({ signal })

      return await partitions.each(async (stream, partition) => {
        const group = stream.group(this.name, { from: 'start' })
        return await work(group, { signal }, partition).catch(async (err: unknown) => {
          if (!(err instanceof StreamNotFoundError)) {
            throw err
          }
          await group.create({ signal })
          return await work(group, { signal }, partition)
        })
      })
    })
  }
}

/** Combines the reports of a group's partitions. */
export function sumOfReports (partitions: readonly GroupReport[]): PartitionedGroupReport {
  type Counted = 'leased' | 'waiting' | 'lost' | 'deadLetters' | 'lagBlocks' | 'lagBytes'
  const sum = (field: Counted): number => partitions.reduce((sum, report) => sum + report[field], 0)
  const reason = (field: 'paused' | 'full' | 'barrier'): string => {
    const partition = partitions.findIndex(report => (report[field] ?? '') !== '')
    const text = partitions[partition]?.[field] ?? ''
    return partitions.every(report => (report[field] ?? '') === text) ? text : `partition ${partition}: ${text}`
  }
  const ages = partitions.flatMap(({ oldestMs }) => oldestMs ?? [])

  return {
    ...partitions[0]!,
    paused: reason('paused'),
    resumesItself: partitions.find(({ paused }) => paused !== '')?.resumesItself ?? false,
    full: reason('full'),
    barrier: reason('barrier') || undefined,
    floor: formatHeights(partitions.map(({ floor }) => floor)),
    next: formatHeights(partitions.map(({ next }) => next)),
    end: formatHeights(partitions.map(({ end }) => end)),
    leased: sum('leased'),
    waiting: sum('waiting'),
    lost: sum('lost'),
    deadLetters: sum('deadLetters'),
    lagBlocks: sum('lagBlocks'),
    lagBytes: sum('lagBytes'),
    oldestMs: ages.length === 0 ? undefined : Math.max(...ages),
    isEstimate: partitions.some(({ isEstimate }) => isEstimate),
    partitions
  }
}

function withPartitions<T> (lists: ReadonlyArray<readonly T[]>): Array<T & { readonly partition: number }> {
  return lists.flatMap((list, partition) => list.map(item => ({ ...item, partition })))
}

function checkNoHeights (heights: readonly unknown[] | undefined, call: string): void {
  if (heights != null && heights.length !== 0) {
    throw needsPartition(`${call}: a height`)
  }
}
