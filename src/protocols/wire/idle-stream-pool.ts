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

/** All idle streams of a network, by protocol and peer. */
export class IdleStreamPool {
  static readonly #all = new WeakMap<Network, IdleStreamPool>()
  readonly #network: Network
  readonly #resting = new Map<string, Resting[]>()
  #stopLooking: (() => void) | undefined

  private constructor (network: Network) {
    this.#network = network
  }

  static of (network: Network): IdleStreamPool {
    const streams = this.#all.get(network) ?? new IdleStreamPool(network)
    this.#all.set(network, streams)

    return streams
  }

  /** Opens a new stream, which can become idle. @throws {ClosedError} if the peer can't be reached */
  async open (peer: PeerAddresses, protocol: string, answerBytesMax: number, signal: AbortSignal): Promise<Channel> {
    const channel = await this.#network.open(peer, protocol, answerBytesMax, signal)
    void channel.remoteEnd().then(() => {
      this.#end(channel, keyOf(protocol, peer))
    })

    return channel
  }

  /** Takes the most recently used stream out of the pool. */
  take (peer: PeerAddresses, protocol: string): Channel | undefined {
    const key = keyOf(protocol, peer)
    const { channel } = this.#resting.get(key)?.at(-1) ?? {}
    if (channel == null) {
      return undefined
    }
    this.#remove(channel, key)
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
  rest (channel: Channel, peer: PeerAddresses, protocol: string, waiting = 0): boolean {
    const key = keyOf(protocol, peer)
    const resting = this.#resting.get(key) ?? []
    if (resting.length >= RESTING_MAX + waiting) {
      return false
    }
    if (!channel.isEnding) {
      const { clock } = channel
      this.#resting.set(key, resting)
      resting.push({ channel, sinceMs: clock.nowMs() })
      this.#stopLooking ??= clock.every(IDLE_MS, () => {
        this.endAll(clock.nowMs() - IDLE_MS)
      })
    }

    return true
  }

  /** Closes the streams that have been idle since `sinceMs`, or all. */
  endAll (sinceMs = Infinity): void {
    for (const [key, resting] of this.#resting) {
      for (const { channel } of resting.filter(resting => resting.sinceMs <= sinceMs)) {
        this.#end(channel, key)
      }
    }
  }

  #end (channel: Channel, key: string): void {
    this.#remove(channel, key)
    if (!channel.isClosed) {
      void channel.end()
    }
  }

  #remove (channel: Channel, key: string): void {
    const left = this.#resting.get(key)?.filter(resting => resting.channel !== channel) ?? []
    if (left.length > 0) {
      this.#resting.set(key, left)
    } else {
      this.#resting.delete(key)
    }
    if (this.#resting.size === 0) {
      this.#stopLooking?.()
      this.#stopLooking = undefined
    }
  }
}

function keyOf (protocol: string, { peerId }: PeerAddresses): string {
  return `${protocol} ${peerId}`
}
