/**
 * Reports peers that use the protocols between nodes without being members. A new node or cell often connects before
 * this node has read of its admission, so a peer is only reported if it is still no member some time later.
 */
import type { Clock } from '../../base/clock.js'
import type { RejectionLog } from '../../base/rejection-log.js'

export const ADMISSION_GRACE_MS = 60_000
/** Beyond this many peers, the next ones are reported immediately. No cluster has more members. */
export const UNDECIDED_MAX = 256
const REASON = 'strangers at the protocols between nodes'

export class StrangerLog {
  readonly #refusals: RejectionLog
  readonly #clock: Clock
  readonly #isNode: (peer: string) => boolean
  /** the number of rejections of each peer that may turn out to be a member */
  readonly #undecided = new Map<string, number>()

  constructor (refusals: RejectionLog, clock: Clock, isNode: (peer: string) => boolean) {
    this.#refusals = refusals
    this.#clock = clock
    this.#isNode = isNode
  }

  /** Counts one rejection of a peer. */
  count (peer: string): void {
    const earlier = this.#undecided.get(peer)
    if (earlier == null && this.#undecided.size >= UNDECIDED_MAX) {
      this.#refusals.count(REASON, peer)
      return
    }
    this.#undecided.set(peer, (earlier ?? 0) + 1)
    if (earlier == null) {
      // Unlike `after`, `every` doesn't keep the process alive.
      const stop = this.#clock.every(ADMISSION_GRACE_MS, () => {
        stop()
        this.#decide(peer)
      })
    }
  }

  #decide (peer: string): void {
    if (!this.#isNode(peer)) {
      this.#refusals.count(REASON, peer, this.#undecided.get(peer))
    }
    this.#undecided.delete(peer)
  }
}
