/** The command `prove --from`, which prints the file that an auditor verifies. */
import { encodeProof } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { proveRange } from '../../client/read/prove-range.js'
import { heightsToProve } from '../../client/read/range-to-prove.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import type { LocalContext } from '../command.js'
import type { ProvingStream } from '../../client/read/prove-range.js'
import type { PositionedStream, RangePositions } from '../../client/read/range-to-prove.js'

type RangeSource = ProvingStream & PositionedStream & { readonly name: string }

/**
 * Prints consecutive proofs of all blocks between two positions.
 *
 * @throws {InvalidArgumentError} if the range is empty
 * @throws {TrimmedError} if its beginning was trimmed; and the other errors of `prove`
 */
export async function printRange (
  stream: RangeSource,
  positions: RangePositions,
  { terminal: { interrupt: signal, stdout }, output }: LocalContext
): Promise<void> {
  const { from, to } = await heightsToProve(stream, positions, signal)
  if (from >= to) {
    throw new InvalidArgumentError(
      `nothing to prove: the range of ${stream.name} begins at height ${from}, and ends before height ${to}. Choose an earlier --from, or a later --until`
    )
  }

  let end = from
  let proofs = 0
  let bytes = 0
  for await (const proof of proveRange(stream, { from, to, signal })) {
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
