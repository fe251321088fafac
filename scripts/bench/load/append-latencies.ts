/** What other work costs a writer: the p99 of its appends during that work, against the one before and after it. */
import { setTimeout as delay } from 'node:timers/promises'
import { SELF } from '../harness/figure.js'
import { percentile } from '../harness/statistics.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchContext } from '../harness/case.js'

/** pause between two appends whose latency is measured */
const PAUSE_MS = 5
/** how long latencies are measured without other work, before and after it: the machine's speed drifts */
export const ALONE_MS = 15_000

/** Latencies of appends in ms. */
export interface Latencies {
  /** before and after the work */
  readonly alone: number[]
  readonly during: number[]
}

/** Measures after a warm-up: the first appends are slower, which would make all later ones look good. */
export async function latenciesAlone (stream: Stream): Promise<number[]> {
  await latenciesDuring(stream, delay(ALONE_MS))

  return await latenciesDuring(stream, delay(ALONE_MS))
}

/** Appends one record after the other until the work has ended. Returns the latencies in ms. */
export async function latenciesDuring (stream: Stream, work: Promise<unknown>): Promise<number[]> {
  const latencies: number[] = []
  let isDone = false
  const ended = work.finally(() => {
    isDone = true
  })
  ended.catch(() => {/* thrown below */})
  while (!isDone) {
    const startedMs = performance.now()
    await stream.append('busy')
    latencies.push(performance.now() - startedMs)
    await delay(PAUSE_MS)
  }
  await ended

  return latencies
}

export function addLatencies (
  { report }: BenchContext,
  name: string,
  setting: string,
  runs: readonly Latencies[]
): void {
  const common = { case: name, setting, subject: SELF }
  const p99s = runs.map(({ alone, during }) => ({ alone: percentile(alone, 0.99), during: percentile(during, 0.99) }))
  report.add(
    { ...common, unit: 'ms, p99 of appends', runs: p99s.map(({ during }) => during) },
    { ...common, unit: 'ms, p99 before and after', runs: p99s.map(({ alone }) => alone) },
    {
      ...common,
      unit: 'times the p99 before and after',
      runs: p99s.map(({ alone, during }) => during / alone)
    }
  )
}
