import { BusyError, ClosedError, InvalidArgumentError, LeaseLostError, NotMasterError } from '../../../base/errors.js'
import { RateLimiter } from '../../../base/rate-limiter.js'
import { holdings, mayBeDeferred, nextDueMs, step, takeOver, whyNotUnhandled } from '../rules/step.js'
import { DeadLetterBlocks } from './dead-letter-blocks.js'
import { GroupLogWriter, readHistory, stateOf } from './group-log.js'
import { MemberSessions } from './member-sessions.js'
import { SourceFeed } from './source-feed.js'
import type { DeadLetterAction } from '../protocol/group.pb.js'
import type { StreamId, Timestamp } from '../../../chain/index.js'
import type { GroupState } from '../rules/group-state.js'
import type { Run } from '../../../chain/heights.js'
import type { GroupAnswer, GroupEvent, HandledBlock, SettledLease } from '../rules/types.js'
import type { SubscriberMessage, DeadLetter, SettleRequest } from '../protocol/service.js'
import type { Listen } from '../../../protocols/wire/streaming-rpc.js'
import type { GroupHistory, GroupLog } from './group-log.js'
import type { MemberMessage } from './member-sessions.js'
import type { SourceFeedOptions } from './source-feed.js'

/**
 * A turn is the work that the coordinator does before it lets the node do other work. It ends after the group's rules
 * have examined this many spans (ranges of unfinished blocks), which takes about a millisecond.
 */
const TURN_VISITS = 65_536
/** the maximum number of runs (ranges of heights) that are settled in one turn, which takes some milliseconds */
const TURN_RUNS = 512
/**
 * Limits how many runs of blocks the members can fail or give back: per second, and in a burst. Such blocks are handed
 * out again, so without a limit one member could keep the node busy forever.
 */
export const UNDONE_RUNS = { perSecond: 8_192, most: 8_192 }
/**
 * When a member of an ordered group gives a block back, all blocks that it holds are searched for the same key. For the
 * limit `UNDONE_RUNS`, this many searched blocks count as one run.
 */
const HELD_BLOCKS_PER_RUN = 128

export interface CoordinatorOptions extends SourceFeedOptions {
  readonly log: GroupLog
  /** the time of the newest recovery of the group's own stream @default the stream was never recovered */
  readonly recoveredAt?: Timestamp | undefined
  /** see `GroupState.isRelayed` @default false */
  readonly isRelayed?: boolean
  /** Is called when the coordinator ends. The next request then needs a new coordinator. */
  readonly onEnd: () => void
}

export interface MemberReport {
  readonly session: string
  /** the member's peer id; empty if the member hasn't contacted this coordinator */
  readonly peer: string
  readonly holds: number
  readonly credit: number
  readonly silentMs: number
}

/**
 * Coordinates one group, on the node that masters the group's own stream.
 *
 * Each event is applied to the state immediately, and the resulting commands are appended to the group's stream while
 * more events arrive. The state is therefore ahead of the stream, but members only get answers after the commit, so
 * they never learn anything that a crash could undo. If a write fails, another coordinator may have written first. This
 * coordinator then ends, and the members find the next one.
 */
export class GroupCoordinator {
  readonly state: GroupState
  readonly log: GroupLogWriter
  readonly #options: CoordinatorOptions
  readonly #ending = new AbortController()
  readonly #feed: SourceFeed
  readonly #letterBlocks: DeadLetterBlocks
  readonly #sessions: MemberSessions
  readonly #settling = new Map<number, PromiseWithResolvers<readonly Run[]>>()
  #asked = 0
  #disarm: () => void = () => {}
  /** the members' messages that wait to be processed in a later turn of the event loop */
  readonly #queue: Array<() => void> = []
  /** the value of `state.spans.visited` when the current turn began */
  #turnBegan = 0
  /** the number of runs (ranges of heights) that may still be settled in the current turn */
  #runsLeft = TURN_RUNS
  readonly #undone: RateLimiter

  private constructor (options: CoordinatorOptions, history: GroupHistory) {
    this.#undone = new RateLimiter({ clock: options.clock, ...UNDONE_RUNS })
    const { stream, log, clock, logger } = options
    this.#options = options
    this.state = stateOf(history, clock)
    this.state.isRelayed = options.isRelayed === true
    this.#feed = new SourceFeed(options, this)
    this.#letterBlocks = new DeadLetterBlocks(options, this.state)
    this.#sessions = new MemberSessions(clock, this)
    this.log = new GroupLogWriter(history, {
      log,
      state: this.state,
      signal: this.signal,
      prepare: async commands => await this.#letterBlocks.complete(commands),
      onIdle: () => {
        this.#arm()
      },
      onError: err => {
        logger('stopped coordinating group %s: %e', stream, err)
        this.stop()
      }
    })
    takeOver(this.state, clock.nowMs())
    const { recoveredAt = 0 } = options
    if (this.state.settings.fenceBase < recoveredAt) {
      // A recovery of the group's stream may have lost leases, whose numbers will be used again. The fencing tokens
      // must still grow, or a database that has seen the tokens of the lost leases would reject the new tokens.
      this.happen({ type: 'change', change: { fenceBase: Math.max(recoveredAt, clock.nowMicros()) } })
    }
    this.#feed.follow()
    this.#arm()
  }

  /** Restores the group's state from its stream. @throws {ClosedError} if the group hasn't been created yet */
  static async start (options: CoordinatorOptions, signal: AbortSignal): Promise<GroupCoordinator> {
    return new GroupCoordinator(options, await readHistory(options.log, options.stream, signal))
  }

  /** aborts when the coordinator ends, with the error that has ended it */
  get signal (): AbortSignal {
    return this.#ending.signal
  }

  get isOver (): boolean {
    return this.signal.aborted
  }

  /** after partitions were added, a description of the other partition that the group waits for; undefined if none */
  get barrier (): string | undefined {
    return this.#feed.barrier
  }

  /**
   * Restarts the read of the source if the source is the stream that was recovered. A group stops reading while its
   * members need no more blocks, so it might otherwise never learn that the recovery has cut some of its blocks off.
   */
  onRecovery (stream: StreamId): void {
    if (stream === this.state.settings.source && this.#feed.isFollowing) {
      this.#feed.follow()
    }
  }

  members (): MemberReport[] {
    const nowMs = this.#options.clock.nowMs()

    return [...this.state.sessions].map(([session, { held, credit, heardMs }]) => ({
      session,
      peer: this.#sessions.peerOf(session) ?? '',
      holds: held,
      credit,
      silentMs: Math.max(0, Math.round(nowMs - heardMs))
    }))
  }

  /** Sends a member its leases, as `MemberSessions.subscribe` describes. */
  subscribe (
    member: { readonly session: string, readonly blocks: number, readonly peer: string },
    signal: AbortSignal,
    onSaid?: Listen<SubscriberMessage>
  ): AsyncGenerator<MemberMessage, void, undefined> {
    return this.#sessions.subscribe(member, signal, onSaid)
  }

  sendLeases (session: string, send: (message: MemberMessage) => void): void {
    this.#time()
    const had = holdings(this.state, session)
    const { pause } = this.state
    this.log.afterCommit(() => {
      ;[...had, { type: 'whole', pause } as const].forEach(send)
    })
  }

  /**
   * Returns the dead letters, once they are committed. Before its commit, a dead letter has no token, and the next
   * coordinator might not know it.
   */
  async deadLetters (): Promise<DeadLetter[]> {
    this.#checkOpen()
    const heights = [...this.state.deadLetters.keys()]
    await this.log.committed()

    const uncertain = new Set(this.state.doubtfulDeadLetters)
    const letters = heights.flatMap(height => this.state.deadLetters.get(height) ?? [])
    const reasons = await this.#letterBlocks.reasonsOf(letters)

    return letters.map((letter, index) => {
      const { height, token, timestamp, deliveries } = letter
      return { height, token, timestamp, deliveries, reason: reasons[index]!, isUncertain: uncertain.has(letter) }
    })
  }

  /** Forgets everything in memory that may quote a block. Call this when data is erased. */
  forgetReasons (): void {
    this.#letterBlocks.forget()
    this.state.failureReason = ''
  }

  /**
   * Retries or skips the given dead letters, or all of them. `skip` also accepts blocks that aren't dead letters.
   * `copied` deletes dead letters that a member has copied to another stream. It ignores unknown heights, because
   * several members may report the same letters.
   *
   * @throws {InvalidArgumentError} naming an invalid block
   */
  async settleGiven ({ given, heights, all }: DeadLetterAction): Promise<void> {
    this.#checkOpen()
    const { deadLetters, next } = this.state
    if (given === 'copied') {
      const copied = heights.filter(height => deadLetters.has(height)).sort((a, b) => a - b)
      if (copied.length > 0) {
        await this.submit({ type: 'skip', heights: copied })
      }
      return
    }
    const meant = [...new Set(all === true ? deadLetters.keys() : heights)].sort((a, b) => a - b)
    const wrong = meant.find(height =>
      !deadLetters.has(height) && (given === 'retry' || height >= next.height || !this.state.isLeft(height))
    )
    if (wrong != null) {
      throw new InvalidArgumentError(
        `record ${wrong} ${
          given === 'retry' ? 'is not a dead letter' : 'was already processed, or has not been read yet'
        }`
      )
    }
    if (meant.length > 0) {
      await this.submit({ type: given, heights: meant })
    }
  }

  /**
   * Checks that a transaction may acknowledge these deliveries, before the transaction is decided.
   *
   * @throws {LeaseLostError} if the transaction must not commit for one of the deliveries
   */
  async checkUnhandled (blocks: readonly HandledBlock[]): Promise<void> {
    this.#checkOpen()
    const lost = blocks.find(block => whyNotUnhandled(this.state, block) != null)
    const refusal = lost == null ? undefined : new LeaseLostError(lost.height, whyNotUnhandled(this.state, lost)!)
    await this.log.committed(true)
    if (refusal != null) {
      throw refusal
    }
  }

  /**
   * Acknowledges the deliveries of a committed transaction.
   *
   * @throws {BusyError} if a block is deferred (not in the state until the earlier blocks of its key are done), so that
   *   the call must be repeated later
   */
  async acknowledge (blocks: readonly HandledBlock[]): Promise<void> {
    this.#checkOpen()
    const deferred = blocks.find(block => mayBeDeferred(this.state, block))
    this.happen({ type: 'handled', blocks })
    await this.log.committed(true)
    if (deferred != null) {
      throw new BusyError(`Record ${deferred.height} waits for earlier records of its key`)
    }
  }

  /**
   * Handles an event; resolves once it is committed.
   *
   * @param check - throws to refuse the event. The state doesn't change between this call and the event
   */
  async submit (
    event: Extract<GroupEvent, { type: 'credit' | 'gone' | 'change' | 'pause' | 'resume' | 'move' | 'retry' | 'skip' }>,
    check?: () => void
  ): Promise<void> {
    await this.#inTurn(async () => {
      await this.#submit(event, check)
    })
  }

  async #submit (event: Parameters<GroupCoordinator['submit']>[0], check?: () => void): Promise<void> {
    this.#checkOpen()
    if (event.type === 'credit' && !this.#sessions.isConnected(event.session)) {
      // The heartbeat of a session that isn't connected is rejected. Otherwise a late heartbeat would let a member that
      // has left join again.
      throw new BusyError(`session ${event.session} is not connected to this coordinator`)
    }
    if (event.type === 'gone') {
      this.#sessions.remove(event.session)
    }
    this.#time()
    check?.()
    this.#step(event)
    const committed = this.log.committed()
    if (event.type === 'move' || (event.type === 'resume' && !this.#feed.isFollowing)) {
      this.#feed.follow()
    }
    await committed
  }

  /**
   * Settles blocks, and resolves once the settlement is committed. The result lists those reported blocks that the
   * member has lost to other members. A large report is processed in several parts, and the node does other work
   * between them.
   */
  async settle ({ session, credit, leases }: Pick<SettleRequest, 'session' | 'credit' | 'leases'>): Promise<Run[]> {
    const parts = partsOf(leases)
    const lost = await Promise.all(
      parts.map(async (leases, index) =>
        await this.#settlePart({ session, credit: index === parts.length - 1 ? credit : 0, leases })
      )
    )

    return lost.flat()
  }

  async #settlePart (
    { session, credit, leases }: Pick<SettleRequest, 'session' | 'credit' | 'leases'>
  ): Promise<Run[]> {
    return await this.#inTurn(async () => {
      this.#runsLeft -= leases.reduce((sum, { runs }) => sum + runs.length, 0)
      const undone = leases.reduce((sum, { runs, how }) => sum + (how === 'done' ? 0 : runs.length), 0)
      const searched = undone === 0 || this.state.settings.order === 'any' ? 0 : this.state.sessions.get(session)?.held
      this.#undone.use('', undone + (searched ?? 0) / HELD_BLOCKS_PER_RUN)
      this.#checkOpen()
      this.#time()
      const id = ++this.#asked
      const isListening = this.#sessions.isConnected(session)
      this.#step({ type: 'settle', id, session, leases, ...(credit > 0 && isListening ? { credit } : {}) })
      // This follows the step: if that threw, nothing would handle the answer's rejection when the coordinator ends.
      const answer = Promise.withResolvers<readonly Run[]>()
      this.#settling.set(id, answer)
      this.log.write()

      return [...await answer.promise]
    })
  }

  /**
   * Runs the work for a member's message. If the coordinator has already done as much as it may in this turn of the
   * event loop, the work waits in a queue.
   */
  async #inTurn<T> (work: () => Promise<T>): Promise<T> {
    if (this.#queue.length === 0 && this.#hasTimeLeft) {
      return await work()
    }

    return await new Promise<T>((resolve, reject) => {
      if (
        this.#queue.push(() => {
          work().then(resolve, reject)
        }) === 1
      ) {
        this.#awaitTurn()
      }
    })
  }

  #awaitTurn (): void {
    const { clock } = this.#options
    const waitMs = this.#undone.backInMs('')
    const begin = (): void => {
      this.#beginTurn()
    }
    if (waitMs === 0) {
      clock.defer(begin)
    } else {
      clock.after(waitMs, begin)
    }
  }

  get #hasTimeLeft (): boolean {
    return this.#runsLeft > 0 && this.state.spans.visited - this.#turnBegan < TURN_VISITS &&
      this.#undone.backInMs('') === 0
  }

  #beginTurn (): void {
    this.#turnBegan = this.state.spans.visited
    this.#runsLeft = TURN_RUNS
    while (this.#queue.length > 0 && this.#hasTimeLeft) {
      this.#queue.shift()!()
    }
    if (this.#queue.length > 0) {
      this.#awaitTurn()
    }
  }

  /** Ends the coordinator with an error that makes its members look for the next coordinator. */
  stop (): void {
    this.end(new NotMasterError(this.#options.stream))
  }

  end (reason: Error = new ClosedError('the coordinator has stopped')): void {
    if (this.signal.aborted) {
      return
    }
    this.#ending.abort(reason)
    this.#disarm()
    this.#feed.stop()
    for (const { reject } of this.#settling.values()) {
      reject(reason)
    }
    this.#settling.clear()
    this.#options.onEnd()
  }

  /** Applies an event, unless the coordinator has ended. */
  happen (event: GroupEvent): void {
    if (!this.signal.aborted) {
      this.#time()
      this.#step(event)
      this.log.write()
    }
  }

  #checkOpen (): void {
    this.signal.throwIfAborted()
  }

  #time (): void {
    this.#step({ type: 'tick', nowMs: this.#options.clock.nowMs() })
  }

  #step (event: GroupEvent): void {
    const { commands, answers } = step(this.state, event)
    this.log.add(commands)
    if (answers.length > 0) {
      const sends = answers.map(answer => this.#answering(answer))
      this.log.afterCommit(() => {
        sends.forEach(send => {
          send()
        })
      }, answers)
    }
    this.#feed.check()
  }

  #answering (answer: GroupAnswer): () => void {
    return answer.type !== 'settled' ? this.#sessions.answering(answer) : () => {
      this.#settling.get(answer.id)?.resolve(answer.lost)
      this.#settling.delete(answer.id)
    }
  }

  #arm (): void {
    this.#disarm()
    if (this.signal.aborted) {
      return // The coordinator has ended while its last block was being written.
    }
    const ms = Math.max(1, nextDueMs(this.state) - this.#options.clock.nowMs())
    this.#disarm = this.#options.clock.after(ms, () => {
      this.#time()
      this.log.write()
    })
  }
}

/**
 * Splits the leases of a message into parts of at most `TURN_RUNS` runs, so that the node can do other work between the
 * parts.
 */
function partsOf (leases: readonly SettledLease[]): SettledLease[][] {
  const parts: SettledLease[][] = [[]]
  let left = TURN_RUNS
  for (const lease of leases) {
    const { runs } = lease
    for (let from = 0; from < runs.length; from += TURN_RUNS) {
      const part = runs.length <= TURN_RUNS ? lease : { ...lease, runs: runs.slice(from, from + TURN_RUNS) }
      if (part.runs.length > left) {
        parts.push([])
        left = TURN_RUNS
      }
      parts.at(-1)!.push(part)
      left -= part.runs.length
    }
  }

  return parts
}
