/** Converts between a `RepeatedIdsError` and the list of repeats that it contains. */
import { ProtocolError, RepeatedIdsError } from '../../base/errors.js'
import { fromBase64, toBase64 } from '../../chain/index.js'
import { RepeatedIds } from './append.pb.js'
import type { FirstWrite, RepeatedId } from './append.pb.js'

export type { FirstWrite, RepeatedId }

/** @param repeats - at least one, ordered by their indexes */
export function repeatedIdsError (repeats: readonly RepeatedId[]): RepeatedIdsError {
  return new RepeatedIdsError(toBase64(RepeatedIds.encode({ repeats })))
}

/**
 * Returns the repeats for which a master has refused a frame, by their indexes in that frame.
 *
 * @throws {ProtocolError} unless they fit a frame with `count` records
 */
export function repeatsIn (err: RepeatedIdsError, count: number): Map<number, RepeatedId> {
  const { repeats } = RepeatedIds.decode(fromBase64(err.repeats))
  const fits = ({ index, first, earlier }: RepeatedId): boolean => index < count && (first != null || earlier < index)
  if (repeats.length === 0 || !repeats.every(fits)) {
    throw new ProtocolError("The master has reported repeated ids that the batch doesn't have")
  }

  return new Map(repeats.map(repeat => [repeat.index, repeat]))
}
