/**
 * When records have returned to a stream, through an undeletion or a restore. A search that couldn't see them has to be
 * repeated. That stays true if they are trimmed or purged again, because a backup may have copied them meanwhile.
 */
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { stepsModule, stepsSince, withStep } from './steps.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { StepsByStream } from './steps.js'

/** A step's value is the first height that has returned. */
export const returns = stepsModule('returns')

/** A stream that returns unchanged has no records that a search before its removal couldn't see. */
const ABOVE_ALL_RECORDS = NOTHING_SEARCHED - 1

/**
 * Records that a stream has returned at a height in the catalog.
 *
 * @param from - its first height now. It is undefined if the stream is unchanged since its removal
 */
export function addReturn (part: StepsByStream, stream: StreamId, height: Height, from = ABOVE_ALL_RECORDS): void {
  part.set(stream, withStep(part.get(stream) ?? [], height, from, Math.min))
}

/** Returns true if records have returned that the search of a request couldn't see. */
export function hasMissedRecords (
  part: StepsByStream,
  { stream, height, searchedFrom = 0 }: { stream: StreamId, height: Height, searchedFrom?: Height | undefined }
): boolean {
  return stepsSince(part.get(stream) ?? [], height).some(({ value }) => value < searchedFrom)
}
