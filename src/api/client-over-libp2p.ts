/**
 * `catenary/client`: a client over an existing libp2p node, whereas `connect` of `catenary` creates its own.
 */
import { InvalidArgumentError } from '../base/errors.js'
import { openTelemetrySoon } from '../base/open-telemetry.js'
import { withCredential } from '../client/credential-network.js'
import { wireConnector } from '../client/wire-connector.js'
import { Libp2pNetwork } from '../protocols/wire/network.js'
import { verifySignature } from '../transport/signatures.js'
import { signerOfKey } from '../client/key-signer.js'
import type { Libp2p, PrivateKey } from '@libp2p/interface'
import type { NodeConnector } from '../client/ports.js'

export * from './surface.js'

/**
 * How a `Client` reaches nodes over this libp2p, which has to be started, and to speak TCP, Noise or TLS, and yamux. It
 * goes on when the client is closed: stop it yourself.
 *
 * @param privateKey - the one that libp2p was made with: what is changed in the cluster is signed by it
 * @param options.credential - a credential for that key, as `client.access.credential` returns it @default none
 * @throws {InvalidArgumentError} if it is another key, or the credential is incomplete
 */
export function overLibp2p (
  libp2p: Libp2p,
  privateKey: PrivateKey,
  { credential }: { readonly credential?: string } = {}
): NodeConnector {
  const peerId = libp2p.peerId.toString()
  if (libp2p.peerId.publicKey?.equals(privateKey.publicKey) !== true) {
    throw new InvalidArgumentError(`overLibp2p: the private key is not that of ${peerId}`)
  }

  return wireConnector(
    signerOfKey(privateKey, peerId),
    withCredential(new Libp2pNetwork(libp2p), libp2p, credential),
    verifySignature,
    async () => {},
    openTelemetrySoon()
  )
}
