/** Errors with which a master refuses an append because of its sequence, its condition or its id. */
import { CatenaryError } from './catenary-error.js'
import type { Declaration } from './catenary-error.js'

/** A numbered append doesn't follow on the producer's last one. `expected` is the next sequence. */
export class SequenceGapError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SequenceGapError',
    wireCode: 18,
    category: 'conflict',
    fields: { expected: 'number', got: 'number' }
  }
  constructor (readonly expected: number, readonly got: number) {
    super(`Sequence gap: expected ${expected}, got ${got}`)
  }
}

/**
 * A numbered append reuses a sequence for a different record. `height` is that of the earlier record, or one after it.
 */
export class SequenceTakenError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SequenceTakenError',
    wireCode: 41,
    category: 'conflict',
    fields: { sequence: 'number', height: 'number' }
  }
  constructor (readonly sequence: number, readonly height: number) {
    super(
      `Sequence ${sequence} was already used for different data, at height ${height}. Resend the original data or use a new producer name`
    )
  }
}

/**
 * So many other producers have written since this producer's last record that the master has forgotten its sequence. A
 * writer whose next record can't have been written yet continues automatically. This error means that the record may
 * have been written before.
 */
export class ProducerForgottenError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ProducerForgottenError',
    wireCode: 19,
    fields: { producer: 'text' }
  }
  constructor (readonly producer: string) {
    super(
      `Producer ${producer} has expired, so a repeated record can no longer be recognized. Check whether the record is in the stream, and continue with a new producer name`
    )
  }
}

/**
 * A master has refused the copy of a record, because the search of an erasure may not have seen that record. Pipelines
 * and groups handle this error: they read the record again, and send `readSince` with their next copies.
 */
export class StaleCopyError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StaleCopyError',
    wireCode: 86,
    fields: { height: 'number', readSince: 'number' }
  }
  constructor (readonly height: number, readonly readSince: number) {
    super(`The record at height ${height} may have been read before an erasure. Read it again before you copy it`)
  }
}

/** `expectTail` isn't the last record's token. `tail` is that token, or empty in a stream without data. */
export class TailMismatchError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'TailMismatchError',
    wireCode: 20,
    category: 'conflict',
    fields: { expected: 'text', tail: 'text' }
  }
  constructor (readonly expected: string, readonly tail: string) {
    super(
      `Expected tail ${expected === '' ? 'empty' : expected}, but the stream's tail is ${tail === '' ? 'empty' : tail}`
    )
  }
}

/**
 * The latest record of a key isn't the one that `ifHeight` or `ifAbsent` expects. Nothing was written. `height` is that
 * of the key's latest record; undefined if the key is absent or deleted. In a transaction, `index` is the place of
 * the record, from 0.
 */
export class KeyConflictError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'KeyConflictError',
    wireCode: 110,
    category: 'conflict',
    fields: { expected: 'number?', height: 'number?', index: 'number?' }
  }
  /** @param expected - undefined if the key was expected to be absent */
  constructor (readonly expected: number | undefined, readonly height: number | undefined, readonly index?: number) {
    const key = index == null ? 'the key' : `the key of record ${index}`
    const words = (at: number | undefined): string => at == null ? 'absent' : `at height ${at}`
    super(`Expected ${key} to be ${words(expected)}, but it is ${words(height)}. Read it again, and retry`)
  }
}

/**
 * The condition `ifNone` has failed, and nothing was written. `height` is that of a matching record at or above `from`.
 * It is undefined if a recovery or a restore has removed records that the read before the append may have seen.
 */
export class SelectorConflictError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SelectorConflictError',
    wireCode: 111,
    category: 'conflict',
    fields: { from: 'number', height: 'number?' }
  }
  constructor (readonly from: number, readonly height: number | undefined) {
    const reason = height == null
      ? 'a recovery or a restore has removed records below that height'
      : `the record at height ${height} matches`
    super(`Expected no matching record from height ${from} on, but ${reason}. Read the records again, and retry`)
  }
}

/**
 * An earlier record within the stream's window has the same id, but another key, value or indexed header, or it
 * begins another list. Or the new record is signed,
 * and the earlier one isn't. Nothing was written. The fields give the position of that earlier record.
 */
export class IdConflictError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'IdConflictError',
    wireCode: 190,
    category: 'conflict',
    fields: { token: 'text', height: 'number', timestamp: 'number' }
  }
  constructor (readonly token: string, readonly height: number, readonly timestamp: number) {
    super(
      `The record at height ${height} has the same id, but another key, value or indexed header, or it begins another list, or it lacks a signature. Nothing was written. Use a new id only for records that the first append didn't have`
    )
  }
}

/** Why a reader with the option `authors` doesn't accept a record. */
export type RejectionReason = 'unsigned' | 'author' | 'signature' | 'time' | 'repeat'

const REJECTIONS: Readonly<Record<RejectionReason, string>> = {
  unsigned: 'it has no signature',
  author: "it names an author that isn't accepted",
  signature: 'its signature is invalid, or is for another stream or partition',
  time:
    "it was written over an hour after it was signed, or over a minute before. Check the writer's and the nodes' clocks",
  repeat: 'it is a copy of an earlier record'
}

/**
 * A record is in the stream, but readers with the option `authors` don't accept it. A writer gets this error, with the
 * reason `time`, if that is true of a record that it has just signed.
 */
export class RejectedRecordError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'RejectedRecordError',
    wireCode: 195,
    fields: { stream: 'text', height: 'number', reason: 'text' }
  }
  constructor (readonly stream: string, readonly height: number, readonly reason: RejectionReason) {
    super(`The record at height ${height} of ${stream} fails the check of its author, because ${REJECTIONS[reason]}`)
  }
}

/**
 * A master has refused a batch, because some of its conditions have failed. `append` gives each caller the error of its
 * own condition instead. `failed` is a message `FailedConditions` of `append.proto`, in base64.
 */
export class FailedConditionsError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'FailedConditionsError',
    wireCode: 112,
    category: 'conflict',
    fields: { failed: 'text' }
  }
  constructor (readonly failed: string) {
    super('The records were not written, because some of their conditions have failed')
  }
}

/**
 * A master has refused a batch, because some of its ids are in use. `append` handles this error, but it ends a writer.
 * `repeats` is a message `RepeatedIds` of `append.proto`, in base64.
 */
export class RepeatedIdsError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'RepeatedIdsError',
    wireCode: 191,
    category: 'conflict',
    fields: { repeats: 'text' }
  }
  constructor (readonly repeats: string) {
    super('The records were not written, because some of their ids are in use. Use stream.append, which skips repeats')
  }
}

/**
 * The stream has got more partitions since the records were routed, so their keys may belong to other ones now. Nothing
 * was written. `partitions` is the new count.
 */
export class PartitionsChangedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'PartitionsChangedError',
    wireCode: 95,
    category: 'conflict',
    fields: { stream: 'text', partitions: 'number' }
  }
  constructor (readonly stream: string, readonly partitions: number) {
    super(
      `Stream ${stream} now has ${partitions} partitions, so a height or a token belongs to one of them. Select it with stream.partitions`
    )
  }
}
