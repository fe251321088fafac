import { unlessAborted } from '../../../base/abort.js'
import { heightBehind } from './checkpoint.js'
import { IN_FLIGHT_BYTES, IdempotentWriter, writingAs } from './idempotent-writer.js'
import { recordOrigin, openPipelineStream } from './own-stream.js'
import { lastSequenceOf } from '../../../client/write/sequence-writer.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { TargetContext } from './idempotent-writer.js'
import type { PipedStream, StreamsOfCluster } from './streams.js'

/**
 * Writes copies of a stream's blocks to another stream, each once and in order, even if several processes do it or one
 * starts again. Like the blocks of a pipeline, each copy has the height of its original plus one as its sequence.
 */
export class CopyWriter {
  /** height in the source after the last original that was already copied when this writer was opened; 0 if none was */
  readonly next: Height
  readonly #writer: IdempotentWriter

  private constructor (writer: IdempotentWriter, next: Height) {
    this.#writer = writer
    this.next = next
  }

  /**
   * Registers the copies as those of a pipeline.
   *
   * @param name - the pipeline's name
   */
  static async open (
    name: string,
    source: StreamId,
    target: PipedStream,
    context: TargetContext,
    streams: StreamsOfCluster,
    signal: AbortSignal
  ): Promise<CopyWriter> {
    const own = await openPipelineStream({ target, name, streams }, signal)
    await recordOrigin(own, source, target.id, context.connector.signer, signal)
    const options = writingAs(name, source, target, context)
    const last = await lastSequenceOf(options)

    const next = heightBehind(last)

    return new CopyWriter(
      new IdempotentWriter(options, { upTo: next, last, targetEnd: 0 }, last, () => {/* thrown by the next call */}),
      next
    )
  }

  /**
   * Writes a copy of the block at `height` in the source. Waits while too much is unacknowledged.
   *
   * @throws the error that ended the writer
   */
  async write (data: Uint8Array, height: Height, signal?: AbortSignal): Promise<void> {
    this.#writer.write(data, height + 1)
    if (this.#writer.bytes > IN_FLIGHT_BYTES) {
      await unlessAborted(this.#writer.drained(IN_FLIGHT_BYTES), signal)
    }
  }

  /** Resolves when everything is acknowledged. @throws the error that ended the writer */
  async flush (signal?: AbortSignal): Promise<void> {
    this.#writer.flush()
    await unlessAborted(this.#writer.drained(), signal)
  }

  close (): void {
    this.#writer.close()
  }
}
