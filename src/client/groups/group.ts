import { withDeadline } from '../../base/deadline.js'
import { DeadlineError, GroupDiffersError } from '../../base/errors.js'
import { callback, listOf, text, whole } from '../../base/options.js'
import { groupStreamName, idToHash } from '../../chain/index.js'
import { CALL_OPTIONS } from '../options.js'
import { place } from '../validators.js'
import {
  BATCH_OPTIONS,
  BLOCKS_MAX,
  CLOSE_OPTIONS,
  CONSUME_OPTIONS,
  FETCH_OPTIONS,
  GROUP_OPTIONS,
  MAX_HANDLE_MS,
  UPDATE_OPTIONS
} from './group-options.js'
import { isOpen, settleAfter, settleBatch, warnOnce } from './call-handler.js'
import { GroupMembership } from './group-membership.js'
import { DEAD_LETTERS_MAX } from '../../chain/pb/options.pb.js'
import type { Clock } from '../../base/clock.js'
import type { Height } from '../../chain/index.js'
import type { LookupAnswer } from '../../protocols/directory/service.js'
import type { ControlRequest, DeadLetter, GroupMember, GroupReport } from '../../protocols/group/service.js'
import type { CallOptions } from '../options.js'
import type { ReaderContext } from '../read/read-plan.js'
import type { From } from '../validators.js'
import type { Delivery } from './delivery.js'
import type {
  CloseGroupOptions,
  ConsumeBatchOptions,
  ConsumeOptions,
  FetchOptions,
  GroupOptions,
  GroupUpdate
} from './group-options.js'
import type { Member } from './member.js'
import type { GroupStream, MemberPlan } from './group-membership.js'

/** how long `fetch` waits for more blocks after the first one */
const FETCH_MORE_MS = 20
/** how long the next blocks are reserved for the next `fetch` */
const FETCH_IDLE_MS = 10_000
const DRAIN_LOOK_MS = 20

const groupName = text(100).needed
const deliveryHandler = callback<(delivery: Delivery) => unknown>().needed
const batchHandler = callback<(deliveries: readonly Delivery[]) => unknown>().needed
const heightList = listOf(whole(0), DEAD_LETTERS_MAX).or([])
const pauseReason = text(1_000).or('paused by an admin')

/** An admin's request, without the group's name. */
type Control = ControlRequest extends infer Each ? Each extends ControlRequest ? Omit<Each, 'stream'> : never : never

/** The member behind `next` and `fetch`. */
interface Fetching {
  /** joining failed, which the next `fetch` reports */
  hasFailed: boolean
  readonly member: Promise<Member>
  /** fetched blocks that may not be settled yet */
  given: Delivery[]
  readonly end: () => Promise<void>
}

/**
 * A consumer group of a stream. It delivers each block to one of its members until a member acknowledges it. The first
 * call that uses the group creates it.
 */
export class Group {
  readonly name: string
  readonly #source: GroupStream
  readonly #membership: GroupMembership
  /** the member behind `next` and `fetch` */
  #fetching: Fetching | undefined

  constructor (source: GroupStream, name: string, options: GroupOptions | undefined) {
    this.name = groupName.check(name, 'group: name')
    this.#source = source
    this.#membership = new GroupMembership(source, this.name, GROUP_OPTIONS.of(options))
  }

  /**
   * Yields the blocks that the group delivers to this member. Settle each of them: unsettled blocks go to other members
   * when the iteration ends.
   *
   * @throws {GroupDiffersError} if the group exists and guarantees less order than the option `order`
   */
  deliveries (options?: ConsumeOptions): AsyncGenerator<Delivery, void, undefined> {
    const checked = CONSUME_OPTIONS.of(options)

    return this.#source.context.calls.iterate(checked.signal, signal => this.#deliver(checked, signal))
  }

  /**
   * Calls the handler for each block until the signal aborts. A block is acknowledged when the handler returns, and
   * redelivered when it throws.
   */
  async consume (handler: (delivery: Delivery) => unknown, options?: ConsumeOptions): Promise<void> {
    deliveryHandler.check(handler, 'consume: handler')
    const checked = CONSUME_OPTIONS.of(options)
    const { concurrency, onError = warnOnce(this.name) } = checked

    await this.#membership.run(checked, async member => {
      const running = new Set<Promise<void>>()
      let next = Promise.withResolvers<void>()
      const handle = async (delivery: Delivery): Promise<void> => {
        await settleAfter(member, [delivery], async () => handler(delivery), onError)
      }
      try {
        for (
          let taken = await member.take(concurrency);
          taken.length > 0;
          taken = await member.take(concurrency - running.size)
        ) {
          for (const delivery of taken) {
            const handling = handle(delivery).finally(() => {
              running.delete(handling)
              next.resolve(handling)
            })
            running.add(handling)
          }
          if (running.size >= concurrency) {
            // a race of all of them would add a reaction to each promise every time, and one may take hours
            next = Promise.withResolvers()
            await next.promise
          }
        }
      } finally {
        next.promise.catch(() => {/* thrown below, by the handler that it stands for */})
        await Promise.all(running)
      }
    })
  }

  /**
   * Calls the handler with batches of blocks, one batch at a time. When it returns, the blocks that it hasn't settled
   * itself are acknowledged. When it throws, it gets the batch again in halves, so that only a block that fails alone
   * counts as failed. In order `key` a batch has one block of a key, unless `repeatKeys` is set.
   */
  async consumeBatch (
    handler: (deliveries: readonly Delivery[]) => unknown,
    options?: ConsumeBatchOptions
  ): Promise<void> {
    batchHandler.check(handler, 'consumeBatch: handler')
    const { size, waitMs, repeatKeys, maxHandleMs, onError = warnOnce(this.name), onPause, signal } = BATCH_OPTIONS.of(
      options
    )

    await this.#membership.run(
      { concurrency: size, maxHandleMs, ackWhen: 'handled', onPause, signal, repeatKeys },
      async member => {
        for (
          let batch = await member.take(size, { moreMs: waitMs });
          batch.length > 0;
          batch = await member.take(size, { moreMs: waitMs })
        ) {
          await settleBatch(member, batch, handler, onError)
        }
      }
    )
  }

  /**
   * Returns the next block for this member; undefined if none arrives in time, or if the stream has ended and all its
   * blocks are done.
   */
  async next (options?: FetchOptions): Promise<Delivery | undefined> {
    return (await this.fetch(1, options))[0]
  }

  /**
   * Returns up to `most` blocks: waits for the first, and adds those that are available. Settle each of them, and call
   * `close` after the last fetch.
   */
  async fetch (most: number, options?: FetchOptions): Promise<Delivery[]> {
    const count = whole(1, BLOCKS_MAX).needed.check(most, 'fetch: most')
    const { waitMs, signal } = FETCH_OPTIONS.of(options)
    signal?.throwIfAborted()
    const { clock } = this.#source.context.options
    const lateMs = clock.nowMs() + (waitMs ?? Infinity)
    const fetching = this.#fetching ??= this.#startFetching(count)
    const member = await joined(fetching.member, { clock, waitMs, signal }).finally(() => {
      if (fetching.hasFailed && this.#fetching === fetching) {
        this.#fetching = undefined // this call reports the failure; the next one tries again
      }
    })
    if (member == null) {
      return []
    }
    member.demand(count)
    const deliveries = await member.take(count, {
      firstMs: waitMs == null ? undefined : Math.max(0, lateMs - clock.nowMs()),
      moreMs: FETCH_MORE_MS,
      signal
    }).finally(() => {
      if (member.hasEnded && this.#fetching === fetching) {
        this.#fetching = undefined // the next call joins again
        void fetching.end()
      }
    })
    fetching.given = [...fetching.given.filter(isOpen), ...deliveries]

    return deliveries
  }

  /**
   * Ends the member behind `next` and `fetch`: it gets no more blocks, and returns those that aren't settled in time to
   * the group.
   */
  async close (options?: CloseGroupOptions): Promise<void> {
    const { drainMs } = CLOSE_OPTIONS.of(options)
    const fetching = this.#fetching
    this.#fetching = undefined
    if (fetching == null) {
      return
    }
    const { clock } = this.#source.context.options
    for (const until = clock.nowMs() + drainMs; clock.nowMs() < until && fetching.given.some(isOpen);) {
      await clock.delay(DRAIN_LOOK_MS)
    }
    await fetching.end()
  }

  /**
   * Creates the group if it doesn't exist, and resolves with its settings; `info` returns its current state. @throws
   * {GroupDiffersError} {@link NotAllowedError}
   */
  async create (options: CallOptions = {}): Promise<GroupReport> {
    const { signal } = CALL_OPTIONS.group.of(options)

    return await this.#source.context.calls.write(signal, async limits => await this.#membership.create(limits))
  }

  /** Returns the group's current state. @throws {StreamNotFoundError} if it doesn't exist */
  async info (options: CallOptions = {}): Promise<GroupReport> {
    return await this.#atCoordinator(
      options,
      async (context, signal) =>
        await context.router.call(
          { master: context.stream },
          async (master, signal) => await context.connector.groupInfo(master, context.stream, signal),
          { signal }
        )
    )
  }

  /** Lists the group's current members. */
  async members (options: CallOptions = {}): Promise<readonly GroupMember[]> {
    return await this.#atCoordinator(
      options,
      async (context, signal) =>
        await context.router.call(
          { master: context.stream },
          async (master, signal) => await context.connector.groupMembers(master, context.stream, signal),
          { signal }
        )
    )
  }

  /** Returns the dead letters: blocks that failed too often or were rejected, until they are retried or skipped. */
  async deadLetters (options: CallOptions = {}): Promise<readonly DeadLetter[]> {
    return await this.#atCoordinator(
      options,
      async (context, signal) =>
        await context.router.call(
          { master: context.stream },
          async (master, signal) => await context.connector.groupDeadLetters(master, context.stream, signal),
          { signal }
        )
    )
  }

  /** Returns the dead letters. @deprecated Use {@link deadLetters}. */
  async givenUp (options: CallOptions = {}): Promise<readonly DeadLetter[]> {
    return await this.deadLetters(options)
  }

  /** Redelivers dead letters: these, or all. @throws {InvalidArgumentError} naming a block that isn't a dead letter */
  async retry (heights?: readonly Height[], options: CallOptions = {}): Promise<void> {
    await this.#control(
      { deadLetters: { given: 'retry', heights: heightList.check(heights, 'retry: heights') } },
      options
    )
  }

  /**
   * Skips these blocks, which may be dead letters or not; without heights, all dead letters.
   *
   * @throws {InvalidArgumentError} naming one that is done, or has not come in yet
   */
  async skip (heights?: readonly Height[], options: CallOptions = {}): Promise<void> {
    await this.#control(
      { deadLetters: { given: 'skip', heights: heightList.check(heights, 'skip: heights') } },
      options
    )
  }

  /** Permanently deletes the group. Its members get a {@link StreamRemovedError}. A new group may use the name. */
  async delete (options: CallOptions = {}): Promise<void> {
    const { signal } = CALL_OPTIONS.group.of(options)
    const { calls, command } = this.#source.context
    const { stream } = await calls.run(signal, async signal => await this.#contextOf(signal))
    await command({ streamRemoved: { streamId: idToHash(stream), graceMs: 0 } }, signal)
  }

  /**
   * Changes settings of the group for all members, and leaves the others as they are. The latest update counts. The
   * order can't change: delete the group and create it again.
   *
   * @throws {NotAllowedError} unless the caller is an admin of the stream
   */
  async update (settings: GroupUpdate, options: CallOptions = {}): Promise<void> {
    const { leaseMs, sessionTimeoutMs = leaseMs, maxDeliveries } = UPDATE_OPTIONS.of(settings)
    await this.#control({
      change: {
        ...(sessionTimeoutMs == null ? {} : { sessionTimeoutMs }),
        ...(maxDeliveries == null ? {} : { maxDeliveries })
      }
    }, options)
  }

  /** Stops deliveries until `resume`. Members keep the blocks that they have. */
  async pause (reason?: string, options: CallOptions = {}): Promise<void> {
    await this.#control({ pause: pauseReason.check(reason, 'pause: reason') }, options)
  }

  async resume (options: CallOptions = {}): Promise<void> {
    await this.#control({ resume: undefined }, options)
  }

  /**
   * Moves the group to another position, forwards or back, and resolves with its height. Deliveries in progress are
   * cancelled.
   */
  async moveTo (position: From, options: CallOptions = {}): Promise<Height> {
    const to = place.needed.check(position, 'moveTo: position')
    const { signal } = CALL_OPTIONS.group.of(options)
    const moveTo = to === 'start'
      ? 0
      : await this.#source.context.calls.run(signal, async signal => await this.#source.heightOf(to, signal))
    await this.#control({ moveTo }, options)

    return moveTo
  }

  async #control (what: Control, options: CallOptions): Promise<void> {
    await this.#atCoordinator(options, async (context, signal) => {
      const request: ControlRequest = { stream: context.stream, ...what }
      await context.router.call({ master: context.stream }, async (master, signal) => {
        await context.connector.controlGroup(master, request, signal)
      }, { signal })
    })
  }

  async #atCoordinator<T> (
    options: CallOptions,
    work: (context: ReaderContext, signal: AbortSignal) => Promise<T>
  ): Promise<T> {
    const { signal } = CALL_OPTIONS.group.of(options)
    const { calls } = this.#source.context

    return await calls.run(signal, async signal => await work(await this.#contextOf(signal), signal))
  }

  /**
   * Checks the stream and returns the context for requests. Nodes find groups by their stream's name, which may belong
   * to a new stream after a removal. @throws {GroupDiffersError}
   */
  async #contextOf (signal: AbortSignal): Promise<ReaderContext> {
    const { context, name } = this.#source
    const lookup = async (name: string): Promise<LookupAnswer> =>
      await context.metadata.lookup({ key: { name }, limit: 1 }, signal)
    const [source, { stream, genesisBytes }] = await context.router.repeat(
      signal,
      async () => await Promise.all([lookup(name), lookup(groupStreamName(name, this.name))])
    )
    if (source.stream !== context.stream) {
      throw new GroupDiffersError(
        this.name,
        `it reads ${source.stream}, which has the name of ${context.stream} by now`
      )
    }

    return { ...context, stream, genesisBytes }
  }

  #startFetching (concurrency: number): Fetching {
    const how = {
      concurrency,
      maxHandleMs: MAX_HANDLE_MS,
      idleMs: FETCH_IDLE_MS,
      ackWhen: 'handled',
      onPause: undefined,
      signal: undefined
    } as const
    // paused between calls: the member stays joined until the group or the client is closed
    const members = this.#source.context.calls.iterate(undefined, signal => this.#membership.iterate(how, signal))
    let joined: Member | undefined
    const end = async (): Promise<void> => {
      void joined?.leave() // notifies calls that wait for blocks
      await members.return()
    }
    const fetching: Fetching = {
      member: members.next().then(({ value }) => joined = value as Member),
      hasFailed: false,
      given: [],
      end
    }
    fetching.member.catch(() => {
      fetching.hasFailed = true
    })

    return fetching
  }

  async *#deliver (how: MemberPlan, signal: AbortSignal): AsyncGenerator<Delivery, void, undefined> {
    for await (const member of this.#membership.iterate(how, signal)) {
      while (true) {
        const delivery = member.next() ?? (await member.take(1))[0]
        if (delivery == null) {
          return
        }
        yield delivery
      }
    }
  }
}

/** Resolves with the member once it has joined; undefined if that takes longer than the caller waits for blocks. */
async function joined (
  member: Promise<Member>,
  { clock, waitMs = Infinity, signal }: {
    readonly clock: Clock,
    readonly waitMs: number | undefined,
    readonly signal: AbortSignal | undefined
  }
): Promise<Member | undefined> {
  const late = new DeadlineError('no caller waits any longer')
  try {
    return await withDeadline(clock, waitMs, { signal, late: () => late }, async () => await member)
  } catch (err) {
    if (err !== late) {
      throw err
    }
    return undefined
  }
}
