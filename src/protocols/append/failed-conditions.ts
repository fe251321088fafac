/** Converts between a `FailedConditionsError` and the errors of the single conditions that it contains. */
import { ProtocolError } from '../../base/errors.js'
import { fromBase64, toBase64 } from '../../chain/index.js'
import { decodeError, encodeError } from '../wire/errors.js'
import { FailedConditions } from './append.pb.js'
import type { CatenaryError, FailedConditionsError } from '../../base/errors.js'

/** Returns the error's field `failed`. @param errors - by the indexes of their records in the frame */
export function encodeFailedConditions (errors: ReadonlyMap<number, CatenaryError>): string {
  const conditions = [...errors].map(([index, err]) => ({ index, failure: encodeError(err) }))

  return toBase64(FailedConditions.encode({ conditions }))
}

/**
 * Returns why a master has refused a frame: an error for each record whose condition has failed, by the record's index
 * in the frame.
 *
 * @throws {ProtocolError} unless the indexes fit a frame with `count` records
 */
export function failedConditionsIn (err: FailedConditionsError, count: number): Map<number, CatenaryError> {
  const errors = new Map<number, CatenaryError>()
  for (const { index, failure } of FailedConditions.decode(fromBase64(err.failed)).conditions) {
    errors.set(index, decodeError(failure))
  }
  if (errors.size === 0 || [...errors.keys()].some(index => index < 0 || index >= count)) {
    throw new ProtocolError("The master has reported failed conditions that the batch doesn't have")
  }

  return errors
}
