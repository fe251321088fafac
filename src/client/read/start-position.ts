/**
 * Tracks a read's start position until the first block arrives: what to request from a node, and how to interpret its
 * answer. For a position that doesn't exist yet, the read begins at the current end and follows the chain, without
 * yielding anything before the position.
 */
import { BlockNotFoundError, BrokenChainError, BusyError, UnknownSegmentError } from '../../base/errors.js'
import type { Descriptor, Height } from '../../chain/index.js'
import type { ReadFrom } from '../../protocols/read/service.js'
import type { FirstBlock, SegmentEvent } from './chain-verifier.js'

/**
 * requests to a node that doesn't find a height: first its end, then the position again, because the node may have
 * received more blocks meanwhile
 */
const WAYS = ['place', 'end', 'place'] as const
/** how often one node may report that a segment ends before the position; a malicious one could do so forever */
const PASSES_MAX = 3

export class StartPosition {
  #wanted: ReadFrom
  readonly #isAfter: boolean
  #asked: ReadFrom
  /** index of the current kind of request */
  #way = 0
  #passes = 0
  /** minimum height to yield */
  #least: Height = 0
  #first: FirstBlock = { height: 0 }

  constructor (wanted: ReadFrom, isAfter: boolean) {
    this.#wanted = wanted
    this.#isAfter = isAfter
    this.#asked = wanted
    this.reset()
  }

  /** the position at which the read should begin */
  get wanted (): ReadFrom {
    return this.#wanted
  }

  /** the position to request from the next node */
  get asked (): ReadFrom {
    return this.#asked
  }

  /** the required properties of the first frame */
  get first (): FirstBlock {
    return this.#first
  }

  /** true if only the first frame can show that the position which the node has reported is the requested one */
  get needsFrame (): boolean {
    return this.#first.hash != null || this.#first.time != null
  }

  /** Starts again for the next node. */
  reset (): void {
    this.#asked = this.#wanted
    this.#way = 0
    this.#passes = 0
    this.#least = this.#wanted.type === 'height' ? this.#wanted.height : 0
  }

  /**
   * Handles the position that a node reports. Returns the minimum height to yield, if known; for a time in the future,
   * the final one may be higher.
   *
   * @throws {BrokenChainError} {@link BlockNotFoundError} {@link UnknownSegmentError} if it doesn't match the request
   */
  begin ({ segment, height, commitEnd }: SegmentEvent, { number, baseHeight, baseTimestamp }: Descriptor): Height {
    const asked = this.#asked
    if (asked.type === 'height' && height !== asked.height) {
      throw new BrokenChainError(`the read begins at ${height}, not at ${asked.height}`, height)
    }
    if (asked.type === 'start' && height !== baseHeight) {
      throw new BrokenChainError(`the read begins at ${height}, not at the segment's start`, height)
    }
    if (asked.type === 'end' && height !== commitEnd) {
      throw new BrokenChainError(`the read begins at ${height}, not at the end, which is ${commitEnd}`, height)
    }
    if (asked.type === 'time' && number > 0 && baseTimestamp >= asked.time) {
      // earlier segments may contain the time too, and a node without them can't know
      throw new UnknownSegmentError(`before ${segment}, at time ${asked.time}`)
    }
    if (asked.type === 'end' && this.#wanted.type === 'height' && height > this.#wanted.height) {
      throw new BlockNotFoundError(`height ${this.#wanted.height}`)
    }

    this.#first = {
      height,
      hash: asked.type === 'block' ? asked.hash : undefined,
      time: asked.type === 'time' && height > baseHeight ? asked.time : undefined
    }

    return Math.max(this.#least, this.#isAfter ? height + 1 : height)
  }

  /** Fixes the position of a read that waits at the end, because the next node may already have more blocks. */
  settle (height: Height): void {
    if (this.#wanted.type === 'end') {
      this.#wanted = { type: 'height', height }
      this.#least = Math.max(this.#least, height)
    }
  }

  /** Handles a position that the node doesn't find. Returns true if the node should get another kind of request. */
  isSoughtOn (): boolean {
    const way = this.#wanted.type === 'height' ? WAYS[this.#way + 1] : undefined
    if (way == null) {
      return false
    }
    this.#way++
    this.#asked = way === 'end' ? { type: 'end' } : this.#wanted

    return true
  }

  /**
   * Handles a sealed segment without matching blocks: the read continues after it.
   *
   * @throws {BrokenChainError} if it should have contained some
   * @throws {BusyError} if the node's answers go in circles
   */
  pass ({ height, commitEnd }: SegmentEvent, { baseHeight }: Descriptor): void {
    const isAtSeal = this.#asked.type === 'height' && height < this.#least
    if (isAtSeal || this.#asked.type === 'block' || height < commitEnd || height === baseHeight) {
      throw new BrokenChainError('a sealed segment has no seal', height)
    }

    if (++this.#passes > PASSES_MAX) {
      throw new BusyError(`it doesn't find the segment after height ${commitEnd}`)
    }

    if (height > commitEnd) {
      // the segment was open and has ended before the position
      this.#way = 1
      this.#asked = { type: 'end' }
    } else {
      // the seal names the next segment
      this.#least = Math.max(this.#least, commitEnd)
      this.#asked = { type: 'height', height: commitEnd - 1 }
    }
  }
}
