import { pipelineProducerId, pipelineProducerName, pipelineStreamName } from '../../../chain/index.js'
import { StreamNotFoundError, TailMismatchError } from '../../../base/errors.js'
import { signPipelineCheckpoint } from './checkpoint.js'
import type { Signer, StreamId } from '../../../chain/index.js'
import type { StreamSettings } from '../../../client/stream-settings.js'
import type { Partition, StreamsOfCluster } from '../../../client/partition.js'
import type { Producer } from '../../../client/write/sequence-writer.js'

const SEGMENT_BYTES = 1024 * 1024
const KEPT_BYTES = 4 * 1024 * 1024

/** the instance id in the checkpoint of a dead-letter stream. The instances of pipelines have random ids */
export const DEAD_LETTERS_RUN = '00'.repeat(16)

export interface OwnStreamOptions {
  readonly target: Partition
  /** the pipeline's name */
  readonly name: string
  readonly streams: StreamsOfCluster
}

/**
 * Opens a pipeline's own stream, which has its checkpoints, and creates it if it doesn't exist. A client that may
 * append to this stream may also write to the target under the pipeline's producer.
 */
export async function openPipelineStream (
  { target, name, streams }: OwnStreamOptions,
  signal: AbortSignal
): Promise<Partition> {
  const { replication, writers, admins } = target.settings

  return await openOrCreate(streams, pipelineStreamName(target.name, name), {
    replication,
    segmentBytes: SEGMENT_BYTES,
    retention: { bytes: KEPT_BYTES },
    writers,
    readers: writers,
    admins: [...new Set([...admins, streams.peerId])]
  }, signal)
}

/** Opens a stream, and creates it with these settings if it doesn't exist. An existing stream keeps its settings. */
export async function openOrCreate (
  streams: StreamsOfCluster,
  name: string,
  settings: StreamSettings,
  signal: AbortSignal
): Promise<Partition> {
  try {
    return await streams.openPartition(name, { signal })
  } catch (err) {
    if (!(err instanceof StreamNotFoundError)) {
      throw err
    }
  }

  return await streams.createPartition(name, settings, { ifExists: 'open', acceptDifferences: true, signal })
}

/**
 * Records in the stream `own` that `target` has copies of the blocks of `source`, unless that is recorded already. This
 * is written in the form of a pipeline's checkpoint, so that `pipeline list` and `pipeline verify` find the copies.
 */
export async function recordOrigin (
  own: Partition,
  source: StreamId,
  target: StreamId,
  signer: Signer,
  signal: AbortSignal
): Promise<void> {
  if ((await own.tail({ signal })).token != null) {
    return
  }
  const checkpoint = {
    run: DEAD_LETTERS_RUN,
    peer: signer.peerId,
    source,
    target,
    begun: 0,
    upTo: 0,
    targets: [],
    runs: 1,
    released: true,
    doubted: false,
    erasedTo: 0,
    openErasures: 0
  }
  await own.append(await signPipelineCheckpoint(checkpoint, own.id, signer), { expectTail: 'empty', signal }).catch(
    (err: unknown) => {
      if (!(err instanceof TailMismatchError)) {
        throw err
      }
    }
  )
}

/**
 * Returns the producer under which the pipeline `name` writes its results for the partition `source`. It doesn't depend
 * on a client's key, so any instance can continue it.
 */
export function producerOf (name: string, source: StreamId): Producer {
  const producerName = pipelineProducerName(name, source)

  return { producerName, producer: pipelineProducerId(producerName) }
}
