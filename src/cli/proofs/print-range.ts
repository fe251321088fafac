/** The command `prove --from`, which prints the file that an auditor verifies. */
import { encodeProof } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { proveRange } from './prove-range.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import type { CallOptions, From } from '../../api/surface.js'
import type { Height } from '../../chain/index.js'
import type { LocalContext } from '../command.js'
import type { ProvingStream } from './prove-range.js'

/** The first proof is small, because the size of the records isn't known yet. It has up to 64 blocks. */
const ASSUMED_BLOCK_BYTES = 128 * 1024

/** One partition, in a cluster or in an archive. */
interface RangeSource extends ProvingStream {
  readonly name: string
  heightOf(position: From, options: CallOptions): Promise<Height>
  heightAt(time: Date, options: CallOptions): Promise<Height>
  compaction(options: CallOptions): Promise<{ readonly horizon: Height } | undefined>
}

interface Positions {
  readonly from: From
  /** @default the end, at the time of the call */
  readonly until: From | undefined
}

/**
 * Prints consecutive proofs of all blocks between two positions.
 *
 * @throws {InvalidArgumentError} if the range is empty
 * @throws {TrimmedError} if its beginning was trimmed; and the other errors of `prove`
 */
export async function printRange (
  stream: RangeSource,
  positions: Positions,
  { terminal: { interrupt: signal, stdout }, output }: LocalContext
): Promise<void> {
  const { from, to } = await heightsOf(stream, positions, signal)
  if (from >= to) {
    throw new InvalidArgumentError(
      `nothing to prove: the range of ${stream.name} begins at height ${from}, and ends before height ${to}. Choose an earlier --from, or a later --until`
    )
  }

  let end = from
  let proofs = 0
  let bytes = 0
  for await (const proof of proveRange(stream, { from, to, blockBytes: ASSUMED_BLOCK_BYTES, signal })) {
    const file = encodeProof(proof)
    await output.write(file)
    if (stdout.destroyed) {
      return // The reader of the pipe has ended.
    }
    end = proof.to
    proofs++
    bytes += file.length
  }
  await output.summary({ from, to: end, proofs, bytes }, [
    `proved the heights ${from} to ${end - 1} of ${stream.name}: ${formatCount(proofs, 'proof')}, ${formatSize(bytes)}`
  ], true)
}

/** Returns the heights `[from, to)`. The compacted part of a stream has no chain, so `start` is the height after it. */
async function heightsOf (
  stream: RangeSource,
  { from, until }: Positions,
  signal: AbortSignal
): Promise<{ readonly from: Height, readonly to: Height }> {
  // As in a read that doesn't follow the stream, a time in the future is the stream's end.
  const heightOf = async (position: From): Promise<Height> =>
    position instanceof Date ? await stream.heightAt(position, { signal }) : await stream.heightOf(position, { signal })
  const compaction = from === 'start' ? await stream.compaction({ signal }) : undefined
  const kept = await heightOf('start')
  const first = compaction?.horizon ?? await heightOf(from)
  const end = await heightOf('end')
  const last = until == null ? end : await heightOf(until)

  // `heightOf` accepts a trimmed height if only control blocks, such as a seal, were trimmed from there on.
  return { from: Math.max(first, kept), to: Math.min(last, end) }
}
