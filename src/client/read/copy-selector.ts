import {
  RecordNotFoundError,
  BrokenChainError,
  CorruptSegmentError,
  NotKnownYetError,
  StreamNotFoundError,
  StreamUnavailableError,
  TrimmedError,
  UnconfirmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { isRetryable } from '../routing/attempts.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Failures } from '../routing/node-health.js'

/**
 * If some nodes report a block as missing and the other nodes don't answer, the read gives up after it has tried all
 * nodes this many times.
 */
const NOT_FOUND_ROUNDS = 3

type Unavailable = (failures: Failures, cause: unknown) => StreamUnavailableError

/**
 * Selects the node to read a segment from. It stays with one node as long as that node delivers blocks, and moves to
 * the next node when it fails. A round ends when every node has failed once since the last progress.
 */
export class CopySelector {
  readonly #unavailable: Unavailable
  #holders: PeerAddresses[] = []
  #next = 0
  #failed = new Map<string, unknown>()
  /**
   * an `UnconfirmedError` or `NotKnownYetError` from the previous round through the nodes. It is thrown if the deadline
   * interrupts the current round, because it explains more than a timeout does
   */
  #unknown: Error | undefined
  #rounds = 0

  /** @param unavailable - creates the error for nodes that are temporarily unable to serve */
  constructor (unavailable: Unavailable) {
    this.#unavailable = unavailable
  }

  /** the node to ask next; undefined at the end of a round */
  get current (): PeerAddresses | undefined {
    return [...this.#holders.slice(this.#next), ...this.#holders.slice(0, this.#next)].find(({ peerId }) =>
      !this.#failed.has(peerId)
    )
  }

  get hasFailed (): boolean {
    return this.#failed.size > 0
  }

  /** true if every node has answered, and none has the segment */
  get isUnknownToAll (): boolean {
    return this.#failed.size > 0 && [...this.#failed.values()].every(err => err instanceof UnknownSegmentError)
  }

  /** each node's error since the read last made progress */
  get troubles (): Iterable<unknown> {
    return this.#failed.values()
  }

  /** Starts a new round through `holders`. The node with the peer id `first` is asked first, if it is one of them. */
  begin (holders: readonly PeerAddresses[], first?: string): void {
    this.#holders = [...holders.filter(peer => peer.peerId === first), ...holders.filter(peer => peer.peerId !== first)]
    this.#next = 0
    this.#unknown = this.#undecided()
    this.#failed.clear()
  }

  /**
   * Records progress by the current node: earlier errors are discarded, because those nodes may be able to serve the
   * next blocks.
   */
  progressed (): void {
    if (this.#failed.size > 0) {
      this.#next = Math.max(0, this.#holders.indexOf(this.current!))
      this.#failed.clear()
    }
    this.#unknown = undefined
    this.#rounds = 0
  }

  /** Records a node's failure. If the lookup of the holders has failed, `peerId` is a placeholder instead of a node. */
  failed (peerId: string, err: unknown): void {
    this.#failed.set(peerId, err)
  }

  /** Asks this node next, unless it has failed in this round. */
  prefer (peer: PeerAddresses): void {
    const index = this.#holders.findIndex(({ peerId }) => peerId === peer.peerId)
    this.#next = index === -1 ? this.#holders.push(peer) - 1 : index
  }

  /** Moves to the next node, although the current node hasn't failed. */
  rotate (): void {
    this.#next = (this.#next + 1) % Math.max(1, this.#holders.length)
  }

  /**
   * Evaluates a round in which every node has failed. Returns the error to throw, or undefined if another round may
   * help. `isLate` means that there is no time for another round.
   */
  verdict (isLate: boolean): Error | undefined {
    this.#rounds++
    const errors = [...this.#failed.values()]
    const final = errors.filter((err): err is Error => err instanceof Error && !isRetryable(err))
    // A `TrimmedError` takes precedence, because it explains why other nodes lack the segment or have a damaged copy.
    const worst = final.find(err => err instanceof TrimmedError) ??
      final.find(err => err instanceof BrokenChainError) ?? final.find(err => err instanceof RecordNotFoundError) ??
      final[0]
    // The failure is unanimous if every node has a non-retryable error, apart from nodes that don't hold the segment.
    const isUnanimous = final.length === errors.filter(err => !(err instanceof UnknownSegmentError)).length
    // A node that doesn't find the stream may have just started, so the stream only counts as missing if all nodes say
    // so. For a missing block, one node's answer is enough, because a node only reports that if it is certain.
    const isNowhere = worst instanceof StreamNotFoundError && errors.every(err => err instanceof StreamNotFoundError)
    const isMissing = (worst instanceof RecordNotFoundError || worst instanceof TrimmedError || isNowhere) &&
      this.#rounds >= NOT_FOUND_ROUNDS
    const isCertain = isUnanimous && !(worst instanceof StreamNotFoundError)
    // If the selected error (`worst`) concerns only one node's copy, the stream is reported as unavailable instead,
    // because the other nodes may serve it later.
    const isOneCopys = (worst instanceof CorruptSegmentError && !isUnanimous) ||
      (worst instanceof StreamNotFoundError && !isNowhere)

    if (worst != null && (isCertain || isMissing || (isLate && !isOneCopys))) {
      return worst
    }

    if (!isLate) {
      return undefined
    }

    const unknown = this.#undecided() ?? this.#unknown
    if (unknown != null) {
      return unknown
    }

    const [cause] = errors
    return errors.length === 1 && cause instanceof StreamUnavailableError
      ? cause
      : this.#unavailable(this.#failed, cause)
  }

  /** Returns the error of a node that has or may have further blocks, but can't show that they are committed. */
  #undecided (): Error | undefined {
    const errors = [...this.#failed.values()]

    return errors.find(err => err instanceof UnconfirmedError) ?? errors.find(err => err instanceof NotKnownYetError)
  }
}
