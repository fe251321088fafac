/**
 * Checks whether the data of blocks can be erased. The node that receives a request does so before anything is
 * recorded.
 */
import { bytesEqual, namedBySeal } from '../../chain/index.js'
import { BlockNotFoundError, InvalidArgumentError, NotErasableError, TrimmedError } from '../../base/errors.js'
import type { Descriptor, HeightRange } from '../../chain/index.js'
import type { Stream } from '../../client/index.js'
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
export async function checkErasable (requested: RequestedErasure, stream: Stream, signal?: AbortSignal): Promise<void> {
  await stream.erasures.inspect(signal, async (chain, signal) => {
    await checkInChain(requested, chain, signal)
  })
}

/**
 * Checks that a compaction may remove records from the kept segments below a number.
 *
 * @param descriptor - names the first segment that is kept
 * @throws {InvalidArgumentError} if one of them was written while the stream wasn't erasable
 */
export async function checkCompactable (
  stream: Stream,
  { firstKept }: Descriptor,
  to: number,
  signal: AbortSignal
): Promise<void> {
  const from = firstKept?.number ?? 0
  let { descriptor } = await stream.provenSegment(signal, from)
  for (const { frameBytes } of from < to ? await stream.seals(from, to, signal) : []) {
    const { descriptor: next } = namedBySeal(stream.id, frameBytes)!
    if (descriptor.settings.erasable !== true && (next.baseBytes ?? 0) > (descriptor.baseBytes ?? 0)) {
      throw notCompactable(descriptor)
    }
    descriptor = next
  }
}

/** Returns the error for a segment with records that aren't erasable. */
export function notCompactable ({ settings: { name }, baseHeight }: Descriptor): InvalidArgumentError {
  return new InvalidArgumentError(
    `${name} can't be compacted, because the records from height ${baseHeight} on were written while it wasn't erasable. Pipe it into a new stream with the setting`
  )
}

async function checkInChain (
  { ranges, lastHash }: RequestedErasure,
  { context, prover, hashAt }: ProvenChain,
  signal: AbortSignal
): Promise<void> {
  const last = ranges.at(-1)!.to - 1
  const lastSegment = await prover.certify(last, signal).catch((err: unknown) => {
    if (err instanceof TrimmedError && lastHash.length > 0) {
      return undefined // the requester has found it in a backup, and no other block can take its height
    }
    throw err instanceof BlockNotFoundError || err instanceof TrimmedError
      ? new NotErasableError(last, err instanceof TrimmedError ? 'it was trimmed' : 'there is no such block')
      : err
  })
  if (lastSegment != null && lastHash.length > 0) {
    const hash = await hashAt(last, signal)
    if (hash == null || !bytesEqual(hash, lastHash)) {
      throw new NotErasableError(last, 'another block has taken its height after a power failure')
    }
  }

  // trimmed blocks are checked as well, because backups may still have them
  const newest = lastSegment ?? await context.proven.newest(context, signal)
  let checked = 0
  for (const { from, to } of ranges) {
    for (let height = Math.max(from, checked); height < to; height = checked) {
      const { segment, end } = await context.proven.containing(context, height, newest, signal)
      if (segment.descriptor.settings.erasable !== true) {
        throw new NotErasableError(height, "the stream's settings didn't allow it when the block was written")
      }
      checked = end
    }
  }
}
