/**
 * Remembers what the masters have acknowledged to one producer, and decides whether the producer may be introduced
 * again. It does no I/O.
 *
 * A master remembers a limited number of producers, and rejects the frames of a producer that it has forgotten. The
 * queue then introduces the producer again, by sending its next block alone, under the same name and sequence. That is
 * only safe if the block can't have been written before. For any other block, the master searches the stream for the
 * producer instead.
 */
import type { Height, Sequence } from '../../chain/index.js'
import type { AppendAck } from '../../protocols/append/service.js'
import type { AckedBatch } from './acked-batch.js'

export interface ProducerHistoryOptions {
  /**
   * Whether the queue continues after the master has forgotten the producer.
   *
   * - `always`: for a new producer name, whose blocks no earlier run of the program can have written.
   * - `afterNewBlock`: for a reused name. The queue continues only if the master has already acknowledged a block that
   *   wasn't a repeat.
   *
   * @default never: the error ends the queue
   */
  readonly resumes?: 'always' | 'afterNewBlock'
  /**
   * Set this together with `resumes: 'afterNewBlock'` if the caller knows of no acknowledged block under this producer
   * name. The name then counts as new if the master finds no block of the producer, even though the master can't search
   * the trimmed part of the stream.
   * @default false
   */
  readonly mayBeNew?: boolean
}

/** What the history needs to know of a frame in the `AppendQueue`. */
export interface SentFrame {
  /** the producer's sequence before the frame's first block */
  readonly follows: Sequence
  /** true if an earlier request may have written the frame */
  readonly mayBeWritten: boolean
  /** true if the frame's request introduces the producer */
  readonly introduces: boolean
}

/** An acknowledged block. */
interface Written {
  readonly height: Height
  readonly sequence: Sequence
}

export class ProducerHistory {
  readonly #options: ProducerHistoryOptions
  /**
   * true once a block was acknowledged that wasn't a repeat, which means that no earlier writer with this name had
   * written it. All later blocks are then new as well
   */
  #hasNewBlock = false
  #last: Written | undefined
  /**
   * `height` is that of the producer's first block since the producer was last introduced to a master that didn't know
   * it. `before` is the producer's last block before that introduction
   */
  #introduced: { readonly height: Height, readonly before: Written } | undefined

  constructor (options: ProducerHistoryOptions) {
    this.#options = options
  }

  /** the producer's last acknowledged block */
  get last (): Written | undefined {
    return this.#last
  }

  /** Records the acknowledgement of a frame. Call this before `placed`. */
  acknowledged (frame: SentFrame, ack: Pick<AppendAck, 'height' | 'isRepeat'>): void {
    this.#hasNewBlock ||= ack.isRepeat !== true
    if (this.#introduced == null || frame.introduces) {
      this.#introduced = { height: ack.height, before: this.#last ?? { height: -1, sequence: frame.follows } }
    }
  }

  /** Records where acknowledged blocks were written. */
  placed ({ height, count, lastSequence: sequence }: Pick<AckedBatch, 'height' | 'count' | 'lastSequence'>): void {
    this.#last = sequence > (this.#last?.sequence ?? 0) ? { height: height + count - 1, sequence } : this.#last
  }

  /**
   * Returns the producer's last sequence that has survived a recovery's cut. The queue doesn't remember the height of
   * every block. So it only knows that sequence if the cut has removed exactly the blocks since the producer was last
   * introduced to a master, and otherwise returns undefined.
   */
  sequenceBelow (cut: Height): Sequence | undefined {
    const { height, before } = this.#introduced!

    return before.height < cut && cut <= height ? before.sequence : undefined
  }

  /**
   * Returns true if the frame's first block may introduce the producer to a master that has forgotten it. That is only
   * safe if the block can't have been written before.
   */
  mayIntroduce ({ mayBeWritten, introduces }: SentFrame): boolean {
    const { resumes, mayBeNew } = this.#options
    if (mayBeNew === true && this.#last == null) {
      // The master still searches for the attempts of this run, because the next request has their `mayBeFrom`.
      return !introduces
    }

    return !mayBeWritten && (resumes === 'always' || (resumes === 'afterNewBlock' && this.#hasNewBlock))
  }

  /** Returns true if an earlier writer with this producer name may have written the frame, anywhere in the stream. */
  mayRepeatEarlierRun ({ introduces }: SentFrame): boolean {
    return this.#options.resumes === 'afterNewBlock' && !this.#hasNewBlock && !introduces
  }
}
