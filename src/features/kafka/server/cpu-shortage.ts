/** Tells whether CPU time limits this node, so that it should do its work in fewer, larger steps. */
import { readFileSync } from 'node:fs'
// oxlint-disable-next-line no-restricted-imports -- it measures the use of the CPU, which a clock doesn't know
import { performance } from 'node:perf_hooks'
import type { Clock } from '../../../base/clock.js'

const SAMPLE_MS = 250
const BUSY_SHARE = 0.7

/** The time for which a resource was busy, and the time for which it was available, both since some fixed moment. */
type Usage = readonly [used: number, available: number]

export class CpuShortage {
  readonly #clock: Clock
  readonly #usages: (nowMs: number) => readonly Usage[]
  #before: readonly Usage[] = []
  #sampledMs = -Infinity
  #isShort = false

  /**
   * @param usages - measures each resource
   * @default the main thread, and on Linux also the machine and the container's CPU limit
   */
  constructor (clock: Clock, usages = systemUsages) {
    this.#clock = clock
    this.#usages = usages
  }

  /**
   * True if any measured resource was mostly busy between the last two samples. A sample is taken at most four times a
   * second.
   */
  get isShort (): boolean {
    const nowMs = this.#clock.nowMs()
    if (nowMs - this.#sampledMs >= SAMPLE_MS) {
      const usages = this.#usages(nowMs)
      this.#isShort = usages.some((usage, at) => isBusy(this.#before[at], usage))
      this.#before = usages
      this.#sampledMs = nowMs
    }

    return this.#isShort
  }
}

/**
 * Returns true if a resource was used for more than `BUSY_SHARE` of the time between two samples.
 *
 * @param before - the previous sample; undefined if there is none
 */
function isBusy (before: Usage | undefined, [used, available]: Usage): boolean {
  return before != null && used - before[0] > BUSY_SHARE * (available - before[1])
}

/**
 * Measures the CPU usage of the main thread, the machine and the container. A value that this system doesn't provide is
 * NaN, which never counts as busy.
 */
function systemUsages (nowMs: number): readonly Usage[] {
  const { active, idle } = performance.eventLoopUtilization()
  const { user, system } = process.cpuUsage()
  // `os.cpus()` would be slower, because it also asks each core for its frequency.
  const [, ...ticks] = numbersIn('/proc/stat')
  const [idleTicks = NaN, diskWaitTicks = NaN] = ticks.slice(3)
  const allTicks = ticks.slice(0, 8).reduce((sum, each) => sum + each, 0)
  const [quota = NaN, period = NaN] = ['cpu.max', 'cpu/cpu.cfs_quota_us', 'cpu/cpu.cfs_period_us']
    .flatMap(name => numbersIn(`/sys/fs/cgroup/${name}`))

  return [
    [active, active + idle],
    [allTicks - idleTicks - diskWaitTicks, allTicks],
    [(user + system) / 1000, quota > 0 ? nowMs * quota / period : NaN]
  ]
}

/** Returns the fields of a file's first line as numbers; an empty list if there is no such file. */
function numbersIn (path: string): number[] {
  try {
    return readFileSync(path, 'latin1').replace(/\n.*/s, '').split(/ +/).map(Number)
  } catch {
    return []
  }
}
