/** Settings of V8 and of the allocator. `docs/decisions/0096-buffers-die-young.md` has the reasons. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { addon } from '../../base/addon.js'
import { setCollector } from '../../base/garbage.js'

/**
 * growth of the heap and of external memory before the next full collection, in percent of the live size; V8 chooses 10
 * to 300
 */
const HEAP_GROWING_PERCENT = 200
/** how much freed memory glibc keeps for new buffers, until the node is idle */
const KEPT_HEAP_BYTES = 128 * 1024 * 1024
/** A new buffer of this size makes V8 begin a full collection. It takes no memory, because nothing writes to it. */
const BALLAST_BYTES = 160 * 1024 * 1024

const nativeMemory = addon.maps as { keepHeap(bytes: number): void } | undefined

/**
 * Tunes the garbage collector for a process through which many bytes pass, as the command `catenary` does. That saves
 * over a third of a node's CPU time with large records. Call it once, before you start a node.
 *
 * It affects the whole process: the heap may triple between two full collections, young objects are collected after
 * every 32 MiB of Catenary's buffers, and glibc keeps up to 128 MiB of freed memory. Workers and `vm` contexts that are
 * created afterwards have the global function `gc`.
 */
export function tuneCollector (): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`)
  // Few young objects survive, and under a CPU limit the helper threads only use up the main thread's time.
  setFlagsFromString('--no-parallel-scavenge')
  setFlagsFromString('--expose-gc')
  nativeMemory?.keepHeap(KEPT_HEAP_BYTES)

  const gc = runInNewContext('gc') as (options: { readonly type: 'minor' }) => void
  let planned: NodeJS.Immediate | undefined
  setCollector({
    collectYoung: () => {
      planned ??= setImmediate(() => {
        planned = undefined
        gc({ type: 'minor' })
      })
    },
    // `gc()` would stop the process until the whole heap is marked, which can take longer than an election timeout.
    collectAll: () => {
      Buffer.allocUnsafeSlow(BALLAST_BYTES)
    }
  })
}
