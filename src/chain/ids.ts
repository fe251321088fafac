import { base32 } from 'multiformats/bases/base32'
import { base58btc } from 'multiformats/bases/base58'
import { addWithin } from '../base/add-within.js'
import { InvalidTokenError } from '../base/errors.js'
import { bytesEqual } from './bytes.js'
import { HASH_BYTES } from './platform/sha256.js'

declare const idOf: unique symbol

/** A hash as multibase base32, lower case: `b` and 52 characters. Its type says what it identifies. */
export type HashId = string & { readonly [idOf]?: never }
/** id of a stream: the hash of its genesis, which is also the id of its segment 0 */
export type StreamId = string & { readonly [idOf]?: 'stream' }
/**
 * id of a segment: the hash of the last record of the previous segment. The compiler rejects it where a stream's id is
 * expected
 */
export type SegmentId = string & { readonly [idOf]?: 'stream' | 'segment' }

/** characters of a hash as multibase base32 */
export const HASH_ID_LENGTH = 53

const BASE32 = Array.from('abcdefghijklmnopqrstuvwxyz234567', character => character.charCodeAt(0))
/** the value of each character, by its code */
const VALUES = new Uint8Array(128)
BASE32.forEach((code, value) => {
  VALUES[code] = value
})
/** the characters of the id being encoded; the first is always `b` */
const characters = Array.from({ length: HASH_ID_LENGTH }, () => 'b'.charCodeAt(0))

/**
 * Encodes a hash like `base32.encode`, but as one flat string. That function appends character by character, which V8
 * keeps as a chain of pieces: 1.4 KB instead of 80 bytes.
 *
 * @param hash - 32 bytes; other lengths give an invalid id
 */
export function hashToId (hash: Uint8Array): HashId {
  if (hash.length !== HASH_BYTES) {
    return base32.encode(hash)
  }

  let bits = 0
  let value = 0
  let at = 0
  for (const byte of hash) {
    value = (value << 8 | byte) & 0xfff
    for (bits += 8; bits >= 5; bits -= 5) {
      characters[++at] = BASE32[value >>> bits - 5 & 31]!
    }
  }
  characters[HASH_ID_LENGTH - 1] = BASE32[value << 5 - bits & 31]!

  return String.fromCharCode(...characters)
}

/**
 * Returns the 32 bytes of an id. `at` is the id's offset in the text that an error refers to.
 *
 * @throws {InvalidTokenError} with the position of the error
 */
export function idToHash (id: string, at = 0): Uint8Array {
  if (id[0] !== 'b') {
    throw new InvalidTokenError(`expected 'b', got ${id.length === 0 ? 'nothing' : `'${id[0]}'`}`, at)
  }

  const wrong = /[^a-z2-7]/u.exec(id)
  if (wrong != null) {
    throw new InvalidTokenError(`'${wrong[0]}' is not a base32 character`, at + wrong.index)
  }
  if (id.length !== HASH_ID_LENGTH) {
    throw new InvalidTokenError(
      `an id has ${HASH_ID_LENGTH} characters, not ${id.length}`,
      at + Math.min(id.length, HASH_ID_LENGTH)
    )
  }

  // 52 characters have 260 bits: the last one has one bit of the hash and four zeros
  const last = id[HASH_ID_LENGTH - 1]
  if (last !== 'a' && last !== 'q') {
    throw new InvalidTokenError(`the last character '${last}' has bits beyond the hash`, at + HASH_ID_LENGTH - 1)
  }

  const hash = new Uint8Array(HASH_BYTES)
  let bits = 0
  let value = 0
  for (let from = 1, to = 0; to < HASH_BYTES; from++) {
    value = (value << 5 | VALUES[id.charCodeAt(from)]!) & 0xfff
    bits += 5
    if (bits >= 8) {
      bits -= 8
      hash[to++] = value >>> bits
    }
  }

  return hash
}

/** Returns true if the text is a stream's or segment's id, rather than a name. */
export function isHashId (text: string): boolean {
  try {
    idToHash(text)
    return true
  } catch {
    // anything else is a name
    return false
  }
}

/** the first bytes of an Ed25519 peer id: identity multihash of 36 bytes, key type 1, key of 32 bytes */
const PEER_ID_PREFIX = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20)
const PEER_ID_BYTES = PEER_ID_PREFIX.length + 32

/** recently validated peer ids, since a node sees the same few repeatedly */
const peerIds = new Set<string>()
const PEER_IDS_MAX = 1024

/** Returns true for the text form of an Ed25519 peer id, which contains its public key. */
export function isPeerId (text: string): boolean {
  if (peerIds.has(text)) {
    return true
  }
  if (!/^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/.test(text)) {
    return false
  }

  const bytes = base58btc.baseDecode(text)
  const isPeer = bytes.length === PEER_ID_BYTES && bytesEqual(bytes.subarray(0, PEER_ID_PREFIX.length), PEER_ID_PREFIX)
  if (isPeer) {
    addWithin(peerIds, text, PEER_IDS_MAX)
  }

  return isPeer
}

/** Returns the 32 bytes of the public key that an Ed25519 peer id contains; undefined if the id is invalid. */
export function publicKeyOf (peerId: string): Uint8Array | undefined {
  return isPeerId(peerId) ? base58btc.baseDecode(peerId).subarray(PEER_ID_PREFIX.length) : undefined
}

/** Returns the text form of the peer id for this Ed25519 public key of 32 bytes. */
export function peerIdOfKey (publicKey: Uint8Array): string {
  return base58btc.baseEncode(Uint8Array.of(...PEER_ID_PREFIX, ...publicKey))
}

/** Returns true for an incarnation: 16 random bytes as 32 hex digits, created with a data directory. */
export function isIncarnation (text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text)
}
