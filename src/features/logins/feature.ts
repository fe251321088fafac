import { InvalidArgumentError } from '../../base/errors.js'
import { Authenticator } from './authenticator.js'
import { PasswordVault } from './password-vault.js'
import { keysUrlOf } from './tokens.js'
import type { Feature, NodeFeature } from '../../node/feature.js'
import type { LoginOptions } from './authenticator.js'

export interface LoginsFeature extends NodeFeature {
  readonly authenticator: Authenticator
  readonly vault: PasswordVault
}

/**
 * Returns the feature that logs the clients of a node's gateways in.
 *
 * @param secret - decrypts the passwords of users
 * @throws {InvalidArgumentError} if an option can't work with the other options
 */
export function logins (options: LoginOptions = {}, secret?: string): Feature<LoginsFeature> {
  checkLoginOptions(options, secret)

  return {
    name: 'logins',
    create (core) {
      const vault = new PasswordVault(secret, core.clock)
      const authenticator = new Authenticator({ ...core, vault }, options)

      return {
        authenticator,
        vault,
        services: [authenticator],
        protocols: [],
        copies: 'none',
        losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
      }
    }
  }
}

function checkLoginOptions (options: LoginOptions, secret: string | undefined): void {
  const { tlsCertificate, tlsClientCa, kafkaMechanisms = [], oauth } = options
  if (tlsClientCa != null && tlsCertificate == null) {
    throw new InvalidArgumentError('tlsClientCa needs tlsCertificate, because certificates are part of TLS')
  }
  if (secret == null && kafkaMechanisms.some(name => name.startsWith('SCRAM'))) {
    throw new InvalidArgumentError('The SCRAM mechanisms need --password-secret, which encrypts the passwords')
  }
  if (oauth == null && kafkaMechanisms.includes('OAUTHBEARER')) {
    throw new InvalidArgumentError('The mechanism OAUTHBEARER needs --oauth-issuer')
  }
  if (oauth != null) {
    keysUrlOf(oauth) // It throws for an unsafe URL.
  }
}
