/**
 * The timers of the system's clock. Nearly all time limits are cancelled within a few milliseconds, and Node.js keeps a
 * list for each duration, which it creates and deletes with them. So a longer timer waits in an array at first, and
 * only gets a timer of the system if it is still needed after `YOUNG_MS`.
 */

/** longest delay of a system timer: a longer one would fire immediately */
export const DELAY_MS_MAX = 2 ** 31 - 1
/** how long a timer may wait for a timer of the system, in ms. A process can end this much later */
export const YOUNG_MS = 20

interface YoungTimer {
  readonly dueMs: number
  /** undefined once cancelled */
  call: (() => void) | undefined
  disarm: (() => void) | undefined
}

/** If a program's fake timers dropped the timer that all young ones share, no later one would ever fire. */
const setSharedTimeout = globalThis.setTimeout
let youngTimers: YoungTimer[] = []

/** Implements `Clock.after`. `call` may run in the asynchronous context of another caller. */
export function callAfter (ms: number, call: () => void): () => void {
  if (ms < 2 * YOUNG_MS) {
    return arm(ms, call)
  }
  const timer: YoungTimer = { dueMs: performance.now() + ms, call, disarm: undefined }
  if (youngTimers.push(timer) === 1) {
    setSharedTimeout(armYoungTimers, YOUNG_MS)
  }

  return () => {
    timer.call = undefined
    timer.disarm?.()
  }
}

function armYoungTimers (): void {
  const nowMs = performance.now()
  // After a stall, several may be overdue. They all get the shortest delay, and so fire in the order of this list.
  const remaining = youngTimers.filter(({ call }) => call != null).sort((a, b) => a.dueMs - b.dueMs)
  youngTimers = []
  for (const timer of remaining) {
    timer.disarm = arm(Math.ceil(timer.dueMs - nowMs), timer.call!)
  }
}

/** Sets a timer, or several in sequence for a delay that would overflow a system timer. */
export function arm (ms: number, call: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>
  const wait = (leftMs: number): void => {
    timer = leftMs > DELAY_MS_MAX
      ? setTimeout(() => {
        wait(leftMs - DELAY_MS_MAX)
      }, DELAY_MS_MAX)
      : setTimeout(call, leftMs)
  }
  wait(Math.max(0, ms)) // a deadline may have just passed, and Node.js warns of negative delays

  return () => {
    clearTimeout(timer)
  }
}
