import { NO_METER } from '../../base/meter.js'
import type { Clock } from '../../base/clock.js'
import type { Counter, Histogram, Meter } from '../../base/meter.js'
import type { Frame, Timestamp } from '../../chain/index.js'

export interface AppendCountsOptions {
  readonly clock: Clock
  /** @default no metrics */
  readonly meter?: Meter
  readonly onAcknowledged: (frame: Frame) => void
}

/** Metrics of a master's appends: their number and duration. */
export class AppendCounts {
  /** appends rejected because too much data waits for the disk */
  readonly busy: Counter
  readonly #clock: Clock
  readonly #onAcknowledged: (frame: Frame) => void
  readonly #blocks: Counter
  readonly #bytes: Counter
  readonly #seconds: Histogram

  constructor ({ meter = NO_METER, clock, onAcknowledged }: AppendCountsOptions) {
    this.#clock = clock
    this.#onAcknowledged = onAcknowledged
    this.busy = meter.counter('catenary_busy_total', 'Appends refused because too much waits for the disk')
    this.#blocks = meter.counter(
      'catenary_appended_records_total',
      'Records that this node, as master, placed and acknowledged'
    )
    this.#bytes = meter.counter('catenary_appended_bytes_total', 'Bytes of the batches that these records came in')
    this.#seconds = meter.seconds(
      'catenary_append_seconds',
      'From the place that a batch got to its acknowledgement, which waits for a majority unless less was asked for'
    )
  }

  /** Records an acknowledged append. `timestamp` is when the master received the frame, by the same clock. */
  acknowledged (frame: Frame, { timestamp }: { readonly timestamp: Timestamp }): void {
    this.#blocks.add(frame.count)
    this.#bytes.add(frame.length)
    this.#onAcknowledged(frame)
    // after a clock has jumped back, blocks get the time of the last one
    this.#seconds.record(Math.max(0, this.#clock.nowMicros() - timestamp) / 1_000_000)
  }
}
