/** A lane writes a pipeline's results from one partition of its source to one partition of its target. */
import { LostRecordsError, PipelineStoppedError, TrimmedError } from '../../../base/errors.js'
import { bytesEqual } from '../../../chain/index.js'
import { lastSequenceOf, SequenceWriter } from '../../../client/write/sequence-writer.js'
import { firstKept } from './lineage.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Producer } from '../../../client/write/sequence-writer.js'
import type { PipelineCheckpoint } from './checkpoint.js'
import type { TargetPlace } from './pb/pipeline.pb.js'

export const UNWRITTEN: TargetPlace = { last: 0, end: 0 }

export interface LaneOptions {
  /** the pipeline's name */
  readonly name: string
  readonly producer: Producer
  readonly target: Partition
  readonly onFailure: (err: Error) => void
}

export class TargetLane {
  readonly writer: SequenceWriter
  readonly #options: LaneOptions
  #place: TargetPlace

  /**
   * Opens a lane, after finding the pipeline's last block in the target partition. Usually the target's master knows
   * that block. If the master has forgotten the producer, the partition is searched from the height in the checkpoint.
   *
   * @param noted - what the checkpoint says about this partition
   * @throws {PipelineStoppedError} if the blocks that would have to be searched were trimmed
   */
  static async open (
    options: LaneOptions,
    noted: TargetPlace,
    { doubted, runs }: Pick<PipelineCheckpoint, 'doubted' | 'runs'>,
    signal: AbortSignal
  ): Promise<TargetLane> {
    const { target, producer } = options
    const end = doubted ? (await target.tail({ fresh: true, signal })).end : noted.end
    const follows = await lastSequenceOf(target, producer, signal)
    // If the master doesn't know the producer, the target is searched for the pipeline's last block, because the
    // pipeline may have written after its last checkpoint. A new pipeline has written nothing, so it needs no search.
    const found = follows === 0 && (doubted || runs > 1)
      ? await search(options, doubted ? UNWRITTEN : noted, signal)
      : { last: follows, end }
    if (doubted && found.last === 0 && noted.last > 0 && await firstKept(target, signal) > 0) {
      throw lostTrack(options)
    }

    return new TargetLane(options, { last: found.last, end: Math.max(found.end, end) }, follows)
  }

  private constructor (options: LaneOptions, place: TargetPlace, follows: number) {
    this.writer = new SequenceWriter(options.target, options.producer, { follows, last: place.last }, options.onFailure)
    this.#options = options
    this.#place = place
  }

  get place (): TargetPlace {
    const { acked } = this.writer

    return acked != null && acked.last > this.#place.last ? acked : this.#place
  }

  /**
   * Checks that the pipeline has written nothing after its last known block, and moves `place.end` forward. A later
   * search for the pipeline's last block then has less to read, and doesn't depend on blocks that may be trimmed.
   *
   * @throws {LostRecordsError} if a recovery may have cut off the pipeline's last block. An idle pipeline wouldn't
   *   notice that otherwise
   */
  async look (signal: AbortSignal): Promise<void> {
    const { target, producer } = this.#options
    const { place } = this
    if (place.last === 0) {
      return
    }
    const { end } = await target.tail({ fresh: true, signal })
    const recovery = (await target.recoveries({ signal })).find(({ resumeAt }) => place.end < resumeAt)
    if (recovery != null) {
      throw new LostRecordsError(target.id, recovery.id, recovery.cut, recovery.resumeAt)
    }
    const last = await lastSequenceOf(target, producer, signal)
    // The search stops at the target's current end. Otherwise it might never finish, because other producers may write
    // faster than it reads.
    const seen = last === 0 ? await search(this.#options, place, signal, end) : { last, end }
    if (seen.last === this.place.last) {
      this.#place = { last: seen.last, end: Math.max(seen.end, this.place.end) }
    }
  }
}

/**
 * Searches the target partition for the pipeline's last block. That is necessary if so many other producers have
 * written since that the master has forgotten the pipeline's producer.
 */
async function search (
  options: LaneOptions,
  known: TargetPlace,
  signal: AbortSignal,
  until?: Height
): Promise<TargetPlace> {
  const { target, producer: { producer } } = options
  let { last, end } = known
  try {
    for await (const { frames, to } of target.frames(onlyGiven({ from: known.end, until, fresh: true, signal }))) {
      for (const frame of frames) {
        if (bytesEqual(frame.producer, producer)) {
          last = Math.max(last, frame.lastSequence)
        }
      }
      end = to
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    if (known.last > 0) {
      throw lostTrack(options, err)
    }
    return await search(options, { last, end: err.height }, signal)
  }

  return { last, end }
}

function lostTrack ({ name, target }: LaneOptions, cause?: Error): Error {
  return new PipelineStoppedError(name, '', `${target.name} has lost what would say how far it was`, { cause })
}
