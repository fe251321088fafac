/**
 * Passwords for Kafka clients: a peer's signature, which every node can verify. There is nothing to store, and a
 * password gives the permissions that the peer has at each moment.
 */
import { toString as bytesToString } from 'uint8arrays/to-string'
import { concat, fromBase64Url, fromText, idToHash, isPeerId } from '../../chain/index.js'
import { KAFKA } from './errors.js'
import type { Signer, StreamId, VerifySignature } from '../../chain/index.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { Handlers, Session } from './session.js'

/** a year */
export const PASSWORD_MS_MAX = 366 * 24 * 60 * 60_000

const DOMAIN = 'catenary/kafka/1'
const MECHANISM = 'PLAIN'
/**
 * how long the client waits for the answer to a wrong password. Passwords can't be guessed, so attempts are only
 * limited like all requests: a stricter limit would lock out the correct clients at the same address
 */
const WRONG_MS = 1_000
const SIGNATURE_BYTES = 64

/**
 * Returns the password of a key for Kafka clients. The user name is its peer id.
 *
 * @param untilMs - when it expires, in ms since 1970
 */
export async function makePassword (signer: Signer, cluster: StreamId, untilMs: number): Promise<string> {
  const until = Math.floor(untilMs / 1000)

  return `${until}.${bytesToString(await signer.sign(signedBytes(cluster, until)), 'base64url')}`
}

/** Returns how long a password remains valid, in ms; undefined if it is wrong or has expired. */
export async function checkPassword (
  peer: string,
  password: string,
  { cluster, verify, nowMs }: { readonly cluster: StreamId, readonly verify: VerifySignature, readonly nowMs: number }
): Promise<number | undefined> {
  const [, digits, text] = /^(\d{1,12})\.([\w-]{86})$/.exec(password) ?? []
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

export class Login {
  readonly handlers: Handlers<'SaslHandshake' | 'SaslAuthenticate'> = {
    SaslHandshake: (request, session) => this.#handshake(request, session),
    SaslAuthenticate: async (request, session) => await this.#authenticate(request, session)
  }

  readonly #runtime: Pick<GatewayRuntime, 'cluster' | 'verify' | 'clock' | 'logger'>

  constructor (runtime: Pick<GatewayRuntime, 'cluster' | 'verify' | 'clock' | 'logger'>) {
    this.#runtime = runtime
  }

  #handshake (
    { mechanism }: RequestOf<'SaslHandshake'>,
    { isPrivate, host, version }: Session
  ): ResponseOf<'SaslHandshake'> {
    if (!isPrivate) {
      this.#runtime.logger('kafka').error(
        'a Kafka client at %s wants to log in without TLS, which would disclose its password. Set a certificate for the listener',
        host
      )
    }
    // in version 0, the password follows without a header
    const isPossible = isPrivate && mechanism === MECHANISM && version > 0

    return {
      errorCode: isPossible ? KAFKA.none : KAFKA.unsupportedSaslMechanism,
      mechanisms: isPrivate ? [MECHANISM] : []
    }
  }

  async #authenticate (
    { authBytes }: RequestOf<'SaslAuthenticate'>,
    { isPrivate, logIn, signal }: Session
  ): Promise<ResponseOf<'SaslAuthenticate'>> {
    const { cluster, verify, clock } = this.#runtime
    const [, user = '', password = ''] = bytesToString(authBytes).split('\0')
    const leftMs = isPrivate
      ? await checkPassword(user, password, { cluster, verify, nowMs: clock.nowMicros() / 1000 })
      : undefined
    if (leftMs == null) {
      await clock.delay(WRONG_MS, signal)
      const errorMessage = 'The user name or password is wrong, or has expired. catenary kafka login prints new ones'
      return { errorCode: KAFKA.saslAuthenticationFailed, errorMessage }
    }
    logIn(user, leftMs)

    return { sessionLifetimeMs: Math.floor(leftMs) }
  }
}
