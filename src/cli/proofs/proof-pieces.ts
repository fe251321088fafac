import { open } from 'node:fs/promises'
import { encodeProof } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import type { Height } from '../../chain/index.js'
import type { Stream, Writer } from '../../api/surface.js'
import type { ProgressCounter } from '../output/progress-counter.js'

/**
 * approximate bytes of frames in a piece, if there are no other writers: creating a proof takes four times as much
 * memory
 */
const PIECE_BYTES = 8 * 1024 * 1024
/** maximum overhead of a block, which may be alone in its frame */
const BLOCK_OVERHEAD_BYTES = 160

interface Piece {
  readonly from: Height
  readonly to: Height
}

/**
 * Splits a large proof into pieces, since each is created and checked in memory: a proof for each. The writer
 * verifies the receipts of its frames, so these heights have its blocks.
 */
export class ProofPieces {
  readonly #writer: Writer
  readonly #tally: ProgressCounter
  readonly #pieces: Piece[] = []
  #bytes = 0

  constructor (writer: Writer, tally: ProgressCounter) {
    this.#writer = writer
    this.#tally = tally
  }

  /** height after the last block of the pieces */
  get end (): Height {
    return this.#pieces.at(-1)?.to ?? 0
  }

  /** Counts written blocks, and ends the piece once there are enough. */
  async wrote (blocks: readonly Uint8Array[]): Promise<void> {
    this.#bytes += blocks.reduce((sum, { length }) => sum + length + BLOCK_OVERHEAD_BYTES, 0)
    if (this.#bytes > PIECE_BYTES) {
      await this.finish()
    }
  }

  /** Ends the piece, once its blocks are acknowledged. */
  async finish (): Promise<void> {
    if (this.#bytes === 0 && this.#pieces.length > 0) {
      return
    }
    await this.#writer.flush()
    const { first, last } = this.#tally
    if (first == null || last == null) {
      throw new InvalidArgumentError('--proof: there is nothing to prove, because no block was written')
    }
    // without gaps, even if others write as well
    this.#pieces.push({ from: this.#pieces.at(-1)?.to ?? first, to: last + 1 })
    this.#bytes = 0
  }

  /** Creates the proofs, and writes them to the file one after another. */
  async save (stream: Stream, path: string): Promise<void> {
    const file = await written(open(path, 'w'))
    try {
      for (const { from, to } of this.#pieces) {
        for (let next = from; next < to;) {
          const proof = await stream.prove({ height: next, count: to - next, producer: this.#writer.producer })
          await written(file.writeFile(encodeProof(proof)))
          next = proof.to
        }
      }
    } finally {
      await file.close()
    }
  }
}

async function written<T> (step: Promise<T>): Promise<T> {
  try {
    return await step
  } catch (err) {
    throw new InvalidArgumentError(
      `the blocks were appended, but the proof could not be written: ${(err as Error).message}`,
      { cause: err }
    )
  }
}
