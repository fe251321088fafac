/** How searches load records from the archive: who pays, how long they wait, and how much one answer may load. */
import { ArchiveDamagedError, ArchiveUnavailableError, BusyError } from '../../../../base/errors.js'
import type { ColdReader } from '../../../../actors/sealed/cold-storage.js'
import type { Clock } from '../../../../base/clock.js'
import type { Height } from '../../../../chain/index.js'
import type { SearchPayer } from './search-payer.js'

/** about the size of a chunk, which is the least that a node can load from an object */
const CHUNK_BYTES = 1024 * 1024
/** An answer ends once its archived records take about this many chunks, so that it arrives before its deadline. */
const ANSWER_CHUNKS_MAX = 24
/**
 * For `FAILING_MS` after the archive has failed, a load is only awaited for `FAILING_WAIT_MS`. The other appends of a
 * frame wait for it too, and would otherwise lose two seconds each time.
 */
const FAILING_MS = 10_000
const FAILING_WAIT_MS = 250

/** Returns true if a search has failed because of the archive. Searches that don't need the archive still work. */
export function isArchiveFailure (err: unknown): err is ArchiveUnavailableError | ArchiveDamagedError {
  return err instanceof ArchiveUnavailableError || err instanceof ArchiveDamagedError
}

/**
 * Estimates how much has to be loaded for some archived records. It only uses the records themselves, and not what a
 * node has on its disk or in memory, so that all nodes end an answer at the same record.
 */
export class LoadEstimate {
  #bytes = 0
  #last: { readonly segment: string, readonly height: Height } | undefined

  get isFull (): boolean {
    return this.#bytes >= ANSWER_CHUNKS_MAX * CHUNK_BYTES
  }

  /** Adds a record. It costs the distance from the previous one, if all records between had its size, up to a chunk. */
  add (segment: string, height: Height, recordBytes: number): void {
    const heights = this.#last?.segment === segment ? Math.abs(height - this.#last.height) : Infinity
    this.#bytes += Math.min(CHUNK_BYTES, heights * recordBytes)
    this.#last = { segment, height }
  }
}

export interface ArchiveLoadsOptions {
  readonly clock: Clock
}

export class ArchiveLoads {
  readonly #options: ArchiveLoadsOptions
  /** the number of loads that have succeeded */
  #loads = 0
  #failingUntilMs = -Infinity

  constructor (options: ArchiveLoadsOptions) {
    this.#options = options
  }

  /** Describes a search for the archive. What is loaded for it counts against its caller's quota for reads. */
  readerFor (payer: SearchPayer): ColdReader {
    return {
      peer: payer.peer,
      waitMs: this.#options.clock.nowMs() < this.#failingUntilMs ? FAILING_WAIT_MS : undefined,
      isScattered: true,
      onChunks: bytes => payer.examine(bytes)
    }
  }

  /**
   * Waits for a load. It also returns if the load is only slow because the archive is busy with other ones, so the
   * caller has to check that it has the data.
   *
   * @throws {ArchiveUnavailableError} if no load has succeeded meanwhile; {@link ArchiveDamagedError} {@link BusyError}
   */
  async waitFor (loading: Promise<void>): Promise<void> {
    const loadsBefore = this.#loads
    try {
      await loading
      this.#loads++
      this.#failingUntilMs = -Infinity
    } catch (err) {
      // The other `BusyError` asks the caller to pause, because it has too many loads.
      const isSlow = err instanceof BusyError && err.retryAfterMs === 0
      if (isSlow && this.#loads > loadsBefore) {
        return
      }
      const failure = isSlow ? new ArchiveUnavailableError('The archive', "it hasn't answered in time") : err
      const nowMs = this.#options.clock.nowMs()
      if (failure instanceof ArchiveUnavailableError && nowMs >= this.#failingUntilMs) {
        this.#failingUntilMs = nowMs + FAILING_MS
      }
      throw failure
    }
  }
}
