/** Turns errors into responses of the type `application/problem+json` (RFC 9457). */
import { STATUS_CODES } from 'node:http'
import { BusyError, CatenaryError, QuotaError } from '../../base/errors.js'
import type { ErrorCategory } from '../../base/errors.js'

export type ResponseHeaders = Readonly<Record<string, string | number>>

/** Clients repeat a request after any status from 500 on, so a refusal never has one. */
const STATUS_BY_CATEGORY: Readonly<Record<ErrorCategory, number>> = {
  invalid: 400,
  denied: 403,
  missing: 404,
  conflict: 409,
  failed: 500,
  unavailable: 503
}
const STATUS_BY_NAME: Readonly<Record<string, number>> = {
  CatalogFullError: 409,
  UpgradeNeededError: 409,
  CompactedError: 410,
  ErasedError: 410,
  LostRecordsError: 410,
  MissedDeletesError: 410,
  TrimmedError: 410,
  TooLargeError: 413,
  IdConflictError: 422,
  ClosedError: 503
}

/** A refusal that only HTTP has, or one of the library's errors with another status or further headers. */
export class HttpError extends Error {
  /** @param reason - says what has failed, why, and what to do */
  constructor (readonly status: number, reason: string | CatenaryError, readonly headers: ResponseHeaders = {}) {
    super(typeof reason === 'string' ? reason : reason.message, { cause: reason })
  }
}

export interface Problem {
  readonly status: number
  readonly headers: ResponseHeaders
  readonly body: Buffer
}

export function problemOf (err: unknown): Problem {
  const status = statusOf(err)
  const cause = err instanceof HttpError ? err.cause : err
  const known = cause instanceof CatenaryError ? cause : undefined
  const isExplained = err instanceof HttpError || known != null
  const detail = isExplained ? (err as Error).message : "The node has failed. The node's log has the reason"
  const problem = { status, title: known?.name ?? STATUS_CODES[status], code: known?.code, detail }

  return {
    status,
    headers: {
      'content-type': 'application/problem+json',
      ...status === 429 || status === 503 ? { 'retry-after': retryAfterSeconds(known) } : {},
      ...err instanceof HttpError ? err.headers : {}
    },
    body: Buffer.from(`${JSON.stringify(problem)}\n`)
  }
}

export function statusOf (err: unknown): number {
  if (err instanceof HttpError) {
    return err.status
  }
  if (err instanceof QuotaError) {
    return err.retryAfterMs > 0 ? 429 : 403 // Only the quota of a rate passes with time.
  }

  return err instanceof CatenaryError ? STATUS_BY_NAME[err.name] ?? STATUS_BY_CATEGORY[err.category] : 500
}

function retryAfterSeconds (err: CatenaryError | undefined): number {
  const ms = err instanceof BusyError || err instanceof QuotaError ? err.retryAfterMs : 0

  return Math.max(1, Math.ceil(ms / 1000))
}
