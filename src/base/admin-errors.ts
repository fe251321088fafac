/** Errors of quotas, of the removal of nodes, of upgrades, of backups and of erasures. */
import { CatenaryError } from './catenary-error.js'
import { formatCount } from './format-count.js'
import type { Declaration } from './catenary-error.js'

/** The catalog has reached the maximum number of some item: every node stores all of it. */
export class CatalogFullError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'CatalogFullError',
    wireCode: 50,
    fields: { what: 'text', limit: 'number' }
  }
  constructor (readonly what: string, readonly limit: number) {
    super(`The catalog is full: the maximum is ${limit} ${what}`)
  }
}

const QUOTA_WORDS: ReadonlyMap<string, string> = new Map([
  ['disk space', 'bytes of storage'],
  ['streams', 'streams and consumer groups']
])

/**
 * The call would exceed the quota granted to `subject` for the streams `pattern`: `limit` of `what`, which is
 * `disk space` (bytes on all nodes together), `streams` (with consumer groups), `bytes a second`, `records a second` or
 * `changes an hour`. `retryAfterMs` says when to retry; it is 0 where clients don't wait, since time alone frees
 * nothing, or not soon.
 */
export class QuotaError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'QuotaError',
    wireCode: 51,
    retryable: true,
    fields: { what: 'text', limit: 'number', subject: 'text', pattern: 'text', retryAfterMs: 'number' }
  }

  constructor (
    readonly what: string,
    readonly limit: number,
    readonly subject: string,
    readonly pattern: string,
    readonly retryAfterMs = 0
  ) {
    super(
      `Quota of ${subject} on ${pattern} exceeded: at most ${limit} ${QUOTA_WORDS.get(what) ?? what}${
        retryAfterMs === 0 ? '' : `; retry after ${retryAfterMs} ms`
      }`
    )
  }
}

/** The cluster has no node with this peer id. */
export class NodeNotFoundError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NodeNotFoundError',
    wireCode: 70,
    category: 'missing',
    fields: { node: 'text' }
  }
  constructor (readonly node: string) {
    super(`Node ${node} is not a member of this cluster`)
  }
}

/** The node can't be removed yet: the cluster would lose data, or have too few copies of it. */
export class NodeNeededError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NodeNeededError',
    wireCode: 71,
    category: 'conflict',
    fields: { node: 'text', count: 'number', segments: 'texts' }
  }
  constructor (readonly node: string, readonly count: number, readonly segments: readonly string[]) {
    super(
      `Node ${node} can't be removed yet: ${formatCount(count, 'segment')} would have too few copies: ${
        segments.join('; ')
      }${count > segments.length ? '; …' : ''}`
    )
  }
}

/** Removing the node would lose data permanently. The caller can accept that explicitly. */
export class NodeLossError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NodeLossError',
    wireCode: 72,
    category: 'conflict',
    fields: { node: 'text', count: 'number', segments: 'texts' }
  }
  constructor (readonly node: string, readonly count: number, readonly segments: readonly string[]) {
    super(
      `Removing ${node} would permanently lose ${formatCount(count, 'segment')}: ${segments.join('; ')}${
        count > segments.length ? '; …' : ''
      }. To accept the loss, pass acceptLoss (--accept-loss). First make sure that the node is stopped, because nodes that are only disconnected can keep acknowledging writes`
    )
  }
}

/** A feature is above the cluster's level, or a node or program is too old or too new for it. */
export class UpgradeNeededError extends CatenaryError {
  static override readonly declares: Declaration = { name: 'UpgradeNeededError', wireCode: 170 }
}

/** A backup is damaged, incomplete, of another cluster or of a newer format. */
export class InvalidBackupError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'InvalidBackupError',
    wireCode: 84,
    fields: { reason: 'text' }
  }
  constructor (readonly reason: string, options?: ErrorOptions) {
    super(`Invalid backup: ${reason}`, options)
  }
}

/** The record's data was erased. Its position, time and hashes remain. */
export class ErasedError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ErasedError',
    wireCode: 81,
    category: 'missing',
    fields: { height: 'number' }
  }
  constructor (readonly height: number) {
    super(`The data of the record at height ${height} was erased`)
  }
}

/** The data of a record can't be erased. `height` is the first such record that was requested. */
export class NotErasableError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'NotErasableError',
    wireCode: 82,
    category: 'conflict',
    fields: { height: 'number', reason: 'text' }
  }
  constructor (readonly height: number, readonly reason: string) {
    super(`The record at height ${height} can't be erased: ${reason}. Nothing was requested`)
  }
}

/** An erasure is due, and can no longer be canceled. `erasure` is its number. */
export class ErasureDueError extends CatenaryError {
  static override readonly declares: Declaration = {
    name: 'ErasureDueError',
    wireCode: 83,
    category: 'conflict',
    fields: { erasure: 'number' }
  }
  constructor (readonly erasure: number) {
    super(`Erasure ${erasure} can no longer be canceled: it is due, and nodes are destroying the data`)
  }
}
