/**
 * Every error condition, with a class for each that a caller would treat differently. This folder has what all others
 * may use: errors, time, options, small tools. It doesn't depend on them.
 */
import { CatenaryError } from './catenary-error.js'
import { NoSpaceError, StorageError } from './disk-errors.js'
import { formatCount } from './format-count.js'
import type { Declaration } from './catenary-error.js'

export * from './admin-errors.js'
export * from './append-errors.js'
export * from './catenary-error.js'
export * from './data-errors.js'
export * from './disk-errors.js'

/** Returns true for an error that restarts, pauses, partitions and elections cause, and that passes with them. */
export function isTemporary (err: unknown): boolean {
  return err instanceof CatenaryError
    ? (err.retryable || err instanceof AckTimeoutError) && !(err instanceof StorageError || err instanceof NoSpaceError)
    : err instanceof Error && (err.name === 'TimeoutError' || err.name === 'AbortError')
}

/** The node isn't the master of the stream's open segment. `master` is the peer id to try, if known. */
export class NotMasterError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotMasterError',
    wireCode: 3,
    retryable: true,
    fields: { stream: 'text', master: 'text?', addresses: 'texts' }
  }
  constructor (readonly stream: string, readonly master?: string, readonly addresses: readonly string[] = []) {
    super(`Not the master of stream ${stream}${master == null ? '' : `; try ${master}`}`)
  }
}

/**
 * Like `NotMasterError`, from a node that was the master when the append arrived: whether the batch will be committed
 * isn't known.
 */
export class MasterReplacedError extends NotMasterError {
  static override readonly declares: Declaration = {
    ...NotMasterError.declares,
    name: 'MasterReplacedError',
    wireCode: 44
  }
}

/** The cluster has no stream with this name or id. */
export class StreamNotFoundError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StreamNotFoundError',
    wireCode: 12,
    category: 'missing',
    fields: { stream: 'text' }
  }
  constructor (readonly stream: string) {
    super(`Stream ${stream} not found`)
  }
}

/**
 * The stream exists, but no node that could serve the call answers. `tried` lists the peer ids of the nodes asked;
 * `reasons` describes what each of them returned or failed with, as far as that is known.
 */
export class StreamUnavailableError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StreamUnavailableError',
    wireCode: 13,
    retryable: true,
    fields: { stream: 'text', tried: 'texts', reasons: 'texts' }
  }

  constructor (
    readonly stream: string,
    readonly tried: readonly string[] = [],
    readonly reasons: readonly string[] = [],
    options?: ErrorOptions
  ) {
    super(`Stream ${stream} is unavailable${because(tried, reasons)}`, options)
  }
}

/** The cluster continues a backup, and this stream hasn't been restored from it yet. */
export class NotRestoredError extends StreamUnavailableError {
  static override readonly declares: Declaration = {
    ...StreamUnavailableError.declares,
    name: 'NotRestoredError',
    wireCode: 150
  }

  constructor (stream: string, tried?: readonly string[], reasons?: readonly string[], options?: ErrorOptions) {
    super(stream, tried, reasons, options)
    this.message =
      `Stream ${stream} is not restored yet: the cluster continues a backup, and none of its nodes has the stream. An operator restores it with: catenary restore DIRECTORY`
  }
}

/**
 * Most nodes answer, but none has the stream's segment `number`, which was known before. The cluster was restored from
 * an older backup, or these nodes were removed from it.
 */
export class HistoryMismatchError extends StreamUnavailableError {
  static override readonly declares: Declaration = {
    name: 'HistoryMismatchError',
    wireCode: 74,
    retryable: true,
    fields: { stream: 'text', tried: 'texts', reasons: 'texts', number: 'number', recovery: 'text?' }
  }

  constructor (
    stream: string,
    tried: readonly string[],
    reasons: readonly string[],
    readonly number: number,
    /** id of the recovery that has cut the segment off, if that is known */
    readonly recovery?: string,
    options?: ErrorOptions
  ) {
    super(stream, tried, reasons, options)
    this.message = `Stream ${stream} no longer has its known segment ${number}${because(tried, reasons)}. ${
      recovery == null
        ? 'Its nodes were restored from an older backup, or removed from the cluster'
        : `Recovery ${recovery} has cut it off: confirm this id with the cluster's operator`
    }`
  }
}

/** `missing` of the segment's `shards` are unreachable, so the stream can't be written: there is no majority. */
export class QuorumLostError extends StreamUnavailableError {
  static override readonly declares: Declaration = {
    name: 'QuorumLostError',
    wireCode: 38,
    retryable: true,
    fields: { stream: 'text', tried: 'texts', reasons: 'texts', missing: 'texts', copies: 'number' }
  }

  constructor (
    stream: string,
    tried: readonly string[],
    reasons: readonly string[],
    readonly missing: readonly string[],
    readonly copies: number,
    options?: ErrorOptions
  ) {
    super(stream, tried, reasons, options)
    this.message = `Stream ${stream} has lost its quorum: ${missing.length} of its ${
      formatCount(copies, 'copy', 'copies')
    } ${missing.length === 1 ? 'is' : 'are'} unavailable${because(tried, reasons)}`
  }
}

/**
 * A node has sent the record at `height` of `segment`, but no majority of that segment's `shards` confirms it: those in
 * `missing` are unavailable or behind, or they disagree. Without a segment, `stream` is a name that no majority of the
 * catalog's copies confirms.
 */
export class UnconfirmedError extends StreamUnavailableError {
  static override readonly declares: Declaration = {
    name: 'UnconfirmedError',
    wireCode: 85,
    retryable: true,
    fields: { stream: 'text', tried: 'texts', reasons: 'texts', copies: 'number', height: 'number', segment: 'text?' }
  }

  constructor (
    stream: string,
    missing: readonly string[],
    reasons: readonly string[],
    readonly copies: number,
    readonly height: number,
    readonly segment?: string,
    options?: ErrorOptions
  ) {
    super(stream, missing, reasons, options)
    const what = segment == null
      ? `which stream the name ${stream} means with a majority of the catalog's`
      : `height ${height} of stream ${stream} with a majority of its`
    const remedy = "Start the missing nodes, or accept one node's word with trust: 'node' (--trust node)"
    this.message = `Could not confirm ${what} ${formatCount(copies, 'copy', 'copies')}${
      because(missing, reasons)
    }. ${remedy}`
  }

  /** peer ids of the copies that haven't confirmed it */
  get missing (): readonly string[] {
    return this.tried
  }
}

/**
 * None of the cluster's nodes that were asked could serve the call. `tried` and `reasons` are as in
 * `StreamUnavailableError`.
 */
export class ClusterUnavailableError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ClusterUnavailableError',
    wireCode: 39,
    retryable: true,
    fields: { what: 'text', tried: 'texts', reasons: 'texts' }
  }

  constructor (
    readonly what: string,
    readonly tried: readonly string[] = [],
    readonly reasons: readonly string[] = [],
    options?: ErrorOptions
  ) {
    super(`No node could ${what}${because(tried, reasons)}`, options)
  }
}

/** A peer can't be reached at any known address, or another peer answers there. */
export class UnreachableError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'UnreachableError',
    wireCode: 40,
    retryable: true,
    fields: { peer: 'text', reason: 'text' }
  }
  constructor (readonly peer: string, readonly reason: string, options?: ErrorOptions) {
    super(`Could not reach ${peer}: ${reason}`, options)
  }
}

function because (tried: readonly string[], reasons: readonly string[]): string {
  if (reasons.length > 0) {
    return `: ${reasons.join('; ')}`
  }

  return tried.length > 0 ? `; tried ${tried.join(', ')}` : ''
}

/** Another stream already has this name. `stream` is its id. */
export class StreamExistsError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StreamExistsError',
    wireCode: 14,
    category: 'conflict',
    fields: { streamName: 'text', stream: 'text' }
  }
  constructor (readonly streamName: string, readonly stream: string) {
    super(`Stream ${streamName} already exists, with id ${stream}`)
  }
}

/** A stream with this name exists, and has other settings than the caller wants. `differences` has a text for each. */
export class SettingsMismatchError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SettingsMismatchError',
    wireCode: 45,
    category: 'conflict',
    fields: { streamName: 'text', differences: 'texts' }
  }
  constructor (readonly streamName: string, readonly differences: readonly string[]) {
    super(
      `Stream ${streamName} already exists with different settings: ${
        differences.join('; ')
      }. Pass its settings, change them with alter, or open it as it is with acceptDifferences: true`
    )
  }
}

/** The stream is locked permanently. */
export class StreamLockedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StreamLockedError',
    wireCode: 15,
    category: 'conflict',
    fields: { stream: 'text' }
  }
  constructor (readonly stream: string) {
    super(`Stream ${stream} is locked`)
  }
}

/** The stream was removed. It can be restored until `until`, microseconds since 1970; 0 once it is purged. */
export class StreamRemovedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StreamRemovedError',
    wireCode: 43,
    category: 'missing',
    fields: { stream: 'text', until: 'number' }
  }
  constructor (readonly stream: string, readonly until: number) {
    super(
      `Stream ${stream} was removed${
        until === 0 ? '' : `, and can be restored until ${new Date(until / 1000).toISOString()}`
      }`
    )
  }
}

/** The peer isn't a member of this cluster, and the protocol is for members only. */
export class NotAdmittedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotAdmittedError',
    wireCode: 16,
    category: 'denied',
    fields: { peer: 'text', protocol: 'text' }
  }
  constructor (readonly peer: string, readonly protocol: string) {
    super(`Peer ${peer} is not admitted to ${protocol}`)
  }
}

/** The peer lacks the permission `right`. */
export class NotAllowedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotAllowedError',
    wireCode: 17,
    category: 'denied',
    fields: { peer: 'text', action: 'text', stream: 'text', right: 'text?' }
  }
  constructor (readonly peer: string, readonly action: string, readonly stream: string, readonly right?: string) {
    super(
      `Permission denied: peer ${peer} ${
        right == null
          ? `can't ${action} ${stream}`
          : `needs '${right}' to ${action} ${stream}${right === 'admin' ? ', granted to its key or its key group' : ''}`
      }`
    )
  }
}

/**
 * The receiver's mailbox, window or budget for this peer is full: send less, or later. `retryAfterMs` says when, or is
 * 0 if that is unknown.
 */
export class BusyError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'BusyError',
    wireCode: 21,
    retryable: true,
    fields: { reason: 'text', retryAfterMs: 'number' }
  }
  constructor (readonly reason: string, readonly retryAfterMs = 0) {
    super(retryAfterMs === 0 ? reason : `${reason}; retry after ${retryAfterMs} ms`)
  }
}

/** A node has more work than it can do, and didn't begin the request in time. */
export class OverloadedError extends BusyError {
  static override readonly declares: Declaration = { ...BusyError.declares, name: 'OverloadedError', wireCode: 160 }

  constructor (reason = 'The cluster is overloaded. Send less, or give it more nodes or CPU time', retryAfterMs = 250) {
    super(reason, retryAfterMs)
    this.message = reason
  }
}

/** No answer arrived in time. Whether the call took effect isn't known. */
export class DeadlineError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'DeadlineError', wireCode: 22, retryable: true }
}

/** The peer violated the protocol. The protocol stream is aborted. */
export class ProtocolError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'ProtocolError', wireCode: 23 }
}

/** A record, batch, name or other value exceeds its maximum size. */
export class TooLargeError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'TooLargeError',
    wireCode: 24,
    category: 'invalid',
    fields: { what: 'text', size: 'number', limit: 'number' }
  }
  constructor (readonly what: string, readonly size: number, readonly limit: number) {
    super(`${what} is too large: the maximum is ${limit} bytes`)
  }
}

/** An argument is out of range or of the wrong type. */
export class InvalidArgumentError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'InvalidArgumentError', wireCode: 25, category: 'invalid' }
}

/**
 * A value doesn't match the schema of a typed stream. `issues` has the validator's messages, each after its path.
 * `height` is set if the value was read. That isn't a mistake of the caller, so the category is then `failed`.
 */
export class SchemaError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SchemaError',
    wireCode: 200,
    category: 'invalid',
    fields: { issues: 'texts', height: 'number?' }
  }

  constructor (readonly issues: readonly string[], readonly height?: number) {
    // Validators quote the data. For a stored record, such a quote in a log or a dead letter would outlive an erasure.
    super(
      height == null
        ? `The value doesn't match the stream's schema, and was not written: ${issues.join('; ')}`
        : `The record at height ${height} doesn't match the stream's schema. The error's field issues has the reasons`,
      height == null ? {} : { category: 'failed' }
    )
  }
}

/** The stream has no record with this token, height or time. */
export class RecordNotFoundError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'RecordNotFoundError',
    wireCode: 26,
    category: 'missing',
    fields: { what: 'text' }
  }
  constructor (readonly what: string) {
    super(`No record at ${what}`)
  }
}

/**
 * Records that this client has read or written no longer exist: a recovery has cut the stream at height `cut`. A reader
 * can continue at the height `resumeAt`, once it has undone or accepted what it did with the records after `token`. A
 * writer can write its records after `sequence` again.
 */
export class LostRecordsError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'LostRecordsError',
    wireCode: 91,
    category: 'missing',
    fields: { stream: 'text', recovery: 'text', cut: 'number', resumeAt: 'number', token: 'text?', sequence: 'number?' }
  }

  constructor (
    readonly stream: string,
    /** the recovery's id */
    readonly recovery: string,
    readonly cut: number,
    readonly resumeAt: number,
    /** for a reader: of the last remaining record, if there is one */
    readonly token?: string,
    /** for a writer: of its last remaining record, 0 if there is none; undefined if that is no longer known */
    readonly sequence?: number
  ) {
    super(
      `Records of stream ${stream} were lost: recovery ${recovery} has cut it at height ${cut}${
        token == null ? '' : `, after record ${token}`
      }${sequence == null ? '' : `, after this writer's sequence ${sequence}`}. It continues at height ${resumeAt}`
    )
  }
}

/**
 * The position was trimmed. The stream is kept starting at `height`, the first record of segment `segment`. `token` is
 * that of the first remaining record, if there is one.
 */
export class TrimmedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'TrimmedError',
    wireCode: 42,
    category: 'missing',
    fields: { stream: 'text', height: 'number', segment: 'text', token: 'text?' }
  }

  constructor (readonly stream: string, readonly height: number, readonly segment: string, readonly token?: string) {
    super(
      `Stream ${stream} was trimmed, and now starts at height ${height}${token == null ? '' : `, with record ${token}`}`
    )
  }
}

/** The receiver doesn't hold the segment. */
export class UnknownSegmentError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'UnknownSegmentError',
    wireCode: 27,
    retryable: true,
    fields: { segment: 'text' }
  }
  constructor (readonly segment: string) {
    super(`Unknown segment ${segment}`)
  }
}

/**
 * The call was cancelled because the client, actor or node is closing. Not `retryable` on a client or writer that its
 * own program has closed.
 */
export class ClosedError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'ClosedError', wireCode: 28, retryable: true }
}

/** `ack: 'all'` wasn't reached in time. The record remains in the stream. */
export class AckTimeoutError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'AckTimeoutError',
    wireCode: 29,
    category: 'unavailable',
    fields: { missing: 'texts' }
  }
  constructor (readonly missing: readonly string[]) {
    super(`Not all copies acknowledged in time${missing.length === 0 ? '' : `: missing ${missing.join(', ')}`}`)
  }
}

/** The peer failed unexpectedly; the message says how. */
export class InternalError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'InternalError', wireCode: 30 }
}

/** The segment is sealed or full: append to its successor. */
export class SegmentSealedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'SegmentSealedError',
    wireCode: 31,
    retryable: true,
    fields: { segment: 'text' }
  }
  constructor (readonly segment: string) {
    super(`Segment ${segment} is sealed`)
  }
}

/** A group of this name already exists with different settings. */
export class GroupDiffersError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'GroupDiffersError',
    wireCode: 61,
    category: 'conflict',
    fields: { group: 'text', reason: 'text' }
  }
  constructor (readonly group: string, readonly reason: string) {
    super(`Group ${group} already exists with different settings: ${reason}`)
  }
}

/** The group took a record back from this member, so that another one may handle it. `reason` says why. */
export class LeaseLostError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'LeaseLostError',
    wireCode: 62,
    category: 'conflict',
    fields: { height: 'number', reason: 'text' }
  }
  constructor (readonly height: number, readonly reason: string) {
    super(`Lost the lease on record ${height}: ${reason}`)
  }
}

/** A removal or a reset was refused, because it would drop dead letters that aren't copied to their stream yet. */
export class DeadLettersError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'DeadLettersError',
    wireCode: 64,
    category: 'conflict',
    fields: { group: 'text', remedy: 'text' }
  }
  constructor (readonly group: string, readonly remedy: string) {
    super(`Group ${group} has dead letters that would be lost, because they aren't copied yet. ${remedy}`)
  }
}

/** A pipeline can't continue at this record, and skips none. `token` is empty if the problem isn't about one record. */
export class PipelineStoppedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'PipelineStoppedError',
    wireCode: 63,
    fields: { pipeline: 'text', token: 'text', reason: 'text' }
  }
  constructor (readonly pipeline: string, readonly token: string, readonly reason: string, options?: ErrorOptions) {
    super(`Pipeline ${pipeline} has stopped${token === '' ? '' : ` at record ${token}`}: ${reason}`, options)
  }
}

/**
 * The data may be committed, but the node doesn't know yet: its copy has just started, or is cut off from the others.
 * Never treat this as the end of the stream or a missing record: other nodes may know, and this one will. `end` is the
 * height up to which it knows.
 */
export class NotKnownYetError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotKnownYetError',
    wireCode: 37,
    retryable: true,
    fields: { segment: 'text', end: 'number' }
  }
  constructor (readonly segment: string, readonly end: number) {
    super(`The commit position of segment ${segment} beyond height ${end} is not known yet`)
  }
}

/**
 * A node has given up a search by time, because it had to read too many records that don't match. Reads then search
 * fewer heights at a time, so callers only get this error if the nodes give up even for a single record.
 */
export class SearchTooLongError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'SearchTooLongError', wireCode: 201 }
}

/** An invariant is broken, which is a bug. Stops the copy concerned. */
export class InvariantError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'InvariantError', wireCode: 32 }
}

/**
 * The other copies of a segment have elected a master, or sealed the segment, without records that this copy knows to
 * be committed. One of them sent false data, or lost its data unnoticed. The copy is quarantined and its file is kept,
 * because it may be the only one with these records.
 */
export class CommittedRecordsLostError extends InvariantError {
  static override readonly declares: Declaration = {
    name: 'CommittedRecordsLostError',
    wireCode: 75,
    fields: { segment: 'text', from: 'number', to: 'number' }
  }
  constructor (readonly segment: string, readonly from: number, readonly to: number) {
    super(
      `The other copies of segment ${segment} have lost committed records: this one has them, from height ${from} to ${to}. Its file is kept, and not replaced by theirs`
    )
  }
}

/** @throws {InvariantError} if `condition` doesn't hold. Always on. */
export function invariant (condition: boolean, message: () => string): asserts condition {
  if (!condition) {
    throw new InvariantError(message())
  }
}
