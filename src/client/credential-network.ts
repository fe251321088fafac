/** Presents the client's credential to each node once per connection, before any other request. */
import { ADMIN } from '../protocols/admin/calls.js'
import { dialCalls } from '../protocols/wire/calls.js'
import { fromArmoredText } from './armored-text.js'
import type { AdminDialer } from '../protocols/admin/calls.js'
import type { Channel } from '../protocols/wire/channel.js'
import type { Network } from '../protocols/wire/network.js'
import type { PeerAddresses } from '../protocols/directory/service.js'

/** The part of libp2p that reports lost connections. After such a loss, the node has to get the credential again. */
interface Disconnections {
  addEventListener(
    type: 'peer:disconnect',
    listener: (event: { readonly detail: { toString(): string } }) => void
  ): void
}

/**
 * Wraps a network so that it presents a credential to each node. Without a credential, it returns the network
 * unchanged.
 *
 * @param credential - as `client.access.credential` returns it
 * @throws {InvalidArgumentError} if the credential is incomplete
 */
export function withCredential (network: Network, libp2p: Disconnections, credential: string | undefined): Network {
  if (credential == null) {
    return network
  }
  const presenting = new CredentialNetwork(network, fromArmoredText('credential', credential))
  libp2p.addEventListener('peer:disconnect', ({ detail }) => {
    presenting.disconnected(detail.toString())
  })

  return presenting
}

export class CredentialNetwork implements Network {
  readonly #network: Network
  readonly #credential: Uint8Array
  readonly #present: AdminDialer['present']
  /** peer ids of nodes that have the credential */
  readonly #shown = new Set<string>()

  /** @param credential - an encoded `SignedCredential` */
  constructor (network: Network, credential: Uint8Array) {
    this.#network = network
    this.#credential = credential
    this.#present = dialCalls(network, ADMIN).present
  }

  /** @throws {NotAllowedError} if the node rejects the credential, or no longer accepts it */
  async open (peer: PeerAddresses, protocol: string, messageBytesMax: number, signal: AbortSignal): Promise<Channel> {
    if (!this.#shown.has(peer.peerId)) {
      await this.#present(peer, this.#credential, signal)
      this.#shown.add(peer.peerId)
    }

    return await this.#network.open(peer, protocol, messageBytesMax, signal)
  }

  disconnect (peerId: string, reason: Error): void {
    this.#network.disconnect(peerId, reason)
  }

  /**
   * Forgets that a node has the credential, because the node may have restarted. The next request presents it again.
   */
  disconnected (peerId: string): void {
    this.#shown.delete(peerId)
  }
}
