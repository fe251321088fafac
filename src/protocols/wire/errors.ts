/** Encodes error conditions: each class of `errors.ts` by its stable number, with the values for its message. */
import * as errors from '../../base/errors.js'
import { CatenaryError, InternalError, ProtocolError } from '../../base/errors.js'
import { Failed, Failure } from './failure.pb.js'
import type { Declaration, FieldKind } from '../../base/errors.js'

/** longer messages are truncated: they are meant for people to read */
const MESSAGE_CHARACTERS_MAX = 2048

/** A class as `errors.ts` declares it: constructed from its values in order, or from a message. */
interface Condition {
  new(...values: unknown[]): CatenaryError
  readonly declares: Declaration
}

const CONDITIONS = (Object.values(errors) as unknown[]).filter((value): value is Condition =>
  typeof value === 'function' && value.prototype instanceof CatenaryError
)
const BY_WIRE_CODE = new Map(CONDITIONS.map(condition => [condition.declares.wireCode, condition]))

export function encodeError (err: unknown): Uint8Array {
  const known = knownError(err)
  const values = known as unknown as Readonly<Record<string, string | number | readonly string[] | undefined>>
  const fields = Object.keys((known.constructor as unknown as Condition).declares.fields ?? {})
    .flatMap(name => [values[name] ?? []].flat().map(value => ({ name, value: String(value) })))
  const { wireCode: code, message, retryable } = known

  return Failure.encode({ code, message: message.slice(0, MESSAGE_CHARACTERS_MAX), fields, retryable })
}

/**
 * Converts a timeout or cancellation of the node's own calls on behalf of a client: the node isn't at fault, and
 * another one may succeed.
 */
function knownError (err: unknown): CatenaryError {
  if (err instanceof CatenaryError) {
    return err
  }

  const { name, message } = err instanceof Error ? err : new Error(String(err))
  switch (name) {
    case 'TimeoutError':
      return new errors.DeadlineError(message)
    case 'AbortError':
      return new errors.ClosedError(message)
    default:
      return new InternalError(message)
  }
}

/**
 * Returns the error that the other side threw, with its values. Returns an `InternalError` if its number is unknown, or
 * if an invariant broke there: a peer must not make this process believe that its own invariant broke.
 *
 * @throws {ProtocolError} if the bytes aren't an encoded failure
 */
export function decodeError (bytes: Uint8Array): CatenaryError {
  const { code, message, fields, retryable } = Failure.decode(bytes)
  if (code === 0) {
    throw new ProtocolError('A failure does not say of what kind it is')
  }
  const condition = BY_WIRE_CODE.get(code)
  if (condition == null) {
    return new InternalError(`${message} (unknown error ${code})`, { retryable })
  }
  if (condition.declares === errors.InvariantError.declares) {
    return new InternalError(message)
  }

  const values = new Map<string, string[]>()
  for (const { name, value } of fields) {
    values.set(name, [...values.get(name) ?? [], value])
  }
  const declared = Object.entries(condition.declares.fields ?? {})
  const err = new condition(
    ...declared.length === 0 ? [message] : declared.map(([name, kind]) => valueOf(kind, values.get(name) ?? []))
  )
  err.message = message

  return err
}

/** Encodes a failed answer for any protocol: all have the failure in the same field. */
export function encodeFailed (err: unknown): Uint8Array {
  return Failed.encode({ failure: encodeError(err) })
}

/** @throws the answer's failure, if it has one */
export function throwIfFailed (answer: { readonly failure: Uint8Array }): void {
  if (answer.failure.length > 0) {
    throw decodeError(answer.failure)
  }
}

function valueOf (kind: FieldKind, [first, ...rest]: readonly string[]): unknown {
  switch (kind) {
    case 'text':
      return first ?? ''
    case 'text?':
      return first
    case 'texts':
      return first == null ? [] : [first, ...rest]
    case 'number':
      return Number.isSafeInteger(Number(first)) ? Number(first) : 0
    case 'number?':
      return Number.isSafeInteger(Number(first)) ? Number(first) : undefined
  }
}
