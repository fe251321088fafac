import { availableParallelism, loadavg } from 'node:os'

/**
 * A limit for what takes a fraction of that time, if it ends at all: longer on a machine that has more to do than it
 * can.
 */
export function patienceMs (ms = 60_000): number {
  return Math.ceil(ms * Math.max(1, loadavg()[0]! / availableParallelism()))
}

/** Ends calls that would otherwise never end. */
export function giveUpSignal (): AbortSignal {
  return AbortSignal.timeout(patienceMs(10_000))
}
