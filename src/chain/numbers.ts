import { InvalidArgumentError } from '../base/errors.js'

declare const unit: unique symbol

/** a record's position in its stream, from 0, without gaps */
export type Height = number & { readonly [unit]?: 'height' }
/** a master's term; grows along the stream, from 1 */
export type Epoch = number & { readonly [unit]?: 'epoch' }
/** a producer's number for its record, from 1; 0 for none */
export type Sequence = number & { readonly [unit]?: 'sequence' }
/** microseconds since 1970 */
export type Timestamp = number & { readonly [unit]?: 'timestamp' }

/**
 * Converts a 64-bit value from the wire into a safe integer.
 *
 * @throws {InvalidArgumentError} if it is above 2^53 - 1
 */
export function toSafeInteger (value: bigint, name: string): number {
  if (value < 0n || value > BigInt(Number.MAX_SAFE_INTEGER)) {
    throw new InvalidArgumentError(`${name} ${value} is not a safe integer`)
  }

  return Number(value)
}

/** Returns a view for reading and writing numbers in these bytes. */
export function dataViewOf (bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Reads a little-endian 64-bit integer. Returns NaN if it isn't a safe one. */
export function readUint64 (view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true)

  return high > 0x1fffff ? Number.NaN : high * 0x100000000 + view.getUint32(at, true)
}

/** Writes a safe integer as a little-endian 64-bit integer. */
export function writeUint64 (view: DataView, at: number, value: number): void {
  // `setUint32` drops the high bits and the fraction, which is much faster than `%`.
  view.setUint32(at, value, true)
  view.setUint32(at + 4, value / 0x100000000, true)
}
