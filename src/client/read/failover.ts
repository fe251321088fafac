import {
  RecordNotFoundError,
  NotKnownYetError,
  NotMasterError,
  StreamLockedError,
  UnconfirmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { Attempts } from '../routing/attempts.js'
import { CopySelector } from './copy-selector.js'
import { named, reportBadCopy } from './report-bad-copy.js'
import { OPENING_MS, ZoneRoute } from './zone-route.js'
import type { SegmentId, Shard } from '../../chain/index.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Master } from '../routing/master.js'
import type { ReadConsistency } from './read-consistency.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'

/**
 * Once a read's time limit has passed, the read stops trying further nodes as soon as this many nodes have failed. A
 * malicious node could otherwise prolong the read by naming any number of holders.
 */
const LATE_FAILURES_MAX = 8

/** The segment to read next, as far as it is known. */
export interface WantedSegment {
  readonly segment: SegmentId | undefined
  readonly shards: readonly Shard[]
  /** true if the segment's id comes from the caller's token, and nothing of the segment was read yet */
  readonly isOfToken: boolean
  /** true if it is only one node's unverified claim that the read's height or time is in this segment */
  readonly isHint: boolean
  /** called with the nodes' errors after a round has failed. Returns true if the read has moved to another position */
  readonly moves: (errors: readonly unknown[]) => Promise<boolean>
}

/**
 * Selects the node that serves a read, and another node when that one fails. After each round through all nodes, it
 * pauses, looks up the segment's holders, or gives up.
 */
export class Failover {
  /**
   * true while the requests name no segment, so that the nodes look for the read's position themselves. It is set after
   * all nodes have failed for a segment that only one node had suggested, because that hint may have been false
   */
  ignoresHint = false
  /** set while the read prefers the nodes of the client's zone */
  route: ZoneRoute | undefined
  /** undefined if the client has no zone, or the caller has chosen a node */
  readonly #zoneRoute: ZoneRoute | undefined
  /** true if the current node is asked again after a pause, because it may be opening the segment */
  #isOpening = false
  readonly #context: ReaderContext
  readonly #consistency: ReadConsistency
  readonly #signal: AbortSignal
  readonly #patienceMs: number
  readonly #waitUntil: number
  readonly #copies: CopySelector
  readonly #attempts: Attempts
  #giveUpAt = 0
  /** peer id of the node that served last */
  #node: string | undefined
  /** the node that is asked because it is probably the master */
  #master: Master | undefined

  constructor (
    context: ReaderContext,
    { giveUpMs, waitMs, node }: ReadPlan,
    consistency: ReadConsistency,
    signal: AbortSignal
  ) {
    const { options, metadata, stream } = context
    this.#context = context
    this.#consistency = consistency
    this.#signal = signal
    this.#patienceMs = giveUpMs ?? options.deadlineMs
    this.#waitUntil = options.clock.nowMs() + waitMs
    this.#copies = new CopySelector((failures, cause) => metadata.unavailable(stream, failures, cause))
    this.#attempts = new Attempts(options)
    this.#node = node
    if (metadata.zonePreference != null && node == null) {
      this.#zoneRoute = new ZoneRoute(context, metadata.zonePreference, waitMs)
    }
  }

  /** Restarts the time limit within which the read has to make progress. */
  restartTimeLimit (): void {
    this.#consistency.progressed()
    this.#giveUpAt = this.#context.options.clock.nowMs() + this.#patienceMs
  }

  /** Records that a node has delivered data for the read, which restarts the read's time limit. */
  progressed (node: string): void {
    this.#node = node
    this.#context.metadata.nodeHealth.answered(node)
    this.#copies.progressed()
    this.#attempts.succeeded()
    this.restartTimeLimit()
  }

  /** Moves to the next node, though the current one hasn't failed. */
  rotate (): void {
    this.#copies.rotate()
  }

  /** Moves to this node, though the current one hasn't failed. */
  switchTo (node: string): void {
    this.#copies.prefer(this.#context.metadata.peer(node))
  }

  /**
   * Makes the next request look up the nodes that hold the segment again, because the read continues in another
   * segment, or at the master.
   */
  restart (): void {
    this.#copies.begin([])
  }

  /**
   * Records a node's error.
   *
   * @param isAskedAgain - true if the same node gets another kind of request next, so that it isn't skipped as failed
   */
  failed (node: string, err: unknown, segment: SegmentId | undefined, isAskedAgain: boolean): void {
    const { metadata, router, stream, options: { clock, deadlineMs } } = this.#context
    this.#isOpening = this.route?.retries(node, err) === true
    if (this.#isOpening) {
      return
    }
    this.route?.failed(node, err)
    metadata.nodeHealth.failed(node, err)
    metadata.forgetTail(stream)
    reportBadCopy(this.#context, node, err, segment)
    if (err instanceof NotKnownYetError && clock.nowMs() < this.#waitUntil) {
      // The node is reachable and is itself waiting to learn how far the segment is committed. So this wait doesn't
      // count against the read's time limit.
      this.#giveUpAt = clock.nowMs() + deadlineMs
    }
    if (this.#master?.peer.peerId === node && !(err instanceof UnknownSegmentError)) {
      router.masterFailed(stream, this.#attempts, this.#master, err, false)
      this.#master = undefined
    } else {
      this.#attempts.failed(node, err)
    }
    if (!isAskedAgain) {
      this.#copies.failed(node, named(err, node))
    }
    if (this.route?.doubted != null) {
      this.switchTo(this.route.doubted) // A cross-check tries only one node.
    }
    if (this.#consistency.isAsked && err instanceof NotMasterError && err.master != null) {
      metadata.learn([{ peerId: err.master, addresses: err.addresses }])
      this.#copies.prefer(metadata.peer(err.master))
    }
  }

  /**
   * Returns the next node to ask. It returns undefined if the read should end with the blocks that it has, and `moved`
   * if the read has moved to another position.
   *
   * @throws the final error that follows from the nodes' answers, such as a `TrimmedError`, or at the deadline
   * {@link StreamUnavailableError}
   */
  async next (wanted: WantedSegment): Promise<PeerAddresses | 'moved' | undefined> {
    if (this.#isOpening) {
      this.#isOpening = false
      await this.#context.options.clock.delay(OPENING_MS, this.#signal)
    }
    while (true) {
      const { current } = this.#copies
      const isLate = this.#context.options.clock.nowMs() >= this.#giveUpAt
      if (current != null && !(isLate && [...this.#copies.troubles].length >= LATE_FAILURES_MAX)) {
        return current
      }
      const { clock, failsFast = false } = this.#context.options
      const isUnconfirmed = [...this.#copies.troubles].some(err => err instanceof UnconfirmedError)
      // If no master has confirmed the tail in time, the read ends with the blocks that it has. But it must not end
      // silently if a node has sent further blocks, for which only the confirmation by a majority is missing.
      if (this.#consistency.isOverdue && !isUnconfirmed) {
        return undefined
      }
      if (this.#copies.hasFailed && await wanted.moves([...this.#copies.troubles])) {
        return 'moved'
      }
      if (this.#copies.hasFailed && wanted.isHint && !this.ignoresHint && !(failsFast && isUnconfirmed)) {
        this.ignoresHint = true
      } else if (this.#copies.hasFailed) {
        this.ignoresHint = false
        const isEndUnknown = clock.nowMs() >= this.#waitUntil &&
          [...this.#copies.troubles].some(err => err instanceof NotKnownYetError)
        const verdict = this.#copies.verdict(isLate || (failsFast && (isUnconfirmed || isEndUnknown)))
        if (verdict != null) {
          throw verdict
        }
        await this.#demandSegment(wanted)
        await this.#attempts.pause(this.#signal)
      }
      await this.#findHolders(wanted.isHint && this.ignoresHint ? { segment: undefined, shards: [] } : wanted)
    }
  }

  async #findHolders ({ segment, shards }: Pick<WantedSegment, 'segment' | 'shards'>): Promise<void> {
    const { connector, masters, metadata, stream } = this.#context
    let holderCount = 0
    try {
      const holders = await metadata.holders(stream, segment, shards, this.#signal, this.#copies.hasFailed)
      holderCount = holders.length
      this.#master = this.#consistency.isAsked ? await masters.master(stream, this.#signal) : undefined
      // A node's own client begins with its own copy anyway. Only a read that waits may have to return there.
      const isLocal = holders[0]?.zone != null && connector.isLocal(holders[0].peerId)
      this.route = this.#master == null && (!isLocal || this.#waitUntil === Infinity) ? this.#zoneRoute : undefined
      const ordered = this.route?.begin(holders) ?? holders
      this.#copies.begin(ordered, this.#master?.peer.peerId ?? this.route?.nearest() ?? this.#node)
    } catch (err) {
      this.#signal.throwIfAborted()
      if (err instanceof StreamLockedError) {
        this.#consistency.onLocked(holderCount)
      } else {
        this.#attempts.failed('metadata', err)
        this.#copies.failed('metadata', err)
      }
    }
  }

  /** @throws {RecordNotFoundError} if all nodes report that the segment of a token doesn't exist */
  async #demandSegment ({ segment, isOfToken }: WantedSegment): Promise<void> {
    if (
      isOfToken && segment != null && this.#copies.isUnknownToAll &&
      await this.#context.metadata.isNowhere(segment, this.#signal)
    ) {
      throw new RecordNotFoundError('the token given')
    }
  }
}
