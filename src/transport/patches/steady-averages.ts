import { MovingAverage } from '@libp2p/utils'

/**
 * Makes libp2p's adaptive timeouts survive a clock that is set back. Their averages weigh each sample by the wall
 * clock's time since the previous sample. If that time is negative, the weight grows exponentially. After the clock is
 * set back by an hour, the average stays NaN: the connection monitor then closes every connection, and every query of
 * the DHT fails (findings/libp2p-drops-connections-after-clock-step.sh). No option reaches these averages, so this
 * function patches their class. Calling it again does no harm.
 */
export function steadyAverages (): void {
  MovingAverage.prototype.alpha = function (this: { timeSpan: number }, nowMs, previousMs) {
    return 1 - Math.exp(-Math.abs(nowMs - previousMs) / this.timeSpan)
  }
}
