import { viewOf } from '../platform/native.js'
import { encodeValue, VALUE_AT } from './records.js'

/** Larger records get memory of their own, which costs little compared with copying and hashing them. */
const REUSED_BYTES = 1024
const utf8 = new TextEncoder()

/** Encodes records that have only a value into the same memory, because an allocation slows a small append down. */
export class ValueEncoder {
  /** begins with the zeros that precede the value in such a record */
  readonly #memory = new ArrayBuffer(REUSED_BYTES)
  readonly #value = new Uint8Array(this.#memory, VALUE_AT)

  /** Returns the encoded record, which is only valid until the next call. Text must be well-formed. */
  encode (value: Uint8Array | string): Uint8Array {
    if (value.length > REUSED_BYTES - VALUE_AT) {
      return encodeValue(value)
    }
    if (typeof value !== 'string') {
      this.#value.set(value)
      return viewOf(this.#memory, 0, VALUE_AT + value.length)
    }
    const { read, written } = utf8.encodeInto(value, this.#value)

    return read === value.length ? viewOf(this.#memory, 0, VALUE_AT + written) : encodeValue(value)
  }
}
