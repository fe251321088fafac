/** A pool of idle request streams. Reusing one saves two round trips. */
import { ProtocolError } from '../../base/errors.js'
import type { Channel } from './channel.js'
import type { Network } from './network.js'
import type { PeerAddresses } from '../directory/service.js'

/**
 * An idle stream is closed after one to two times this interval, in ms. That is before the other node would close it.
 */
const IDLE_MS = 2_000
/** the maximum number of idle streams per peer and protocol, besides those that waiting requests are about to take */
const RESTING_MAX = 3

interface Resting {
  readonly channel: Channel
  readonly sinceMs: number
}

/** The idle streams of one protocol, by peer id. A list stays while it is empty, until `endAll` finds it so. */
type RestingByPeer = Map<string, Resting[]>

/** All idle streams of a network, by protocol and peer. */
export class IdleStreamPool {
  static readonly #all = new WeakMap<Network, IdleStreamPool>()
  readonly #network: Network
  readonly #resting = new Map<string, RestingByPeer>()
  #stopLooking: (() => void) | undefined

  private constructor (network: Network) {
    this.#network = network
  }

  static of (network: Network): IdleStreamPool {
    let streams = this.#all.get(network)
    if (streams == null) {
      streams = new IdleStreamPool(network)
      this.#all.set(network, streams)
    }

    return streams
  }

  /** Opens a new stream, which can become idle. @throws {ClosedError} if the peer can't be reached */
  async open (peer: PeerAddresses, protocol: string, answerBytesMax: number, signal: AbortSignal): Promise<Channel> {
    const channel = await this.#network.open(peer, protocol, answerBytesMax, signal)
    void channel.remoteEnd().then(() => {
      const byPeer = this.#resting.get(protocol)
      const others = byPeer?.get(peer.peerId)?.filter(resting => resting.channel !== channel)
      if (others != null) {
        byPeer!.set(peer.peerId, others)
      }
      endUnlessClosed(channel)
    })

    return channel
  }

  /** Takes the most recently used stream out of the pool. */
  take (peer: PeerAddresses, protocol: string): Channel | undefined {
    const channel = this.#resting.get(protocol)?.get(peer.peerId)?.pop()?.channel
    if (channel == null) {
      return undefined
    }
    if (channel.unread > 0) {
      channel.abort(new ProtocolError(`More was answered on ${protocol} than was asked`))
    }

    return channel.isEnding ? this.take(peer, protocol) : channel
  }

  /**
   * Adds a stream whose last answer has arrived to the pool. Returns false if the pool is full.
   *
   * @param waiting - number of requests that wait for a stream: each takes one immediately
   */
  rest (channel: Channel, { peerId }: PeerAddresses, protocol: string, waiting = 0): boolean {
    const resting = this.#resting.get(protocol)?.get(peerId) ?? this.#addList(protocol, peerId)
    if (resting.length >= RESTING_MAX + waiting) {
      return false
    }
    const { clock } = channel
    if (!channel.isEnding) {
      resting.push({ channel, sinceMs: clock.nowMs() })
    }
    this.#stopLooking ??= clock.every(IDLE_MS, () => {
      this.endAll(clock.nowMs() - IDLE_MS)
    })

    return true
  }

  /** Closes the streams that have been idle since `sinceMs`, or all. */
  endAll (sinceMs = Infinity): void {
    for (const [protocol, byPeer] of this.#resting) {
      for (const [peerId, resting] of byPeer) {
        const staying = resting.filter(one => one.sinceMs > sinceMs)
        if (staying.length > 0) {
          byPeer.set(peerId, staying)
        } else {
          byPeer.delete(peerId)
        }
        resting.filter(one => one.sinceMs <= sinceMs).forEach(({ channel }) => endUnlessClosed(channel))
      }
      if (byPeer.size === 0) {
        this.#resting.delete(protocol)
      }
    }
    if (this.#resting.size === 0) {
      this.#stopLooking?.()
      this.#stopLooking = undefined
    }
  }

  #addList (protocol: string, peerId: string): Resting[] {
    const resting: Resting[] = []
    const byPeer = this.#resting.get(protocol) ?? new Map<string, Resting[]>()
    this.#resting.set(protocol, byPeer.set(peerId, resting))

    return resting
  }
}

function endUnlessClosed (channel: Channel): void {
  if (!channel.isClosed) {
    void channel.end()
  }
}
