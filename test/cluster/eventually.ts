import { systemClock } from '../../src/base/clock.js'
import { namedWait, timeoutError } from '../node-logs.js'
import { patienceMs } from '../patience.js'
import { VirtualTime, WAIT_MS_MAX } from './virtual-time.js'

/**
 * how often a condition of another process, or of files, is looked at: seldom where it takes long, since a look costs
 * all processes something
 */
const LOOK_EVERY_MS = { least: 10, most: 250, ofWaited: 0.1 }

/**
 * Resolves with the first result that isn't undefined or false. While a virtual cluster runs, it waits on that
 * cluster's clock.
 *
 * @throws after `timeoutMs`, or later on a busy machine, naming what was waited for, with the nodes' logs
 */
export async function eventually<T> (
  what: string,
  look: () => T | Promise<T>,
  timeoutMs = 60_000
): Promise<Exclude<T, undefined | false>> {
  const polling = poll(what, look, timeoutMs)
  const time = VirtualTime.current
  if (time == null) {
    return await namedWait(what, polling)
  }

  // a look may hang as well
  return await time.within(what, polling, Math.max(WAIT_MS_MAX, 2 * timeoutMs))
}

async function poll<T> (
  what: string,
  look: () => T | Promise<T>,
  timeoutMs: number
): Promise<Exclude<T, undefined | false>> {
  const beganAt = systemClock.nowMs()

  while (true) {
    const result = await look()
    if (result !== undefined && result !== false) {
      return result as Exclude<T, undefined | false>
    }
    const waitedMs = systemClock.nowMs() - beganAt
    if (waitedMs >= patienceMs(timeoutMs)) {
      const failure = `not within ${Math.round(waitedMs)} ms: ${what}`
      throw timeoutError(VirtualTime.current == null ? failure : `${failure}\n${VirtualTime.current.replay}`)
    }
    const pauseMs = Math.max(LOOK_EVERY_MS.least, LOOK_EVERY_MS.ofWaited * waitedMs)
    await systemClock.delay(Math.min(LOOK_EVERY_MS.most, pauseMs))
  }
}

/** What a promise is rejected with. @throws if it isn't */
export async function failureOf (promise: Promise<unknown>): Promise<Error> {
  let value: unknown
  try {
    value = await promise
  } catch (err) {
    return err as Error
  }

  throw new Error(`resolved with ${String(value)}, and should have failed`)
}

/**
 * Returns the error of a call once it is refused: changes of the catalog reach every node soon, but not immediately.
 */
export async function refusalOf (call: () => Promise<unknown>): Promise<Error> {
  return await eventually(
    'the call is refused',
    async () => await call().then(() => undefined, (err: unknown) => err as Error)
  )
}
