/**
 * Errors about data that is invalid, damaged or unproven: blocks, segments, certificates, proofs and published logs.
 */
import { CatenaryError } from './catenary-error.js'
import type { Declaration } from './catenary-error.js'

/** The bytes aren't a valid frame. `at` is the offset of the error in the frame. */
export class InvalidFrameError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidFrameError',
    wireCode: 1,
    fields: { reason: 'text', at: 'number' }
  }
  constructor (readonly reason: string, readonly at: number) {
    super(`Invalid frame: ${reason} (at byte ${at})`)
  }
}

/** The text or bytes aren't a valid token or id. `at` is the position of the error. */
export class InvalidTokenError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidTokenError',
    wireCode: 2,
    category: 'invalid',
    fields: { reason: 'text', at: 'number' }
  }
  constructor (readonly reason: string, readonly at: number) {
    super(`Invalid token: ${reason} (at position ${at})`)
  }
}

/** A descriptor, genesis, seal or settings are invalid. */
export class InvalidDescriptorError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidDescriptorError',
    wireCode: 4,
    category: 'invalid',
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string) {
    super(`Invalid descriptor: ${reason}`)
  }
}

/** A hash, height or time doesn't follow on the record before. Never retried. */
export class BrokenChainError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'BrokenChainError',
    wireCode: 5,
    fields: { reason: 'text', height: 'number' }
  }
  constructor (readonly reason: string, readonly height: number) {
    super(`Broken chain at height ${height}: ${reason}`)
  }
}

/** A certificate is invalid. Never retried. */
export class InvalidCertificateError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidCertificateError',
    wireCode: 6,
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string) {
    super(`Invalid certificate: ${reason}`)
  }
}

/** Data below the last synced position is damaged: the copy is quarantined. Never retried on this node. */
export class CorruptSegmentError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'CorruptSegmentError',
    wireCode: 7,
    fields: { file: 'text', reason: 'text', at: 'number' }
  }
  constructor (readonly file: string, readonly reason: string, readonly at: number) {
    super(`Corrupt segment file ${file}: ${reason} (at byte ${at})`)
  }
}

/** A directory record is malformed, or isn't signed by the peer that it names. Never retried. */
export class InvalidRecordError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidRecordError',
    wireCode: 33,
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string, options?: ErrorOptions) {
    super(`Invalid record: ${reason}`, options)
  }
}

/** Data in a stream of records isn't a valid record. `at` is the offset of the error in the data. Never retried. */
export class MalformedRecordError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'MalformedRecordError',
    wireCode: 60,
    category: 'invalid',
    fields: { reason: 'text', at: 'number' }
  }
  constructor (readonly reason: string, readonly at: number) {
    super(`Malformed record: ${reason}${at === 0 ? '' : ` (at byte ${at})`}`)
  }
}

/** A proof is invalid, or its file was changed. Never retried. */
export class InvalidProofError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidProofError',
    wireCode: 34,
    category: 'invalid',
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string, options?: ErrorOptions) {
    super(`Invalid proof: ${reason}`, options)
  }
}

/** Records rest on a recovery that the caller hasn't accepted. `timestamp` is in microseconds since 1970. */
export class RecoveryNotAcceptedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'RecoveryNotAcceptedError',
    wireCode: 90,
    category: 'conflict',
    fields: { stream: 'text', id: 'text', key: 'text', timestamp: 'number', cut: 'number' }
  }

  constructor (
    readonly stream: string,
    readonly id: string,
    readonly key: string,
    readonly timestamp: number,
    readonly cut: number
  ) {
    super(
      `Recovery ${id} is not accepted: key ${key} has cut stream ${stream} at height ${cut} on ${
        new Date(timestamp / 1000).toISOString()
      }, instead of its copies. Confirm this id with the stream's owner, and then pass it with --recovery. The owner gets one value for all of them from: catenary stream recoveries. If you trust all recoveries of this key, a verifier also takes --recovery-key`
    )
  }
}

/** A published log is damaged, or belongs to another stream, origin or key. */
export class InvalidLogError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'InvalidLogError', wireCode: 78, fields: { reason: 'text' } }
  constructor (readonly reason: string) {
    super(`Invalid log: ${reason}`)
  }
}

/** A published log doesn't contain the record yet. `size` is the number of records in its checkpoint. */
export class NotPublishedYetError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotPublishedYetError',
    wireCode: 79,
    category: 'missing',
    retryable: true,
    fields: { height: 'number', size: 'number' }
  }
  constructor (readonly height: number, readonly size: number) {
    super(
      `Not published yet: the log ends before height ${size}, and the record is at ${height}. Wait for the next checkpoint`
    )
  }
}

/** A witness of a published log didn't sign its checkpoint, or too few of them did. */
export class WitnessError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'WitnessError',
    wireCode: 80,
    retryable: true,
    fields: { witness: 'text', reason: 'text' }
  }
  constructor (readonly witness: string, readonly reason: string) {
    super(`${witness === '' ? 'No witness' : `Witness ${witness}`}: ${reason}`)
  }
}

/** A compaction has removed the record of a token. Its segment began at `height`: reading from there skips nothing. */
export class CompactedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'CompactedError',
    wireCode: 120,
    category: 'missing',
    fields: { stream: 'text', height: 'number' }
  }
  constructor (readonly stream: string, readonly height: number) {
    super(
      `A compaction of stream ${stream} has removed this record. To continue without skipping a record, read from height ${height}, which may repeat some`
    )
  }
}

/** A compaction has dropped tombstones that a reader at `height` hasn't seen. Its state may have deleted keys. */
export class MissedDeletesError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'MissedDeletesError',
    wireCode: 121,
    category: 'missing',
    fields: { stream: 'text', height: 'number' }
  }
  constructor (readonly stream: string, readonly height: number) {
    super(
      `A compaction of stream ${stream} has dropped tombstones after height ${height}, so this reader may have missed deletes. Discard its state and read from the start, and consider a longer compact.tombstoneMs`
    )
  }
}

/** A compaction can't be done, or a copy has refused to vote for it. The stream is unchanged. */
export class CompactionError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'CompactionError',
    wireCode: 122,
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string, options?: ErrorOptions) {
    super(`The compaction failed: ${reason}`, options)
  }
}

/**
 * A bucket or a directory of objects fails, or refuses a request. This never means that an object is missing.
 * `location` is its URL or path.
 */
export class ArchiveUnavailableError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ArchiveUnavailableError',
    wireCode: 140,
    retryable: true,
    fields: { location: 'text', reason: 'text' }
  }
  constructor (readonly location: string, readonly reason: string, options?: ErrorOptions) {
    super(`${location} is unavailable: ${reason}`, options)
  }
}

/**
 * The object `key` is missing or damaged. It should have the records at the heights `[from, to)`, if they are known.
 */
export class ArchiveDamagedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ArchiveDamagedError',
    wireCode: 141,
    fields: { key: 'text', reason: 'text', from: 'number?', to: 'number?' }
  }
  constructor (
    readonly key: string,
    readonly reason: string,
    readonly from?: number,
    readonly to?: number,
    options?: ErrorOptions
  ) {
    const heights = from == null || to == null ? '' : ` with the heights ${from} to ${to - 1}`
    super(
      `The object ${key}${heights} is missing or damaged: ${reason}. Copy it from a backup, or trim the stream`,
      options
    )
  }
}
