/** What the mechanisms of a login have in common. */
import { USER_PREFIX, userId } from '../../../access/users.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { UserPassword } from '../../../chain/pb/catalog.pb.js'
import type { Session } from '../session.js'

/** Who a client has proven to be. */
export interface Identity {
  readonly peer: string
  /** `User:<name>` for a user; the peer id for a client that has logged in with a signature by its key */
  readonly principal: string
  /** how long the login is valid, in ms; `Infinity` if it never expires */
  readonly lifetimeMs: number
  /** the password with which the client has logged in, if it is stored in the catalog */
  readonly password?: UserPassword
}

/**
 * Answers the client's next message, and either continues or completes the login.
 *
 * @throws {LoginError} if the client's credentials or messages are invalid. Any other error closes the connection, so
 * that the client retries
 */
export type Exchange = (message: Buffer, session: Session) => Promise<
  { readonly reply?: string } & ({ readonly next: Exchange } | { readonly identity: Identity })
>

export class LoginError extends KafkaError {
  /** @param detail - for the node's log only */
  constructor (message: string, readonly detail = message) {
    super(KAFKA.saslAuthenticationFailed, message)
  }
}

export function identityOf (name: string, lifetimeMs: number, password?: UserPassword): Identity {
  return { peer: userId(name), principal: USER_PREFIX + name, lifetimeMs, password }
}

/** @throws {LoginError} if a client asks to act as another user */
export function checkAuthorizationId (id: string, name: string): void {
  if (id !== '' && id !== name) {
    throw new LoginError('The authorization id must be empty, or the name of the user')
  }
}

/** Decodes a name in the messages of SCRAM and OAUTHBEARER, which were read as Latin-1. */
export function decodeName (text: string): string {
  return Buffer.from(text, 'latin1').toString().replaceAll(/=2C|=3D/g, code => code === '=2C' ? ',' : '=')
}
