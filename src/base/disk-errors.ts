/** Errors of a node's disk and its data directory. */
import { CatenaryError } from './catenary-error.js'
import type { Declaration } from './catenary-error.js'

/** The disk failed or is full. What was being written is not acknowledged. */
export class StorageError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'StorageError', wireCode: 8, retryable: true }
}

/**
 * A segment's file could not be written or synced, for another reason than a full disk. What is on disk is unknown, and
 * what the system still returns of it can't be trusted. The copy is quarantined.
 */
export class FileFailedError extends StorageError {
  static override readonly declares: Declaration = { name: 'FileFailedError', wireCode: 36, retryable: true }
}

/** There isn't enough disk space for a segment of this size. */
export class NoSpaceError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NoSpaceError',
    wireCode: 9,
    retryable: true,
    fields: { neededBytes: 'number', availableBytes: 'number' }
  }
  /** `why` explains the available bytes, and says what to do */
  constructor (readonly neededBytes: number, readonly availableBytes: number, why?: string) {
    super(`Not enough disk space for ${neededBytes} bytes: ${availableBytes} available${why == null ? '' : `. ${why}`}`)
  }
}

/** The data directory is in use by another process. */
export class DirectoryLockedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'DirectoryLockedError',
    wireCode: 10,
    fields: { directory: 'text' }
  }
  /** `by` describes that process, if it is known */
  constructor (readonly directory: string, options: ErrorOptions & { readonly by?: string } = {}) {
    super(`Data directory ${directory} is in use by ${options.by ?? 'another process'}`, options)
  }
}

/** The data directory belongs to another cluster or another node, or was never initialised. */
export class WrongDirectoryError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'WrongDirectoryError',
    wireCode: 11,
    fields: { directory: 'text', reason: 'text' }
  }
  constructor (readonly directory: string, readonly reason: string) {
    super(`Data directory ${directory}: ${reason}`)
  }
}

/**
 * The node's data directory is outdated: it was restored from a copy, or two copies are running. It has forgotten its
 * earlier promises, so other nodes reject everything that it sends about segments.
 */
export class StaleDirectoryError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'StaleDirectoryError',
    wireCode: 73,
    fields: { node: 'text' }
  }
  constructor (readonly node: string) {
    super(
      `Stale data directory on node ${node}: it was restored from a backup, or copied while in use. If another process runs with a copy, stop one of them and delete its directory. Otherwise delete everything but the key, and start the node with --new-directory, and with --join TICKET if it had joined with one. This loses streams whose only copy is on this node, so read them first. If only a further cell is stale, such as NAME.1, delete only its directory cells/1, and pass no ticket`
    )
  }
}
