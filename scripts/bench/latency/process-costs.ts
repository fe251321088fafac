/** Reads the scheduler's counters. The ticks that `CpuMeter` counts are too coarse for a turn of one second. */
import { readdirSync, readFileSync } from 'node:fs'

export interface ProcessCosts {
  /** CPU time, in ms */
  readonly cpu: number
  /** the time that threads have waited for a core, in ms */
  readonly queued: number
  /** how often a thread got a core */
  readonly wakes: number
  /** the number of system calls that write */
  readonly writes: number
}

/** Returns what these processes have used together since their start. */
export function costsOfProcesses (pids: readonly number[]): ProcessCosts {
  const costs = { cpu: 0, queued: 0, wakes: 0, writes: 0 }
  for (const pid of pids) {
    costs.writes += Number(/syscw: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))![1])
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const [cpuNanos, queuedNanos, wakes] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').split(' ')
      costs.cpu += Number(cpuNanos) / 1e6
      costs.queued += Number(queuedNanos) / 1e6
      costs.wakes += Number(wakes)
    }
  }

  return costs
}
