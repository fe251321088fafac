/**
 * Replaces the curve secp256k1 in the console's build. libp2p imports it for peers with such keys, but all nodes have
 * Ed25519 keys.
 */
export const secp256k1 = new Proxy(
  {},
  {
    get () {
      throw new Error('The peer has a secp256k1 key, so it is not a node of Catenary')
    }
  }
)
