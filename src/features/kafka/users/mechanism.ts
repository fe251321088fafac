/** The messages of SASL's mechanisms: PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). */
import { USER_PREFIX } from '../../../access/users.js'
import { LoginError } from '../../logins/identity.js'
import type { ScramNumber } from '../../../access/users.js'
import type { Clock } from '../../../base/clock.js'
import type { Identity } from '../../logins/identity.js'
import type { Passwords } from '../../logins/passwords.js'
import type { Tokens } from '../../logins/tokens.js'
import type { Session } from '../session.js'

const NONCE_BYTES = 18
/** These patterns parse the client's two messages of SCRAM, each in linear time. */
const CLIENT_FIRST = /^(n,(?:a=([^,]+))?,)(n=([^,]+),r=([!-+\--~]+)(?:,[A-Za-z]+=[^,]*)*)$/
const CLIENT_FINAL = /^(c=([^,]+),r=([^,]+)(?:,[A-Za-z]+=[^,]*)*),p=([^,]+)$/
/**
 * The maximum number of bytes in a message with a password. This leaves room for the nonces, and for the longest user
 * name twice with every byte escaped.
 */
const MESSAGE_BYTES_MAX = 8 * 1024
const OAUTH_SEPARATOR = '\u0001'

/**
 * Answers the client's next message, and either continues or completes the login.
 *
 * @throws {LoginError} if the client's credentials or messages are invalid. Any other error closes the connection, so
 * that the client retries
 */
export type Exchange = (message: Buffer, session: Session) => Promise<
  { readonly reply?: string } & ({ readonly next: Exchange } | { readonly identity: Identity })
>

export function plainExchange (passwords: Passwords): Exchange {
  return async (message, session) => {
    const [id = '', name = '', password = '', ...more] = message.toString().split('\0')
    if (name === '' || password === '' || more.length > 0 || message.length > MESSAGE_BYTES_MAX) {
      throw new LoginError('A message of PLAIN has an authorization id, a name and a password')
    }
    checkAuthorizationId(id, name)

    return { identity: await passwords.check(name, message.subarray(message.lastIndexOf(0) + 1), session) }
  }
}

export function scramExchange (passwords: Passwords, mechanism: ScramNumber, clock: Clock): Exchange {
  return async first => {
    const [, header = '', id = '', bare, encodedName = '', clientNonce] = parseScram(CLIENT_FIRST, first)
    const name = decodeName(encodedName)
    if (/=(?!2C|3D)/.test(encodedName)) {
      throw new LoginError('A name in SCRAM must have =3D instead of =')
    }
    checkAuthorizationId(decodeName(id), name)
    const challenge = await passwords.challenge(name, mechanism)
    const nonce = `${clientNonce}${clock.randomHex(NONCE_BYTES)}`
    const reply = `r=${nonce},s=${Buffer.from(challenge.salt).toString('base64')},i=${challenge.iterations}`

    const next: Exchange = async (final, session) => {
      const [, withoutProof, binding, repeated, proof = ''] = parseScram(CLIENT_FINAL, final)
      // librdkafka before 2.6.1 repeats its own nonce in front of the combined nonce.
      if (binding !== btoa(header) || (repeated !== nonce && repeated !== `${clientNonce}${nonce}`)) {
        throw new LoginError('The last message of SCRAM does not belong to the first one')
      }
      const messages = Buffer.from(`${bare},${reply},${withoutProof}`, 'latin1')
      const { identity, signature } = await challenge.check(messages, Buffer.from(proof, 'base64'), session)
      return { identity, reply: `v=${signature.toString('base64')}` }
    }
    return { reply, next }
  }
}

export function bearerExchange (tokens: Tokens): Exchange {
  return async message => {
    const [header = '', ...pairs] = message.toString('latin1').split(OAUTH_SEPARATOR)
    const [isValid, id = ''] = /^n,(?:a=([^,]+))?,$/.exec(header) ?? []
    const [, token] = /^auth=bearer +(\S+)$/i.exec(pairs.find(pair => pair.startsWith('auth=')) ?? '') ?? []
    if (isValid == null || token == null) {
      throw new LoginError('The message of OAUTHBEARER is invalid')
    }
    const identity = await tokens.check(token)
    if (typeof identity === 'string') {
      // RFC 7628 reports a failure as a challenge, which the client has to answer before it gets the error.
      const error = new LoginError('{"status":"invalid_token"}', `invalid token: ${identity}`)
      return { reply: error.message, next: async () => await Promise.reject(error) }
    }
    checkAuthorizationId(decodeName(id), identity.principal.slice(USER_PREFIX.length))

    return { identity }
  }
}

function parseScram (pattern: RegExp, message: Buffer): RegExpExecArray {
  const parts = message.length > MESSAGE_BYTES_MAX ? null : pattern.exec(message.toString('latin1'))
  if (parts == null) {
    throw new LoginError('The message of SCRAM is invalid, or asks for channel binding')
  }

  return parts
}

/** @throws {LoginError} if a client asks to act as another user */
function checkAuthorizationId (id: string, name: string): void {
  if (id !== '' && id !== name) {
    throw new LoginError('The authorization id must be empty, or the name of the user')
  }
}

/** Decodes a name in the messages of SCRAM and OAUTHBEARER, which were read as Latin-1. */
function decodeName (text: string): string {
  return Buffer.from(text, 'latin1').toString().replaceAll(/=2C|=3D/g, code => code === '=2C' ? ',' : '=')
}
