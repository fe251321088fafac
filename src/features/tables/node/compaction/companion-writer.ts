/** Writes the blocks of a generation to a companion. Only nodes may. */
import { unlessAborted } from '../../../../base/abort.js'
import { encodeCompanionBlock, FrameBuilder, survivorProducerOf } from '../../../../chain/index.js'
import { IdempotentWriter, writingAs } from '../../../pipelines/client/idempotent-writer.js'
import { AppendQueue } from '../../../../client/write/append-queue.js'
import { lastSequenceOf } from '../../../../client/write/sequence-writer.js'
import type { Height, Sequence, Settings, StreamId } from '../../../../chain/index.js'
import type { IdempotentWriterOptions, TargetContext } from '../../../pipelines/client/idempotent-writer.js'

export class CompanionWriter {
  readonly #options: IdempotentWriterOptions

  constructor (companion: { readonly id: StreamId, readonly settings: Settings }, context: TargetContext) {
    this.#options = writingAs('', companion.id, companion, context)
  }

  /**
   * Appends a plan or a manifest, and returns its height. It has no producer, because erasures take every sequence for
   * a survivor's height. So a retry may write it twice.
   */
  async append (block: Parameters<typeof encodeCompanionBlock>[0], signal: AbortSignal): Promise<Height> {
    const { context, clock, deadlineMs: ackTimeoutMs } = this.#options
    const queue = new AppendQueue(context, '', this.#options, () => {})
    const builder = new FrameBuilder({ clock })
    builder.add(encodeCompanionBlock(block))
    try {
      const { acked } = queue.push({ frame: builder.finish(), follows: 0, ack: 'quorum', ackTimeoutMs })
      return (await unlessAborted(acked, signal))[0]!.height
    } finally {
      queue.close()
    }
  }

  /** Returns a writer of a plan's survivors, and the last sequence that the companion has of them. */
  async survivors (
    planHash: Uint8Array,
    signal: AbortSignal
  ): Promise<{ readonly writer: IdempotentWriter, readonly last: Sequence }> {
    const options = { ...this.#options, ...survivorProducerOf(planHash) }
    const last = await lastSequenceOf(options, signal)

    return { writer: new IdempotentWriter(options, { upTo: 0, last, targetEnd: 0 }, last, () => {}), last }
  }
}
