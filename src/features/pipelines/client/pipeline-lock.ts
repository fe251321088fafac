/**
 * Lets only one instance of a pipeline work at a time. The last checkpoint in the pipeline's own stream names the
 * working instance, and each checkpoint is appended on the condition that no other has come first. The lock only saves
 * duplicate work. Correctness doesn't depend on it, because the target accepts each block once, whichever instances
 * write.
 */
import { unlessAborted } from '../../../base/abort.js'
import { InvalidArgumentError, StreamRemovedError, TailMismatchError } from '../../../base/errors.js'
import { decodePipelineCheckpoint, isCheckpointOf, signPipelineCheckpoint } from './checkpoint.js'
import type { Height, Signer, StreamId, VerifySignature } from '../../../chain/index.js'
import type { PipelineCheckpoint, PipelinePlace } from './checkpoint.js'
import type { ForwardedErasures } from './erasure-forwarder.js'
import type { Partition } from '../../../client/partition.js'

/** maximum time between two checkpoints of the working instance, in ms */
export const CHECKPOINT_EVERY_MS = 5_000
/** time without a checkpoint after which another instance takes over, in ms */
export const SILENT_MS = 15_000

export interface Instance {
  readonly run: string
  /** the key of the peer that runs the instance */
  readonly signer: Signer
  readonly verify: VerifySignature
  readonly source: StreamId
  readonly readsOnePartition: boolean
  readonly target: StreamId
  /**
   * Returns true if the target has had a recovery since a checkpoint. The recovery may have cut off blocks that the
   * checkpoint counts as written.
   */
  readonly isOvertaken: (place: PipelinePlace) => Promise<boolean>
  /** returns the positions in source and target where a new pipeline begins */
  readonly start: () => Promise<Pick<PipelineCheckpoint, 'begun' | 'targets'>>
}

/** Another instance is working now. */
export class HeldElsewhere extends Error {}

/** A pipeline with this name exists, and reads another stream. */
export class OtherSourceError extends InvalidArgumentError {}

export class PipelineLock {
  readonly #log: Partition
  readonly #signer: Signer
  #checkpoint: PipelineCheckpoint
  #token: string
  /** settles when the most recent write of a checkpoint has succeeded or failed */
  #writing: Promise<void> = Promise.resolve()

  private constructor (log: Partition, signer: Signer, checkpoint: PipelineCheckpoint, token: string) {
    this.#log = log
    this.#signer = signer
    this.#checkpoint = checkpoint
    this.#token = token
  }

  /**
   * Takes the lock, after waiting until no other instance works. At its start, an instance doesn't wait for an earlier
   * instance with the same peer id, because that instance has presumably been stopped or killed.
   *
   * @param isStart - false if this instance has lost the lock before. The instance that took it is then known to be
   *   working
   * @throws {OtherSourceError} if the existing pipeline with this name has a different source
   */
  static async take (
    log: Partition,
    { run, signer, verify, source, readsOnePartition, target, isOvertaken, start }: Instance,
    isStart: boolean,
    signal: AbortSignal
  ): Promise<PipelineLock> {
    const peer = signer.peerId
    for (let isSilent = false;;) {
      const { token } = await log.tail({ signal })
      const last = token == null ? undefined : decodePipelineCheckpoint((await log.fetch(token, { signal })).data)
      if (last != null && last.source !== source) {
        throw new OtherSourceError(`it has read another stream so far, with the id ${last.source}`)
      }
      if (last == null || last.released || isSilent || last.run === run || (isStart && last.peer === peer)) {
        // The checkpoint only counts if it is for this target. The target's name may have belonged to another stream
        // before.
        const place = last?.target === target
          ? last
          : await start().then(begin => ({ ...begin, upTo: begin.begun, runs: 0 }))
        const doubted = place === last &&
          (last.doubted || !await isCheckpointOf(peer, last, log.id, verify) || await isOvertaken(last))
        const { begun, upTo, targets } = place
        const checkpoint = {
          begun,
          horizon: place === last ? last.horizon : undefined,
          upTo,
          targets,
          run,
          peer,
          source,
          readsOnePartition,
          target,
          runs: place.runs + 1,
          released: false,
          doubted,
          // A checkpoint that isn't trusted (`doubted`), such as one that another peer has written, may wrongly claim
          // that erasures were forwarded. That would keep erased data in the target, so all erasures are forwarded
          // again.
          erasedTo: place === last && !doubted ? last.erasedTo : 0,
          openErasures: place === last ? last.openErasures : 0
        }
        try {
          return new PipelineLock(
            log,
            signer,
            checkpoint,
            (await log.append(await signPipelineCheckpoint(checkpoint, log.id, signer), {
              expectTail: token ?? 'empty',
              signal
            })).token
          )
        } catch (err) {
          if (!(err instanceof TailMismatchError)) {
            throw err
          }
          isStart = false
        }
      }
      isSilent = (await log.longPoll({ after: token, limit: 1, waitMs: SILENT_MS, signal })).length === 0
    }
  }

  get checkpoint (): PipelineCheckpoint {
    return this.#checkpoint
  }

  /** Records the height below which the source is compacted (its horizon) when the pipeline begins; 0 if it isn't. */
  beginAt (horizon: Height): void {
    this.#checkpoint = { ...this.#checkpoint, horizon: horizon === 0 ? undefined : horizon }
  }

  /**
   * Call this once a checkpoint that wasn't trusted has been compared with the target. It corrects the height at which
   * the pipeline began, and clears `doubted` for the following checkpoints.
   */
  endDoubt (begun: Height): void {
    this.#checkpoint = { ...this.#checkpoint, begun, doubted: false }
  }

  /**
   * Writes a checkpoint.
   *
   * @throws {HeldElsewhere} if another instance has taken the lock. It is also thrown if the pipeline was deleted
   *   meanwhile, so that the caller starts again
   */
  async write (
    place: PipelinePlace & Partial<ForwardedErasures>,
    { released = false, signal }: { readonly released?: boolean, readonly signal: AbortSignal }
  ): Promise<void> {
    // Writes are queued, because each append is conditional on the token of the previous checkpoint. If the instance is
    // stopped during a write, that write may still succeed, so the instance's final checkpoint has to wait for the
    // token of that write.
    const writing = this.#writing.then(async () => {
      const checkpoint = { ...this.#checkpoint, ...place, released }
      this.#token = (await this.#log.append(await signPipelineCheckpoint(checkpoint, this.#log.id, this.#signer), {
        expectTail: this.#token
      })).token
      this.#checkpoint = checkpoint
    })
    this.#writing = writing.catch(() => {/* the error is thrown below, if a caller still waits */})
    try {
      await unlessAborted(writing, signal)
    } catch (err) {
      throw err instanceof TailMismatchError || err instanceof StreamRemovedError
        ? new HeldElsewhere('another instance works', { cause: err })
        : err
    }
  }
}
