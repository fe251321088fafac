/** Runs a flood in a process of its own, so that it doesn't delay the quiet client's measurements. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { FLOODS } from './floods.js'
import type { Target } from './floods.js'

export interface FloodResult {
  /** the records that were done in each second */
  readonly records: number[]
  /** how often each kind of error occurred */
  readonly failures: Record<string, number>
}

const WARM_UP_MS = 4_000
const PAUSE_AFTER_FAILURE_MS = 100

const [row, seconds, target] = JSON.parse(process.argv[2]!) as [string, number, Target]
process.once('disconnect', () => process.exit())
const callers = await FLOODS[row]!.prepare(target)
for (const endMs = performance.now() + WARM_UP_MS; performance.now() < endMs;) {
  await callers[0]!()
}
process.send!('ready')
await once(process, 'message')

const result: FloodResult = { records: Array<number>(seconds).fill(0), failures: {} }
const beganMs = performance.now()
const second = (): number => Math.floor((performance.now() - beganMs) / 1000)
await Promise.all(callers.map(async call => {
  while (second() < seconds) {
    try {
      const records = await call()
      if (second() < seconds) {
        result.records[second()]! += records
      }
    } catch (err) {
      const kind = String(err).replace(/\S*\d\S*/g, '_')
      result.failures[kind] = (result.failures[kind] ?? 0) + 1
      await sleep(PAUSE_AFTER_FAILURE_MS)
    }
  }
}))
process.send!(result)
