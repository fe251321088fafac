/**
 * Checks whether the data of blocks can be erased. The node that receives a request does so before anything is
 * recorded.
 */
import { bytesEqual, firstSegment, namedBySeal, rangesWithin } from '../../chain/index.js'
import { BlockNotFoundError, NotErasableError, TrimmedError } from '../../base/errors.js'
import { listSeals } from '../routing/segment-listing.js'
import type { Height, HeightRange, Settings } from '../../chain/index.js'
import type { SegmentInfo } from '../../protocols/directory/service.js'
import type { Prover } from '../read/prover.js'
import type { ReaderContext } from '../read/read-plan.js'

export interface RequestedErasure {
  /** heights of the blocks, ascending */
  readonly ranges: readonly HeightRange[]
  /** hash of the last block, which identifies all of them */
  readonly lastHash: Uint8Array
}

export interface ErasableStream {
  readonly context: ReaderContext
  readonly prover: Pick<Prover, 'certify'>
  /** returns the hash of a block; undefined if there is none */
  readonly hashAt: (height: Height, signal: AbortSignal) => Promise<Uint8Array | undefined>
}

/**
 * Checks that these are the requested blocks, that no others can take their heights, and that the settings of their
 * segments allow erasing. With durability `interval`, a power failure can remove blocks that only few disks have, and
 * later ones get their heights: so the last of the blocks has to be on the disks of a majority.
 *
 * @throws {NotErasableError} naming the first block that can't be erased
 */
export async function checkErasable (
  { ranges, lastHash }: RequestedErasure,
  { context, prover, hashAt }: ErasableStream,
  signal: AbortSignal
): Promise<void> {
  const last = ranges.at(-1)!.to - 1
  const segments = await prover.certify(last, signal).catch((err: unknown) => {
    throw err instanceof BlockNotFoundError || err instanceof TrimmedError
      ? new NotErasableError(last, err instanceof TrimmedError ? 'it was trimmed' : 'there is no such block')
      : err
  })
  const hash = await hashAt(last, signal)
  if (hash == null || !bytesEqual(hash, lastHash)) {
    throw new NotErasableError(last, 'another block has taken its height after a power failure')
  }

  const touched = segments.flatMap((segment, index) => {
    const { baseHeight } = segment
    const [first] = rangesWithin(ranges, baseHeight, segments[index + 1]?.baseHeight ?? Infinity)
    return first == null ? [] : [{ segment, first: Math.max(first.from, baseHeight) }]
  })
  const settings = await settingsOf(touched.map(({ segment }) => segment), context, signal)
  const kept = touched.find((_, index) => settings[index]!.erasable !== true)
  if (kept != null) {
    throw new NotErasableError(kept.first, "the stream's settings didn't allow it when the block was written")
  }
}

/** Returns the settings of segments in ascending order, which the seals before them contain. */
async function settingsOf (
  segments: readonly SegmentInfo[],
  context: ReaderContext,
  signal: AbortSignal
): Promise<Settings[]> {
  const { metadata, stream } = context
  const from = Math.max(0, segments[0]!.number - 1)
  const seals = await listSeals(context, stream, segments.at(-1)!.number, signal, from)

  return await Promise.all(segments.map(async ({ number }) => {
    if (number > 0) {
      return namedBySeal(stream, seals[number - 1 - from]!.frameBytes)!.descriptor.settings
    }
    const genesis = context.genesisBytes ?? await metadata.genesis(stream, signal)
    if (genesis == null) {
      throw metadata.unavailable(stream)
    }
    return firstSegment(genesis).descriptor.settings
  }))
}
