/**
 * Asks for the heads of the streams whose shards make no claims, because they run Catenary 0.3. It does nothing once
 * all nodes are upgraded.
 */
import { Job } from '../runtime/job.js'
import type { Events } from '../../base/events.js'
import type { ShardManager } from '../lifecycle/shard-manager.js'
import type { ShardPeers } from '../ports.js'
import type { JobOptions } from '../runtime/job.js'
import type { HeadClaims } from '../sealed/head-claims.js'
import type { StreamHeads } from '../sealed/stream-heads.js'
import type { StreamReconciler } from './stream-reconciler.js'

/** interval between two polls, in ms */
export const POLL_EVERY_MS = 10 * 60_000
/** the same while a node drains, and for `CHANGING_MS` after the members have changed, because streams move then */
const CHANGING_EVERY_MS = 5_000
const CHANGING_MS = 2 * 60_000

export interface HeadPollerOptions extends JobOptions {
  readonly heads: Pick<StreamHeads, 'of'>
  readonly claims: Pick<HeadClaims, 'hasHeard' | 'isSilent'>
  readonly reconciler: Pick<StreamReconciler, 'streams' | 'doubt'>
  readonly shards: Pick<ShardManager, 'isQueued' | 'takesPart'>
  readonly peers: Pick<ShardPeers, 'cells'>
  readonly events: Events<{ 'members:changed': unknown, 'catalog:read': unknown, 'peer:up': string }>
}

export class HeadPoller extends Job {
  readonly #options: HeadPollerOptions
  #polledMs = -Infinity
  #changedMs = -Infinity

  constructor (options: HeadPollerOptions) {
    super('head poller', CHANGING_EVERY_MS, options)
    this.#options = options
    const { events, clock } = options
    const pollNow = (): void => {
      this.#polledMs = -Infinity
      this.wake()
    }
    events.on('catalog:read', pollNow)
    events.on('peer:up', peer => {
      if (options.claims.isSilent(peer)) {
        pollNow()
      }
    })
    events.on('members:changed', () => {
      this.#changedMs = clock.nowMs()
    })
  }

  protected run (): void {
    const { heads, claims, reconciler, shards, peers, clock } = this.#options
    const nowMs = clock.nowMs()
    const members = peers.cells()
    const isChanging = nowMs - this.#changedMs < CHANGING_MS || members.some(({ isDraining }) => isDraining === true)
    if (
      !(isChanging || nowMs - this.#polledMs >= POLL_EVERY_MS) || !members.some(({ peerId }) => claims.isSilent(peerId))
    ) {
      return
    }

    this.#polledMs = nowMs
    for (const stream of reconciler.streams) {
      const head = heads.of(stream)
      const isClaimed = head == null || head.isLocked ||
        head.descriptor.shards.some(({ peerId }) => claims.hasHeard(peerId))
      if (!isClaimed && !shards.isQueued(stream) && !shards.takesPart(stream)) {
        reconciler.doubt(stream)
      }
    }
  }
}
