/**
 * Tracks a read's start position until the first block arrives: what to request from a node, and how to interpret its
 * answer. For a position that doesn't exist yet, the read begins at the current end and follows the chain, without
 * yielding anything before the position.
 */
import { RecordNotFoundError, BrokenChainError, BusyError, UnknownSegmentError } from '../../base/errors.js'
import type { Descriptor, Height } from '../../chain/index.js'
import type { ReadFrom } from '../../protocols/read/service.js'
import type { FirstBlock, SegmentEvent } from './chain-verifier.js'

/**
 * The requests that one node gets in a read by height. If it doesn't find the height, it is asked for its end. If that
 * end is above the height, the node has received more blocks meanwhile, and is asked for the height again.
 */
const WAYS = ['place', 'end', 'place'] as const
/**
 * how many times one node may report that a segment ends before the read's position. Without a limit, a malicious node
 * could keep the read from ever beginning
 */
const PASSES_MAX = 3

export class StartPosition {
  #wanted: ReadFrom
  readonly #isAfter: boolean
  #asked: ReadFrom
  /** the index of the current request in `WAYS` */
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

  /** what the first block that a node sends has to match */
  get first (): FirstBlock {
    return this.#first
  }

  /** true if only the first frame can show that the position which the node has reported is the requested one */
  get needsFrame (): boolean {
    return this.#first.hash != null || this.#first.time != null
  }

  /** Discards what the last node has answered, so that the next node is asked for the original position. */
  reset (): void {
    this.#asked = this.#wanted
    this.#way = 0
    this.#passes = 0
    this.#least = this.#wanted.type === 'height' ? this.#wanted.height : 0
  }

  /**
   * Handles the position at which a node announces that its answer begins. Returns the minimum height to yield. For a
   * read from a time in the future, the first block to yield may be higher still.
   *
   * @throws {BrokenChainError} {@link RecordNotFoundError} {@link UnknownSegmentError} if that position doesn't match
   * the request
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
      // Earlier segments may have blocks at or after this time too. The node probably lacks these segments, so another
      // node has to be asked.
      throw new UnknownSegmentError(`before ${segment}, at time ${asked.time}`)
    }
    if (asked.type === 'end' && this.#wanted.type === 'height' && height > this.#wanted.height) {
      throw new RecordNotFoundError(`height ${this.#wanted.height}`)
    }

    this.#first = {
      height,
      hash: asked.type === 'block' ? asked.hash : undefined,
      time: asked.type === 'time' && height > baseHeight ? asked.time : undefined
    }

    return Math.max(this.#least, this.#isAfter ? height + 1 : height)
  }

  /**
   * For a read that starts at `end` and waits for new blocks, fixes the start at the height that the first node has
   * reported. Otherwise the read would skip blocks if it changed to another node that has a later end.
   */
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
   * Handles a sealed segment that had no block for the read, by preparing a request that leads to the next segment.
   *
   * @throws {BrokenChainError} if the segment should have had such a block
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
      // The requested height was beyond the open segment's end, and the segment was sealed before it reached that
      // height.
      this.#way = 1
      this.#asked = { type: 'end' }
    } else {
      // Read the seal next, because it names the next segment.
      this.#least = Math.max(this.#least, commitEnd)
      this.#asked = { type: 'height', height: commitEnd - 1 }
    }
  }
}
