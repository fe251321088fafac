/**
 * Checks whether the data of blocks can be erased. The node that receives a request does so before anything is
 * recorded.
 */
import { bytesEqual } from '../../chain/index.js'
import { RecordNotFoundError, NotErasableError, TrimmedError } from '../../base/errors.js'
import type { HeightRange } from '../../chain/index.js'
import type { Partition } from '../../client/partition.js'
import type { ProvenChain } from '../../client/admin/erasures.js'

export interface RequestedErasure {
  /** heights of the blocks, ascending */
  readonly ranges: readonly HeightRange[]
  /** hash of the last block, which identifies all of them; empty if the requester can't read it */
  readonly lastHash: Uint8Array
}

/**
 * Checks that these are the requested blocks, that no others can take their heights, and that the settings of their
 * segments allow erasing. With durability `interval`, a power failure can remove blocks that only few disks have, and
 * later ones get their heights: so the last of the blocks has to be on the disks of a majority.
 *
 * @throws {NotErasableError} naming the first block that can't be erased
 */
export async function checkErasable (
  requested: RequestedErasure,
  stream: Partition,
  signal?: AbortSignal
): Promise<void> {
  await stream.erasures.inspect(signal, async (chain, signal) => {
    await checkInChain(requested, chain, signal)
  })
}

async function checkInChain (
  { ranges, lastHash }: RequestedErasure,
  { context, prover, hashAt }: ProvenChain,
  signal: AbortSignal
): Promise<void> {
  const last = ranges.at(-1)!.to - 1
  const lastSegment = await prover.certify(last, signal).catch((err: unknown) => {
    if (err instanceof TrimmedError && lastHash.length > 0) {
      return undefined // it was trimmed after the requester had found it, and no other block can take its height
    }
    throw err instanceof RecordNotFoundError || err instanceof TrimmedError
      ? new NotErasableError(last, err instanceof TrimmedError ? 'it was trimmed' : 'there is no such record')
      : err
  })
  if (lastSegment != null && lastHash.length > 0) {
    const hash = await hashAt(last, signal)
    if (hash == null || !bytesEqual(hash, lastHash)) {
      throw new NotErasableError(last, 'another record has taken its height after a power failure')
    }
  }

  // trimmed blocks are checked as well, because backups may still have them
  const newest = lastSegment ?? await context.proven.newest(context, signal)
  let checked = 0
  for (const { from, to } of ranges) {
    for (let height = Math.max(from, checked); height < to; height = checked) {
      const { segment, end } = await context.proven.containing(context, height, newest, signal)
      if (segment.descriptor.settings.erasable !== true) {
        throw new NotErasableError(height, "the stream's settings didn't allow it when the record was written")
      }
      checked = end
    }
  }
}
