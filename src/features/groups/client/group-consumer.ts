import { Cancellation } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { ClosedError, DeadlineError } from '../../../base/errors.js'
import { callback, text, whole } from '../../../base/options.js'
import { isOpen, settleAfter, settleBatch, warnOnce } from './call-handler.js'
import {
  BATCH_OPTIONS,
  BLOCKS_MAX,
  CLOSE_OPTIONS,
  CONSUME_OPTIONS,
  FETCH_OPTIONS,
  MAX_HANDLE_MS
} from './group-options.js'
import { iterateAsMember, runAsMember } from './group-membership.js'
import { destinationOf } from '../../../base/tracer.js'
import { wholeNameOf } from '../../../chain/index.js'
import type { Clock } from '../../../base/clock.js'
import type { ClientContext } from '../../../client/client-context.js'
import type { Delivery } from './delivery.js'
import type { Membership, MemberPlan, Supply } from './group-membership.js'
import type { CloseGroupOptions, ConsumeBatchOptions, ConsumeOptions, FetchOptions } from './group-options.js'
import type { SpanAttributes } from '../../../base/tracer.js'
import type { Partitions } from '../../../client/partitions/partitions.js'

/** how long `fetch` waits for more blocks after the first one */
const FETCH_MORE_MS = 20
/** If `fetch` isn't called for this long, in ms, the blocks that the member has prefetched go to other members. */
const FETCH_IDLE_MS = 10_000
const DRAIN_LOOK_MS = 20
/** how long `close` waits for handlers by default, in ms. There is a limit because a handler may wait for `close` */
const DRAIN_HANDLERS_MS = 30_000

export const groupName = text(100).needed
const deliveryHandler = callback<(delivery: Delivery) => unknown>().needed
const batchHandler = callback<(deliveries: readonly Delivery[]) => unknown>().needed

/** The group member that gets the blocks for `next` and `fetch`. It stays in the group between these calls. */
interface Fetching {
  /** true if the member couldn't join the group. The next `fetch` throws that error */
  hasFailed: boolean
  readonly member: Promise<Supply>
  /** fetched blocks that may not be settled yet */
  given: Delivery[]
  readonly end: () => Promise<void>
}

/** A running call of `consume`, `consumeBatch` or `deliveries`. */
interface Consuming {
  /** aborts when the call must stop taking blocks */
  readonly stopping: Cancellation
  /** set once the call has joined the group */
  member?: Supply
  /** returns true while the caller's code is working on blocks */
  isBusy: () => boolean
}

/** The methods for receiving the blocks of a consumer group. They work for streams with and without partitions. */
export abstract class GroupConsumer<T = unknown> {
  readonly name: string
  readonly #source: Partitions
  readonly #context: ClientContext
  readonly #consuming = new Set<Consuming>()
  readonly #membership: Membership
  /** the group member that gets the blocks for `next` and `fetch` */
  #fetching: Fetching | undefined

  /** @internal */
  constructor (source: Partitions, membership: Membership) {
    this.name = membership.name
    this.#source = source
    this.#context = source.context
    this.#membership = membership
  }

  /**
   * Yields the blocks that the group delivers to this member. Settle each of them. If the loop throws or breaks, an
   * unsettled delivery counts as failed. It doesn't count as failed if the signal has aborted or the client was closed.
   *
   * @throws {GroupDiffersError} if the group exists and guarantees less order than the option `order`
   */
  deliveries (options?: ConsumeOptions): AsyncGenerator<Delivery<T>, void, undefined> {
    const checked = CONSUME_OPTIONS.of(options)

    return this.#context.calls.iterate(checked.signal, ({ signal }) => this.#deliver(checked, signal))
  }

  /**
   * Calls the handler for each block until the signal aborts or `close` is called. A block is acknowledged when the
   * handler returns, and redelivered when it throws.
   */
  async consume (handler: (delivery: Delivery<T>) => unknown, options?: ConsumeOptions): Promise<void> {
    deliveryHandler.check(handler, 'consume: handler')
    const checked = CONSUME_OPTIONS.of(options)
    const { concurrency, onError = warnOnce(this.name) } = checked

    await this.#runHandlers(checked, async member => {
      const running = new Set<Promise<void>>()
      let next = Promise.withResolvers<void>()
      // If `onError` throws, this controller aborts with that error, which ends the call.
      const failing = new AbortController()
      const { signal } = failing
      const handle = async (delivery: Delivery): Promise<void> => {
        const taken = [delivery]
        const work = async (): Promise<unknown> => this.#traced(taken, () => handler(this.#typed(delivery)))
        await settleAfter(taken, work, onError).catch((err: unknown) => {
          failing.abort(err)
        })
      }
      try {
        while (!signal.aborted) {
          const taken = await member.take(concurrency - running.size, { signal })
          if (taken.length === 0) {
            break
          }
          for (const delivery of taken) {
            const handling = handle(delivery).finally(() => {
              running.delete(handling)
              next.resolve()
            })
            running.add(handling)
          }
          if (running.size >= concurrency) {
            // `Promise.race` would add a callback to every running handler's promise in each round. These would pile up
            // on a handler that takes hours.
            next = Promise.withResolvers()
            await next.promise
          }
        }
      } finally {
        await Promise.all(running)
      }
      signal.throwIfAborted()
    })
  }

  /**
   * Calls the handler with batches of blocks, one batch at a time. When the handler returns, the blocks that it hasn't
   * settled itself are acknowledged. When it throws, it gets the batch again in halves, so that only a block that fails
   * alone counts as failed.
   *
   * In order `key`, a batch has at most one block of each key, unless `repeatKeys` is set. All blocks of a batch are
   * from one partition, so that one transaction can acknowledge them, unless `mixPartitions` is set.
   */
  async consumeBatch (
    handler: (deliveries: ReadonlyArray<Delivery<T>>) => unknown,
    options?: ConsumeBatchOptions
  ): Promise<void> {
    batchHandler.check(handler, 'consumeBatch: handler')
    const { size, waitMs, mixPartitions, onError = warnOnce(this.name), ...plan } = BATCH_OPTIONS.of(options)
    const patience = { moreMs: waitMs, isOnePartition: !mixPartitions }
    const handle = (batch: readonly Delivery[]): unknown =>
      this.#traced(batch, () => handler(batch.map(delivery => this.#typed(delivery))))

    await this.#runHandlers(
      { ...plan, concurrency: size, ackWhen: 'handled' },
      async member => {
        for (
          let batch = await member.take(size, patience);
          batch.length > 0;
          batch = await member.take(size, patience)
        ) {
          await settleBatch(member, batch, handle, onError)
        }
      }
    )
  }

  /**
   * Returns the next block for this member; undefined if none arrives in time, or if the stream has ended and all its
   * blocks are done.
   */
  async next (options?: FetchOptions): Promise<Delivery<T> | undefined> {
    return (await this.fetch(1, options))[0]
  }

  /**
   * Returns up to `most` blocks. It waits for the first block, and then adds any further blocks that are available.
   * Settle each of them, for example with `ack()`, and call `close` after the last fetch.
   */
  async fetch (most: number, options?: FetchOptions): Promise<Array<Delivery<T>>> {
    const count = whole(1, BLOCKS_MAX).needed.check(most, 'fetch: most')
    const { waitMs, signal } = FETCH_OPTIONS.of(options)
    signal?.throwIfAborted()
    const { clock } = this.#context.options
    const lateMs = clock.nowMs() + (waitMs ?? Infinity)
    this.#fetching ??= this.#startFetching(count)
    const fetching = this.#fetching
    const member = await joined(fetching.member, { clock, waitMs, signal }).finally(() => {
      if (fetching.hasFailed && this.#fetching === fetching) {
        this.#fetching = undefined // This call reports the failure, and the next call tries to join again.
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
        this.#fetching = undefined // The next call joins the group again.
        void fetching.end()
      }
    })
    fetching.given = [...fetching.given.filter(isOpen), ...deliveries]

    return deliveries.map(delivery => this.#typed(delivery))
  }

  /**
   * Stops all ways in which this handle receives blocks. No further handler starts, `consume` and `consumeBatch`
   * resolve when their handlers have returned, and loops over `deliveries` end. It waits up to `drainMs` for the blocks
   * that are being handled, and then leaves the group. Don't await it within a handler, which would wait for itself.
   *
   * Blocks that aren't settled in time are treated like those of a member that has crashed: a single block counts as
   * failed, and several are delivered again in halves. To avoid that, call `release()` on them first.
   */
  async close (options?: CloseGroupOptions): Promise<void> {
    const { drainMs } = CLOSE_OPTIONS.of(options)
    const stopped = [...this.#consuming].map(async call => await this.#stop(call, drainMs ?? DRAIN_HANDLERS_MS))

    await Promise.all([this.#stopFetching(drainMs ?? 0), ...stopped])
  }

  async #stopFetching (drainMs: number): Promise<void> {
    const fetching = this.#fetching
    this.#fetching = undefined
    if (fetching != null) {
      await this.#drain(() => fetching.given.some(isOpen), drainMs)
      await fetching.end()
    }
  }

  async #stop (call: Consuming, drainMs: number): Promise<void> {
    call.stopping.abort(new ClosedError('the group is closed', { retryable: false }))
    await this.#drain(call.isBusy, drainMs)
    if (call.member != null) {
      if (call.isBusy()) {
        call.member.abandon()
      }
      await this.#membership.leave(call.member)
    }
  }

  async #drain (isBusy: () => boolean, drainMs: number): Promise<void> {
    const { clock } = this.#context.options
    const untilMs = clock.nowMs() + drainMs
    while (clock.nowMs() < untilMs && isBusy()) {
      await clock.delay(DRAIN_LOOK_MS)
    }
  }

  /** Runs `work` as a member, until the plan's signal aborts or `close` is called. */
  async #runHandlers (how: MemberPlan, work: (member: Supply) => Promise<void>): Promise<void> {
    const call: Consuming = { stopping: new Cancellation(how.signal), isBusy: () => this.#consuming.has(call) }
    this.#consuming.add(call)
    try {
      await runAsMember(this.#membership, this.#context.calls, { ...how, signal: call.stopping.signal }, member => {
        call.member = member
        return work(member)
      })
    } finally {
      this.#consuming.delete(call)
      call.stopping.release()
    }
  }

  #typed (delivery: Delivery): Delivery<T> {
    delivery.record.withSchema(this.#source.schema)

    return delivery as Delivery<T>
  }

  /** Calls a handler, within a span if the program records traces. */
  #traced (deliveries: readonly Delivery[], handle: () => unknown): unknown {
    const { tracer } = this.#context.connector
    if (tracer == null) {
      return handle()
    }
    const stream = wholeNameOf(this.#source.first.settings)
    const { record: block } = deliveries[0]!
    const attributes: SpanAttributes = deliveries.length === 1
      ? { ...destinationOf(stream, block.partition), 'messaging.message.id': block.token }
      : { ...destinationOf(stream), 'messaging.batch.message_count': deliveries.length }
    const headers = deliveries.map(delivery => delivery.record.headers())

    return tracer.process(headers, { ...attributes, 'messaging.consumer.group.name': this.name }, handle)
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
    // The generator stays suspended between fetches, so the member stays in the group until `close` is called on the
    // group or the client.
    const members = this.#context.calls.iterate(
      undefined,
      ({ signal }) => iterateAsMember(this.#membership, how, signal, () => false)
    )
    let joined: Supply | undefined
    const end = async (): Promise<void> => {
      joined?.abandon()
      void joined?.leave() // Leaving wakes the calls that wait for blocks.
      await members.return()
    }
    const fetching: Fetching = {
      member: members.next().then(({ value }) => {
        joined = value as Supply
        return joined
      }),
      hasFailed: false,
      given: [],
      end
    }
    fetching.member.catch(() => {
      fetching.hasFailed = true
    })

    return fetching
  }

  async *#deliver (how: MemberPlan, signal: AbortSignal): AsyncGenerator<Delivery<T>, void, undefined> {
    const stopping = new Cancellation(signal)
    const isClosed = (): boolean => stopping.signal.aborted && !signal.aborted
    const isStopped = (): boolean => how.signal?.aborted === true || this.#context.calls.closing.aborted || isClosed()
    let delivery: Delivery | undefined
    const call: Consuming = { stopping, isBusy: () => delivery != null && isOpen(delivery) }
    this.#consuming.add(call)
    try {
      for await (const member of iterateAsMember(this.#membership, how, stopping.signal, isStopped)) {
        call.member = member
        while (!isClosed()) {
          delivery = member.next() ?? (await member.take(1))[0]
          if (delivery == null) {
            return
          }
          yield this.#typed(delivery)
        }
      }
    } catch (err) {
      if (!isClosed()) {
        throw err
      }
    } finally {
      this.#consuming.delete(call)
      stopping.release()
    }
  }
}

/** Resolves with the member once it has joined; undefined if that takes longer than the caller waits for blocks. */
async function joined (
  member: Promise<Supply>,
  { clock, waitMs = Infinity, signal }: {
    readonly clock: Clock,
    readonly waitMs: number | undefined,
    readonly signal: AbortSignal | undefined
  }
): Promise<Supply | undefined> {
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
