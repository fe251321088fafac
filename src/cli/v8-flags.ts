/** V8 settings. They affect the whole process, so only the program that owns it may set them. */
import { readFileSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { systemClock } from '../base/clock.js'
import type { Clock } from '../base/clock.js'

/**
 * growth of the heap and of external memory before the next full collection, in percent of the live size; V8 chooses 10
 * to 300
 */
const HEAP_GROWING_PERCENT = 200
/** V8's thresholds for optimizing a function: bytecode per tick, and ticks */
const SOON = { budget: 30_000, ticks: 1 }
const USUAL = { budget: 67_584, ticks: 3 }
const LOOK_EVERY_MS = 500
/** a busy node's code is optimized long before */
const WARM_MS = 10 * 60_000

/**
 * Makes full collections less frequent. Call it once, early. Data passes through buffers outside of V8's heap, which
 * are released within milliseconds, but count as growth of the heap: under load V8 marked the whole heap seven times
 * per second, and freed almost nothing (docs/decisions/0027-a-nodes-heap-may-triple-before-it-is-marked.md).
 */
export function raiseHeapLimit (): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`)
}

/** Time of the main thread since the process began, in any one unit. */
export interface SchedulerTimes {
  readonly running: number
  /** ready to run, but without a core */
  readonly waiting: number
}

/**
 * Makes V8 of Node.js 20 optimize functions after a seventh of its usual threshold, as later versions do, unless the
 * main thread waits for a core longer than it runs: then the compiler would slow writers down. Call it once the process
 * has started, because most code that runs before never runs again
 * (docs/decisions/0047-v8-optimizes-a-nodes-code-earlier.md).
 *
 * @returns a function that ends this, which also happens after some minutes
 */
export function optimizeSoon (clock: Clock = systemClock, readTimes = schedulerTimes): () => void {
  if (!process.versions.v8.startsWith('11.')) {
    return () => {}
  }

  const untilMs = clock.nowMs() + WARM_MS
  let before = readTimes()
  const stop = clock.every(LOOK_EVERY_MS, () => {
    const now = readTimes()
    const isStarved = now.waiting - before.waiting > now.running - before.running
    const isOver = clock.nowMs() >= untilMs
    before = now
    setThresholds(isStarved || isOver ? USUAL : SOON)
    if (isOver) {
      stop()
    }
  })

  return stop
}

function setThresholds ({ budget, ticks }: typeof SOON): void {
  setFlagsFromString(`--interrupt-budget=${budget}`)
  setFlagsFromString(`--ticks-before-optimization=${ticks}`)
}

/** Returns the times that Linux reports; zeros on other systems. */
function schedulerTimes (): SchedulerTimes {
  try {
    const [running = 0, waiting = 0] = readFileSync('/proc/self/schedstat', 'latin1').split(' ').map(Number)
    return { running, waiting }
  } catch {
    return { running: 0, waiting: 0 }
  }
}
