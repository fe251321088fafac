import { concat, fromText, idToHash } from '../../../chain/index.js'
import { InvalidArgumentError, UpgradeNeededError } from '../../../base/errors.js'
import { PipelineCheckpoint as PbCheckpoint } from './pb/pipeline.pb.js'
import type { Height, Sequence, Signer, StreamId, VerifySignature } from '../../../chain/index.js'
import type { ForwardedErasures } from './erasure-forwarder.js'
import type { TargetPlace } from './pb/pipeline.pb.js'

const DOMAIN = fromText('catenary/pipeline/1')

/** A pipeline's position in one partition of its source. */
export interface PipelinePlace {
  /** height in the source below which all blocks are done */
  readonly upTo: Height
  /** by the target's partition */
  readonly targets: readonly TargetPlace[]
}

/** A checkpoint: a block of a pipeline's own stream. */
export interface PipelineCheckpoint extends PipelinePlace, ForwardedErasures {
  /** id of the instance, 32 hex digits */
  readonly run: string
  readonly peer: string
  readonly source: StreamId
  readonly target: StreamId
  /** height in the source where it began */
  readonly begun: Height
  /** the horizon of a compacted source at that time */
  readonly horizon?: Height | undefined
  /** number of starts and changes of the instance */
  readonly runs: number
  /** true if no instance is working */
  readonly released: boolean
  /**
   * true if the position and the start come from another peer's checkpoint, and haven't been compared with the target
   * yet
   */
  readonly doubted: boolean
}

/** A decoded checkpoint with its signature. */
export interface SignedCheckpoint extends PipelineCheckpoint {
  readonly signature: Uint8Array
}

/** Returns the height after the source block of this sequence: a sequence is that block's height plus one. */
export function heightBehind (sequence: Sequence): Height {
  return Number(sequence)
}

/** Encodes a checkpoint and signs it as the peer that works. */
export async function signPipelineCheckpoint (
  checkpoint: PipelineCheckpoint,
  stream: StreamId,
  signer: Signer
): Promise<Uint8Array> {
  return PbCheckpoint.encode({ ...checkpoint, signature: await signer.sign(signedBytes(checkpoint, stream)) })
}

/**
 * Returns true if that peer wrote the checkpoint for this stream: any client that may append to the stream can write
 * one.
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
      : new InvalidArgumentError(`Not a block of a pipeline: ${(err as Error).message}`, { cause: err })
  }
}
