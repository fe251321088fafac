/**
 * Searches the sources for other nodes and connects to them. Nodes are identified by their keys only, because an
 * address may have belonged to another node before.
 */
import { setMaxListeners } from 'node:events'
import { multiaddr } from '@multiformats/multiaddr'
import { systemClock } from '../base/clock.js'
import { withTimeout } from '../base/deadline.js'
import type { Libp2p } from '@libp2p/interface'
import type { Logger } from '../base/log.js'
import type { PeerSource } from './peer-source.js'

const LOOK_TIMEOUT_MS = 10_000
const DIAL_TIMEOUT_MS = 5_000
/** maximum number of addresses to try in one search, in case a source is wrong */
const ADDRESSES_MAX = 512
/** number of consecutive failures after which the error is logged: a source may be starting at first */
const PATIENT_LOOKS = 3
/** matches the errors of libp2p for a peer with the dialer's own key, which have no class of their own */
const DIALED_SELF = /dial self/i

export class PeerFinder {
  readonly #libp2p: Libp2p
  readonly #sources: readonly PeerSource[]
  readonly #log: Logger
  /** last error and number of consecutive failures of each source */
  readonly #troubles = new Map<PeerSource, { readonly reason: string, readonly count: number }>()
  readonly #withOwnKey = new Set<string>()
  #announced = ''

  constructor (libp2p: Libp2p, sources: readonly PeerSource[], log: Logger) {
    this.#libp2p = libp2p
    this.#sources = sources
    this.#log = log
  }

  /** Passes this node's current addresses to the sources if they have changed. */
  announce (): void {
    const own = this.#libp2p.getMultiaddrs().map(String)
    if (own.join() !== this.#announced) {
      this.#announced = own.join()
      this.#sources.forEach(source => {
        source.announce?.(own)
      })
    }
  }

  /** true if every source answered in the last search, with or without nodes */
  get hasAsked (): boolean {
    return this.#troubles.size === 0
  }

  /** addresses at which the last search found this node's own key, although the node doesn't announce them */
  get withOwnKey (): ReadonlySet<string> {
    return this.#withOwnKey
  }

  /** Connects to all nodes found. Rejects only with the signal's reason. */
  async find (signal: AbortSignal): Promise<void> {
    this.announce()
    const own = this.#libp2p.getMultiaddrs().map(withoutPeer)
    const found = new Set(
      (await Promise.all(this.#sources.map(async source => await this.#look(source, signal)))).flat()
    )
    const connected = new Set(
      this.#libp2p.getConnections().flatMap((
        { remoteAddr, remotePeer }
      ) => [withoutPeer(remoteAddr), remotePeer.toString()])
    )
    this.#withOwnKey.clear()
    await Promise.all(
      [...found].slice(0, ADDRESSES_MAX).map(async text => {
        const address = multiaddr(text)
        const peer = address.getComponents().find(({ name }) => name === 'p2p')?.value
        if (!own.includes(withoutPeer(address)) && !connected.has(peer ?? withoutPeer(address))) {
          await withTimeout(
            systemClock,
            DIAL_TIMEOUT_MS,
            signal,
            async signal => await this.#libp2p.dial(address, { signal })
          )
            .catch((err: unknown) => {
              if (DIALED_SELF.test((err as Error).message)) {
                this.#withOwnKey.add(withoutPeer(address))
              }
              this.#log.trace('could not reach a node at %s: %e', text, err)
            })
        }
      })
    )
    signal.throwIfAborted()
  }

  async stop (): Promise<void> {
    await Promise.all(this.#sources.map(async source => {
      await source.stop?.()
    }))
  }

  async #look (source: PeerSource, signal: AbortSignal): Promise<readonly string[]> {
    try {
      const found = await withTimeout(systemClock, LOOK_TIMEOUT_MS, signal, async signal => {
        setMaxListeners(Infinity, signal)
        return await source.look(signal)
      })
      if (this.#troubles.delete(source)) {
        this.#log('%s responds again', source.name)
      }

      return found
    } catch (err) {
      signal.throwIfAborted()
      const reason = (err as Error).message
      const before = this.#troubles.get(source)
      const count = (before?.count ?? 0) + 1
      this.#troubles.set(source, { reason, count })
      if (count === PATIENT_LOOKS || (count > PATIENT_LOOKS && before?.reason !== reason)) {
        this.#log.error('could not ask %s where nodes are: %s', source.name, reason)
      } else if (before?.reason !== reason) {
        this.#log('could not ask %s where nodes are: %s', source.name, reason)
      }

      return []
    }
  }
}

function withoutPeer (address: { toString: () => string }): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, '')
}
