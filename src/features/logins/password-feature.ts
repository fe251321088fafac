import { PasswordVault } from './password-vault.js'
import type { Feature } from '../../node/feature.js'

/**
 * Returns the feature that encrypts users' passwords.
 *
 * @param secret - the secret that the nodes share. Without a secret, the node rejects all passwords
 */
export function passwords (secret: string | undefined): Feature {
  return {
    name: 'passwords',
    create (core) {
      const vault = new PasswordVault(secret, core.clock)

      return {
        services: [],
        protocols: [],
        // Catenary's own client always sets a password for all mechanisms.
        encryptPassword: password => vault.encrypt(password, true).encrypted,
        copies: 'none',
        losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
      }
    }
  }
}
