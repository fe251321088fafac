/** Records that carry when they were made, at a steady rate. */
import { randomBytes } from 'node:crypto'
import { clockMs } from './clock.js'
import type { Ack, Connection } from './connection.js'

/** how late a timer may be before the time a record was due counts, rather than when it was made */
const TIMER_MS = 5
export const STAMP_BYTES = 8

export interface PacedLoad {
  readonly topic: string
  readonly size: number
  readonly ack: Ack
  readonly seconds: number
  /** records a second */
  readonly rate: number
}

/** Some at each tick of a timer; resolves with their number once all are acknowledged. */
export async function appendPaced (
  connection: Connection,
  { topic, size, ack, seconds, rate }: PacedLoad
): Promise<number> {
  const producer = await connection.producer(topic, { ack })
  const record = randomBytes(Math.max(size, STAMP_BYTES))
  const total = Math.round(rate * seconds)
  const startedMs = clockMs()

  for (let written = 0; written < total;) {
    await new Promise(resolve => setTimeout(resolve, 1))
    const nowMs = clockMs()
    const due = Math.min(total, Math.floor((nowMs - startedMs) * rate / 1000))
    for (; written < due; written++) {
      // the first one is due after one interval
      const dueMs = startedMs + (written + 1) * 1000 / rate
      record.writeDoubleLE(stampMsOf(dueMs, nowMs))
      if (!producer.write(record)) {
        await producer.drained()
      }
    }
  }
  await producer.flush()
  await producer.close()

  return total
}

/** Returns the time from which a record's latency counts. */
export function stampMsOf (dueMs: number, nowMs: number): number {
  return nowMs - dueMs > TIMER_MS ? dueMs : nowMs
}

/** How long ago a record was made, in ms. */
export function ageOf (record: Uint8Array): number {
  return clockMs() - new DataView(record.buffer, record.byteOffset, STAMP_BYTES).getFloat64(0, true)
}
