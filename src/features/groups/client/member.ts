/** A member of a group: receives leases, reads the leased blocks, and delivers them to handlers. */
import { Cancellation, unlessAborted } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { ClosedError } from '../../../base/errors.js'
import { joined } from '../../../chain/heights.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { ABANDONED, DEAD_LETTERS_FULL } from '../rules/reasons.js'
import { CoordinatorLink } from './coordinator-link.js'
import { Credit } from './credit.js'
import { ANEW_MS, BUSY_MS, TURN_MS } from './group-options.js'
import { Settlements } from './settlements.js'
import { LeasedBlocks } from './leased-blocks.js'
import { nextTurn } from '../../../base/clock.js'
import { HandlerWatch } from './handler-watch.js'
import { readLeases } from './read-leases.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { GroupPause } from '../rules/types.js'
import type { GroupReport, Settlement } from '../protocol/service.js'
import type { ReaderContext } from '../../../client/read/read-plan.js'
import type { Subscriber, Decision } from './coordinator-link.js'
import type { Delivery, Holder, SettleOptions } from './delivery.js'
import type { Part } from './leased-blocks.js'
import type { LeaseReadingOptions } from './read-leases.js'

const LOOK_EVERY_MS = 1_000
/**
 * The longest interval between the heartbeats of an idle member, in ms. It is longer than `LOOK_EVERY_MS`, the interval
 * of a busy member, to reduce the coordinator's load.
 */
const LOOK_IDLE_MS = 5_000
const LEAVE_MS = 5_000
/**
 * A consumer that stops without settling its blocks abandons them. If they are from several partitions, a block that is
 * the only one from its partition is delivered again after a random delay of up to this long, in ms. That makes it
 * unlikely that the same blocks are delivered together again, so that the group can find out which of them is bad.
 */
const SEPARATE_MS = 1_000
/**
 * A member's credit is the number of unsettled blocks that it accepts, and shrinks when its handler gets slower. If the
 * member then holds more than `SPARE` times its credit, it reduces its undelivered blocks to as many as the credit
 * allows. It gives the rest back, because other members may be free to handle them.
 */
const SPARE = 2

/** Limits for the wait for blocks. */
export interface Patience {
  /** how long to wait for the first block, in ms @default unlimited */
  readonly firstMs?: number
  /** how long to wait for more blocks after the first, in ms @default 0 */
  readonly moreMs?: number
  /** true if all returned blocks must be from the same partition @default false */
  readonly isOnePartition?: boolean
  readonly signal?: AbortSignal
}

/** A consumer that has a member in each of several partitions, and takes their blocks with `Member.poll`. */
export interface Pool {
  /** the member's session, 32 hex digits @default a random one */
  readonly session: string | undefined
  /** returns true if no caller has taken blocks for too long */
  readonly isStuck: () => boolean
  /** called when the member may have new blocks to deliver, or when it has ended */
  readonly onChange: (member: Member) => void
}

export interface MemberOptions {
  /** the client's context for the group's own stream */
  readonly context: ReaderContext
  readonly group: GroupReport
  readonly concurrency: number
  /** the time limit for handling a block, in ms, which `working()` restarts */
  readonly maxHandleMs: number
  /**
   * If a caller has received blocks, and doesn't ask for more within this time, in ms, the member gives its prefetched
   * blocks back. It accepts new blocks when the caller asks again. @default BUSY_MS
   */
  readonly idleMs?: number
  /** acknowledge blocks before they are delivered, so that none is delivered twice */
  readonly isDoneFirst: boolean
  /** true if a block needn't wait until earlier blocks of its key are settled, because the handler keeps their order */
  readonly isKeyTogether?: boolean
  /** called when the group's pause begins or changes and, without an argument, when it ends */
  readonly onPause?: (pause?: GroupPause) => void
  /**
   * Is called instead of `onPause` when the group pauses because it has too many dead letters. It is only given if this
   * member copies dead letters, and so can end that pause.
   */
  readonly onDeadLettersFull?: (() => void) | undefined
  readonly pool?: Pool | undefined
  /** aborts when the client is closed: no more requests are sent */
  readonly closed?: AbortSignal
  readonly read: LeaseReadingOptions['read']
  readonly authors?: LeaseReadingOptions['authors']
}

/**
 * One member of one partition's group. It joins the group when it is created, and stays until `leave` is called.
 *
 * Three loops run concurrently. The `CoordinatorLink` receives leases, which name blocks by their heights. `readLeases`
 * reads these blocks from the source into `LeasedBlocks`, where callers take them. `#sendHeartbeats` keeps the session
 * alive, and adjusts the credit. The results of the handlers return to the coordinator through `Settlements`.
 *
 * A member ends in two steps. First `#ending` aborts: the member accepts no more blocks, but those that were delivered
 * can still be settled. After the last settlements are reported, `#leaving` aborts and ends the subscription.
 */
export class Member implements Holder {
  readonly groupStream: StreamId
  readonly #options: MemberOptions
  readonly #leased: LeasedBlocks
  readonly #link: CoordinatorLink
  readonly #settlements: Settlements
  /** aborts when no more blocks are accepted; delivered ones may still be settled */
  readonly #ending: Cancellation
  /**
   * Aborts all communication. It must not abort before the member has reported that it leaves, because the coordinator
   * takes a subscription that just ends for a crash.
   */
  readonly #leaving = new AbortController()
  readonly #reading: Promise<void>
  readonly #subscription: Promise<unknown>
  readonly #gone = Promise.withResolvers<void>()
  #left: Promise<void> | undefined
  /**
   * resolves when waiting callers should check again, because blocks may have arrived, memory may have become free, or
   * the member or the source may have ended
   */
  #news: PromiseWithResolvers<void> | undefined
  readonly #credit: Credit
  /** the number of callers that wait for blocks */
  #waiting = 0
  /** the number of blocks that the waiting callers have asked for */
  #awaited = 0
  /** when the last call of `take` ended */
  #takenMs: number
  /**
   * True if the last call for blocks returned none. If blocks arrive after that, they are kept for the caller's next
   * call for `maxHandleMs` instead of `idleMs`, before they go back to the group.
   */
  #isOwed = true
  /** true if no caller has taken blocks for too long, so that the member has given its prefetched blocks back */
  #isStuck = false
  /** when the member last let the event loop run, in ms */
  #turnedMs = 0
  readonly #handlers: HandlerWatch
  /** the source has ended, and all its blocks are done */
  #hasEnded = false
  /** the group's current pause */
  #paused: GroupPause | undefined

  constructor (options: MemberOptions, signal: AbortSignal) {
    const { clock } = options.context.options
    this.groupStream = options.group.stream
    this.#options = options
    this.#leased = new LeasedBlocks(options.group.order, this, options.isKeyTogether)
    this.#takenMs = clock.nowMs()
    this.#credit = new Credit(options.concurrency, this.#takenMs)
    const member = this.#asSubscriber()
    const left = this.#leaving.signal
    this.#link = new CoordinatorLink({ context: options.context, member, left, session: options.pool?.session })
    this.#settlements = new Settlements({
      link: this.#link,
      member,
      clock,
      deadlineMs: options.context.options.deadlineMs,
      left,
      closed: options.closed
    })
    this.#handlers = new HandlerWatch({
      leased: this.#leased,
      clock,
      maxHandleMs: options.maxHandleMs,
      fail: (late, reason) => {
        // The blocks are reported as failed, but their handler may still finish. Its result then counts, unless another
        // member has the block by then.
        this.#settlements.settle(partsOf(late), 'failed', { options: { reason }, deliveries: late }).catch(
          () => {/* another member has the block already */}
        )
      }
    })
    this.#ending = new Cancellation(signal)
    const fail = (err: unknown): void => {
      if (!this.#ending.signal.aborted) {
        this.#ending.abort(err as Error)
      }
    }
    this.#subscription = Promise.all([
      this.#link.subscribe(() => this.#settlements.parts).catch(fail),
      this.#sendHeartbeats(this.#leaving.signal).catch(fail)
    ])
    this.#reading = this.#read(this.#ending.signal).catch(fail).finally(() => {
      this.#credit.end()
      this.#handBack()
      this.#notify()
    })
  }

  /** true if the member accepts no more blocks */
  get hasEnded (): boolean {
    return this.#ending.signal.aborted
  }

  /** true while the group only tries a single block from time to time, because several blocks in a row have failed */
  get isSuspended (): boolean {
    return this.#paused?.resumesItself === true
  }

  /** the source has ended, and all its blocks are done */
  get isComplete (): boolean {
    return this.#hasEnded
  }

  /** true while a caller has blocks that it hasn't settled */
  get isBusy (): boolean {
    return this.#leased.delivered().length > 0
  }

  /** resolves when the member has left the group */
  get left (): Promise<void> {
    return this.#gone.promise
  }

  nowMs (): number {
    return this.#options.context.options.clock.nowMs()
  }

  /**
   * Makes the member accept this many blocks in addition to those that it holds, or that callers already wait for. If
   * that raises its credit, it tells the coordinator immediately.
   */
  demand (blocks: number): void {
    if (this.#credit.require(this.#leased.count + this.#awaited + blocks)) {
      this.#link.heartbeatSoon()
    }
  }

  /**
   * Returns up to `most` blocks. It waits for the first block, and then adds any further blocks that are available.
   * Returns no blocks if none arrives in time, or if the source has ended and all its blocks are done.
   *
   * @throws the error that ended the member; the signal's reason if it aborts before the first block
   */
  async take (most: number, { firstMs = Infinity, moreMs = 0, signal }: Patience = {}): Promise<Delivery[]> {
    this.#ending.signal.throwIfAborted()
    this.#awaited += most
    try {
      return await this.#take(most, { firstMs, moreMs, signal })
    } finally {
      this.#awaited -= most
    }
  }

  async #take (
    most: number,
    { firstMs, moreMs, signal }: Patience & { readonly firstMs: number, readonly moreMs: number }
  ): Promise<Delivery[]> {
    const { isDoneFirst, concurrency } = this.#options
    if (this.#credit.resume()) {
      this.#link.heartbeatSoon()
    }
    if (this.#isTurnDue) {
      await this.#turn()
    }
    const taken: Delivery[] = []
    let untilMs = this.nowMs() + (this.#isStuck ? Math.max(ANEW_MS, firstMs) : firstMs)
    this.#isStuck = false
    this.#waiting++
    try {
      while (true) {
        const before = taken.length
        if (isDoneFirst) {
          taken.push(...await this.#doneFirst(Math.min(most - before, concurrency)))
        } else {
          this.#handOut(taken, most)
        }
        if (before === 0 && taken.length > 0) {
          untilMs = this.nowMs() + moreMs
        }
        if (taken.length >= most || this.#hasEnded || this.nowMs() >= untilMs) {
          return taken
        }
        await this.#waitForChange(untilMs, taken.length === 0 ? signal : undefined)
      }
    } finally {
      this.#waiting--
      this.#takenMs = this.nowMs()
      this.#isOwed = taken.length === 0
    }
  }

  /**
   * Returns up to `most` blocks that are available immediately. If the option `isDoneFirst` is set, the caller must
   * pass them to `acknowledgeFirst` before it delivers them.
   *
   * @throws the error that ended the member
   */
  poll (most: number): Delivery[] {
    this.#ending.signal.throwIfAborted()
    if (this.#credit.resume()) {
      this.#link.heartbeatSoon()
    }

    return this.#handOut([], most)
  }

  /**
   * Acknowledges blocks before they are delivered. Returns the acknowledged blocks, without any that the member has
   * lost.
   */
  async acknowledgeFirst (ready: readonly Delivery[]): Promise<Delivery[]> {
    return await this.settle(ready, 'done', { isAwaited: true }).then(
      () => ready.filter(({ isRefused }) => !isRefused),
      (err: unknown) => {
        if (!isRetryable(err)) {
          throw err
        }
        // The acknowledgement may or may not have been committed, so the blocks must not be delivered here. If it
        // wasn't committed, they return to the group, and no failure is counted for them.
        return []
      }
    )
  }

  /** Returns the next block if one is available immediately. */
  next (): Delivery | undefined {
    return this.#ending.signal.aborted || this.#options.isDoneFirst || this.#isTurnDue
      ? undefined
      : this.#handOut([], 1)[0]
  }

  /**
   * Settles the blocks that their handler hasn't settled itself. Resolves once the settlement is committed. The result
   * lists the blocks that other members have by then, and will handle again.
   *
   * @param isAwaited - true if a caller waits for the decision. The report is then sent without delay, and lost
   *   deliveries are marked as refused before the promise resolves
   */
  settle (
    taken: readonly Delivery[],
    how: Settlement,
    { isAwaited = false, ...options }: SettleOptions = {}
  ): Promise<Decision> {
    const left = taken.every(({ isSettled }) => !isSettled) ? taken : taken.filter(({ isSettled }) => !isSettled)
    const parts = partsOf(left)
    if (how !== 'done') {
      this.#leased.dropFramesWith(parts)
    }
    // The settlement only gets the list of deliveries if something waits for the coordinator's answer: a caller, or
    // later blocks of the same keys. Otherwise the deliveries needn't stay in memory until that answer arrives.
    const settled = this.#settlements.settle(parts, how, {
      options,
      deliveries: isAwaited || this.#leased.waitsForKeys ? left : []
    })
    settled.catch(() => {/* some callers don't wait for the result */})
    for (const delivery of left) {
      delivery.settleWith(settled, how)
    }
    this.#leased.forget(taken)

    return settled
  }

  /**
   * Reports the unsettled blocks of a batch as failed. Resolves when the failure is committed, or when the member ends.
   * The caller has to wait for this, because the coordinator may revoke later blocks of the same keys.
   */
  async fail (taken: readonly Delivery[], reason: string | undefined): Promise<void> {
    await unlessAborted(this.settle(taken, 'failed', { reason }), this.#ending.signal).catch(
      () => {/* the blocks will be delivered again anyway */}
    )
  }

  /**
   * Reports that the consumer won't settle the blocks that it has received. Prefetched blocks aren't affected.
   *
   * @param isAlone - false if the consumer abandons blocks of other partitions too
   */
  abandon (isAlone = true): void {
    const delivered = this.#leased.delivered().sort((a, b) => a.record.height - b.record.height)
    if (delivered.length === 1 && !isAlone) {
      // The coordinator counts a failure for a block that is abandoned alone, but here a block of another partition may
      // be the cause. So the block is only given back. The random delay makes it unlikely that it is delivered together
      // with those other blocks again.
      const delayMs = Math.floor(this.#options.context.options.clock.random() * SEPARATE_MS)
      void this.settle(delivered, 'returned', { delayMs })
    } else {
      void this.settle(delivered, 'failed', { reason: ABANDONED })
    }
    for (const delivery of delivered) {
      delivery.lose('the member has left its group')
    }
  }

  /**
   * Accepts no more blocks, gives the unsettled ones back, and leaves the group. Resolves once the group has confirmed.
   */
  async leave (): Promise<void> {
    this.#left ??= this.#leave().finally(this.#gone.resolve)
    await this.#left
  }

  /** Connects the coordinator's messages to this member. */
  #asSubscriber (): Subscriber {
    const credit = this.#credit

    return {
      get credit () {
        return credit.blocks
      },
      isKeyTogether: this.#options.isKeyTogether === true,
      parts: () => this.#leased.parts(),
      settles: blocks => {
        credit.settled(blocks, this.nowMs())
      },
      take: lease => {
        this.#hasEnded = false
        this.#leased.take(lease)
        this.#watchHandlers()
      },
      lose: runs => {
        this.#leased.lose(runs, 'the group took it back, because it was moved or this member was silent for too long')
      },
      end: () => {
        this.#hasEnded = true
      },
      pause: pause => {
        this.#pause(pause)
      },
      passOn: delivery => {
        this.#leased.passOn(delivery)
      },
      notify: () => {
        this.#notify()
      }
    }
  }

  #pause (pause: GroupPause | undefined): void {
    const isFull = pause?.reason === DEAD_LETTERS_FULL
    if (isFull || pause?.resumesItself === true) {
      this.#handBack() // Otherwise the handler would get the prefetched blocks, although the group is paused.
    }
    if (isFull && this.#options.onDeadLettersFull != null) {
      this.#options.onDeadLettersFull()
      return
    }
    const before = this.#paused
    this.#paused = pause
    if (pause?.resumesItself !== before?.resumesItself) {
      this.#options.onPause?.(pause)
    }
  }

  /** true if the event loop should get a turn now. Handlers that never wait would otherwise block all network events */
  get #isTurnDue (): boolean {
    return this.nowMs() - this.#turnedMs > TURN_MS
  }

  async #turn (): Promise<void> {
    await nextTurn(this.#options.context.options.clock)
    this.#turnedMs = this.nowMs()
  }

  /** Adds blocks that can be delivered now to `taken`, up to `most`. */
  #handOut (taken: Delivery[], most: number): Delivery[] {
    if (this.nowMs() - this.#link.heardMs >= this.#options.group.sessionTimeoutMs) {
      if (this.#link.isBehindTransfer) {
        return taken // The answers that follow the transfer will show whether the session is still alive.
      }
      this.#loseAll() // The session has expired, for example because this process was suspended.
    }
    const before = taken.length
    const { readyBytes } = this.#leased
    this.#leased.handOut(taken, most, this.nowMs())
    if (taken.length > before) {
      this.#watchHandlers()
    }
    if (taken.length > before || this.#leased.readyBytes < readyBytes) {
      this.#notify() // Delivered blocks no longer count towards the limit for reading ahead, so more can be read.
    }
    const erased = taken.slice(before).filter(({ record: block }) => block.isErased)
    if (erased.length > 0) {
      // These blocks were leased before their data was erased, so there is nothing left to handle.
      void this.settle(erased, 'done')
      taken.splice(before, Infinity, ...taken.slice(before).filter(({ record: block }) => !block.isErased))
      return this.#handOut(taken, most)
    }

    return taken
  }

  /**
   * Acknowledges up to `most` blocks before they are delivered, and returns them. A crash between the acknowledgement
   * and the handler loses these blocks, so `most` limits that loss. Blocks that another member has by now are left out.
   */
  async #doneFirst (most: number): Promise<Delivery[]> {
    while (true) {
      const ready = this.#handOut([], most)
      if (ready.length === 0) {
        return []
      }
      const done = await this.acknowledgeFirst(ready)
      if (done.length > 0) {
        return done
      }
    }
  }

  #notify (): void {
    this.#news?.resolve()
    this.#news = undefined
    this.#options.pool?.onChange(this)
  }

  /**
   * Waits until something changes or `untilMs` is reached.
   *
   * @throws if the member ends or the signal aborts
   */
  async #waitForChange (untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#options.context.options
    this.#news ??= Promise.withResolvers()
    const news = this.#news
    const disarm = untilMs === Infinity ? () => {} : clock.after(untilMs - clock.nowMs(), news.resolve)
    const either = new Cancellation(this.#ending.signal, signal)
    try {
      await unlessAborted(news.promise, either.signal)
    } finally {
      disarm()
      either.release()
      if (this.#news === news) {
        // The timer may have resolved the promise in `#news`. Other callers share that promise, so `#notify` has to
        // replace it.
        this.#notify()
      }
    }
  }

  async #read (signal: AbortSignal): Promise<void> {
    await readLeases({
      leased: this.#leased,
      settlements: this.#settlements,
      clock: this.#options.context.options.clock,
      read: this.#options.read,
      authors: this.#options.authors,
      waitForChange: async () => await this.#waitForChange(Infinity, signal),
      notify: () => this.#notify(),
      handBack: () => this.#handBack()
    }, signal)
  }

  #watchHandlers (): void {
    if (!this.#options.isDoneFirst) {
      this.#handlers.start()
    }
  }

  /**
   * Sends regular heartbeats, and adjusts the credit to the handler's recent rate. If the coordinator doesn't answer
   * for a whole session timeout, the member considers all its blocks lost.
   */
  async #sendHeartbeats (signal: AbortSignal): Promise<void> {
    const { context, maxHandleMs, idleMs = BUSY_MS, group, pool } = this.#options
    const { sessionTimeoutMs } = group
    const { clock } = context.options
    const leastMs = Math.min(LOOK_EVERY_MS, sessionTimeoutMs / 4)
    let pauseMs = leastMs

    while (true) {
      await pause(clock, pauseMs, signal)
      const isIdle = this.#leased.count === 0 && this.#credit.isIdle
      pauseMs = isIdle ? Math.min(LOOK_IDLE_MS, sessionTimeoutMs / 4, 2 * pauseMs) : leastMs
      this.#isStuck = pool?.isStuck() ??
        (this.#waiting === 0 && clock.nowMs() - this.#takenMs > (this.#isOwed ? maxHandleMs : idleMs))
      this.#credit.adjust(this.#isStuck || this.#ending.signal.aborted)
      if (this.#isStuck) {
        this.#handBack() // The caller has been busy with one block for too long, or needs no more blocks.
      } else if (group.order !== 'strict' && this.#leased.count > SPARE * this.#credit.blocks) {
        // The member holds far more blocks than it accepts now: its handler has become slower, and others may be free.
        this.#giveBack(this.#leased.giveUpBeyond(this.#credit.blocks))
      }
      try {
        await this.#link.keepAlive(leastMs, signal)
      } catch {
        signal.throwIfAborted()
        pauseMs = leastMs
        this.#link.resubscribe()
        if (clock.nowMs() - this.#link.heardMs > sessionTimeoutMs) {
          this.#loseAll()
        }
      }
    }
  }

  /**
   * Gives up all blocks after the session has timed out. The coordinator may not have noticed the timeout, and may
   * still count the blocks as this member's. So the member also subscribes again, which makes the coordinator send the
   * leases of these blocks again.
   */
  #loseAll (): void {
    const parts = this.#leased.parts()
    if (parts.length > 0) {
      this.#link.resubscribe()
      this.#leased.lose(
        joined(parts),
        `the group has received nothing from this member for ${this.#options.group.sessionTimeoutMs} ms`
      )
    }
  }

  /** Returns the undelivered blocks to the group. */
  #handBack (): void {
    this.#giveBack(this.#leased.giveUpWaiting())
  }

  #giveBack (parts: readonly Part[]): void {
    if (parts.length > 0) {
      const done = this.#leased.giveBack(parts)
      void this.#settlements.giveBack(parts).then(hasHeard => {
        if (!hasHeard && this.#options.group.order !== 'any') {
          // The coordinator may have revoked later blocks too, and this member doesn't know which. So it gives all its
          // undelivered blocks back.
          this.#handBack()
        }
        done()
        this.#notify()
      })
    }
  }

  async #leave (): Promise<void> {
    const { clock, deadlineMs } = this.#options.context.options
    this.#ending.abort(new ClosedError('the member has left its group'))
    await this.#reading
    // If the group can't be told within this limit, it delivers the member's blocks again after the session timeout.
    const limit = clock.timeout(Math.min(deadlineMs, LEAVE_MS))
    await this.#settlements.leave(limit).catch(() => {})
    this.#leaving.abort(new ClosedError('the member has left its group'))
    await this.#subscription
    this.#handlers.stop()
    this.#settlements.close()
    this.#leased.lose(joined(this.#leased.parts()), 'the member has left its group')
  }
}

function partsOf (deliveries: readonly Delivery[]): Part[] {
  const parts: Array<{ from: Height, to: Height, readonly lease: Part['lease'] }> = []
  let last: typeof parts[number] | undefined
  for (const { record: { height }, lease } of deliveries) {
    if (last?.to === height && last.lease === lease) {
      last.to++
    } else {
      last = { from: height, to: height + 1, lease }
      parts.push(last)
    }
  }

  return parts
}
