import { forgetPurged } from '../runtime/forget-purged.js'
import type { Events } from '../../base/events.js'
import type { SegmentId, StreamId } from '../../chain/index.js'

/** most changes of a stream that are remembered between two searches. After more, all its segments are tested again */
export const FILTER_CHANGES_MAX = 1024

/** A segment's place in its stream. */
export interface NumberedSegment {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly number: number
}

export interface SegmentFilterEvents {
  /** a segment was added to the `SegmentList`, or `SealedSegments` has added, changed or removed its record */
  'segment:changed': NumberedSegment
  /** a removed stream is permanently deleted, whether this node had any of its data or not */
  'stream:purged': StreamId
}

export interface SegmentFilterOptions<Segment> {
  readonly events: Pick<Events<SegmentFilterEvents>, 'on'>
  /** Returns all segments of a stream. */
  of(stream: StreamId): readonly Segment[]
  /** Returns a segment; undefined if `of` no longer returns it. */
  get(segment: SegmentId): Segment | undefined
  matches(segment: Segment): boolean
  /**
   * Returns everything, other than the event `segment:changed`, that can make a segment of the stream begin to match.
   * The values are compared with `===`.
   */
  inputsOf(stream: StreamId): readonly unknown[]
}

/** The last search in a stream. */
interface FilterResult {
  readonly inputs: readonly unknown[]
  /** the segments that have matched, followed by those that have changed since */
  readonly candidates: SegmentId[]
  readonly matched: number
}

/**
 * Finds the few segments for which a job has work, without visiting all the others in each run. A segment that doesn't
 * match is only tested again after it has changed, or after one of its stream's inputs has changed.
 */
export class SegmentFilter<Segment extends NumberedSegment> {
  readonly #options: SegmentFilterOptions<Segment>
  readonly #results = new Map<StreamId, FilterResult>()

  constructor (options: SegmentFilterOptions<Segment>) {
    this.#options = options
    forgetPurged(options.events, this.#results)
    options.events.on('segment:changed', changed => {
      this.#noteChange(changed)
    })
  }

  /** Returns the segments of a stream that match now, ordered by number. */
  find (stream: StreamId): Segment[] {
    const options = this.#options
    const all = options.of(stream)
    if (all.length <= 1) {
      // Most idle partitions are like this, and a result would only take memory.
      this.#results.delete(stream)
      return all.filter(segment => options.matches(segment))
    }

    const inputs = options.inputsOf(stream)
    const last = this.#results.get(stream)
    const isCurrent = last != null && inputs.every((input, index) => input === last.inputs[index])
    const candidates = isCurrent ? [...new Set(last.candidates)].flatMap(id => options.get(id) ?? []) : all
    const found = candidates.filter(segment => options.matches(segment))
    this.#results.set(stream, { inputs, candidates: found.map(({ segment }) => segment), matched: found.length })

    return found.sort((a, b) => a.number - b.number)
  }

  #noteChange ({ stream, segment }: NumberedSegment): void {
    const last = this.#results.get(stream)
    if (last == null) {
      return
    }
    last.candidates.push(segment)
    if (last.candidates.length - last.matched > FILTER_CHANGES_MAX) {
      this.#results.delete(stream)
    }
  }
}
