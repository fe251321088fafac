/** Proves a range of any size as consecutive proofs, of which only one is in memory at a time. */
import { recoveryOf } from '../../chain/index.js'
import { InvalidArgumentError, TooLargeError } from '../../base/errors.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Height, Proof } from '../../chain/index.js'
import type { ProveOptions } from './read-options.js'

/** the most blocks in one proof. With more, a file would hardly be smaller, and its verifiers would need more memory */
const BLOCKS_MAX = 8_192
/** the intended bytes of blocks in one proof. Creating a proof takes four times as much memory */
const PROOF_BYTES = 8 * 1024 * 1024
/** the factor by which the number of blocks can change from one attempt to the next, if little is known about them */
const STEP = 8
/** the blocks in the first proof, if their size isn't known */
const FIRST_BLOCKS = 64

export interface ProvingStream {
  prove(blocks: Pick<ProveOptions, 'height' | 'count' | 'producer' | 'bytesMax' | 'signal'>): Promise<Proof>
}

export interface RangeToProve {
  /** the heights `[from, to)` */
  readonly from: Height
  readonly to: Height
  /** the expected bytes of data in a block, which decide the size of the first proof */
  readonly blockBytes?: number
  /** the intended bytes of blocks in a proof. Only a proof of one block has over twice as many @default 8 MiB */
  readonly proofBytes?: number
  /** include only the data of this producer's blocks @default the data of all blocks */
  readonly producer?: Uint8Array | undefined
  readonly signal?: AbortSignal | undefined
}

/**
 * Yields proofs that together contain every block of a range. They continue after the gap of a recovery.
 *
 * @throws {InvalidArgumentError} if the range begins in the compacted part of the stream; and the errors of `prove`
 */
export async function* proveRange (
  stream: ProvingStream,
  { from, to, blockBytes, proofBytes, producer, signal }: RangeToProve
): AsyncGenerator<Proof, void, undefined> {
  const countFor = (bytes: number): number =>
    Math.max(1, Math.min(BLOCKS_MAX, Math.floor((proofBytes ?? PROOF_BYTES) / bytes)))
  let countMax = blockBytes == null ? FIRST_BLOCKS : countFor(blockBytes)

  for (let height = from; height < to;) {
    const count = Math.min(countMax, to - height)
    const bytesMax = proofBytes == null || count === 1 ? undefined : 2 * proofBytes
    let proof: Proof
    try {
      proof = await stream.prove({ height, count, ...onlyGiven({ producer, bytesMax, signal }) })
    } catch (err) {
      if (!(err instanceof TooLargeError) || count === 1) {
        throw err
      }
      countMax = Math.ceil(count / STEP)
      continue
    }
    if (proof.compacted != null) {
      throw new InvalidArgumentError(
        `height ${height} is in the compacted part of the stream, which has no chain. Prove from start, which begins after that part`
      )
    }
    yield proof
    height = heightAfter(proof)
    countMax = Math.min(countMax * STEP, countFor(proof.blocksBytes.length / (proof.to - proof.from)))
  }
}

/** Returns the height of the block that follows those of a proof. After a recovery's seal, it is beyond a gap. */
function heightAfter ({ to, receipt, recoveryFrame }: Proof): Height {
  if (recoveryFrame == null || to < receipt.end) {
    return to
  }

  return recoveryOf({ frameBytes: recoveryFrame, certificate: receipt })?.resumeAt ?? to
}
