/** Finds out whether a read fails because a recovery has cut off its position. */
import { RecordNotFoundError, BrokenChainError, LostRecordsError, UnknownSegmentError } from '../../base/errors.js'
import { hashToId, recoveryAround, recoveryThatLost } from '../../chain/index.js'
import type { Recovery, SegmentId } from '../../chain/index.js'
import type { ReadFrom } from '../../protocols/read/service.js'
import type { ChainVerifier } from './chain-verifier.js'
import type { ReaderContext } from './read-plan.js'

export interface FailedRead {
  readonly verifier: ChainVerifier
  /** the position at which the read should begin. `segment` is the segment of that position, if known */
  readonly from: ReadFrom
  readonly segment: SegmentId | undefined
  /** the errors that the nodes have returned */
  readonly errors: readonly unknown[]
}

/**
 * Returns the recovery that explains why a read has failed, if the read can simply continue after that recovery's gap.
 * This requires that the read hasn't seen a record that the recovery has cut off. Returns undefined if no recovery
 * explains the errors.
 *
 * @throws {LostRecordsError} if the read has seen lost records, or its token is lost
 */
export async function recoveryToSkip (
  context: ReaderContext,
  { verifier, from, segment, errors }: FailedRead,
  signal: AbortSignal
): Promise<Recovery | undefined> {
  const has = (type: abstract new(...args: never[]) => Error): boolean => errors.some(err => err instanceof type)
  const { end, lastData } = verifier
  const isPlaced = end != null || from.type === 'height' || from.type === 'block'
  if (!isPlaced || ![RecordNotFoundError, BrokenChainError, UnknownSegmentError].some(has)) {
    return undefined
  }
  const unknown = (): undefined => {
    signal.throwIfAborted() // If the recoveries can't be found, the read reports the nodes' own errors.
    return undefined
  }
  const recoveries = await context.proven.recoveries(context, signal).catch(unknown) ?? []
  if (recoveries.length === 0) {
    return undefined
  }

  let lost
  if (end == null && from.type === 'block' && segment != null) {
    lost = await recoveryOfToken(context, recoveries, segment, has(RecordNotFoundError), signal).catch(unknown)
  } else if (end != null && lastData != null) {
    lost = recoveryThatLost(recoveries, lastData)
  }
  if (lost != null) {
    throw new LostRecordsError(lost.stream, lost.id, lost.cut, lost.resumeAt)
  }
  if (end == null) {
    if (from.type !== 'height') {
      return undefined
    }
    // The recovery's own blocks, which follow the cut, can be read.
    const skipping = recoveryThatLost(recoveries, from.height)
    return skipping != null && from.height >= skipping.end ? skipping : undefined
  }

  // The read may have passed a recovery's cut. It has then seen only control blocks after the cut, because a lost data
  // block would have caused the error above. If the recovery itself has written those blocks, the read is on the valid
  // chain and needn't skip. Otherwise the recovery has cut them off, and the read skips to the end of the gap.
  const recovery = recoveryAround(recoveries, end)
  const mayBeOwn = verifier.segment === recovery?.segment && end <= (recovery?.end ?? 0) && !has(BrokenChainError)

  return mayBeOwn ? undefined : recovery
}

/**
 * Returns the recovery that has cut off a token's block. A token has no height, so if the token's segment isn't in the
 * stream's chain, the client can't tell which recovery that was, and assumes the newest one.
 *
 * @param isMissing - true if a node has the token's segment, but not the block
 */
async function recoveryOfToken (
  context: ReaderContext,
  recoveries: readonly Recovery[],
  segment: SegmentId,
  isMissing: boolean,
  signal: AbortSignal
): Promise<Recovery | undefined> {
  if (isMissing || segment === context.stream) {
    return isMissing ? recoveries.find(recovery => recovery.segment === segment) : undefined
  }

  // Only the seals show whether the segment is in the chain, because during a restore the nodes don't have the older
  // segments yet.
  const { proven } = context
  const seals = await proven.listSeals(context, 0, (await proven.newest(context, signal)).descriptor.number, signal)

  return seals.some(({ certificate }) => hashToId(certificate.hash) === segment) ? undefined : recoveries.at(-1)
}
