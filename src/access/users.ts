/**
 * Named users of Kafka clients. A user is a peer id for which no key is known, so rules, key groups and quotas apply
 * to it as to any peer, and only a node's gateway can act for it.
 */
import { concat, fromHex, fromText, peerIdOfKey, sha256 } from '../chain/index.js'
import type { UserPassword } from '../chain/pb/catalog.pb.js'

/** the built-in key group of all users, however they have logged in */
export const USERS = '@users'
/** the prefix of a user's name in the subject of a grant, as in Kafka's principals */
export const USER_PREFIX = 'User:'
export const USER_NAME_BYTES_MAX = 1024
/**
 * The peer id of Kafka clients that don't log in. Its private key consists of zeros and isn't secret, so these clients
 * may only do what is granted to everyone.
 */
export const ANONYMOUS = peerIdOfKey(fromHex('3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29'))
/** the user's name by which an ACL names these clients */
export const ANONYMOUS_NAME = 'ANONYMOUS'

/**
 * Every user's peer id is made from a public key that begins with these 12 bytes. Finding a private key for such a
 * public key takes 2⁹⁶ attempts.
 */
const KEY_PREFIX = fromText('catenary/usr')
const HASH_PART_BYTES = 20
const FIRST_ID = idOf(new Uint8Array(HASH_PART_BYTES))
const LAST_ID = idOf(new Uint8Array(HASH_PART_BYTES).fill(0xff))

/** The mechanisms for which a user can have a password, by Kafka's numbers. */
export const SCRAM = {
  1: { name: 'SCRAM-SHA-256', hash: 'SHA-256', bytes: 32 },
  2: { name: 'SCRAM-SHA-512', hash: 'SHA-512', bytes: 64 }
} as const
export type ScramNumber = keyof typeof SCRAM
export const SCRAM_NUMBERS: readonly ScramNumber[] = [1, 2]
/** the minimum number of iterations of a password's hash that Kafka allows */
export const ITERATIONS_MIN = 4096
/** the maximum number of iterations of a password's hash that Kafka allows */
export const ITERATIONS_MAX = 16_384

/** Returns the subject of a rule as a grant names it. This undoes `resolveSubject`. */
export function subjectOf ({ subject, user }: { readonly subject: string, readonly user?: string }): string {
  return user == null ? subject : USER_PREFIX + user
}

/** Returns the peer id of the user with this name. */
export function userId (name: string): string {
  return idOf(sha256(fromText(name)).subarray(0, HASH_PART_BYTES))
}

/**
 * Returns true if a peer id is that of a user. A range check is enough, because all users' keys have the same prefix,
 * and peer ids have one length and sort like their keys.
 */
export function isUserId (peer: string): boolean {
  return FIRST_ID <= peer && peer <= LAST_ID
}

export function isUserName (name: string): boolean {
  return name !== '' && name.isWellFormed() && fromText(name).length <= USER_NAME_BYTES_MAX
}

/**
 * Returns the user's name in a subject, such as `billing` for `User:billing`; undefined if the subject isn't a user.
 */
export function userNameIn (subject: string): string | undefined {
  const name = subject.slice(USER_PREFIX.length)

  return subject.startsWith(USER_PREFIX) && isUserName(name) ? name : undefined
}

/**
 * Converts a subject to the form that rules store. `User:billing` becomes the user's peer id and name, and `User:*`
 * becomes {@link USERS}. Other subjects stay as they are.
 */
export function resolveSubject (subject: string): { readonly subject: string, readonly user?: string } {
  const user = userNameIn(subject)
  if (user == null) {
    return { subject }
  }

  return user === '*' ? { subject: USERS } : { subject: userId(user), user }
}

/**
 * Returns a password's salt in the form that Kafka's tools use. Any client that tries to log in sees the salt, so its
 * form must not reveal whether the user exists, or which tool has set the password.
 *
 * @param hex - at least 33 unpredictable hexadecimal digits
 */
export function saltOf (hex: string): Uint8Array {
  return fromText(BigInt.asUintN(130, BigInt(`0x${hex}`)).toString(36))
}

/** Returns the entry with which a command deletes a user's password. */
export function deletionOf ({ user, mechanism }: Pick<UserPassword, 'user' | 'mechanism'>): UserPassword {
  return { user, mechanism, iterations: 0, encrypted: new Uint8Array(0) }
}

function idOf (hashPart: Uint8Array): string {
  return peerIdOfKey(concat([KEY_PREFIX, hashPart]))
}
