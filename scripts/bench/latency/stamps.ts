/** Records that carry the time at which they were made. */
import { clockMs } from './clock.js'

/** how late a timer may be before the time a record was due counts, rather than when it was made */
const TIMER_MS = 5
export const STAMP_BYTES = 8

/** Returns the time from which a record's latency counts. */
export function stampMsOf (dueMs: number, nowMs: number): number {
  return nowMs - dueMs > TIMER_MS ? dueMs : nowMs
}

/** How long ago a record was made, in ms. */
export function ageOf (record: Uint8Array): number {
  return clockMs() - new DataView(record.buffer, record.byteOffset, STAMP_BYTES).getFloat64(0, true)
}
