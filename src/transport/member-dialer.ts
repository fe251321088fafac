/**
 * Keeps a node connected to the other nodes of its cluster: dials them at startup and when a connection closes, and
 * retries for as long as they are unreachable. libp2p's own reconnecting gives up after a few attempts, and then
 * forgets to keep the peer.
 */
import { setMaxListeners } from 'node:events'
import { KEEP_ALIVE } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { Backoff } from '../base/backoff.js'
import { systemClock } from '../base/clock.js'
import { withTimeout } from '../base/deadline.js'
import { readable } from '../protocols/wire/network.js'
import { DIAL_TIMEOUT_MS } from './host.js'
import type { Libp2p, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '../base/log.js'
import type { PeerAddresses } from '../protocols/directory/service.js'

/** tags members, so that libp2p closes other peers' connections first when it has too many */
const MEMBER_TAG = `${KEEP_ALIVE}-catenary`
const MEMBER_TAG_VALUE = 50
/**
 * of two nodes the one with the lower id dials immediately, and the other waits this long, so that they don't both
 * connect
 */
const SECOND_DELAY_MS = 200
/** pauses between attempts. A node that comes back dials the others, so more attempts gain nothing */
const RETRY = { firstMs: 250, maxMs: 5_000 }
const HANG_UP_TIMEOUT_MS = 5_000

interface Member {
  readonly peer: PeerId
  addresses: readonly Multiaddr[]
  readonly backoff: Backoff
  timer?: NodeJS.Timeout
  dialling: boolean
}

export class MemberDialer {
  readonly #libp2p: Libp2p
  readonly #members = new Map<string, Member>()
  readonly #stopping = new AbortController()
  readonly #log: Logger
  #started = false

  constructor (libp2p: Libp2p, log: Logger) {
    this.#libp2p = libp2p
    this.#log = log
    setMaxListeners(Infinity, this.#stopping.signal) // every dial adds a listener
  }

  /** Call this after starting libp2p. */
  start (): void {
    this.#started = true
    this.#libp2p.addEventListener('peer:connect', this.#onConnect)
    this.#libp2p.addEventListener('peer:disconnect', this.#onDisconnect)
    this.#members.forEach(member => {
      this.#schedule(member, this.#firstDelay(member))
    })
    this.#libp2p.getPeers().forEach(peer => {
      this.#logConnected(peer)
    })
  }

  /** Call this before stopping libp2p. */
  stop (): void {
    this.#started = false
    this.#stopping.abort()
    this.#libp2p.removeEventListener('peer:connect', this.#onConnect)
    this.#libp2p.removeEventListener('peer:disconnect', this.#onDisconnect)
    this.#members.forEach(member => {
      clearTimeout(member.timer)
    })
  }

  /** Replaces the nodes to stay connected to. Ignores this node's own entry. */
  async set (members: readonly PeerAddresses[]): Promise<void> {
    const others = members.filter(({ peerId }) => peerId !== this.#libp2p.peerId.toString())
    const ids = new Set(others.map(({ peerId }) => peerId))

    for (const [peerId, member] of this.#members) {
      if (!ids.has(peerId)) {
        clearTimeout(member.timer)
        this.#members.delete(peerId)
        await this.#libp2p.peerStore.merge(member.peer, { tags: { [MEMBER_TAG]: undefined } })
        // if it is still a client, it opens a new connection
        await this.#libp2p.hangUp(member.peer, { signal: AbortSignal.timeout(HANG_UP_TIMEOUT_MS) })
      }
    }
    for (const { peerId, addresses } of others) {
      const known = this.#members.get(peerId)
      const member = known ??
        { peer: peerIdFromString(peerId), addresses: [], backoff: new Backoff(RETRY), dialling: false }
      member.addresses = readable(addresses)
      await this.#mark(member)
      if (known == null) {
        this.#members.set(peerId, member)
        this.#schedule(member, this.#firstDelay(member))
      }
    }
  }

  readonly #onConnect = ({ detail: peer }: CustomEvent<PeerId>): void => {
    this.#logConnected(peer)
  }

  #logConnected (peer: PeerId): void {
    if (this.#members.has(peer.toString())) {
      this.#log('connected to %s', peer.toString())
    }
  }

  readonly #onDisconnect = (event: CustomEvent<PeerId>): void => {
    const member = this.#members.get(event.detail.toString())
    if (member != null) {
      this.#log('disconnected from %s', event.detail.toString())
      this.#schedule(member, RETRY.firstMs + this.#firstDelay(member))
    }
  }

  #schedule (member: Member, delayMs: number): void {
    clearTimeout(member.timer)
    if (!this.#started || member.dialling) {
      return
    }

    member.timer = setTimeout(() => {
      this.#dial(member).catch(err => {
        this.#log.error('dialling %s failed: %e', member.peer.toString(), err)
      })
    }, delayMs)
    member.timer.unref()
  }

  async #dial (member: Member): Promise<void> {
    if (this.#libp2p.getConnections(member.peer).length > 0) {
      member.backoff.reset()
      return
    }

    member.dialling = true
    try {
      const target = member.addresses.length === 0 ? member.peer : this.#withPeerId(member)
      await withTimeout(
        systemClock,
        DIAL_TIMEOUT_MS,
        this.#stopping.signal,
        async signal => await this.#libp2p.dial(target, { signal })
      )
      await this.#mark(member)
      member.backoff.reset()
      member.dialling = false
      if (this.#libp2p.getConnections(member.peer).length === 0) {
        // it closed while it was being tagged, and the event was ignored because of the dial in progress
        this.#schedule(member, RETRY.firstMs)
      }
    } catch (err) {
      member.dialling = false
      if (this.#started && this.#members.has(member.peer.toString())) {
        // logged once while it is unreachable
        const pauseMs = member.backoff.next()
        if (pauseMs === RETRY.firstMs) {
          this.#log('could not connect to %s: %e', member.peer.toString(), err)
        }
        this.#schedule(member, pauseMs)
      }
    }
  }

  async #mark (member: Member): Promise<void> {
    await this.#libp2p.peerStore.merge(member.peer, {
      multiaddrs: [...member.addresses],
      tags: { [MEMBER_TAG]: { value: MEMBER_TAG_VALUE } }
    })
  }

  #withPeerId ({ peer, addresses }: Member): Multiaddr[] {
    return addresses.map(address =>
      address.getComponents().some(part => part.name === 'p2p') ? address : address.encapsulate(`/p2p/${peer}`)
    )
  }

  #firstDelay ({ peer }: Member): number {
    return this.#libp2p.peerId.toString() < peer.toString() ? 0 : SECOND_DELAY_MS
  }
}
