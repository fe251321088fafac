import { warn } from '../../../base/warn.js'
import { InvalidArgumentError, StreamNotFoundError } from '../../../base/errors.js'
import { GroupConsumer, groupName } from './group-consumer.js'
import { GroupMembership } from './group-membership.js'
import { GROUP_OPTIONS } from './group-options.js'
import { CALL_OPTIONS, DROP_OPTIONS } from '../../../client/options.js'
import { MemberPool } from './member-pool.js'
import { formatHeights, isHeights, position } from '../../../client/partitions/position.js'
import { PartitionGroup } from './partition-group.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { checkStartIsClear } from './check-start.js'
import type { Height } from '../../../chain/index.js'
import type { DeadLetter, GroupMember, GroupReport } from '../protocol/service.js'
import type { MemberPlan, Membership, Supply } from './group-membership.js'
import type { GroupOptions, GroupChanges } from './group-options.js'
import type { CallOptions, DropOptions } from '../../../client/options.js'
import type { CallLimits } from '../../../client/routing/router.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { ExactPosition, Heights, Place, Position } from '../../../client/partitions/position.js'

/** the reason that a group reports while `reset` has paused it */
const MOVING = 'it is being moved'

/**
 * The state of a group in all partitions. Numbers of records and bytes are sums, and `members` is the number of
 * consumers. A text such as `paused` may differ between the partitions. It is then the text of the first partition that
 * has one, with that partition's number.
 */
export interface GroupInfo extends Omit<GroupReport, 'floor' | 'next' | 'end'> {
  /** the position below which all records are completed */
  readonly floor: ExactPosition
  /** the position up to which the group has read */
  readonly next: ExactPosition
  readonly end: ExactPosition
  readonly partitions: readonly GroupReport[]
}

/** Lets a consumer join a group on a stream that may have several partitions, each of which has a group of its own. */
class PoolMembership implements Membership {
  readonly name: string
  readonly #partitions: Partitions
  readonly #options: ReturnType<typeof GROUP_OPTIONS.of>
  readonly #from: Place | undefined
  readonly #memberships: GroupMembership[] = []
  /** the height at which a new group begins in each partition, once these have been looked up */
  #starts: Height[] | undefined
  #hasWarned = false

  constructor (partitions: Partitions, name: string, options: GroupOptions | undefined) {
    this.name = groupName.check(name, 'group: name')
    this.#partitions = partitions
    this.#from = position.check(options?.from, 'group: from')
    partitions.checkPlace(this.#from ?? 'start')
    const checked = GROUP_OPTIONS.of(options?.from === undefined ? options : { ...options, from: 'start' })
    this.#options = { ...checked, from: this.#from === 'end' ? 'end' : 'start' }
  }

  /** Creates the group in all partitions, unless it exists. */
  async create (limits: CallLimits & { readonly signal: AbortSignal }): Promise<GroupReport> {
    const partitions = this.#partitions
    if (this.#from == null) {
      const all = Array.from({ length: partitions.count }, (_, partition) => partitions.at(partition))
      await checkStartIsClear(all, this.name, limits)
    } else if (this.#from !== 'start' && this.#from !== 'end' && this.#starts == null) {
      await partitions.refresh(limits.signal)
      // The position may be trimmed by now, because a program passes it at each start, also to an existing group.
      const starts = await partitions.heightsOf(this.#from, { allowTrimmed: true, signal: limits.signal })
      this.#starts = Array.from(starts, height => height ?? 0)
    }
    const report = await this.#of(0).create(limits, this.#starts)
    this.#warnIfBehind(report)

    return report
  }

  /** Warns once if an existing group has begun before the exact position in the option `from`. */
  #warnIfBehind ({ floor }: GroupReport): void {
    const [start = 0] = this.#starts ?? []
    if (floor < start && !(this.#from instanceof Date) && !this.#hasWarned) {
      this.#hasWarned = true
      warn(
        `group ${this.name} already exists, so it ignores the option from, and continues where it has stopped. To move it to that position, call group.reset(position)`,
        'CATENARY_GROUP_SETTINGS'
      )
    }
  }

  async join (how: MemberPlan, signal: AbortSignal): Promise<Supply> {
    const partitions = this.#partitions
    const first = new PartitionGroup(partitions.first, this.name)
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
    const { deadLetters, authors, onRejected } = this.#options
    this.#memberships[partition] ??= new GroupMembership(
      this.#partitions.at(partition),
      this.name,
      // The groups of other partitions copy the settings of partition 0, whose membership has already warned of any
      // differences from the options.
      partition === 0 ? this.#options : GROUP_OPTIONS.of(onlyGiven({ from: 'start', deadLetters, authors, onRejected }))
    )
    return this.#memberships[partition]
  }
}

/**
 * A consumer group of a stream. It delivers each record to one of its members, and repeats that until a member
 * acknowledges the record. The first call that uses the group creates it.
 *
 * The members share the partitions, and `concurrency` limits a member's handlers for all partitions together. Each
 * partition has its own order, fencing tokens and dead letters. With order `key`, the records of a key are handled in
 * order even if partitions are added to the stream.
 */
export class Group<T = unknown> extends GroupConsumer<T> {
  readonly #partitions: Partitions
  readonly #membership: PoolMembership | GroupMembership

  /** @internal */
  constructor (partitions: Partitions, name: string, options: GroupOptions | undefined) {
    const membership = partitions.isFixed
      ? new GroupMembership(partitions.first, groupName.check(name, 'group: name'), GROUP_OPTIONS.of(options))
      : new PoolMembership(partitions, name, options)
    super(partitions, membership)
    this.#partitions = partitions
    this.#membership = membership
  }

  /**
   * Creates the group if it doesn't exist, and resolves with its settings; `info` returns its current state.
   *
   * @throws {GroupDiffersError} {@link NotAllowedError}
   */
  async create (options: CallOptions = {}): Promise<GroupReport> {
    const { signal } = CALL_OPTIONS.group.of(options)

    return await this.#partitions.context.calls.write(signal, async limits => await this.#membership.create(limits))
  }

  /** Returns the group's current state. @throws {StreamNotFoundError} if it doesn't exist */
  async info (options: CallOptions = {}): Promise<GroupInfo> {
    const reports = await this.#each(options, async (group, options) => await group.info(options))

    return sumOfReports(reports, heights => this.#partitions.positionOf(heights))
  }

  /** Lists the group's current members. A consumer is listed once for each partition that it serves. */
  async members (options: CallOptions = {}): Promise<Array<GroupMember & { readonly partition: number }>> {
    return withPartitions(
      this.#partitions,
      await this.#each(options, async (group, options) => await group.members(options))
    )
  }

  /** Returns the dead letters: records that failed too often or were rejected, until they are retried or skipped. */
  async deadLetters (options: CallOptions = {}): Promise<Array<DeadLetter & { readonly partition: number }>> {
    return withPartitions(
      this.#partitions,
      await this.#each(options, async (group, options) => await group.deadLetters(options))
    )
  }

  /**
   * Delivers dead letters again: those at the given heights, or all of them with `all` or no argument. Heights are only
   * accepted if the stream has one partition. If it has several, get the group from the partition that has these
   * heights, such as the stream's `partitions[3]`, and call `retry` on that group.
   *
   * @throws {InvalidArgumentError} naming a record that isn't a dead letter
   */
  async retry (...given: [] | [heights: readonly Height[] | 'all', options?: CallOptions]): Promise<void> {
    await this.#withHeights('retry', ...given)
  }

  /**
   * Skips these records, which may be dead letters or not; with `all` or no argument, all dead letters.
   *
   * @throws {InvalidArgumentError} naming a record that is done, or that the group hasn't read yet
   */
  async skip (...given: [] | [heights: readonly Height[] | 'all', options?: CallOptions]): Promise<void> {
    await this.#withHeights('skip', ...given)
  }

  /**
   * Permanently deletes the group. Its members get a {@link StreamRemovedError}. A new group may use the name.
   *
   * @throws {DeadLettersError} if the group has dead letters that aren't copied to their stream yet
   * @throws {InvalidArgumentError} for one of Kafka's share groups that is in use. Its clients would create the group
   *   again without noticing, and skip records
   */
  async delete (options: DropOptions = {}): Promise<void> {
    await new PartitionGroup(this.#partitions.first, this.name).delete(options)
  }

  /**
   * Changes the given settings of the group for all members, and leaves its other settings as they are. If the call
   * fails for some partitions, repeat it. The order can't be changed: for that, delete the group and create it again.
   *
   * @throws {NotAllowedError} unless the caller is an admin of the stream
   */
  async alter (settings: GroupChanges, options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.alter(settings, options))
  }

  /** Stops deliveries until `resume`. Members keep the records that they have. */
  async pause (reason?: string, options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.pause(reason, options))
  }

  async resume (options: CallOptions = {}): Promise<void> {
    await this.#each(options, async (group, options) => group.resume(options))
  }

  /**
   * Moves the group forwards or back, and resolves with its new position. Deliveries in progress are cancelled.
   *
   * If partitions were ever added to the stream, the group is paused during the move. Otherwise a key's newer records
   * could be delivered from one partition before the partition with its older records has been moved. If the call
   * fails, the group stays paused, so repeat the call.
   *
   * @throws {DeadLettersError} if the group has dead letters from the new position on that aren't copied to their
   *   stream yet
   */
  async reset (to: Position, options: DropOptions = {}): Promise<ExactPosition> {
    const { signal, dropDeadLetters } = DROP_OPTIONS.of(options)
    const partitions = this.#partitions
    const heights = await this.#heightsOf(to, signal)
    if (partitions.count > 1) {
      await this.#checkReset(heights, options) // A refusal must leave no partition paused or moved.
    }

    const paused = partitions.counts.length === 1 ? [] : await this.#each({ signal }, async (group, options) => {
      const { paused, resumesItself } = await group.info(options)
      const isOurs = paused === '' || resumesItself || paused === MOVING
      if (isOurs) {
        await group.pause(MOVING, options)
      }
      return isOurs
    })
    const moved = await this.#each(
      { signal },
      async (group, options, partition) => group.reset(heights[partition] ?? 0, { ...options, dropDeadLetters })
    )
    if (paused.length > 0) {
      await this.#each(
        { signal },
        async (group, options, partition) => paused[partition] === true ? group.resume(options) : undefined
      )
    }

    return partitions.positionOf(moved)
  }

  /** Throws what `reset` would throw, and moves nothing. @internal */
  async checkReset (to: Position, options: DropOptions): Promise<void> {
    await this.#checkReset(await this.#heightsOf(to, options.signal), options)
  }

  async #checkReset (heights: Heights, { signal, dropDeadLetters }: DropOptions): Promise<void> {
    await this.#each({ signal }, async (group, options, partition) => {
      await group.checkReset(heights[partition] ?? 0, { ...options, dropDeadLetters })
    })
  }

  /** Returns the heights to which a reset moves the group. */
  async #heightsOf (to: Position, signal: AbortSignal | undefined): Promise<Heights> {
    const place = position.needed.check(to, 'reset: position')
    const partitions = this.#partitions

    return await partitions.context.calls.run(signal, async signal => {
      await partitions.refresh(signal)
      const heights = await partitions.heightsOf(place, { allowTrimmed: true, signal })
      // All heights are checked first, so that an invalid one leaves no partition paused or moved.
      await partitions.each(async (stream, partition) => {
        const height = partitions.count > 1 && isHeights(place) ? heights[partition] ?? 0 : 0
        if (height > 0 && height > (await stream.tail({ signal })).end) {
          throw new InvalidArgumentError(`${stream.name} has no record below height ${height}`)
        }
      })
      return heights
    })
  }

  async #withHeights (
    call: 'retry' | 'skip',
    ...given: [] | [heights: readonly Height[] | 'all', options?: CallOptions]
  ): Promise<void> {
    const [chosen, options = {}] = given.length === 0 ? ['all' as const] : given
    if (chosen == null) {
      throw new InvalidArgumentError(`${call}: heights must not be ${chosen}. Pass 'all' to ${call} all dead letters`)
    }
    const heights = chosen === 'all' ? undefined : chosen
    const check = (): void => {
      if (heights != null && heights.length !== 0) {
        this.#partitions.single(`${call}: a height`)
      }
    }
    check()
    await this.#each(options, async (group, options) => {
      check() // `#each` refreshes the list of partitions, so there may be more of them now.
      await group[call](heights, options)
    })
  }

  async #each<T> (
    options: CallOptions,
    work: (group: PartitionGroup, options: CallOptions, partition: number) => Promise<T>
  ): Promise<T[]> {
    const partitions = this.#partitions

    return await partitions.context.calls.run(CALL_OPTIONS.group.of(options).signal, async signal => {
      await partitions.refresh(signal)
      if (partitions.count === 1) {
        return [await work(new PartitionGroup(partitions.first, this.name), { signal }, 0)]
      }
      // This call fails if the group doesn't exist at all. The code below creates the group in partitions that were
      // added later, and without this check it would also create a group that never existed.
      await new PartitionGroup(partitions.first, this.name).members({ signal })

      return await partitions.each(async (stream, partition) => {
        const group = new PartitionGroup(stream, this.name)
        return await work(group, { signal }, partition).catch(async (err: unknown) => {
          if (!(err instanceof StreamNotFoundError)) {
            throw err
          }
          await new GroupMembership(stream, this.name, GROUP_OPTIONS.of({ from: 'start' })).create({ signal })
          return await work(group, { signal }, partition)
        })
      })
    })
  }
}

/** Combines the reports of a group's partitions. */
export function sumOfReports (
  partitions: readonly GroupReport[],
  positionOf: (heights: Heights) => ExactPosition = formatHeights
): GroupInfo {
  type Counted = 'leased' | 'waiting' | 'lost' | 'deadLetters' | 'lagRecords' | 'lagBytes'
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
    ...reason('barrier') === '' ? {} : { barrier: reason('barrier') },
    floor: positionOf(partitions.map(({ floor }) => floor)),
    next: positionOf(partitions.map(({ next }) => next)),
    end: positionOf(partitions.map(({ end }) => end)),
    leased: sum('leased'),
    waiting: sum('waiting'),
    lost: sum('lost'),
    deadLetters: sum('deadLetters'),
    lagRecords: sum('lagRecords'),
    lagBytes: sum('lagBytes'),
    ...ages.length === 0 ? {} : { oldestMs: Math.max(...ages) },
    isEstimate: partitions.some(({ isEstimate }) => isEstimate),
    partitions
  }
}

function withPartitions<T> (
  { base }: Partitions,
  lists: ReadonlyArray<readonly T[]>
): Array<T & { readonly partition: number }> {
  return lists.flatMap((list, index) => list.map(item => ({ ...item, partition: base + index })))
}
