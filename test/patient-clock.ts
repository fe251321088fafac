import { onAbort } from '../src/base/abort.js'
import { systemClock } from '../src/base/clock.js'
import type { Clock } from '../src/base/clock.js'

/** how often the time is taken, in ms, and how much later than planned that is where the process isn't held up */
const STEP_MS = 5
const LATE_MS = 5

let ownMs = 0
let beforeMs = performance.now()
let isTaken = false

function nowMs (): number {
  if (!isTaken) {
    isTaken = true
    systemClock.every(STEP_MS, nowMs)
  }
  const realMs = performance.now()
  ownMs += Math.min(realMs - beforeMs, STEP_MS + LATE_MS)
  beforeMs = realMs

  return ownMs
}

/** @param isHeld whether the process stays alive for it */
function arm (ms: number, call: () => void, isHeld: boolean): () => void {
  const atMs = nowMs() + ms
  let timer: NodeJS.Timeout
  const wait = (leftMs: number): void => {
    timer = setTimeout(() => {
      const leftMs = atMs - nowMs()
      leftMs > 0 ? wait(leftMs) : call()
    }, Math.min(leftMs, 2 ** 31 - 1))
    isHeld || timer.unref()
  }
  wait(ms)

  return () => {
    clearTimeout(timer)
  }
}

/**
 * The system's clock without the time in which this process doesn't run: a limit of a few milliseconds holds on a
 * machine that is busy with other things, and as long as on an idle one.
 */
export const patientClock: Clock = {
  ...systemClock,
  nowMs,
  after: (ms, call) => arm(ms, call, true),
  delay: async (ms, signal) => {
    if (signal?.aborted !== true) {
      await new Promise<void>(resolve => {
        const disarm = arm(ms, () => {
          done()
        }, true)
        const stop = onAbort(signal, () => {
          done()
        })

        function done (): void {
          disarm()
          stop()
          resolve()
        }
      })
    }
  },
  timeout: ms => {
    const ending = new AbortController()
    arm(ms, () => {
      ending.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
    }, false)

    return ending.signal
  }
}
