/** Keeps a node's metrics for an hour, whether or not anything scrapes them. */
import { NO_METER } from '../base/meter.js'
import { IS_BUN } from '../base/platform.js'
import { METRICS_EVERY_MS, METRICS_INTERVALS } from '../protocols/observe/intervals.js'
import { SeriesHistory } from './series-history.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { Counter, Histogram, Meter, Reading } from '../base/meter.js'
import type { Series } from '../protocols/observe/service.js'

/** each takes 2,880 bytes */
const METRICS_MAX = 80
/** Durations are counted in buckets, each 19 % wider than the one before it, from 10 µs to three minutes. */
const BUCKETS = { firstSeconds: 1e-5, perDoubling: 4, count: 97 }
const QUANTILE = 0.99

/** Returns a metric's value for the last interval, or one for each value of its label. */
type Source = (seconds: number) => number | ReadonlyMap<string, number>

/**
 * A meter that passes everything on to another one, and records a number every five seconds under each metric's name:
 * the value of a gauge, the growth of a counter per second, and the 99th percentile of a histogram. A gauge with a
 * label has a series `name:value` for each value; gauges with several labels aren't recorded.
 */
export class MetricHistory implements Meter {
  readonly name = 'history of metrics'
  readonly #clock: Pick<Clock, 'every' | 'nowMicros' | 'nowMs'>
  readonly #log: Pick<Logger, 'error'>
  readonly #next: Meter
  readonly #history = new SeriesHistory({
    everyMs: METRICS_EVERY_MS,
    intervals: METRICS_INTERVALS,
    keysMax: METRICS_MAX
  })
  readonly #sources = new Map<string, Source>()
  readonly #counters = new Map<string, Counter>()
  readonly #histograms = new Map<string, Histogram>()
  /** names of the metrics whose last reading failed */
  readonly #failing = new Set<string>()
  #readMs = 0
  #stopTimer: (() => void) | undefined

  constructor (
    clock: Pick<Clock, 'every' | 'nowMicros' | 'nowMs'>,
    log: Pick<Logger, 'error'>,
    next: Meter = NO_METER
  ) {
    this.#clock = clock
    this.#log = log
    this.#next = next
  }

  start (): void {
    const record = (): void => {
      this.#history.record(this.#clock.nowMicros() / 1000, () => this.#values())
    }
    record()
    this.#stopTimer = this.#clock.every(METRICS_EVERY_MS, record)
  }

  stop (): void {
    this.#stopTimer?.()
  }

  /** Returns the intervals that ended after a time. */
  read (afterMs: number): Series {
    return this.#history.read(afterMs)
  }

  /** Records CPU time, memory and the event loop of this process, which Prometheus collects automatically. */
  addProcess (): void {
    this.#addTotal('process_cpu_seconds_total', () => {
      const { user, system } = process.cpuUsage()
      return (user + system) / 1e6
    })
    if (!IS_BUN) {
      this.#addTotal('nodejs_eventloop_active_seconds_total', () => performance.eventLoopUtilization().active / 1000)
    }
    this.#sources.set('process_resident_memory_bytes', () => process.memoryUsage.rss())
  }

  counter (name: string, help: string): Counter {
    const known = this.#counters.get(name)
    if (known != null) {
      return known
    }
    let total = 0
    const counter = {
      add: (count = 1) => {
        total += count
      }
    }
    this.#counters.set(name, counter)
    this.total(name, help, () => total)

    return counter
  }

  seconds (name: string, help: string): Histogram {
    const known = this.#histograms.get(name)
    if (known != null) {
      return known
    }
    const next = this.#next.seconds(name, help)
    const counts = new Uint32Array(BUCKETS.count)
    const histogram = {
      record: (seconds: number) => {
        next.record(seconds)
        const bucket = Math.ceil(Math.log2(seconds / BUCKETS.firstSeconds) * BUCKETS.perDoubling)
        counts[Math.min(BUCKETS.count - 1, Math.max(0, bucket))]!++
      }
    }
    this.#histograms.set(name, histogram)
    this.#sources.set(name, () => {
      const quantile = quantileOf(counts)
      counts.fill(0)
      return quantile
    })

    return histogram
  }

  gauge (name: string, help: string, read: () => Reading, label?: string | readonly string[]): void {
    this.#next.gauge(name, help, read, label)
    if (!Array.isArray(label)) {
      this.#sources.set(name, () => {
        const reading = read()
        return typeof reading === 'number' || !('length' in reading) ? reading : sumOf(reading)
      })
    }
  }

  total (name: string, help: string, read: () => Reading, label?: string | readonly string[]): void {
    this.#next.total(name, help, read, label)
    this.#addTotal(name, () => sumOf(read()))
  }

  #addTotal (name: string, read: () => number): void {
    let last = 0
    this.#sources.set(name, seconds => {
      const before = last
      last = read()
      return (last - before) / seconds
    })
  }

  #values (): Array<readonly [string, number]> {
    const nowMs = this.#clock.nowMs()
    const seconds = (nowMs - this.#readMs) / 1000
    this.#readMs = nowMs

    return [...this.#sources].flatMap(([name, read]) => {
      try {
        const value = read(seconds)
        this.#failing.delete(name)
        return typeof value === 'number'
          ? [[name, value] as const]
          : [...value].map(([label, each]) => [`${name}:${label}`, each] as const)
      } catch (err) {
        if (!this.#failing.has(name)) {
          this.#failing.add(name)
          this.#log.error('could not read the metric %s, so its history has a gap: %e', name, err)
        }
        return []
      }
    })
  }
}

function sumOf (reading: Reading): number {
  return typeof reading === 'number'
    ? reading
    : ('length' in reading ? reading.map(({ value }) => value) : [...reading.values()]).reduce((a, b) => a + b, 0)
}

/** Returns the upper limit of the bucket that contains the quantile; NaN if nothing was counted. */
function quantileOf (counts: Uint32Array): number {
  let left = counts.reduce((sum, count) => sum + count, 0) * QUANTILE
  if (left === 0) {
    return NaN
  }
  const bucket = counts.findIndex(count => {
    left -= count
    return left <= 0
  })

  return BUCKETS.firstSeconds * 2 ** (bucket / BUCKETS.perDoubling)
}
