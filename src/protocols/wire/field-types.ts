/** The types that the protocols' `.proto` files can give to a field, in addition to those of `chain/pb/`. */
import { concat, decodeCertificate, encodeCertificate, HASH_BYTES } from '../../chain/index.js'
import { hashField } from '../../chain/pb/field-types.js'
import { DELAY_MS_MAX } from '../../base/clock.js'
import { ProtocolError } from '../../base/errors.js'
import type { FieldType } from '../../base/protobuf.js'
import type { Certificate } from '../../chain/index.js'

export type { Certificate }

/** Hashes, which are concatenated on the wire. */
export type Hashes = readonly Uint8Array[]
/** A duration in milliseconds that a timer supports. */
export type DelayMs = number
/** Free disk space in bytes. A node that has exceeded its limit reports 0. */
export type FreeBytes = number
/** A string that isn't empty. */
export type NonEmpty = string

/** Decoding throws an `InvalidCertificateError`. It doesn't verify the signatures. */
export const certificateField: FieldType<Uint8Array, Certificate> = {
  encode: encodeCertificate,
  decode: decodeCertificate
}

export const hashesField: FieldType<Uint8Array, Hashes> = {
  encode: concat,
  decode: (bytes, name) =>
    Array.from(
      { length: Math.ceil(bytes.length / HASH_BYTES) },
      (_, at) => hashField.decode(bytes.subarray(at * HASH_BYTES, (at + 1) * HASH_BYTES), name)
    )
}

export const delayMsField: FieldType<number, DelayMs> = {
  encode: Math.ceil,
  decode: (ms, name) => {
    if (ms > DELAY_MS_MAX) {
      throw new ProtocolError(`${name} is ${ms}, not a number of milliseconds from 0 to ${DELAY_MS_MAX}`)
    }

    return ms
  }
}

export const freeBytesField: FieldType<number, FreeBytes> = {
  encode: bytes => Math.max(0, Math.floor(bytes)),
  decode: bytes => bytes
}

export const nonEmptyField: FieldType<string, NonEmpty> = {
  encode: text => text,
  decode: (text, name) => {
    if (text === '') {
      throw new ProtocolError(`${name} is empty`)
    }

    return text
  }
}
