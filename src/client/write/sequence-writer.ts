/**
 * Writes blocks whose sequences the caller chooses. The master writes each sequence only once, so another process can
 * take over the writing, or even write the same blocks concurrently.
 */
import { unlessAborted } from '../../base/abort.js'
import { ProducerForgottenError, SequenceGapError, TooLargeError } from '../../base/errors.js'
import {
  FrameBuilder,
  LARGE_BLOCK_BYTES_MAX,
  LARGE_FRAME_BYTES_MAX,
  PROBE_SEQUENCE,
  signRecord
} from '../../chain/index.js'
import { AppendQueue } from './append-queue.js'
import { recordBytesMax } from './frame-size.js'
import { probeFrame } from './probe-frame.js'
import { ANSWER_TIMEOUT_MS } from './write-options.js'
import { stamped } from '../authors/signing.js'
import type { Codec, Frame, Height, Sequence } from '../../chain/index.js'
import type { ResolvedClientOptions } from '../options.js'
import type { AckedBatch } from './acked-batch.js'
import type { AppendContext, QueuedAppend } from './append-queue.js'

const DEADLINE_MS = 60_000
const ACK_TIMEOUT_MS = 10_000
const FRAME_BYTES = 256 * 1024

/** The parts of a `Partition` that a `SequenceWriter` needs. */
export interface WrittenPartition {
  readonly context: AppendContext & { readonly options: Pick<ResolvedClientOptions, 'clock' | 'backoff'> }
  readonly batchBytesMax: number
}

type NumberedFrame = Pick<QueuedAppend, 'frame' | 'follows' | 'sign'>

export interface Producer {
  /** the producer's name, as in `AppendRequest`. `producer` is the id that is derived from the name */
  readonly producerName: string
  readonly producer: Uint8Array
  /** the writer fails after this time without an acknowledgement, in ms @default 60_000 */
  readonly deadlineMs?: number
  /**
   * lets the master search the stream for the producer's last block, if the producer was evicted from the master's
   * table of producers
   * @default false
   */
  readonly isSearched?: boolean
  /** signs each record with the client's key @default false */
  readonly sign?: boolean
  /** for copies: the value of the last `StaleCopyError` before their originals were read @default 0 */
  readonly readSince?: Height | undefined
}

/**
 * Writes one producer's blocks to a partition. Their sequences must ascend, and may have gaps. After a failure, the
 * writer can't be used again.
 */
export class SequenceWriter {
  /**
   * the codec with which the blocks for the next frames were compressed when the caller received them; undefined if
   * they weren't compressed
   */
  codec: Codec | undefined
  readonly #target: WrittenPartition
  readonly #producer: Uint8Array
  readonly #sign: boolean
  readonly #queue: AppendQueue
  /** the first sequence of each frame that isn't acknowledged, including the frame that is being filled */
  readonly #unacked: Sequence[] = []
  #builder: FrameBuilder | undefined
  #frameLength = 0
  #last: Sequence
  /** the producer's last sequence as the master will know it once the frames in flight are written */
  #follows: Sequence
  #acked: { readonly last: Sequence, readonly end: Height } | undefined
  #settled = Promise.withResolvers<void>()

  /** Returns a writer that continues after the producer's last block. */
  static async open (target: WrittenPartition, producer: Producer, signal?: AbortSignal): Promise<SequenceWriter> {
    return new SequenceWriter(target, producer, { follows: await lastSequenceOf(target, producer, signal) })
  }

  /**
   * @param follows - the producer's last sequence as the master knows it; 0 if it knows none
   * @param last - `write` skips blocks up to this sequence, because the target partition has them @default `follows`
   * @param onFailure - called with the error that ended the writer
   */
  constructor (
    target: WrittenPartition,
    producer: Producer,
    { follows, last = follows }: { readonly follows: Sequence, readonly last?: Sequence },
    onFailure?: (err: Error) => void
  ) {
    this.#target = target
    this.#producer = producer.producer
    this.#sign = producer.sign === true
    this.#last = last
    this.#follows = follows
    this.#queue = queueOf(target, producer, () => {
      this.#settled.resolve()
      this.#settled = Promise.withResolvers()
      if (this.#queue.failure != null) {
        onFailure?.(this.#queue.failure)
      }
    })
  }

  /** the last sequence that the target partition will have once all blocks are acknowledged */
  get last (): Sequence {
    return this.#last
  }

  /** the first sequence that was given to `write` and isn't acknowledged, if any */
  get firstUnacked (): Sequence | undefined {
    return this.#unacked[0]
  }

  /** the last sequence that was acknowledged to this writer, and the height after its block */
  get acked (): { readonly last: Sequence, readonly end: Height } | undefined {
    return this.#acked
  }

  /** bytes in flight */
  get bytes (): number {
    return this.#queue.bytes
  }

  /** Sets `codec` for the following blocks, and leaves the earlier blocks with theirs. */
  switchCodec (codec: Codec | undefined): void {
    if (codec !== this.codec) {
      this.flush()
      this.codec = codec
    }
  }

  /** Writes a copy of the data, unless the target partition already has that sequence. @throws {TooLargeError} */
  write (given: Uint8Array, sequence: Sequence, salt?: Uint8Array): void {
    if (sequence <= this.#last) {
      return
    }
    const { context } = this.#target
    const data = this.#sign ? signRecord(stamped(given, context), context.stream, context.connector.signer) : given
    if (this.#builder?.add(data, sequence, salt) !== true) {
      this.flush()
      const { batchBytesMax: bytesMax, context: { options: { clock } } } = this.#target
      const bytesExpected = this.#frameLength + (this.#frameLength >> 4)
      const builder = new FrameBuilder({
        producer: this.#producer,
        sequences: true,
        bytesMax,
        // The largest possible size limit is used here, because the stream's own limit may have grown since the target
        // partition was opened. The master checks the stream's limit.
        largeBytesMax: recordBytesMax(LARGE_FRAME_BYTES_MAX),
        bytesExpected,
        clock
      })
      if (!builder.add(data, sequence, salt)) {
        throw new TooLargeError('A record', data.length, LARGE_BLOCK_BYTES_MAX)
      }
      this.#builder = builder
      this.#unacked.push(sequence)
    }
    this.#last = sequence
    if (this.#builder.length >= FRAME_BYTES) {
      this.flush()
    }
  }

  /** Sends the open frame. */
  flush (): void {
    if (this.#builder == null) {
      return
    }
    const frame = this.#builder.finish()
    const follows = this.#follows
    const last = this.#last
    this.#builder = undefined
    frame.codec = this.codec
    this.#frameLength = frame.length
    this.#follows = last
    push(this.#queue, { frame, follows, sign: this.#sign }).then(parts => {
      const { height, count } = parts.at(-1)!
      this.#unacked.shift()
      this.#acked = { last, end: height + count }
      this.#settled.resolve()
      this.#settled = Promise.withResolvers()
    }, (err: Error) => {
      this.#queue.fail(err)
    })
  }

  /**
   * Resolves when at most `bytes` bytes are in flight. If `bytes` is 0 or omitted, it sends the remaining blocks, and
   * resolves when all blocks are acknowledged.
   *
   * @throws the error that ended the writer
   */
  async drained (bytes = 0, signal?: AbortSignal): Promise<void> {
    if (bytes === 0) {
      this.flush()
    }
    while (this.#queue.failure == null && (bytes === 0 ? this.#unacked.length > 0 : this.#queue.bytes > bytes)) {
      await unlessAborted(this.#settled.promise, signal)
    }
    if (this.#queue.failure != null) {
      throw this.#queue.failure
    }
  }

  close (): void {
    this.#queue.close()
  }
}

/** Returns the producer's last committed sequence; 0 if it has none. */
export async function lastSequenceOf (
  target: WrittenPartition,
  producer: Producer,
  signal?: AbortSignal
): Promise<Sequence> {
  try {
    const { frame, follows } = probeFrame(producer.producer, target.context.options.clock)
    await appendFrame(target, producer, frame, follows, signal)
    return PROBE_SEQUENCE
  } catch (err) {
    if (err instanceof SequenceGapError) {
      return err.expected - 1
    }
    if (err instanceof ProducerForgottenError) {
      return 0
    }
    throw err
  }
}

/** Appends a single frame, and returns its first height. */
export async function appendFrame (
  target: WrittenPartition,
  producer: Omit<Producer, 'producer'>,
  frame: Frame,
  follows: Sequence,
  signal?: AbortSignal
): Promise<Height> {
  const queue = queueOf(target, producer, () => {})
  try {
    const [first] = await unlessAborted(push(queue, { frame, follows }), signal)
    return first!.height
  } finally {
    queue.close()
  }
}

function queueOf (
  { context }: WrittenPartition,
  { producerName, deadlineMs = DEADLINE_MS, isSearched, readSince }: Omit<Producer, 'producer'>,
  onSettled: () => void
): AppendQueue {
  const { clock, backoff } = context.options
  const resumes = isSearched === true ? 'afterNewBlock' : undefined

  return new AppendQueue(
    context,
    producerName,
    { deadlineMs, answerTimeoutMs: ANSWER_TIMEOUT_MS, clock, backoff, resumes, readSince },
    onSettled
  )
}

async function push (queue: AppendQueue, append: NumberedFrame): Promise<readonly AckedBatch[]> {
  const { codec } = append.frame
  const packing = codec == null ? undefined : { content: 'bytes' as const, codec }

  return await queue.push({ ...append, packing, ack: 'quorum', ackTimeoutMs: ACK_TIMEOUT_MS }).acked
}
