import { MovingAverage } from '@libp2p/utils'

/**
 * Makes libp2p's adaptive timeouts survive a clock that is set back. Their averages weigh each sample by the wall
 * clock's time since the previous one. If that time is negative, the weight grows exponentially, and after an hour's
 * step the average stays NaN: the connection monitor then closes every connection, and every query of the DHT fails
 * (findings/libp2p-drops-connections-after-clock-step.sh). No option reaches these averages, so this changes their
 * class. Idempotent.
 */
export function steadyAverages (): void {
  MovingAverage.prototype.alpha = function (this: { timeSpan: number }, nowMs, previousMs) {
    return 1 - Math.exp(-Math.abs(nowMs - previousMs) / this.timeSpan)
  }
}
