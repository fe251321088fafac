/** Measures how busy the main thread and the machine are, so that `catenary status` can suggest more cells. */
import { availableParallelism, cpus } from 'node:os'
import { performance } from 'node:perf_hooks'
import { Job } from '../../actors/runtime/job.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { CpuLoad } from '../../protocols/admin/admin.pb.js'

/** the time that one measurement covers, in ms */
const MEASURE_EVERY_MS = 10_000

/** Times that only grow, in ms. */
export interface CpuTimes {
  readonly threadBusyMs: number
  readonly threadIdleMs: number
  /** the sum over all cores of the machine */
  readonly coresIdleMs: number
}

export class LoadWatch extends Job {
  /** the result of the last measurement; undefined until one has ended */
  load: CpuLoad | undefined
  #before: CpuTimes | undefined

  constructor (options: JobOptions) {
    super('measuring the load', MEASURE_EVERY_MS, options)
  }

  protected run (): void {
    const { active, idle } = performance.eventLoopUtilization()
    const coresIdleMs = cpus().reduce((sum, { times }) => sum + times.idle, 0)
    const now = { threadBusyMs: active, threadIdleMs: idle, coresIdleMs }
    this.load = this.#before && loadBetween(this.#before, now, availableParallelism())
    this.#before = now
  }
}

/** @param cores - how many cores the process may use. A container's machine may have many more */
export function loadBetween (before: CpuTimes, now: CpuTimes, cores: number): CpuLoad {
  const busyMs = Math.max(0, now.threadBusyMs - before.threadBusyMs)
  const elapsedMs = Math.max(1, busyMs + now.threadIdleMs - before.threadIdleMs)
  const idleCores = Math.min(cores - busyMs / elapsedMs, (now.coresIdleMs - before.coresIdleMs) / elapsedMs)

  return { busyPercent: Math.round(100 * busyMs / elapsedMs), idleCores: Math.max(0, Math.floor(idleCores)) }
}
