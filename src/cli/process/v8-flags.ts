/** V8 settings. They affect the whole process, so only the program that owns it may set them. */
import { setFlagsFromString } from 'node:v8'

/**
 * growth of the heap and of external memory before the next full collection, in percent of the live size; V8 chooses 10
 * to 300
 */
const HEAP_GROWING_PERCENT = 200

/**
 * Makes full collections less frequent. Call it once, early. Data passes through buffers outside of V8's heap, which
 * are released within milliseconds, but count as growth of the heap: under load V8 marked the whole heap seven times
 * per second, and freed almost nothing (docs/decisions/tunings.md#runtime). Young objects are collected by the main
 * thread alone: few survive, and under a CPU limit the helper threads only use up its time.
 */
export function tuneCollector (): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`)
  setFlagsFromString('--no-parallel-scavenge')
}
