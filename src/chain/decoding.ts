/** Helpers that the decoders of descriptors share. Not part of the chain's public interface. */
import { InvalidDescriptorError } from '../base/errors.js'
import { hashToId } from './ids.js'
import { toSafeInteger } from './numbers.js'
import { HASH_BYTES } from './sha256.js'
import type { HashId } from './ids.js'

/** Returns what `decode` returns. @throws {InvalidDescriptorError} if it throws */
export function decoded<T> (decode: () => T): T {
  try {
    return decode()
  } catch (err) {
    throw new InvalidDescriptorError((err as Error).message)
  }
}

/** @throws {InvalidDescriptorError} if `value` isn't a safe integer */
export function integer (value: bigint, name: string): number {
  try {
    return toSafeInteger(value, name)
  } catch (err) {
    throw new InvalidDescriptorError((err as Error).message)
  }
}

/** @throws {InvalidDescriptorError} if `bytes` aren't a hash */
export function hashIdOf (bytes: Uint8Array, name: string): HashId {
  if (bytes.length !== HASH_BYTES) {
    throw new InvalidDescriptorError(`${name} has ${bytes.length} bytes, not ${HASH_BYTES}`)
  }

  return hashToId(bytes)
}

/** @throws {InvalidDescriptorError} if `part` isn't below `parts` */
export function checkPart (part: number, parts: number): void {
  if (part >= parts) {
    throw new InvalidDescriptorError(`part ${part} is not one of ${parts}`)
  }
}
