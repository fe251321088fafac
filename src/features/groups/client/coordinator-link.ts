/** Exchanges messages between a member and its group's coordinator, whichever node that is. */
import { AnySignal } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError, UnreachableError } from '../../../base/errors.js'
import { joined, without } from '../../../chain/heights.js'
import { Attempts, isRetryableForKnownStream } from '../../../client/routing/attempts.js'
import { GROUP, SUBSCRIBE } from '../protocol/calls.js'
import { TransferAwareClock } from '../../../base/slow-transfers.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupPause } from '../rules/types.js'
import type { SubscriptionEvent, SubscriberMessage, SettledLease } from '../protocol/service.js'
import type { ReaderContext } from '../../../client/read/read-plan.js'
import type { Master } from '../../../client/routing/metadata-cache.js'
import type { Delivery, Lease } from './delivery.js'
import type { Part } from './leased-blocks.js'

/** The coordinator's decision about settled blocks. */
export interface Decision {
  /** the decision arrived with the stream of leases, after the notices of all other lost blocks */
  readonly hasHeard: boolean
  /** blocks that other members have now */
  readonly lost: readonly Run[]
}

/** The member, as the coordinator's messages affect it. */
export interface Subscriber {
  /** maximum number of blocks that it accepts now */
  readonly credit: number
  /**
   * true if blocks of a key are handled before earlier ones are settled. If a settlement fails, all later ones of the
   * same key are revoked, so that the blocks are handled again in order
   */
  readonly isKeyTogether: boolean
  /** returns all unsettled blocks */
  readonly parts: () => readonly Part[]
  /** Announces that this many blocks are about to be acknowledged, so that the member can raise its credit. */
  readonly settles: (blocks: number) => void
  /** Adds newly leased blocks. */
  readonly take: (lease: Lease) => void
  /** Removes blocks that other members have now. */
  readonly lose: (runs: readonly Run[]) => void
  /** Handles the end of the source, when all its blocks are done. */
  readonly end: () => void
  /** Handles a pause of the group, or its end if `pause` is omitted. */
  readonly pause: (pause: GroupPause | undefined) => void
  /** Handles the final decision about a block. */
  readonly passOn: (delivery: Delivery) => void
  /** Notifies callers that wait for any change. */
  readonly notify: () => void
}

export interface CoordinatorLinkOptions {
  /** of the group's stream */
  readonly context: ReaderContext
  readonly member: Subscriber
  /** aborts when the member has left: all communication ends */
  readonly left: AbortSignal
  /** 32 hex digits @default random ones */
  readonly session?: string | undefined
}

export class CoordinatorLink {
  readonly #options: CoordinatorLinkOptions
  readonly #session: string
  /** aborts the subscription to the current coordinator */
  #coordinator: AnySignal | undefined
  /** sends a message to the coordinator while the subscription is open */
  #post: ((said: SubscriberMessage) => void) | undefined
  /** callbacks for pending messages, by id; called with undefined if the coordinator is gone */
  readonly #answers = new Map<number, (runs: readonly Run[] | undefined) => void>()
  #messageId = 0
  #heardMs: number

  constructor (options: CoordinatorLinkOptions) {
    const { clock } = options.context.options
    this.#options = options
    this.#session = options.session ?? clock.randomHex(16)
    this.#heardMs = clock.nowMs()
  }

  /** time of the last answered request: the member's leases last at least one session timeout longer */
  get heardMs (): number {
    return this.#heardMs
  }

  /**
   * Receives the coordinator's messages, whichever node that is, until the member has left.
   *
   * @param settling - returns the blocks whose settlement isn't decided yet
   * @throws errors that can't be retried
   */
  async subscribe (settling: () => readonly Part[]): Promise<void> {
    const { context: { connector, router, options, stream }, member, left } = this.#options
    const attempts = new Attempts(options)
    const follow = async ({ peer }: Master): Promise<void> => {
      const subscription = new AnySignal(left)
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

  /** Sends a heartbeat with the member's credit. */
  async heartbeat (signal: AbortSignal): Promise<void> {
    const { context, member } = this.#options
    const { stream, connector, metadata, router, options: { requestTimeoutMs, clock } } = context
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
      const { peer } = await metadata.master(stream, signal)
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

  /** Sends a heartbeat immediately; a failure is ignored, because the next one follows anyway. */
  heartbeatSoon (): void {
    const { clock, requestTimeoutMs } = this.#options.context.options
    this.heartbeat(clock.timeout(requestTimeoutMs)).catch(() => {/* the next one follows soon */})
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
   * Reports settled leases and the member's credit: over the subscription, or as a request if that is closed.
   *
   * @param leaves - the member is leaving, and waits no longer than the signal allows: true with its last report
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
   * Returns the blocks that other members have now; undefined if there is no subscription, or it ends before the
   * answer.
   */
  async #postReport (leases: readonly SettledLease[]): Promise<readonly Run[] | undefined> {
    if (this.#post == null) {
      return undefined
    }
    const { promise, resolve } = Promise.withResolvers<readonly Run[] | undefined>()
    const id = ++this.#messageId
    this.#answers.set(id, resolve)
    this.#post({ id, leases, credit: this.#options.member.credit })

    return await promise
  }
}

/** The member's blocks at the start of a subscription. The coordinator then lists those that are still the member's. */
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
   * Returns the part of a lease that the member doesn't have: all of a new one, or the blocks that it has lost from an
   * old one.
   */
  newsOf ({ lease, runs }: Extract<SubscriptionEvent, { type: 'leased' }>): readonly Run[] {
    if (this.#named == null) {
      return runs // the coordinator has listed all earlier blocks
    }
    this.#named.push(...runs)
    const known = [...this.#had, ...this.#settling].filter(part => part.lease.lease === lease).sort((a, b) =>
      a.from - b.from
    )

    return without(runs, joined(known))
  }

  /** Returns the blocks that the coordinator hasn't listed, so the member no longer has them. */
  unnamed (): Run[] {
    const named = this.#named?.sort((a, b) => a.from - b.from) ?? []
    this.#named = undefined

    return without(this.#had, named)
  }
}
