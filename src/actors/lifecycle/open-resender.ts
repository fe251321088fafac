import { Backoffs } from '../../base/backoff.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { ShardPeers } from '../ports.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

const OPEN_TIMEOUT_MS = 10_000
/**
 * the maximum number of Opens in progress to one node. A node with so many is probably still opening new shards, and
 * more requests would only slow it down
 */
const SENDING_MAX = 16
/** pauses before an Open is repeated to a shard that could not open */
const RETRY = { firstMs: 100, maxMs: 5_000 }

export interface OpenResenderOptions {
  readonly peers: ShardPeers
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Sends an Open to a shard that doesn't know its segment. Any shard of the segment may do this, not only the master:
 * none can be elected while too few shards are open.
 */
export class OpenResender {
  readonly #options: OpenResenderOptions
  /** by peer: the segments whose Opens are in progress */
  readonly #sending = new Map<string, Set<string>>()
  /** the pauses after failed Opens, by segment and peer */
  readonly #pauses: Backoffs<string>

  constructor (options: OpenResenderOptions) {
    this.#options = options
    this.#pauses = new Backoffs(options.clock, RETRY)
  }

  resend (peer: string, owner: SegmentOwner): void {
    const key = `${owner.segment} ${peer}`
    const sending = this.#sending.get(peer) ?? new Set()
    if (sending.has(owner.segment) || sending.size >= SENDING_MAX || !this.#pauses.isDue(key)) {
      return
    }

    this.#sending.set(peer, sending.add(owner.segment))
    this.#open(peer, owner).then(() => {
      sending.delete(owner.segment)
      this.#pauses.reset(key)
    }, (err: unknown) => {
      sending.delete(owner.segment)
      this.#pauses.fail(key)
      this.#pauses.forgetOld()
      this.#options.log('%s could not open %s: %e', peer, owner.segment, err)
    })
  }

  async #open (peer: string, owner: SegmentOwner): Promise<void> {
    const { peers, clock } = this.#options
    const { segment, openProof } = owner
    await peers.open(peer, { segment, openProof }, clock.timeout(OPEN_TIMEOUT_MS))
    owner.post({ type: 'connected', from: owner.shardIndexOf(peer) })
  }
}
