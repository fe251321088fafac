/** Validates the fields of incoming messages. Errors name the invalid field. */
import { HASH_BYTES, hashToId, toHex, toSafeInteger } from '../../chain/index.js'
import { DELAY_MS_MAX } from '../../base/clock.js'
import { ProtocolError } from '../../base/errors.js'
import type { HashId } from '../../chain/index.js'

/** @throws {ProtocolError} if the bytes aren't valid protobuf, or exceed a limit */
export function decodeWith<T> (what: string, decode: () => T): T {
  try {
    return decode()
  } catch (err) {
    throw err instanceof ProtocolError
      ? err
      : new ProtocolError(`${what} can't be decoded: ${(err as Error).message}`, { cause: err })
  }
}

/** @throws {ProtocolError} if it isn't a safe integer */
export function integerField (value: bigint, name: string): number {
  return decodeWith(name, () => toSafeInteger(value, name))
}

/** Returns undefined if the field is missing. @throws {ProtocolError} if it isn't a safe integer */
export function optionalIntegerField (value: bigint | undefined, name: string): number | undefined {
  return value == null ? undefined : integerField(value, name)
}

/** Returns a duration to wait for. @throws {ProtocolError} if no timer supports it, or if it is longer than `to` */
export function millisecondsField (value: bigint | number, name: string, to = DELAY_MS_MAX): number {
  if (value > to) {
    throw new ProtocolError(`${name} is ${value}, not a number of milliseconds from 0 to ${to}`)
  }

  return Number(value)
}

/** @throws {ProtocolError} if it doesn't have 32 bytes */
export function hashField (bytes: Uint8Array, name: string): Uint8Array {
  if (bytes.length !== HASH_BYTES) {
    throw new ProtocolError(`${name} has ${bytes.length} bytes, not ${HASH_BYTES}`)
  }

  return bytes
}

/** @throws {ProtocolError} if it doesn't have 32 bytes */
export function idField (bytes: Uint8Array, name: string): HashId {
  return hashToId(hashField(bytes, name))
}

/** @throws {ProtocolError} if it doesn't have 16 bytes */
export function hexField (bytes: Uint8Array, name: string): string {
  if (bytes.length !== 16) {
    throw new ProtocolError(`${name} has ${bytes.length} bytes, not 16`)
  }

  return toHex(bytes)
}

/** @throws {ProtocolError} if it isn't one of the choices */
export function choiceField<T extends string> (choices: readonly T[], value: string, name: string): T {
  const choice = choices.find(choice => choice === value)
  if (choice == null) {
    throw new ProtocolError(`Invalid ${name} ${JSON.stringify(value)}: expected one of ${choices.join(', ')}`)
  }

  return choice
}

export const NOTHING: Uint8Array = new Uint8Array(0)

/** Splits hashes that are side by side. @throws {ProtocolError} if the last one is incomplete */
export function hashesField (bytes: Uint8Array, name: string): Uint8Array[] {
  return Array.from(
    { length: Math.ceil(bytes.length / HASH_BYTES) },
    (_, at) => hashField(bytes.subarray(at * HASH_BYTES, (at + 1) * HASH_BYTES), name)
  )
}
