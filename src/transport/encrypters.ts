/**
 * The encryption of connections: TLS or Noise, whichever the dialling side prefers. Listeners load both. Clients load
 * one, and the other only for a peer that supports nothing else: TLS alone is a third of what a client loads
 * (docs/decisions/0008-tls-1-3-is-offered-before-noise.md).
 */
import { serviceCapabilities } from '@libp2p/interface'
import { IS_BUN, IS_DENO } from '../base/platform.js'
import type { ConnectionEncrypter, MessageStream, SecureConnectionOptions, SecuredConnection } from '@libp2p/interface'
import type { Libp2pOptions } from 'libp2p'

export type Encryption = 'tls' | 'noise'
export type Encrypters = NonNullable<Libp2pOptions['connectionEncrypters']>

const KINDS = {
  tls: { protocol: '/tls/1.0.0', load: async () => (await import('./patches/direct-tls.js')).directTls() },
  noise: { protocol: '/noise', load: loadNoise }
} satisfies Record<Encryption, { protocol: string, load: () => Promise<Encrypters[number]> }>

/** Deno's TLS can't connect to libp2p peers. */
const HAS_TLS = !IS_DENO

async function loadNoise (): Promise<Encrypters[number]> {
  const { noise, pureJsCrypto } = await import('@libp2p/noise')

  // Bun has no ChaCha20-Poly1305, which Noise takes from `node:crypto` for messages of 1,200 bytes or more
  return noise(IS_BUN ? { crypto: pureJsCrypto } : {})
}

/** Returns both, TLS first. */
export async function bothEncrypters (): Promise<Encrypters> {
  return await Promise.all(HAS_TLS ? [KINDS.tls.load(), loadNoise()] : [loadNoise()])
}

/** Returns the encrypters for clients: the preferred one, and the other on demand. */
export async function dialEncrypters (first: Encryption): Promise<Encrypters> {
  if (!HAS_TLS) {
    return [await loadNoise()]
  }

  return [await KINDS[first].load(), components => new OnDemand(first === 'tls' ? 'noise' : 'tls', components)]
}

/**
 * An encrypter that is loaded when a peer selects it. The dialling side sends first, so no data is missed meanwhile.
 */
class OnDemand implements ConnectionEncrypter {
  readonly protocol: string
  readonly [Symbol.toStringTag] = '@catenary/encrypter-on-demand'
  readonly [serviceCapabilities] = ['@libp2p/connection-encryption']
  readonly #load: () => Promise<ConnectionEncrypter>

  constructor (kind: Encryption, components: Parameters<Encrypters[number]>[0]) {
    this.protocol = KINDS[kind].protocol
    this.#load = async () => (await KINDS[kind].load())(components)
  }

  async secureOutbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return await (await this.#load()).secureOutbound(connection, options)
  }

  async secureInbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return await (await this.#load()).secureInbound(connection, options)
  }
}
