import type { Clock } from '../../base/clock.js'

/**
 * Decides whether a read that has reached a node's last block is complete. Any node that holds a segment may serve it,
 * but a node that was offline may lack recent blocks. Therefore a read that ends at the tail asks the master whether
 * more blocks exist.
 */
export interface ReadConsistencyOptions {
  /**
   * How current the read must be.
   *
   * - `true`: it includes everything that was acknowledged before the call, or fails.
   * - `false`: any node's data is enough.
   * - `undefined`: like `true` while there is a master. Without a master, the read returns the available blocks.
   * - `'decided'`: the caller knows that more blocks are committed, so a node without them is behind.
   */
  readonly wanted: boolean | 'decided' | undefined
  /** true if the read waits at the tail, so that it will receive new blocks anyway */
  readonly isWaiting: boolean
  /** true if the read begins at the stream's end, which only the master knows for certain */
  readonly isAtEnd: boolean
  /** how long to look for a master if the read can also end without one, in ms */
  readonly tryMs: number
  readonly clock: Clock
}

export class ReadConsistency {
  /** true if the next request goes to the master, which confirms the tail */
  isAsked: boolean
  readonly #options: ReadConsistencyOptions
  #giveUpAt = Number.POSITIVE_INFINITY
  /** for a locked stream, which has no master: the number of nodes that haven't been asked yet */
  #nodesLeft = 0
  #isLocked = false
  #invalidAfter: number | undefined

  constructor (options: ReadConsistencyOptions) {
    this.#options = options
    this.isAsked = options.wanted === true && (options.isWaiting || options.isAtEnd)
  }

  /**
   * true if the read should end with the available blocks: no master has confirmed the tail in time, and the caller
   * hasn't demanded that confirmation with `fresh: true`
   */
  get isOverdue (): boolean {
    return this.#options.clock.nowMs() >= this.#giveUpAt
  }

  /** Records that blocks have arrived, which restarts the time limit for finding a master. */
  progressed (): void {
    if (Number.isFinite(this.#giveUpAt)) {
      this.#giveUpAt = this.#options.clock.nowMs() + this.#options.tryMs
    }
  }

  /**
   * Decides what to do when a node has no more blocks. `end`: the read is complete; `confirm`: start again with the
   * master; `rotate`: ask another node; `behind`: treat it as this node's failure.
   */
  onTail (): 'end' | 'confirm' | 'rotate' | 'behind' {
    if (this.#options.wanted === 'decided') {
      return 'behind'
    }
    if (this.#isLocked) {
      return this.#nodesLeft-- > 0 ? 'rotate' : 'end'
    }
    if (this.isAsked || this.#options.wanted === false) {
      return 'end'
    }

    this.isAsked = true
    this.#giveUpAt = this.#options.wanted === true
      ? Number.POSITIVE_INFINITY
      : this.#options.clock.nowMs() + this.#options.tryMs

    return 'confirm'
  }

  /**
   * Records that a node has sent invalid data after a height. That node may be the master, so the read stops insisting
   * on the master, and asks the other nodes. If the data is invalid at the same height again, the other nodes had
   * nothing better, and the read stays with the master.
   */
  onInvalidData (end: number): void {
    this.isAsked &&= end === this.#invalidAfter
    this.#invalidAfter = end
  }

  /**
   * Records that the stream is locked and has no master. Any node that has the stream's last seal has all blocks, so
   * the read asks the nodes that hold the last segment in turn instead. `holders` is the number of these nodes.
   */
  onLocked (holders: number): void {
    this.#isLocked = true
    this.#nodesLeft = holders
    this.#giveUpAt = Number.POSITIVE_INFINITY
    this.isAsked = false
  }
}
