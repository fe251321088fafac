import type { ExactPosition, Table, WatchOptions } from '../../../src/api/surface.js'

/** Watches a table until it is ready. Returns the changes before that, such as `put apple`, and the position. */
export async function untilReady (
  table: Table,
  options: WatchOptions
): Promise<{ readonly changes: string[], readonly position: ExactPosition | undefined }> {
  const watch = table.watch(options)
  const changes: string[] = []
  for await (const change of watch) {
    if (change.type === 'ready') {
      break
    }
    changes.push('key' in change ? `${change.type} ${String(change.key)}` : change.type)
  }

  return { changes, position: watch.position }
}
