import { pipelineStreamName } from '../../../chain/index.js'
import { StreamNotFoundError, TailMismatchError } from '../../../base/errors.js'
import { signPipelineCheckpoint } from './checkpoint.js'
import type { Signer, StreamId } from '../../../chain/index.js'
import type { StreamSettings } from '../../../client/options.js'
import type { PipedStream, StreamsOfCluster } from './streams.js'

const SEGMENT_BYTES = 1024 * 1024
const KEPT_BYTES = 4 * 1024 * 1024

/** the run in the checkpoint of a dead-letter stream; those of pipelines are random */
export const DEAD_LETTERS_RUN = '00'.repeat(16)

export interface OwnStreamOptions {
  readonly target: PipedStream
  /** of the pipeline */
  readonly name: string
  readonly streams: StreamsOfCluster
}

/**
 * Opens a pipeline's own stream, and creates it if it doesn't exist. A client that may append to it may write to the
 * target as that pipeline.
 */
export async function openPipelineStream (
  { target, name, streams }: OwnStreamOptions,
  signal: AbortSignal
): Promise<PipedStream> {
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

/** Opens a stream, and creates it with these settings if it doesn't exist. An existing one keeps its own. */
export async function openOrCreate (
  streams: StreamsOfCluster,
  name: string,
  settings: StreamSettings,
  signal: AbortSignal
): Promise<PipedStream> {
  try {
    return await streams.openPartition(name, { signal })
  } catch (err) {
    if (!(err instanceof StreamNotFoundError)) {
      throw err
    }
  }

  return await streams.createPartition(name, settings, { ifExists: 'open', signal })
}

/** Writes the origin of the copies in the form of a pipeline's checkpoint, which `pipeline verify` uses. */
export async function recordOrigin (
  own: PipedStream,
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
    last: 0,
    targetEnd: 0,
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
