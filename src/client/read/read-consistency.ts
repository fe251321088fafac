import type { Clock } from '../../base/clock.js'

/**
 * Decides whether a read at the tail has seen enough. Any node that holds a segment may serve it, but one that was
 * offline may lack recent blocks. Therefore a read that ends at the tail asks the master whether more blocks exist.
 */
export interface ReadConsistencyOptions {
  /**
   * true: the read includes everything acknowledged before the call, or fails; false: any node's data is enough;
   * undefined: like true while there is a master, otherwise the available blocks; 'decided': more blocks are known to
   * exist, so a node without them is behind
   */
  readonly wanted: boolean | 'decided' | undefined
  /** the read waits at the tail, so it will receive new blocks anyway */
  readonly isWaiting: boolean
  /** the read begins at the end, which only the master knows */
  readonly isAtEnd: boolean
  /** limit for finding a master, in ms, if it isn't required */
  readonly tryMs: number
  readonly clock: Clock
}

export class ReadConsistency {
  /** the request goes to the master, which confirms the tail */
  isAsked: boolean
  readonly #options: ReadConsistencyOptions
  #giveUpAt = Number.POSITIVE_INFINITY
  /** nodes that haven't been asked yet, if there is no master */
  #nodesLeft = 0
  #isLocked = false
  #invalidAfter: number | undefined

  constructor (options: ReadConsistencyOptions) {
    this.#options = options
    this.isAsked = options.wanted === true && (options.isWaiting || options.isAtEnd)
  }

  /** true if no master has confirmed the tail in time and it isn't required: the read ends with the available blocks */
  get isOverdue (): boolean {
    return this.#options.clock.nowMs() >= this.#giveUpAt
  }

  /** Records that blocks arrived, so the current node can serve the read. */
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
   * Records that a node has sent invalid data after a height. It may be the master, so other nodes are asked for their
   * blocks first, unless they had none the last time.
   */
  onInvalidData (end: number): void {
    this.isAsked &&= end === this.#invalidAfter
    this.#invalidAfter = end
  }

  /** Records that the stream is locked and has no master: any node with its last seal has all blocks. */
  onLocked (holders: number): void {
    this.#isLocked = true
    this.#nodesLeft = holders
    this.#giveUpAt = Number.POSITIVE_INFINITY
    this.isAsked = false
  }
}
