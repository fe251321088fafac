/**
 * Declares nodes lost in the catalog after a long silence, so that other nodes copy their segments. Every node watches;
 * the catalog's master writes the entry, after the others have confirmed that they have no connection to the node
 * either.
 */
import { majority, NONCE_BYTES, signCommand } from '../chain/index.js'
import { Job } from '../actors/runtime/job.js'
import { mayBeLost } from './state/members.js'
import { hostAmong, hostOf } from '../base/members.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { Members } from '../base/members.js'
import type { Signer, StreamId } from '../chain/index.js'
import type { CatalogWriter } from './catalog-writer.js'
import type { Role } from '../replication/types.js'

const LOOK_EVERY_MS = 5_000
const ASK_TIMEOUT_MS = 5_000
/** the entry is repeated after this fraction of that time */
const RETRY_PART = 0.1

export interface LostWatchOptions {
  readonly cluster: StreamId
  readonly signer: Signer
  readonly members: Members
  readonly peers: {
    isUp(peer: string): boolean,
    /** returns the nodes that a node knows, and whether it is connected to them */
    status(
      peer: string,
      signal: AbortSignal
    ): Promise<{ readonly nodes: ReadonlyArray<{ readonly peerId: string, readonly connected: boolean }> }>
  }
  readonly shards: { tail(stream: StreamId): { readonly role: Role } | undefined }
  readonly catalogStream: Pick<CatalogWriter, 'append'>
  readonly clock: Clock
  readonly log: Logger
  readonly nodeOptions: { readonly lostAfterMs: number }
}

export class LostWatch extends Job {
  readonly #options: LostWatchOptions
  readonly #lostAfterMs: number
  readonly #silentSinceMs = new Map<string, number>()
  #retryAtMs = 0

  constructor (options: LostWatchOptions) {
    const { lostAfterMs } = options.nodeOptions
    super('lost nodes', Math.min(LOOK_EVERY_MS, Math.max(1, lostAfterMs)), options)
    this.#options = options
    this.#lostAfterMs = lostAfterMs
  }

  protected async run (): Promise<void> {
    const { members, signer, peers, shards, cluster, catalogStream, clock, log } = this.#options
    const nowMs = clock.nowMs()
    const others = members.cells().filter(({ peerId }) => peerId !== signer.peerId)
    for (const peer of this.#silentSinceMs.keys()) {
      if (peers.isUp(peer) || !members.has(peer)) {
        this.#silentSinceMs.delete(peer)
      }
    }
    for (const { peerId } of others.filter(({ peerId }) => !peers.isUp(peerId) && !this.#silentSinceMs.has(peerId))) {
      this.#silentSinceMs.set(peerId, nowMs)
    }

    const silent = others.filter(({ peerId, isLost }) =>
      isLost !== true && nowMs - (this.#silentSinceMs.get(peerId) ?? nowMs) >= this.#lostAfterMs
    )
    if (silent.length === 0 || shards.tail(cluster)?.role !== 'master' || nowMs < this.#retryAtMs) {
      return
    }
    this.#retryAtMs = nowMs + this.#lostAfterMs * RETRY_PART
    const lost = new Set(members.cells().filter(({ isLost }) => isLost === true).map(hostOf))
    // the entry for a node's first cell includes its other cells
    const named = silent.filter(({ host }) => host == null || !this.#silentSinceMs.has(host))
    for (const { peerId, host = peerId } of named) {
      const lostOthers = [...lost].filter(node => node !== host).length
      // a command without effect would stay in the catalog forever, too
      if (mayBeLost(lostOthers, members.nodes().length) && await this.#isSilentToAll(peerId)) {
        log(
          'declaring %s lost: no node has had contact with it for a long time. Other nodes take over its data',
          peerId
        )
        await catalogStream.append(
          await signCommand(
            { nodeLost: { peerId } },
            { cluster, signer, nonce: clock.randomHex(NONCE_BYTES), issuedAt: clock.nowMicros() }
          ),
          this.signal
        )
        lost.add(host)
      }
    }
  }

  /** Returns true if most nodes, including this one, can be asked, and none is connected to the node. */
  async #isSilentToAll (peer: string): Promise<boolean> {
    const { members, signer, peers, clock, log } = this.#options
    const own = hostAmong(members.cells(), signer.peerId)
    const there = members.nodes().filter(({ peerId }) => peerId !== own && peers.isUp(peerId))
    const connected = await Promise.all(
      there.map(async ({ peerId }) =>
        await peers.status(peerId, clock.timeout(ASK_TIMEOUT_MS)).catch((err: unknown) => {
          log('could not get connections of %s: %e', peerId, err)
          return undefined
        })
      )
    )
    const answers = connected.filter(answer => answer != null)

    return answers.length + 1 >= majority(members.nodes().length) &&
      !answers.some(({ nodes }) => nodes.some(({ peerId, connected }) => peerId === peer && connected))
  }
}
