import { RecordNotFoundError, TooLargeError } from '../../base/errors.js'
import { BlockKind, bytesEqual, concat, encodeProofBlock, parseToken } from '../../chain/index.js'
import type { Frame, Height, Proof } from '../../chain/index.js'

/**
 * the maximum total size of a proof's blocks, in bytes. It is limited because proofs are created and verified in memory
 */
const BLOCKS_BYTES_MAX = 32 * 1024 * 1024

/** The blocks of a proof: those in `[from, to)` with their data, and those up to `until` without. */
export interface ProofRange {
  readonly from: Height
  readonly to: Height
  readonly until: Height
  /** the proof includes the data of only this producer's blocks @default the data of all blocks */
  readonly producer?: Uint8Array | undefined
  /** the token that the first block must have @default any */
  readonly token?: string | undefined
  /** a lower limit than the usual one for the size of the blocks */
  readonly bytesMax?: number | undefined
}

/**
 * Encodes the blocks of a range for a proof. Returns undefined if the verified frames have no block of that range.
 *
 * @throws {RecordNotFoundError} {@link TooLargeError}
 */
export async function proofBlocksOf (
  batches: AsyncIterable<{ readonly frames: readonly Frame[] }>,
  { from, to, until, producer, token, bytesMax = Infinity }: ProofRange
): Promise<Pick<Proof, 'prevHash' | 'blocksBytes'> | undefined> {
  const limit = Math.min(bytesMax, BLOCKS_BYTES_MAX)
  const blocks: Uint8Array[] = []
  let prevHash: Uint8Array | undefined
  let bytes = 0

  for await (const { frames } of batches) {
    for (const frame of frames) {
      const hasData = frame.kind === BlockKind.data && (producer == null || bytesEqual(frame.producer, producer))
      for (const cursor = frame.cursor(); cursor.next();) {
        const { height, index } = cursor
        if (height === from && token != null && !bytesEqual(frame.hashOf(index), parseToken(token).block)) {
          // A node has acknowledged the token's block at this height, but the stream has another block there.
          throw new RecordNotFoundError(token)
        }
        if (height >= from && height < until) {
          prevHash ??= Uint8Array.from(frame.hashBefore(index))
          const block = encodeProofBlock(cursor, hasData && height < to)
          bytes += block.length
          blocks.push(block)
        }
      }
    }
    if (bytes > limit) {
      throw new TooLargeError('A proof of these records', bytes, limit)
    }
  }

  return prevHash && { prevHash, blocksBytes: concat(blocks) }
}
