import { CREDIT_MAX } from '../rules/step.js'

/** a member that handles all of its credit within this time, in ms, gets a multiple of it */
const GROW_MS = 100
const GROWTH = 4

/** The number of blocks that a member accepts: it grows while the handler is fast, and follows its rate. */
export class Credit {
  /** the current number; 0 while the member accepts none */
  blocks: number
  #least: number
  /** number of blocks settled since the last heartbeat, and since the last increase */
  #doneLately = 0
  #doneSinceMore = 0
  #moreMs: number

  constructor (least: number, nowMs: number) {
    this.blocks = least
    this.#least = least
    this.#moreMs = nowMs
  }

  /** true if no block was settled lately, and the member accepts the minimum */
  get isIdle (): boolean {
    return this.#doneLately === 0 && this.blocks === this.#least
  }

  /** Sets the minimum. Returns true if that raises the current number. */
  require (least: number): boolean {
    this.#least = Math.min(CREDIT_MAX, least)
    if (this.#least <= this.blocks) {
      return false
    }
    this.blocks = this.#least

    return true
  }

  /** Accepts the minimum again, if the member accepted none. Returns true if so. */
  resume (): boolean {
    return this.blocks === 0 && this.require(this.#least)
  }

  /** Raises the number for a fast handler, so that the next blocks arrive before it runs out. */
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

  /** Follows the rate since the last heartbeat, at most halving the number. */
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
