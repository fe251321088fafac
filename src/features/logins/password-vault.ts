/**
 * Encrypts the verifiers of users' passwords, with a secret that the nodes share. The verifiers are stored in the
 * catalog, which observers and backups read. Without encryption, these readers could guess the passwords offline, or
 * pose as a node.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac } from 'node:crypto'
import { ITERATIONS_MIN, saltOf, SCRAM } from '../../access/users.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { whyNotPassword } from '../../cluster/state/users.js'
import { readText } from '../../base/files/read-text.js'
import type { ScramNumber } from '../../access/users.js'
import type { Clock } from '../../base/clock.js'
import type { UserPassword } from '../../chain/pb/catalog.pb.js'
import type { SaltedPassword } from '../../protocols/admin/service.js'

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** the minimum number of characters of the secret. Someone with a copy of the catalog could guess a shorter secret */
const SECRET_LENGTH_MIN = 32
const SALT_BYTES_MAX = 1024

/** The values with which a password is verified. The fields are named as in RFC 5802. */
export interface Verifier {
  readonly iterations: number
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
}

/**
 * Reads the secret that the nodes share.
 *
 * @throws {InvalidArgumentError} if the secret can't be read, or is too short
 */
export async function readSecret (file: string): Promise<string> {
  const text = await readText(file).catch((err: unknown) => {
    throw new InvalidArgumentError(`Could not read the secret ${file}: ${(err as Error).message}`, { cause: err })
  })
  const secret = text.trim()
  if (secret.length < SECRET_LENGTH_MIN) {
    throw new InvalidArgumentError(
      `The secret in ${file} must have at least ${SECRET_LENGTH_MIN} characters. To create one: openssl rand -hex 32`
    )
  }

  return secret
}

export class PasswordVault {
  readonly #secret: string | undefined
  readonly #clock: Pick<Clock, 'randomHex'>

  constructor (secret: string | undefined, clock: Pick<Clock, 'randomHex'>) {
    this.#secret = secret
    this.#clock = clock
  }

  /** false if the node has no secret, so that users have no passwords here */
  get hasSecret (): boolean {
    return this.#secret != null
  }

  /**
   * Returns a password as the catalog stores it.
   *
   * @param isPaired - true if the same password is set for all mechanisms at a time. `isPaired` recognizes the result
   * @throws {InvalidArgumentError} if the password is invalid, or the node has no secret
   */
  encrypt ({ user, mechanism, iterations, salt, saltedPassword }: SaltedPassword, isPaired = false): UserPassword {
    const random = Buffer.from(this.#clock.randomHex(NONCE_BYTES), 'hex')
    const invalid = whyNotPassword({ user, mechanism, iterations, encrypted: random })
    if (invalid != null) {
      throw new InvalidArgumentError(invalid)
    }
    const { hash, bytes } = SCRAM[mechanism as ScramNumber]
    if (saltedPassword.length !== bytes || salt.length === 0 || salt.length > SALT_BYTES_MAX) {
      throw new InvalidArgumentError(`A salted password has ${bytes} bytes, and its salt 1 to ${SALT_BYTES_MAX}`)
    }
    const storedKey = createHash(hash).update(createHmac(hash, saltedPassword).update('Client Key').digest()).digest()
    const serverKey = createHmac(hash, saltedPassword).update('Server Key').digest()
    const nonce = isPaired ? this.#pairedNonce({ user, mechanism, iterations }, { storedKey, salt }) : random
    const cipher = createCipheriv(CIPHER, this.#derive('key'), nonce).setAAD(boundTo({ user, mechanism, iterations }))
    const text = [cipher.update(Buffer.concat([storedKey, serverKey, salt])), cipher.final()]

    return { user, mechanism, iterations, encrypted: Buffer.concat([nonce, cipher.getAuthTag(), ...text]) }
  }

  /**
   * Decrypts the verifier of a stored password. Returns undefined if the password was encrypted with another secret, or
   * for another user.
   */
  decrypt (password: UserPassword): Verifier | undefined {
    const { mechanism, iterations, encrypted } = password
    const { bytes } = SCRAM[mechanism as ScramNumber]
    const nonce = encrypted.subarray(0, NONCE_BYTES)
    const tag = encrypted.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES)
    try {
      const decipher = createDecipheriv(CIPHER, this.#derive('key'), nonce, { authTagLength: TAG_BYTES })
      decipher.setAAD(boundTo(password)).setAuthTag(tag)
      const text = Buffer.concat([decipher.update(encrypted.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()])
      const storedKey = text.subarray(0, bytes)
      const serverKey = text.subarray(bytes, 2 * bytes)

      return { iterations, storedKey, serverKey, salt: text.subarray(2 * bytes) }
    } catch {
      return undefined // the tag doesn't match
    }
  }

  /** Returns true if a stored password was encrypted as one of several for the same password. */
  isPaired (password: UserPassword): boolean {
    const verifier = this.decrypt(password)

    return verifier != null && this.#pairedNonce(password, verifier).equals(password.encrypted.subarray(0, NONCE_BYTES))
  }

  /**
   * Returns a verifier for a user that doesn't exist, which no password matches. Its salt is the same on all nodes,
   * like a real user's salt, so that comparing the nodes' answers doesn't reveal whether the user exists.
   */
  invent (user: string, mechanism: ScramNumber): Verifier {
    const noKey = new Uint8Array(SCRAM[mechanism].bytes)
    const salt = saltOf(this.#derive(`salt ${mechanism} ${user}`).toString('hex'))

    return { iterations: ITERATIONS_MIN, salt, storedKey: noKey, serverKey: noKey }
  }

  /**
   * Returns the nonce that marks a password as paired. It is derived from what it encrypts, so it is as unique as a
   * random nonce, and nodes that don't know the mark can still decrypt the password.
   */
  #pairedNonce (
    password: Omit<UserPassword, 'encrypted'>,
    { storedKey, salt }: Pick<Verifier, 'storedKey' | 'salt'>
  ): Buffer {
    const hmac = createHmac('sha256', this.#derive('paired')).update(storedKey).update(boundTo(password))

    return hmac.update(salt).digest().subarray(0, NONCE_BYTES)
  }

  #derive (purpose: string): Buffer {
    if (this.#secret == null) {
      throw new InvalidArgumentError(
        "This node can't store passwords. Start all nodes with the same --password-secret FILE"
      )
    }

    return createHmac('sha256', this.#secret).update(`catenary/users/1 ${purpose}`).digest()
  }
}

function boundTo ({ user, mechanism, iterations }: Omit<UserPassword, 'encrypted'>): Buffer {
  return Buffer.from(`${mechanism} ${iterations} ${user}`)
}
