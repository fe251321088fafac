/** Real Ed25519 keys that are the same in every run. */
import { createHash, createPrivateKey } from 'node:crypto'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdOf, signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { Signer, VerifySignature } from '../../src/chain/index.js'
import type { Keys } from '../simulation/node/keys.js'

/** what precedes the 32 bytes of an Ed25519 key in PKCS #8 */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Returns the key that a text determines. */
export function seededKey (text: string): Ed25519PrivateKey {
  const secret = createHash('sha256').update(text).digest()
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, secret]), format: 'der', type: 'pkcs8' })
  const publicKey = Buffer.from(key.export({ format: 'jwk' }).x!, 'base64url')

  return privateKeyFromRaw(Uint8Array.from([...secret, ...publicKey])) as Ed25519PrivateKey
}

export class SeededKeys implements Keys {
  readonly #name: string
  readonly #signers = new Map<string, Signer>()
  /** the signatures that were valid: all nodes and clients verify the same ones */
  readonly #valid = new Set<string>()

  /** @param name - sets with different names have different keys */
  constructor (name: string) {
    this.#name = name
  }

  keyOf (number: number): Ed25519PrivateKey {
    return seededKey(`${this.#name}, key ${number}`)
  }

  peerIdOf (number: number): string {
    const key = this.keyOf(number)
    this.#signers.set(peerIdOf(key), signerOf(key))

    return peerIdOf(key)
  }

  signerOf (peerId: string): Signer {
    return this.#signers.get(peerId)!
  }

  readonly verify: VerifySignature = async (peerId, bytes, signature) => {
    const id = createHash('sha256').update(`${peerId} ${signature.length} `).update(signature).update(bytes).digest(
      'hex'
    )
    if (!this.#valid.has(id) && await verifySignature(peerId, bytes, signature)) {
      this.#valid.add(id)
    }

    return this.#valid.has(id)
  }
}
