/**
 * Passwords for Kafka and HTTP clients: a peer's signature, which every node can verify. The nodes therefore store
 * nothing. A client that logs in with such a password has the current permissions of that peer.
 */
import { toString as bytesToString } from 'uint8arrays/to-string'
import { concat, fromBase64Url, fromText, idToHash, isPeerId } from '../../chain/index.js'
import type { Signer, StreamId, VerifySignature } from '../../chain/index.js'

/** the longest time for which a password can be valid: a year */
export const PASSWORD_MS_MAX = 366 * 24 * 60 * 60_000

const DOMAIN = 'catenary/kafka/1'
const FORM = /^(\d{1,12})\.([\w-]{86})$/
const SIGNATURE_BYTES = 64

/**
 * Returns a password with which a client can log in as the signer. The user name is the signer's peer id.
 *
 * @param untilMs - when the password expires, in ms since 1970
 */
export async function makePassword (signer: Signer, cluster: StreamId, untilMs: number): Promise<string> {
  const until = Math.floor(untilMs / 1000)

  return `${until}.${bytesToString(await signer.sign(signedBytes(cluster, until)), 'base64url')}`
}

/** Returns true if the name is a peer id, and the password has the form that `makePassword` produces. */
export function isSignedPassword (name: string, password: string): boolean {
  return isPeerId(name) && FORM.test(password)
}

/** Returns how long a password remains valid, in ms; undefined if it is wrong or has expired. */
export async function checkPassword (
  peer: string,
  password: string,
  { cluster, verify, nowMs }: { readonly cluster: StreamId, readonly verify: VerifySignature, readonly nowMs: number }
): Promise<number | undefined> {
  const [, digits, text] = FORM.exec(password) ?? []
  const leftMs = Number(digits) * 1000 - nowMs
  if (text == null || !isPeerId(peer) || leftMs <= 0 || leftMs > PASSWORD_MS_MAX) {
    return undefined
  }
  const signature = fromBase64Url(text)

  return signature.length === SIGNATURE_BYTES && await verify(peer, signedBytes(cluster, Number(digits)), signature)
    ? leftMs
    : undefined
}

function signedBytes (cluster: StreamId, until: number): Uint8Array {
  return concat([fromText(DOMAIN), idToHash(cluster), fromText(`${until}`)])
}
