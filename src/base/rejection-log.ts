import { systemClock } from './clock.js'
import { warn } from './warn.js'
import type { Clock } from './clock.js'

/**
 * shortest time between two reports: a peer that is rejected a thousand times a second must not fill the disk with logs
 */
const REPORT_EVERY_MS = 10_000

export interface RefusalsOptions {
  /** @default the system's */
  readonly clock?: Clock
  /** @default a warning of the process: on standard error, and to listeners of its `warning` event */
  readonly report?: (line: string) => void
}

/** Counts rejected peers by reason, and reports a summary at most every 10 s. */
export class RejectionLog {
  readonly #clock: Clock
  readonly #report: (line: string) => void
  readonly #counts = new Map<string, number>()
  /** rejections since the last report, with the last peer of each */
  #fresh = new Map<string, { count: number, who: string }>()
  #nextMs = -Infinity
  #disarm: (() => void) | undefined

  constructor ({
    clock = systemClock,
    report = line => {
      warn(line, 'CATENARY_TURNED_AWAY')
    }
  }: RefusalsOptions = {}) {
    this.#clock = clock
    this.#report = report
  }

  /** number of rejections by reason */
  get counts (): ReadonlyMap<string, number> {
    return this.#counts
  }

  /** @param why - one of a few reasons, in words; the report puts it after "turned away" */
  count (why: string, who: string, times = 1): void {
    this.#counts.set(why, (this.#counts.get(why) ?? 0) + times)
    this.#fresh.set(why, { count: (this.#fresh.get(why)?.count ?? 0) + times, who })
    const leftMs = this.#nextMs - this.#clock.nowMs()
    if (leftMs <= 0) {
      this.#reportCounts()
    } else {
      // doesn't keep the process alive
      this.#disarm ??= this.#clock.every(leftMs, () => {
        this.#reportCounts()
      })
    }
  }

  /** Reports what hasn't been reported yet. */
  close (): void {
    if (this.#disarm != null) {
      this.#reportCounts()
    }
  }

  #reportCounts (): void {
    this.#disarm?.()
    this.#disarm = undefined
    this.#nextMs = this.#clock.nowMs() + REPORT_EVERY_MS
    const parts = [...this.#fresh].map(([why, { count, who }]) =>
      `${count} ${why} (${count === 1 ? '' : 'last '}${who})`
    )
    this.#fresh = new Map()
    this.#report(`turned away: ${parts.join(', ')}`)
  }
}
