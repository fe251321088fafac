/**
 * Keeps a client in touch with its cluster while nodes move or are replaced. Calls only learn the addresses that they
 * need. Without this class, a client that only talks to one master wouldn't notice that all other nodes have moved, and
 * would be cut off when that master stops too.
 */
import { withTimeout } from '../base/deadline.js'
import { CATALOG_NAME } from '../chain/index.js'
import { DIRECTORY } from '../protocols/directory/calls.js'
import { dialCalls } from '../protocols/wire/calls.js'
import type { Clock } from '../base/clock.js'
import type { StreamId } from '../chain/index.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { Network } from '../protocols/wire/network.js'

/**
 * interval between requests for the members' addresses, in ms. It is shorter than the restart of one node in a rolling
 * upgrade, so that the client learns each new address before the next node moves
 */
export const REFRESH_EVERY_MS = 5_000
/** minimum time between two searches for members at the addresses that the user gave, in ms */
const SEARCH_EVERY_MS = 1_000
const ASK_TIMEOUT_MS = 3_000

export interface MemberTrackerOptions {
  readonly network: Network
  readonly host: {
    /** Returns the peer ids of the connected nodes. */
    connected(): readonly string[],
    /** Connects to an address, looking up its host name again, and returns the peer id of the node that answers. */
    identify(address: string, signal: AbortSignal): Promise<string>
  }
  /** the addresses that the user gave without a peer id. Any member of the cluster that answers there is accepted */
  readonly addresses: readonly string[]
  /** the cluster's id @default that of the first node that answers */
  readonly cluster?: StreamId | undefined
  readonly clock: Clock
}

/** Wraps a client's network, to notice when the client has lost all of its connections. */
export class MemberTracker implements Network {
  readonly #options: MemberTrackerOptions
  readonly #stop = new AbortController()
  /** addresses at which a search for members is running */
  readonly #searching = new Set<string>()
  #cluster: StreamId | undefined
  #learn: (nodes: readonly PeerAddresses[]) => void = () => {}
  #stopTimer = (): void => {}
  #searchAtMs = 0
  #isRefreshing = false

  constructor (options: MemberTrackerOptions) {
    this.#options = options
    this.#cluster = options.cluster
  }

  /** Starts to ask for the members' current addresses periodically, and passes them to `learn`. */
  start (learn: (nodes: readonly PeerAddresses[]) => void): void {
    const { clock, addresses } = this.#options
    this.#learn = learn
    this.#stopTimer = clock.every(REFRESH_EVERY_MS, () => {
      void this.#refresh()
    })
    if (addresses.length > 0 && this.#cluster == null) {
      void this.#refresh() // This learns the cluster's id, without which `#search` finds no members.
    }
  }

  stop (): void {
    this.#stopTimer()
    this.#stop.abort()
  }

  open: Network['open'] = async (...request) => {
    if (this.#options.host.connected().length === 0) {
      this.#search()
    }

    return await this.#options.network.open(...request)
  }

  disconnect (peerId: string, reason: Error): void {
    this.#options.network.disconnect(peerId, reason)
  }

  /**
   * Gets the members' addresses from the first connected node that answers. It dials no node, so an idle client doesn't
   * reconnect. It never rejects.
   */
  async #refresh (): Promise<void> {
    const connected = this.#options.host.connected()
    if (this.#isRefreshing || connected.length === 0) {
      return
    }
    this.#isRefreshing = true
    try {
      for (const peerId of connected) {
        if (await this.#ask({ peerId, addresses: [] })) {
          return
        }
      }
      this.#search()
    } finally {
      this.#isRefreshing = false
    }
  }

  /**
   * Looks for members at the addresses that the user gave. The client's calls retry meanwhile, and use the nodes that
   * it finds.
   */
  #search (): void {
    const { addresses, clock } = this.#options
    if (clock.nowMs() < this.#searchAtMs || this.#stop.signal.aborted) {
      return
    }
    this.#searchAtMs = clock.nowMs() + SEARCH_EVERY_MS
    for (const address of addresses.filter(address => !this.#searching.has(address))) {
      void this.#searchAt(address)
    }
  }

  async #searchAt (address: string): Promise<void> {
    const { host, clock } = this.#options
    if (this.#cluster == null) {
      return // Without the cluster's id, a node of another cluster would be taken for a member.
    }
    this.#searching.add(address)
    try {
      const peerId = await withTimeout(
        clock,
        ASK_TIMEOUT_MS,
        this.#stop.signal,
        async signal => await host.identify(address, signal)
      )
      const peer = { peerId, addresses: [`${address}/p2p/${peerId}`] }
      if (await this.#ask(peer)) {
        this.#learn([peer])
      }
    } catch {
      // The error is ignored, because the client's own calls already report that no node answers.
    } finally {
      this.#searching.delete(address)
    }
  }

  /**
   * Learns the addresses of the catalog's shards from a node: up to five members, which any client may look up.
   *
   * @returns false if the node doesn't answer, or belongs to another cluster
   */
  async #ask (peer: PeerAddresses): Promise<boolean> {
    const { clock } = this.#options
    try {
      const { stream, peers } = await withTimeout(
        clock,
        ASK_TIMEOUT_MS,
        this.#stop.signal,
        async signal => await dialCalls(this, DIRECTORY).lookup(peer, { key: { name: CATALOG_NAME }, limit: 1 }, signal)
      )
      this.#cluster ??= stream
      if (stream !== this.#cluster) {
        return false
      }
      this.#learn(peers)
      return true
    } catch {
      return false // The client's own calls report what is wrong with the node.
    }
  }
}
