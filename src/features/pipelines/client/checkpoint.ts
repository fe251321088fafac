import { concat, fromText, idToHash } from '../../../chain/index.js'
import { InvalidArgumentError, UpgradeNeededError } from '../../../base/errors.js'
import { PipelineCheckpoint as PbCheckpoint } from './pb/pipeline.pb.js'
import type { Height, Sequence, Signer, StreamId, VerifySignature } from '../../../chain/index.js'
import type { ForwardedErasures } from './erasure-forwarder.js'
import type { TargetPlace } from './pb/pipeline.pb.js'

const DOMAIN = fromText('catenary/pipeline/1')

/** A pipeline's position in one partition of its source, and in each partition of its target. */
export interface PipelinePlace {
  /** height in the source below which all blocks are done */
  readonly upTo: Height
  /** what the pipeline has written to each partition of the target, by partition number */
  readonly targets: readonly TargetPlace[]
}

/** A pipeline's saved progress. Each checkpoint is one block in a separate stream, the pipeline's own stream. */
export interface PipelineCheckpoint extends PipelinePlace, ForwardedErasures {
  /** the random id of the instance that wrote the checkpoint, 32 hex digits */
  readonly run: string
  readonly peer: string
  readonly source: StreamId
  /** true if the source was selected as a single partition, and not as a whole stream @default false */
  readonly readsOnePartition?: boolean | undefined
  readonly target: StreamId
  /** the height in the source at which the pipeline began */
  readonly begun: Height
  /** the height below which the source was compacted when the pipeline began; undefined if it wasn't compacted */
  readonly horizon?: Height | undefined
  /** how many times an instance has started the pipeline or taken it over */
  readonly runs: number
  /** true if no instance is working */
  readonly released: boolean
  /**
   * True if `upTo`, `targets` and `begun` may be wrong, and haven't been compared with the target yet. That is the case
   * if they come from another peer's checkpoint, or from before a recovery of the target.
   */
  readonly doubted: boolean
}

/** A decoded checkpoint with its signature. */
export interface SignedCheckpoint extends PipelineCheckpoint {
  readonly signature: Uint8Array
}

/**
 * Returns the height after the source block whose result has this sequence. The two numbers are equal, because a
 * result's sequence is the height of its source block plus one.
 */
export function heightBehind (sequence: Sequence): Height {
  return Number(sequence)
}

/** Encodes a checkpoint, and signs it with the key of the working instance. */
export async function signPipelineCheckpoint (
  checkpoint: PipelineCheckpoint,
  stream: StreamId,
  signer: Signer
): Promise<Uint8Array> {
  return PbCheckpoint.encode({ ...checkpoint, signature: await signer.sign(signedBytes(checkpoint, stream)) })
}

/**
 * Returns true if `peer` has signed the checkpoint for `stream`, the pipeline's own stream. The check is needed because
 * any client that may append to the pipeline's stream can write a checkpoint.
 */
export async function isCheckpointOf (
  peer: string,
  { signature, ...checkpoint }: SignedCheckpoint,
  stream: StreamId,
  verify: VerifySignature
): Promise<boolean> {
  return checkpoint.peer === peer && signature.length > 0 &&
    await verify(peer, signedBytes(checkpoint, stream), signature)
}

function signedBytes (checkpoint: PipelineCheckpoint, stream: StreamId): Uint8Array {
  return concat([DOMAIN, idToHash(stream), PbCheckpoint.encode({ ...checkpoint, signature: new Uint8Array(0) })])
}

/** @throws {InvalidArgumentError} if it isn't a checkpoint */
export function decodePipelineCheckpoint (bytes: Uint8Array): SignedCheckpoint {
  try {
    return PbCheckpoint.decode(bytes)
  } catch (err) {
    throw err instanceof UpgradeNeededError
      ? err
      : new InvalidArgumentError(`Not a record of a pipeline: ${(err as Error).message}`, { cause: err })
  }
}
