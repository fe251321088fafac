/** A request is one frame, because only a frame is written whole or not at all. */
import { TooLargeError } from '../../../base/errors.js'
import { padded } from '../../../chain/frames/frame-layout.js'
import { FRAME_BLOCKS_MAX, FRAME_HEADER_BYTES, batchBytesMax, LARGE_BLOCK_BYTES_MAX } from '../../../chain/index.js'
import { recordBytesMaxOf } from '../../../client/write/frame-size.js'
import { bytesInFrame } from '../../../client/write/shared-frame.js'
import { HttpError } from '../problem.js'
import type { Settings } from '../../../chain/index.js'

/** Counts the blocks of one frame. A single block may be larger than a frame, if its stream allows that. */
export class RequestSize {
  readonly #recordBytesMax: number
  readonly #bytesMax: number
  #count = 0
  #bytes = FRAME_HEADER_BYTES

  constructor (settings: Settings) {
    this.#recordBytesMax = recordBytesMaxOf(settings)
    this.#bytesMax = batchBytesMax({ capacity: settings.segmentBytes, settings })
  }

  /** Returns true if the frame has room for further blocks. */
  fits (blocks: readonly Uint8Array[]): boolean {
    return this.#count + blocks.length <= FRAME_BLOCKS_MAX &&
      padded(this.#bytes + bytesInFrame(blocks)) <= this.#bytesMax
  }

  /** @throws {TooLargeError} {@link HttpError} at the first block that doesn't fit */
  add (blocks: readonly Uint8Array[]): void {
    for (const block of blocks) {
      if (block.length > this.#recordBytesMax) {
        throw recordTooLarge(block.length, this.#recordBytesMax)
      }
      if (this.#count > 0 && !this.fits([block])) {
        throw new HttpError(
          413,
          `Nothing was written, because only the first ${this.#count} records fit into one request. It can have ${FRAME_BLOCKS_MAX} records, which may take ${this.#bytesMax} bytes on disk. Send smaller requests. Give the IdempotentProducer of Durable Streams a lower maxBatchBytes, such as 262144`
        )
      }
      this.#count++
      this.#bytes += bytesInFrame([block])
    }
  }
}

export function recordTooLarge (bytes: number, bytesMax: number): Error {
  const err = new TooLargeError('A record', bytes, bytesMax)
  if (bytesMax < LARGE_BLOCK_BYTES_MAX) {
    err.message += '. Send smaller records, or allow larger ones with: catenary stream alter NAME --record-size 8MiB'
  }

  return err
}
