import { availableParallelism, loadavg } from 'node:os'
import { systemClock } from '../src/base/clock.js'
import { VirtualTime } from './cluster/virtual-time.js'

/**
 * A limit for what takes a fraction of that time, if it ends at all: longer on a machine that has more to do than it
 * can. Virtual time doesn't depend on the machine.
 */
export function patienceMs (ms = 60_000): number {
  if (VirtualTime.current != null) {
    return ms
  }

  return Math.ceil(ms * Math.max(1, loadavg()[0]! / availableParallelism()))
}

/** Ends calls that would otherwise never end. */
export function giveUpSignal (): AbortSignal {
  return systemClock.timeout(patienceMs(10_000))
}
