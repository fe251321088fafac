/**
 * Encrypts the reason of a dead letter, because a handler's error often quotes the block's data. The key is derived
 * from that data. So once the block is erased or trimmed, no copy of the reason can be read, in the group's stream or
 * in a backup.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { concat, fromText, sha256, toText } from '../../../chain/index.js'
import type { BlockCursor } from '../../../chain/index.js'

const DOMAIN = fromText('catenary/reason/1')
const ALGORITHM = 'aes-256-gcm'
export const REASON_NONCE_BYTES = 12
const TAG_BYTES = 16

/** Returns the key for the reasons of a block. It can't be derived from the hash that remains of erased data. */
export function reasonKeyOf ({ salt, data }: Pick<BlockCursor, 'salt' | 'data'>): Uint8Array {
  return sha256(concat([DOMAIN, salt, data]))
}

/** Returns the nonce, the tag and the encrypted text. @param nonce - `REASON_NONCE_BYTES` random bytes */
export function encryptReason (reason: string, key: Uint8Array, nonce: Uint8Array): Uint8Array {
  const cipher = createCipheriv(ALGORITHM, key, nonce)
  const text = [cipher.update(fromText(reason)), cipher.final()]

  return concat([nonce, cipher.getAuthTag(), ...text])
}

/** Returns undefined if the bytes weren't encrypted with this key. */
export function decryptReason (encrypted: Uint8Array, key: Uint8Array): string | undefined {
  const textAt = REASON_NONCE_BYTES + TAG_BYTES
  if (encrypted.length < textAt) {
    return undefined
  }
  const decipher = createDecipheriv(ALGORITHM, key, encrypted.subarray(0, REASON_NONCE_BYTES))
  decipher.setAuthTag(encrypted.subarray(REASON_NONCE_BYTES, textAt))
  const text = decipher.update(encrypted.subarray(textAt))
  try {
    decipher.final()
  } catch {
    return undefined
  }

  return toText(text)
}
