/**
 * A record's last header may have its author's signature (`docs/reference/signatures.md`). A record is signed in two
 * steps. `stampRecord` adds the header, with zeros for the signature, so that the record has its final size.
 * `signRecord` fills in the signature once the record's partition is known.
 */
import { InvalidArgumentError, MalformedRecordError } from '../../base/errors.js'
import { bytesEqual, concat, fromBase64Url, fromText, toBase64, toBase64Url, toText } from '../bytes.js'
import { isSignedBy, isSignedByInThread } from '../platform/ed25519.js'
import { BlockCursor } from '../frames/frame.js'
import { decodeRecord, encodeRecord, hasHeader, isPlainRecord } from './records.js'
import { sha256 } from '../platform/sha256.js'
import { isPeerId } from '../ids.js'
import type { Clock } from '../../base/clock.js'
import type { Signer } from '../seals/certificate.js'
import type { StreamId } from '../ids.js'
import type { Timestamp } from '../numbers.js'
import type { RecordHeader } from './records.js'
import type { Frame } from '../frames/frame.js'

export const SIGNATURE_HEADER = 'catenary-signature'
/** A block's time may be this much before the time of its signature, in ms, because clocks differ. */
export const SIGNED_AHEAD_MS_MAX = 60_000
/** A block's time may be this much after the time of its signature, in ms, because a write may wait out an outage. */
const SIGNED_AGO_MS_MAX = 3_600_000
/** the length of the period in which a signed record can be written, in ms */
export const SIGNATURE_VALID_MS = SIGNED_AHEAD_MS_MAX + SIGNED_AGO_MS_MAX

const DOMAIN = 'catenary/record/1'
const TIME_DIGITS = 13
const NONCE_BYTES = 8
const ZERO_SIGNATURE = 'A'.repeat(86)
const HEADER_VALUE_BYTES = 170
/** the most bytes by which a signature makes a record larger: the header, its two lengths, and the number of headers */
export const RECORD_SIGNATURE_BYTES = SIGNATURE_HEADER.length + HEADER_VALUE_BYTES + 4
/** The last character's spare bits must be zero. Otherwise a valid copy could differ from its original. */
const HEADER_VALUE = /^(\w{52})\.(\d{13})\.[0-9a-f]{16}\.([\w-]{85}[AQgw])$/
const FINGERPRINT_BYTES = 18
/**
 * A reader verifies a whole batch before its caller asks for the authors, so half of this is more than a batch has
 * records.
 */
const VERIFIED_MAX = 16_384
/** This many signatures keep the four threads of the pool busy, and delay its other work by less than a millisecond. */
const IN_THREADS_MAX = 16

/**
 * the fingerprints of recently verified records, each with its partition. The older half is dropped as a whole, because
 * finding the oldest item of a large set takes several microseconds
 */
const verified = { newer: new Set<string>(), older: new Set<string>() }

/** What a record's header claims. It isn't verified. */
export interface RecordSignature {
  readonly author: string
  /** when the record was signed, in ms since 1970, by the author's clock */
  readonly signedAtMs: number
  /** the signature in base64url, and its offset in the record */
  readonly text: string
  readonly at: number
}

/** Returns a copy of a record whose last header is ready for `signRecord`. It replaces any earlier signature. */
export function stampRecord (data: Uint8Array, author: string, clock: Clock): Uint8Array {
  if (!isPeerId(author)) {
    throw new InvalidArgumentError(`Records can only be signed with an Ed25519 key, and ${author} has another type`)
  }
  const record = decodeRecord(data)
  const time = String(Math.floor(clock.nowMicros() / 1000)).padStart(TIME_DIGITS, '0')
  const value = fromText(`${author}.${time}.${clock.randomHex(NONCE_BYTES)}.${ZERO_SIGNATURE}`)
  const others = record.headers.filter(({ name }) => name !== SIGNATURE_HEADER)

  return encodeRecord({ ...record, headers: [...others, { name: SIGNATURE_HEADER, value }] })
}

/** Returns a copy of a stamped record that is signed for a partition. The same arguments give the same bytes. */
export function signRecord (stamped: Uint8Array, partition: StreamId, signer: Signer): Uint8Array {
  const { at } = signatureOfRecord(stamped)!
  const bytes = bytesToSign(stamped, at, partition)
  const signature = signer.sign(bytes)
  if (!ArrayBuffer.isView(signature)) {
    throw new InvalidArgumentError("Records can't be signed with a key that only signs asynchronously")
  }
  const signed = bytes.subarray(bytes.length - stamped.length)
  signed.set(fromText(toBase64Url(signature)), at)

  return signed
}

/** Returns what a record's last header claims; undefined if that is no well-formed signature, or the data no record. */
export function signatureOfRecord (data: Uint8Array): RecordSignature | undefined {
  const { name, value } = headersIn(data).at(-1) ?? {}
  if (name !== SIGNATURE_HEADER || value?.length !== HEADER_VALUE_BYTES) {
    return undefined
  }
  const [, author, time, text] = HEADER_VALUE.exec(toText(value)) ?? []
  const at = value.byteOffset - data.byteOffset + value.length - ZERO_SIGNATURE.length

  return author == null ? undefined : { author, signedAtMs: Number(time), text: text!, at }
}

/** Returns the peer id of the key that has signed a record for a partition; undefined without a valid signature. */
export function authorOf (data: Uint8Array, partition: StreamId): string | undefined {
  const signature = signatureOfRecord(data)
  if (signature == null) {
    return undefined
  }
  const { author, text, at } = signature
  const key = fingerprintOfRecord(data) + partition
  if (!wasVerified(key)) {
    if (!isSignedBy(author, bytesToSign(data, at, partition), fromBase64Url(text))) {
      return undefined
    }
    noteVerified(key)
  }

  return author
}

/**
 * Verifies records in other threads, so that `authorOf` then finds the valid ones among those that it has verified. It
 * stops at the first invalid signature, which `authorOf` has to verify again. In a browser, it does nothing.
 *
 * @param isWanted - returns false for a record that needn't be verified
 */
export async function verifyInThreads (
  records: readonly Uint8Array[],
  partition: StreamId,
  isWanted: (data: Uint8Array, signature: RecordSignature) => boolean
): Promise<void> {
  const verify = isSignedByInThread
  if (verify == null) {
    return
  }
  let next = 0
  const verifyNext = async (): Promise<void> => {
    while (next < records.length) {
      const data = records[next++]!
      const signature = signatureOfRecord(data)
      if (signature == null || !isWanted(data, signature)) {
        continue
      }
      const { author, text, at } = signature
      const key = fingerprintOfRecord(data) + partition
      if (wasVerified(key) || await verify(author, bytesToSign(data, at, partition), fromBase64Url(text))) {
        noteVerified(key)
      } else {
        next = records.length
      }
    }
  }

  await Promise.all(Array.from({ length: IN_THREADS_MAX }, verifyNext))
}

function wasVerified (key: string): boolean {
  return verified.newer.has(key) || verified.older.has(key)
}

function noteVerified (key: string): void {
  verified.newer.add(key)
  if (verified.newer.size >= VERIFIED_MAX / 2) {
    verified.older = verified.newer
    verified.newer = new Set()
  }
}

/** Returns true if a block with this timestamp may have this signature. */
export function isTimely ({ signedAtMs }: Pick<RecordSignature, 'signedAtMs'>, timestamp: Timestamp): boolean {
  const agoMs = Math.floor(timestamp / 1000) - signedAtMs

  return agoMs >= -SIGNED_AHEAD_MS_MAX && agoMs <= SIGNED_AGO_MS_MAX
}

/** When the oldest and the newest of several records were signed, in ms since 1970. */
export type SigningTimes = readonly [oldestMs: number, newestMs: number]

/**
 * Returns when the records of a frame were signed. Returns undefined unless its first signature is valid for the
 * partition, so that a tool can still copy the signed records of another stream.
 *
 * @throws {MalformedRecordError} if a block is no record
 */
export function signingTimesOf (frame: Frame, partition: StreamId): SigningTimes | undefined {
  let times: SigningTimes | undefined
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    // A master calls this for every frame, so unsigned records aren't decoded.
    if (isPlainRecord(frame.bytes, cursor.dataOffset, cursor.dataBytes)) {
      continue
    }
    const mayBeSigned = cursor.dataBytes > HEADER_VALUE_BYTES && hasHeader(cursor.data, SIGNATURE_HEADER)
    const signedAtMs = mayBeSigned ? signatureOfRecord(cursor.data)?.signedAtMs : undefined
    if (signedAtMs == null) {
      continue
    }
    if (times == null && authorOf(cursor.data, partition) == null) {
      return undefined
    }
    const [oldestMs, newestMs] = times ?? [signedAtMs, signedAtMs]
    times = [Math.min(oldestMs, signedAtMs), Math.max(newestMs, signedAtMs)]
  }

  return times
}

/**
 * Returns the error for signed records that readers would reject in blocks with this timestamp; otherwise undefined.
 */
export function whyUntimely (times: SigningTimes | undefined, timestamp: Timestamp): MalformedRecordError | undefined {
  const signedAtMs = times?.find(signedAtMs => !isTimely({ signedAtMs }, timestamp))
  if (signedAtMs == null) {
    return undefined
  }
  const signed = new Date(signedAtMs).toISOString()
  const written = new Date(timestamp / 1000).toISOString()

  return new MalformedRecordError(
    `it was signed at ${signed}, but its record would get the time ${written}, so readers would reject it. ` +
      'The record may be at most an hour later, or a minute earlier. Check the clocks, and sign the record again. ' +
      "If a node's clock was ahead, the stream keeps that time until the clocks have caught up",
    0
  )
}

/** Returns a short hash of a signed record. Its nonce keeps anyone from guessing an erased record from the hash. */
export function fingerprintOfRecord (data: Uint8Array): string {
  return toBase64(sha256(data).subarray(0, FINGERPRINT_BYTES))
}

/** Returns true if two records differ at most in their signatures. */
export function equalUnsigned (a: Uint8Array, b: Uint8Array): boolean {
  return bytesEqual(a, b) || bytesEqual(withoutSignature(a), withoutSignature(b))
}

function withoutSignature (data: Uint8Array): Uint8Array {
  const all = headersIn(data)
  const headers = all.filter(({ name }) => name !== SIGNATURE_HEADER)

  return headers.length === all.length ? data : encodeRecord({ ...decodeRecord(data), headers })
}

function bytesToSign (data: Uint8Array, signatureAt: number, partition: StreamId): Uint8Array {
  const prefix = fromText(DOMAIN + partition)
  const bytes = concat([prefix, data])
  bytes.set(fromText(ZERO_SIGNATURE), prefix.length + signatureAt)

  return bytes
}

/** Returns no headers for an erased block, or for invalid data, which a malicious master can write. */
function headersIn (data: Uint8Array): readonly RecordHeader[] {
  try {
    return decodeRecord(data).headers
  } catch (err) {
    if (err instanceof MalformedRecordError) {
      return []
    }
    throw err
  }
}
