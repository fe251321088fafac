import { BusyError, TrimmedError } from '../../base/errors.js'
import { firstKeptBy } from '../../chain/index.js'
import type { DescribedSegment, FirstKept } from '../../chain/index.js'
import type { ReadRequest } from '../../protocols/read/service.js'
import type { ReaderContext } from './read-plan.js'

/**
 * Checks a node's claim that the position of a request was trimmed, and returns the error to use instead. That is a
 * `TrimmedError` if a proven descriptor confirms the claim, and otherwise a retryable `BusyError`.
 *
 * @throws {StreamUnavailableError} if no node proves the segments
 */
export async function provenTrim (
  context: ReaderContext,
  claim: TrimmedError,
  request: ReadRequest,
  signal: AbortSignal
): Promise<Error> {
  const { proven, stream } = context
  const known = keptBy(proven.lastKnown(stream))
  const kept = known != null && known.height >= claim.height ? known : keptBy(await proven.newest(context, signal))

  return kept != null && await isBefore(context, request, kept, signal)
    ? new TrimmedError(stream, kept.height, kept.id)
    : new BusyError(`No seal confirms yet that the stream was trimmed to height ${claim.height}`)
}

function keptBy (described: DescribedSegment | undefined): FirstKept | undefined {
  return described == null ? undefined : firstKeptBy(described.descriptor, described.segment)
}

async function isBefore (
  context: ReaderContext,
  { from, segment }: ReadRequest,
  kept: FirstKept,
  signal: AbortSignal
): Promise<boolean> {
  switch (from.type) {
    case 'height':
      return from.height < kept.height
    case 'time':
      return from.time <= (await context.proven.at(context, kept.number, signal)).descriptor.baseTimestamp
    case 'end':
      return false
    default:
      // The request names its segment only by id, which doesn't show whether that segment comes before `kept`.
      // Accepting a false claim of a trim does little harm: a reader that continues at `kept` loses no block.
      return segment !== kept.id && segment !== context.proven.lastKnown(context.stream)?.segment
  }
}
