/** Exchanges messages between a member and its group's coordinator, whichever node that is. */
import { Cancellation } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError, UnreachableError } from '../../../base/errors.js'
import { joined, without } from '../../../chain/heights.js'
import { Attempts, isRetryableForKnownStream } from '../../../client/routing/attempts.js'
import { GROUP, SUBSCRIBE } from '../protocol/calls.js'
import { SlowTransfers, TransferAwareClock } from '../../../base/slow-transfers.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupPause } from '../rules/types.js'
import type { SubscriptionEvent, SubscriberMessage, SettledLease } from '../protocol/service.js'
import type { ReaderContext } from '../../../client/read/read-plan.js'
import type { Master } from '../../../client/routing/master.js'
import type { Delivery, Lease } from './delivery.js'
import type { Part } from './leased-blocks.js'

/** The coordinator's decision about settled blocks. */
export interface Decision {
  /**
   * True if the decision arrived over the subscription. A subscription delivers its messages in order, so the member
   * then also knows of all other blocks that it has lost.
   */
  readonly hasHeard: boolean
  /** the settled blocks that the group had already given to other members, or whose rejection it has refused */
  readonly lost: readonly Run[]
}

/** The functions through which the coordinator's messages reach a member. */
export interface Subscriber {
  /** the maximum number of blocks that the member accepts now */
  readonly credit: number
  /**
   * True if the handler gets a key's next blocks before the earlier ones are settled. If a settlement then fails, the
   * member also gives back the blocks of all later settlements, so that they are handled again in order.
   */
  readonly isKeyTogether: boolean
  /** returns all unsettled blocks */
  readonly parts: () => readonly Part[]
  /**
   * Announces that the results of this many blocks are about to be reported, so that the member can raise its credit.
   */
  readonly settles: (blocks: number) => void
  /** Adds newly leased blocks. */
  readonly take: (lease: Lease) => void
  /** Removes blocks that other members have now. */
  readonly lose: (runs: readonly Run[]) => void
  /** Records that the source has ended, and that all its blocks are done. */
  readonly end: () => void
  /** Records that the group is paused or, if `pause` is undefined, that it has resumed. */
  readonly pause: (pause: GroupPause | undefined) => void
  /**
   * Lets the next block with the same key be delivered, once the coordinator has answered this delivery's settlement.
   */
  readonly passOn: (delivery: Delivery) => void
  /** Wakes the callers that wait for blocks, or for any other change of the member. */
  readonly notify: () => void
}

/** The part of a member that its link uses. */
export type LinkedMember = Omit<Subscriber, 'isKeyTogether' | 'settles' | 'passOn'>

export interface CoordinatorLinkOptions {
  /** the client's context for the group's own stream */
  readonly context: ReaderContext
  readonly member: LinkedMember
  /** aborts when the member has left the group, which ends all communication */
  readonly left: AbortSignal
  /** the member's session id, 32 hex digits @default a random id */
  readonly session?: string | undefined
}

/**
 * A member's connection to its coordinator. The member keeps one subscription open, over which it receives leases, and
 * sends settlements and heartbeats. If the subscription breaks, the link finds the current coordinator and subscribes
 * again with the same session. Meanwhile, settlements and heartbeats are sent as ordinary requests.
 */
export class CoordinatorLink {
  readonly #options: CoordinatorLinkOptions
  readonly #session: string
  /** aborts the subscription to the current coordinator */
  #coordinator: Cancellation | undefined
  /** sends a message to the coordinator while the subscription is open */
  #post: ((said: SubscriberMessage) => void) | undefined
  /** The callbacks that wait for answers, by message id. They get undefined if the subscription ends first. */
  readonly #answers = new Map<number, (runs: readonly Run[] | undefined) => void>()
  #messageId = 0
  #heardMs: number

  constructor (options: CoordinatorLinkOptions) {
    const { clock } = options.context.options
    this.#options = options
    this.#session = options.session ?? clock.randomHex(16)
    this.#heardMs = clock.nowMs()
  }

  /**
   * When the member sent the last request that was answered. The coordinator received that request later, so it keeps
   * the member's leases until at least one session timeout after this time.
   */
  get heardMs (): number {
    return this.#heardMs
  }

  /** true if the member waits for an answer that may be behind a large block on a slow link */
  get isBehindTransfer (): boolean {
    const { clock, requestTimeoutMs } = this.#options.context.options

    return this.#answers.size > 0 && clock.nowMs() - SlowTransfers.of(clock).movedMs() <= requestTimeoutMs
  }

  /**
   * Receives messages from whichever node is currently the group's coordinator, until the member has left.
   *
   * @param settling - returns the blocks whose settlement isn't decided yet
   * @throws errors that can't be retried
   */
  async subscribe (settling: () => readonly Part[]): Promise<void> {
    const { context: { connector, router, options, stream }, member, left } = this.#options
    const attempts = new Attempts(options)
    const follow = async ({ peer }: Master): Promise<void> => {
      const subscription = new Cancellation(left)
      this.#coordinator = subscription
      const askedMs = options.clock.nowMs()
      const before = new Before(member.parts(), settling())
      try {
        for await (const event of connector.subscribe(
          SUBSCRIBE,
          peer,
          { stream, session: this.#session, blocks: member.credit },
          subscription.signal,
          post => {
            this.#post = post
          }
        )) {
          attempts.succeeded()
          this.#answered(askedMs)
          this.#onEvent(event, before)
        }
      } finally {
        subscription.release()
        this.#post = undefined
        this.#answers.forEach(answer => {
          answer(undefined)
        })
        this.#answers.clear()
      }
    }

    while (!left.aborted) {
      await attempts.run(left, async () => {
        await router.withMaster(stream, attempts, left, follow)
      }, err => {
        if (!isRetryableForKnownStream(err)) {
          throw err
        }
      })
    }
  }

  /** Subscribes again, so that the coordinator resends all leases of the member. */
  resubscribe (): void {
    this.#coordinator?.abort(new UnreachableError(this.#options.context.stream, 'its coordinator is silent'))
  }

  /**
   * Sends a heartbeat, and waits for its answer. On a slow link, that answer can wait behind a large block for longer
   * than the session lasts. So further heartbeats are sent every `intervalMs` while a slow transfer makes progress.
   */
  async keepAlive (intervalMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.context.options
    const stopRepeating = clock.every(intervalMs, () => {
      if (this.isBehindTransfer) {
        this.heartbeatSoon()
      }
    })
    try {
      await this.#heartbeat(signal)
    } finally {
      stopRepeating()
    }
  }

  /** Sends a heartbeat with the member's credit: the number of unsettled blocks that it accepts. */
  async #heartbeat (signal: AbortSignal): Promise<void> {
    const { context, member } = this.#options
    const { stream, connector, masters, router, options: { requestTimeoutMs, clock } } = context
    const askedMs = clock.nowMs()
    const late = (): Error =>
      new DeadlineError(`the coordinator of ${stream} did not respond within ${requestTimeoutMs} ms`)
    const isPosted = member.credit > 0 &&
      await withDeadline(
        new TransferAwareClock(clock),
        requestTimeoutMs,
        { signal, late },
        async () => await this.#postReport([])
      ) != null
    if (!isPosted) {
      const { peer } = await masters.master(stream, signal)
      await router.ask(peer, async (peer, signal) => {
        await connector.dialer(GROUP).groupCredit(
          peer,
          { stream, session: this.#session, blocks: member.credit },
          signal
        )
      }, signal)
    }
    this.#answered(askedMs)
  }

  /** Sends a heartbeat immediately. A failure is ignored, because the next regular heartbeat follows anyway. */
  heartbeatSoon (): void {
    const { clock, requestTimeoutMs } = this.#options.context.options
    this.#heartbeat(clock.timeout(requestTimeoutMs)).catch(() => {/* the next heartbeat follows soon */})
  }

  #answered (askedMs: number): void {
    this.#heardMs = Math.max(this.#heardMs, askedMs)
  }

  #onEvent (event: SubscriptionEvent, before: Before): void {
    const { member } = this.#options
    if (event.type === 'leased') {
      const runs = before.newsOf(event)
      if (runs.length > 0) {
        member.take({ ...event, runs })
      }
    } else if (event.type === 'settled') {
      this.#answers.get(event.id)?.(event.runs)
      this.#answers.delete(event.id)
    } else if (event.type === 'ended') {
      member.end()
    } else if (event.type === 'lost') {
      member.lose(event.runs)
    } else {
      if (event.type === 'whole') {
        member.lose(before.unnamed())
      }
      member.pause(event.pause)
    }
    member.notify()
  }

  /**
   * Reports settled leases and the member's credit. It uses the subscription if that is open, and otherwise a request.
   *
   * @param leaves - only given while the member is leaving, and true for its last report. Such reports are always sent
   *   as requests, so that the signal limits the wait
   */
  async report (leases: readonly SettledLease[], signal: AbortSignal, leaves?: boolean): Promise<Decision> {
    const { context: { stream, connector, router, options: { clock } }, member } = this.#options
    const askedMs = clock.nowMs()
    const posted = leaves == null ? await this.#postReport(leases) : undefined
    const request = { stream, session: this.#session, leases, credit: member.credit, leaves: leaves === true }
    const lost = posted ??
      await router.call(
        { master: stream },
        async (master, signal) => await connector.dialer(GROUP).settleLeases(master, request, signal),
        { signal }
      )
    this.#answered(askedMs)

    return { hasHeard: posted != null, lost }
  }

  /**
   * Sends a report over the subscription, and returns the reported blocks that other members have now. Returns
   * undefined if there is no subscription, or if it ends before the answer arrives.
   */
  async #postReport (leases: readonly SettledLease[]): Promise<readonly Run[] | undefined> {
    if (this.#post == null) {
      return undefined
    }
    const { promise, resolve } = Promise.withResolvers<readonly Run[] | undefined>()
    const id = ++this.#messageId
    const askedMs = this.#options.context.options.clock.nowMs()
    this.#answers.set(id, runs => {
      if (runs != null) {
        this.#answered(askedMs) // The callers that this answer wakes must see that the session is still alive.
      }
      resolve(runs)
    })
    this.#post({ id, leases, credit: this.#options.member.credit })

    return await promise
  }
}

/**
 * Compares what a member had when it subscribed with what the coordinator says it has.
 *
 * At the start of each subscription, the coordinator repeats all leases of the session, and then sends `whole`. The
 * member must not handle a repeated block twice, so `newsOf` filters out the blocks that it already has. A block that
 * the coordinator doesn't repeat was taken away while the member was disconnected, and `unnamed` returns such blocks.
 */
class Before {
  readonly #had: readonly Part[]
  readonly #settling: readonly Part[]
  #named: Run[] | undefined = []

  /** @param settling - blocks whose settlement may not be committed yet */
  constructor (had: readonly Part[], settling: readonly Part[]) {
    this.#had = had
    this.#settling = settling
  }

  /**
   * Returns the blocks of a lease that the member doesn't have yet. For a new lease, these are all of its blocks. For a
   * repeated lease, they are the blocks that the member had given up or never received.
   */
  newsOf ({ lease, runs }: Extract<SubscriptionEvent, { type: 'leased' }>): readonly Run[] {
    if (this.#named == null) {
      return runs // The coordinator has finished repeating old leases, so this lease is new.
    }
    this.#named.push(...runs)
    const known = [...this.#had, ...this.#settling].filter(part => part.lease.lease === lease).sort((a, b) =>
      a.from - b.from
    )

    return without(runs, joined(known))
  }

  /**
   * Returns the blocks that the member had when it subscribed, but that aren't in the leases that the coordinator has
   * sent again since. The member has lost these blocks.
   */
  unnamed (): Run[] {
    const named = this.#named?.sort((a, b) => a.from - b.from) ?? []
    this.#named = undefined

    return without(this.#had, named)
  }
}
