/** Who a client has proven to be, and the error for a client that hasn't. */
import { USER_PREFIX, userId } from '../../access/users.js'
import type { UserPassword } from '../../chain/pb/catalog.pb.js'

export interface Identity {
  readonly peer: string
  /** `User:<name>` for a user; the peer id for a client that has logged in with a signature by its key */
  readonly principal: string
  /** how long the login is valid, in ms; `Infinity` if it never expires */
  readonly lifetimeMs: number
  /** the password with which the client has logged in, if it is stored in the catalog */
  readonly password?: UserPassword
}

/** A client that is logging in. */
export interface LoginClient {
  /** the client's address */
  readonly host: string
  /** aborts when the node has dropped the client's connection */
  readonly signal: AbortSignal
  /** aborts when the client no longer waits for the answer */
  readonly leaving: AbortSignal
}

/** A client's credentials are invalid, so it is no use to send them again. */
export class LoginError extends Error {
  /** @param detail - for the node's log only */
  constructor (message: string, readonly detail = message) {
    super(message)
  }
}

export function identityOf (name: string, lifetimeMs: number, password?: UserPassword): Identity {
  return { peer: userId(name), principal: USER_PREFIX + name, lifetimeMs, password }
}
