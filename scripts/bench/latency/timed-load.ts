/** Writes the records of one row. Each record begins with the time at which it was written. */
import { setTimeout as delay } from 'node:timers/promises'
import { percentile } from '../harness/statistics.js'
import { clockMs } from './clock.js'
import { ageOf, STAMP_BYTES, stampMsOf } from './stamps.js'
import { LATENCY_ROWS, TIMED_RECORD_BYTES } from './rows.js'
import type { OnRecord, Producer } from '../load/connection.js'
import type { LatencyRow } from './rows.js'

const PROBE_EVERY_MS = 15
/** the pause between the last probe and the turn */
const SETTLE_MS = 20
/** A writer at full speed reads the clock once for this many records. */
const BULK_RECORDS = 64

export interface TimedTopic {
  /** Resolves when the record is acknowledged. */
  write(record: Buffer): Promise<unknown>
  /** Reads until the signal aborts. Catenary's readers choose their nodes at random, so each turn has new readers. */
  listen?(signal: AbortSignal): Promise<void>
  /** the writer of the row `bulk` */
  readonly bulk?: Producer
}

/** Creates a topic whose readers pass their records to `arrived`. */
export type OpenTimedTopic = (name: string, row: LatencyRow, arrived: OnRecord) => Promise<TimedTopic>

export interface TurnResult {
  readonly records: number
  readonly figures: Readonly<Record<string, number>>
}

export class TimedLoad {
  readonly #row: LatencyRow
  /** the numbers of the probes that have arrived. Each stream gets probes with one number */
  readonly #probed = new Set<number>()
  readonly #timesMs: number[] = []
  #topic!: TimedTopic
  #written = 0
  #onArrival: (() => void) | undefined
  #stop: AbortController | undefined
  #listening: Promise<void> | undefined

  private constructor (row: LatencyRow) {
    this.#row = row
  }

  static async open (name: string, openTopic: OpenTimedTopic): Promise<TimedLoad> {
    const load = new TimedLoad(LATENCY_ROWS[name]!)
    load.#topic = await openTopic(name, load.#row, record => load.#arrived(record))

    return load
  }

  /** Starts the readers, and writes probes until each reader has received one. A probe is a record with the time 0. */
  async prepare (): Promise<void> {
    const { streams = 1 } = this.#row
    this.#probed.clear()
    this.#stop = new AbortController()
    this.#listening = this.#topic.listen?.(this.#stop.signal)
    const probes = Array.from({ length: streams }, (_, at) => Buffer.alloc(TIMED_RECORD_BYTES).fill(at, STAMP_BYTES))
    while (this.#listening != null && this.#probed.size < streams) {
      await Promise.all(probes.map(async probe => await this.#topic.write(probe)))
      await delay(PROBE_EVERY_MS)
    }
    await delay(SETTLE_MS)
  }

  async run (seconds: number): Promise<TurnResult> {
    const { rate, callers = 1 } = this.#row
    const startMs = clockMs()
    const endMs = startMs + seconds * 1000
    this.#written = 0
    if (this.#topic.bulk != null) {
      await this.#writeInBulk(this.#topic.bulk, endMs)
    } else if (rate == null) {
      await Promise.all(Array.from({ length: callers }, async () => await this.#writeOneByOne(endMs)))
    } else {
      await this.#writePaced(1000 / rate, startMs, endMs)
    }

    const perSecond = this.#written * 1000 / (clockMs() - startMs)
    const timesMs = this.#timesMs.splice(0)
    const figures: Record<string, number> = {}
    if (timesMs.length > 0) {
      figures.p50 = percentile(timesMs, 0.5)
      figures.p99 = percentile(timesMs, 0.99)
    }

    return { records: this.#written, figures: { ...figures, perSecond } }
  }

  async finish (): Promise<void> {
    this.#stop?.abort()
    await this.#listening
  }

  async #writeInBulk (writer: Producer, endMs: number): Promise<void> {
    const record = Buffer.alloc(TIMED_RECORD_BYTES, 7)
    while (this.#written % BULK_RECORDS !== 0 || clockMs() < endMs) {
      this.#written++
      if (!writer.write(record)) {
        await writer.drained()
      }
    }
    await writer.flush()
  }

  async #writeOneByOne (endMs: number): Promise<void> {
    while (clockMs() < endMs) {
      await this.#write(clockMs())
      if (this.#row.to !== 'ack') {
        await this.#untilAllArrived()
      }
    }
  }

  async #writePaced (intervalMs: number, startMs: number, endMs: number): Promise<void> {
    let dueMs = startMs + intervalMs
    while (dueMs < endMs) {
      await delay(Math.max(1, dueMs - clockMs()))
      const nowMs = clockMs()
      for (; dueMs <= nowMs; dueMs += intervalMs) {
        // A failed write ends this process, and with it the benchmark.
        void this.#write(stampMsOf(dueMs, nowMs))
      }
    }
    await this.#untilAllArrived()
  }

  async #write (stampMs: number): Promise<void> {
    this.#written++
    const record = Buffer.allocUnsafe(TIMED_RECORD_BYTES).fill(this.#written)
    record.writeDoubleLE(stampMs)
    await this.#topic.write(record)
    if (this.#row.to === 'ack') {
      this.#arrived(record)
    }
  }

  #arrived (record: Uint8Array): void {
    const isProbe = record.subarray(0, STAMP_BYTES).every(byte => byte === 0)
    if (isProbe) {
      this.#probed.add(record[STAMP_BYTES]!)
    } else {
      this.#timesMs.push(ageOf(record))
    }
    this.#onArrival?.()
  }

  async #untilAllArrived (): Promise<void> {
    while (this.#timesMs.length < this.#written) {
      await new Promise<void>(resolve => {
        this.#onArrival = resolve
      })
    }
  }
}
