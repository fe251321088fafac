import { unlessAborted } from '../../base/abort.js'
import { ProducerForgottenError, SequenceGapError } from '../../base/errors.js'
import { FrameBuilder } from '../../chain/index.js'
import { AppendQueue } from './append-queue.js'
import type { Sequence } from '../../chain/index.js'
import type { AppendContext, AppendQueueOptions } from './append-queue.js'

const ACK_TIMEOUT_MS = 10_000
/** a predecessor that never matches: the request only returns the producer's state */
const NEVER = Number.MAX_SAFE_INTEGER - 1
/** an encoded record with an empty key and value, which every stream accepts */
const NOTHING = Uint8Array.of(0, 1, 0)

export interface ProducerOptions extends AppendQueueOptions {
  readonly context: AppendContext
  /** as in `AppendRequest`, with its id */
  readonly producerName: string
  readonly producer: Uint8Array
}

/** Returns the producer's last committed sequence; 0 if it has none. */
export async function lastSequenceOf (
  options: ProducerOptions,
  signal?: AbortSignal
): Promise<Sequence> {
  const { context, producerName, producer, clock } = options
  const queue = new AppendQueue(context, producerName, options, () => {})
  const builder = new FrameBuilder({ producer, sequences: true, clock })
  builder.add(NOTHING, NEVER)
  try {
    const frame = builder.finish()
    await unlessAborted(
      queue.push({ frame, follows: NEVER - 1, ack: 'quorum', ackTimeoutMs: ACK_TIMEOUT_MS }).acked,
      signal
    )
    return NEVER
  } catch (err) {
    if (err instanceof SequenceGapError) {
      return err.expected - 1
    }
    if (err instanceof ProducerForgottenError) {
      return 0
    }
    throw err
  } finally {
    queue.close()
  }
}
