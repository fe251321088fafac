import { FrameBuilder, frameBytesMax, pipelineProducerId, pipelineProducerName } from '../../../chain/index.js'
import { unlessAborted } from '../../../base/abort.js'
import { TooLargeError } from '../../../base/errors.js'
import { AppendQueue } from '../../../client/write/append-queue.js'
import { blockBytesMax } from '../../../client/write/frame-size.js'
import { heightBehind } from './checkpoint.js'
import type { Height, Sequence, StreamId } from '../../../chain/index.js'
import type { ResolvedClientOptions } from '../../../client/options.js'
import type { AppendContext } from '../../../client/write/append-queue.js'
import type { PipelinePlace } from './checkpoint.js'
import type { PipedStream } from './streams.js'
import type { ProducerOptions } from '../../../client/write/sequence-writer.js'

/** maximum bytes in flight to the target */
export const IN_FLIGHT_BYTES = 8 * 1024 * 1024
const DEADLINE_MS = 60_000
const ANSWER_TIMEOUT_MS = 5_000
const FRAME_BYTES = 256 * 1024
const ACK_TIMEOUT_MS = 10_000

export interface IdempotentWriterOptions extends ProducerOptions {
  /** the target stream's limit */
  readonly frameBytesMax: number
}

/** The context of a client that writes to a pipeline's target. */
export type TargetContext = AppendContext & { readonly options: Pick<ResolvedClientOptions, 'clock' | 'backoff'> }

/** Returns the options of a writer that writes to `target` what the pipeline `name` makes of the stream `source`. */
export function writingAs (
  name: string,
  source: StreamId,
  target: Pick<PipedStream, 'settings'>,
  context: TargetContext
): IdempotentWriterOptions {
  const producerName = pipelineProducerName(name, source)
  const { clock, backoff } = context.options

  return {
    context,
    producerName,
    producer: pipelineProducerId(producerName),
    frameBytesMax: frameBytesMax({ capacity: target.settings.segmentBytes, settings: target.settings }),
    deadlineMs: DEADLINE_MS,
    answerTimeoutMs: ANSWER_TIMEOUT_MS,
    clock,
    backoff
  }
}

/**
 * Writes blocks with given sequence numbers, which may have gaps, as a producer that doesn't belong to one client's
 * key.
 */
export class IdempotentWriter {
  readonly #options: IdempotentWriterOptions
  readonly #queue: AppendQueue
  #builder: FrameBuilder | undefined
  /** last sequence in the open frame, or in the last frame that was sent */
  #last: Sequence
  /** last sequence that the master knows, once the frames in flight are written */
  #follows: Sequence
  #place: PipelinePlace
  #upTo: Height
  /** all blocks of the source below this height are processed; reported with the next frame */
  #reached: Height
  /** number of unacknowledged frames; the position doesn't advance beyond the first of them */
  #open = 0
  #settled = Promise.withResolvers<void>()

  /**
   * @param follows - the producer's last sequence as the master knows it; 0 if it knows none
   * @param onFailure - called with the error that ended the writer
   */
  constructor (
    options: IdempotentWriterOptions,
    place: PipelinePlace,
    follows: Sequence,
    onFailure: (err: Error) => void
  ) {
    this.#options = options
    this.#place = place
    this.#upTo = this.#reached = place.upTo
    this.#last = place.last
    this.#follows = follows
    this.#queue = new AppendQueue(options.context, options.producerName, options, () => {
      this.#settled.resolve()
      this.#settled = Promise.withResolvers()
      if (this.#queue.failure != null) {
        onFailure(this.#queue.failure)
      }
    })
  }

  /** bytes in flight */
  get bytes (): number {
    return this.#queue.bytes
  }

  /** the position below which every block is acknowledged or left out */
  get place (): PipelinePlace {
    return this.#open === 0 && this.#builder == null ? { ...this.#place, upTo: this.#upTo } : this.#place
  }

  /** Writes a copy of the data. @throws {TooLargeError} */
  write (data: Uint8Array, sequence: Sequence): void {
    if (this.#builder?.add(data, sequence) !== true) {
      this.#send()
      const { producer, frameBytesMax, clock } = this.#options
      this.#builder = new FrameBuilder({
        producer,
        sequences: true,
        bytesMax: frameBytesMax,
        bytesExpected: FRAME_BYTES,
        clock
      })
      if (!this.#builder.add(data, sequence)) {
        this.#builder = undefined
        throw new TooLargeError('A block', data.length, blockBytesMax(frameBytesMax))
      }
    }
    this.#last = sequence
    if (this.#builder.length >= FRAME_BYTES) {
      this.#send()
    }
  }

  /** Records that all blocks of the source below a height are written or left out. */
  reached (upTo: Height): void {
    this.#reached = upTo
  }

  /** Sends the open frame. */
  flush (): void {
    this.#send()
    this.#upTo = this.#reached
  }

  /** Records that the target has no block of the producer between that of the sequence `last` and `targetEnd`. */
  hasSeen ({ last, targetEnd }: Pick<PipelinePlace, 'last' | 'targetEnd'>): void {
    if (last === this.#place.last) {
      this.#place = { ...this.#place, targetEnd: Math.max(targetEnd, this.#place.targetEnd) }
    }
  }

  /** Resolves when at most this many bytes are in flight. @throws the error that ended the writer */
  async drained (bytes = 0): Promise<void> {
    while (this.#queue.failure == null && !this.#queue.isEmpty && this.#queue.bytes > bytes) {
      await this.#settled.promise
    }
    if (this.#queue.failure != null) {
      throw this.#queue.failure
    }
  }

  /** Ends the writer with an error, which `onFailure` gets. */
  fail (err: Error): void {
    this.#queue.fail(err)
  }

  close (): void {
    this.#queue.close()
  }

  #send (): void {
    if (this.#builder == null) {
      return
    }
    const frame = this.#builder.finish()
    const last = this.#last
    const follows = this.#follows
    this.#builder = undefined
    this.#follows = last
    this.#open++
    this.#queue.push({ frame, follows, ack: 'quorum', ackTimeoutMs: ACK_TIMEOUT_MS }).acked.then(parts => {
      const { height, count } = parts.at(-1)!
      this.#open--
      this.#place = { upTo: heightBehind(last), last, targetEnd: height + count }
    }, (err: Error) => {
      this.#queue.fail(err)
    })
  }
}
