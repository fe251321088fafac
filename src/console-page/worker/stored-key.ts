/** The key of a browser, which no script can read, not even the page's own. */
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { inStore } from './database.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'

const NAME = 'own'

/**
 * Returns the browser's key for this console, and creates it on the first visit.
 *
 * @throws {Error} if the browser can't keep one
 */
export async function storedKey (): Promise<Ed25519PrivateKey> {
  const read = async (): Promise<CryptoKeyPair | undefined> =>
    await inStore<CryptoKeyPair | undefined>('keys', store => store.get(NAME))
  let pair = await read()
  if (pair == null) {
    const created = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify'])
    // another tab may have been faster
    await inStore('keys', store => store.add(created, NAME)).catch(() => {})
    pair = await read() ?? created
  }
  const { privateKey } = pair
  const publicKey = publicKeyFromRaw(new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey)))
  if (publicKey.type !== 'Ed25519') {
    throw new Error('The stored key has another type')
  }

  return {
    type: 'Ed25519',
    publicKey,
    get raw (): Uint8Array {
      throw new Error('This key never leaves the browser')
    },
    equals: other => publicKey.equals((other as { readonly publicKey?: unknown } | undefined)?.publicKey),
    sign: async data =>
      new Uint8Array(await crypto.subtle.sign('Ed25519', privateKey, Uint8Array.from(data.subarray())))
  }
}
