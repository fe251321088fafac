/** Measures the CPU time of single threads, and slows threads down. Linux only. */
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'

const CPU_CGROUPS = '/sys/fs/cgroup/cpu'
/** A short period makes a quota act like a slow core, instead of causing long pauses. */
const PERIOD_MICROS = 20_000

export interface ThreadUse {
  readonly pid: number
  readonly thread: string
  /** the share of a core that the thread has used */
  readonly cores: number
}

/** Watches all threads of some processes for a time. */
export async function watchThreads (pids: readonly number[], seconds: number): Promise<ThreadUse[]> {
  const threads = pids.flatMap(pid => readdirSync(`/proc/${pid}/task`).map(thread => ({ pid, thread })))
  const readNanos = async (): Promise<number[]> =>
    await Promise.all(threads.map(async ({ pid, thread }) => {
      // A thread may have ended.
      return Number.parseInt(await readFile(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').catch(() => '0'))
    }))
  const before = await readNanos()
  const beganMs = performance.now()
  await delay(seconds * 1000)
  const after = await readNanos()
  const elapsedNanos = (performance.now() - beganMs) * 1e6

  return threads.map((thread, at) => ({ ...thread, cores: Math.max(0, after[at]! - before[at]!) / elapsedNanos }))
}

export function coresOf (threads: readonly ThreadUse[]): number {
  return threads.reduce((sum, { cores }) => sum + cores, 0)
}

/** Limits each thread to a share of a core during some work. It needs the right to create cgroups of version 1. */
export async function onSlowCores<T> (
  threads: readonly ThreadUse[],
  share: number,
  work: () => Promise<T>
): Promise<T> {
  const groups: string[] = []
  const undo = (): void => {
    for (const group of groups) {
      for (const thread of readFileSync(`${group}/tasks`, 'latin1').split('\n').filter(Boolean)) {
        writeFileSync(`${CPU_CGROUPS}/tasks`, thread)
      }
      rmdirSync(group)
    }
  }
  process.prependListener('exit', undo)
  try {
    for (const { thread } of threads) {
      const group = `${CPU_CGROUPS}/catenary-cores-${thread}`
      mkdirSync(group)
      groups.push(group)
      writeFileSync(`${group}/cpu.cfs_period_us`, `${PERIOD_MICROS}`)
      writeFileSync(`${group}/cpu.cfs_quota_us`, `${Math.round(share * PERIOD_MICROS)}`)
      writeFileSync(`${group}/tasks`, thread)
    }

    return await work()
  } finally {
    process.off('exit', undo)
    undo()
  }
}
