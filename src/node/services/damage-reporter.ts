import { CorruptSegmentError } from '../../base/errors.js'
import type { SegmentId } from '../../chain/index.js'
import type { Scrubber } from '../../actors/sealed/scrubber.js'

export interface DamageReporterOptions {
  readonly scrubber: Pick<Scrubber, 'reportDamage'>
}

/** Wraps accesses to a segment's files, and tells the scrubber if one finds damage. The caller still gets the error. */
export class DamageReporter {
  readonly #options: DamageReporterOptions

  constructor (options: DamageReporterOptions) {
    this.#options = options
  }

  /** Like `reading`, for a load of the segment's index. Returns undefined if nothing has to be loaded. */
  loading (segment: SegmentId, load: Promise<void> | undefined): Promise<void> | undefined {
    return load == null ? undefined : this.reading(segment, load)
  }

  /** Starts a check of the segment if reading it fails because it is damaged. */
  async reading<T> (segment: SegmentId, read: Promise<T>): Promise<T> {
    return await read.catch((err: unknown) => {
      if (err instanceof CorruptSegmentError) {
        this.#options.scrubber.reportDamage(segment)
      }
      throw err
    })
  }

  /**
   * Runs a search in the segment's files. @throws {CorruptSegmentError} if they are damaged, and starts a check of the
   * segment
   */
  searching<T> (segment: SegmentId, look: () => T): T {
    try {
      return look()
    } catch (err) {
      if (err instanceof CorruptSegmentError) {
        this.#options.scrubber.reportDamage(segment)
      }
      throw err
    }
  }
}
