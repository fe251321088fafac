import { CREDIT_MAX } from '../rules/step.js'

/**
 * If a member settles as many blocks as its credit (the number of unsettled blocks that it accepts) within this time,
 * in ms, its credit is multiplied by `GROWTH`.
 */
const GROW_MS = 100
const GROWTH = 4

/**
 * A member's credit: the number of unsettled blocks that the coordinator may give it. A fast handler gets a high
 * credit, so that it never waits for the network. A slow handler gets a low credit, so that it doesn't hold blocks that
 * other members could handle. The credit grows quickly while the handler uses it up, and at each heartbeat it shrinks
 * towards the number of blocks that were settled since the previous heartbeat.
 */
export class Credit {
  /** the current credit; 0 while the member accepts no blocks */
  blocks: number
  #least: number
  /** the number of blocks settled since the last heartbeat */
  #doneLately = 0
  /** the number of blocks settled since the last check whether the credit should grow */
  #doneSinceMore = 0
  #moreMs: number

  constructor (least: number, nowMs: number) {
    this.blocks = least
    this.#least = least
    this.#moreMs = nowMs
  }

  /** true if no block was settled since the last heartbeat, and the credit is at its minimum */
  get isIdle (): boolean {
    return this.#doneLately === 0 && this.blocks === this.#least
  }

  /** Sets the minimum credit. Returns true if the current credit was lower, and has been raised. */
  require (least: number): boolean {
    this.#least = Math.min(CREDIT_MAX, least)
    if (this.#least <= this.blocks) {
      return false
    }
    this.blocks = this.#least

    return true
  }

  /** Raises a credit of 0 to the minimum again. Returns true if the credit has changed. */
  resume (): boolean {
    return this.blocks === 0 && this.require(this.#least)
  }

  /** Counts settled blocks, and raises the credit of a fast handler, so that it doesn't run out of blocks. */
  settled (blocks: number, nowMs: number): void {
    this.#doneLately += blocks
    this.#doneSinceMore += blocks
    if (this.blocks === 0 || this.#doneSinceMore < this.blocks) {
      return
    }
    if (nowMs - this.#moreMs < GROW_MS) {
      this.blocks = Math.min(CREDIT_MAX, GROWTH * this.blocks)
    }
    this.#moreMs = nowMs
    this.#doneSinceMore = 0
  }

  /**
   * Sets the credit to the number of blocks that were settled since the last heartbeat, but to at least half of its
   * previous value. While `isPaused` is true, the credit is 0.
   */
  adjust (isPaused: boolean): void {
    this.blocks = isPaused
      ? 0
      : Math.min(CREDIT_MAX, Math.max(this.#least, this.#doneLately, Math.floor(this.blocks / 2)))
    this.#doneLately = 0
  }

  end (): void {
    this.blocks = 0
    this.#least = 0
  }
}
