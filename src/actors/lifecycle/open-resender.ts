import { Backoff } from '../../base/backoff.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { ShardPeers } from '../ports.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

const OPEN_TIMEOUT_MS = 10_000
/** pauses before an Open is repeated to a shard that could not open */
const RETRY = { firstMs: 100, maxMs: 5_000 }

/** The reason why a shard gets no Open now: one is in progress, or a failed one has to wait. */
interface Told {
  readonly backoff: Backoff
  readonly untilMs: number
}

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
  /** by segment and peer */
  readonly #told = new Map<string, Told>()

  constructor (options: OpenResenderOptions) {
    this.#options = options
  }

  resend (peer: string, owner: SegmentOwner): void {
    const { clock, log } = this.#options
    const key = `${owner.segment} ${peer}`
    const told = this.#told.get(key)
    if (told != null && clock.nowMs() < told.untilMs) {
      return
    }

    const backoff = told?.backoff ?? new Backoff(RETRY)
    this.#told.set(key, { backoff, untilMs: Infinity })
    this.#open(peer, owner)
      .then(() => {
        this.#told.delete(key)
      })
      .catch((err: unknown) => {
        this.#forgetOld()
        this.#told.set(key, { backoff, untilMs: clock.nowMs() + backoff.next() })
        log('%s could not open %s: %e', peer, owner.segment, err)
      })
  }

  /** Removes entries of shards that haven't sent anything for long. */
  #forgetOld (): void {
    const nowMs = this.#options.clock.nowMs()
    for (const [key, { untilMs }] of this.#told) {
      if (untilMs + RETRY.maxMs < nowMs) {
        this.#told.delete(key)
      }
    }
  }

  async #open (peer: string, owner: SegmentOwner): Promise<void> {
    const { peers, clock } = this.#options
    const { segment, openProof } = owner
    await peers.open(peer, { segment, openProof }, clock.timeout(OPEN_TIMEOUT_MS))
    owner.post({ type: 'connected', from: owner.shardIndexOf(peer) })
  }
}
