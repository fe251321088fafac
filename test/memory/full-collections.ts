/** Loaded into a node: writes a line to its log for each full garbage collection. */
import { constants, PerformanceObserver } from 'node:perf_hooks'

new PerformanceObserver(list => {
  for (const entry of list.getEntries()) {
    const { kind } = Reflect.get(entry, 'detail') as { readonly kind: number }
    if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) {
      console.error('full collection')
    }
  }
}).observe({ entryTypes: ['gc'] })
