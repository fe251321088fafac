/** Reads a stream with all its partitions for the page, and merges the partitions' views into one. */
import { Cancellation } from '../../base/abort.js'
import { systemClock } from '../../base/clock.js'
import { ownNameOf } from '../../chain/index.js'
import { openWhole } from './confirmed-or-linked.js'
import { INFO_MS, ROWS_MAX, StreamWatch, UPDATE_MS } from './stream-watch.js'
import { LIVE_ROWS_MAX } from './tail-sample.js'
import type { StreamView } from '../messages.js'
import type { Search } from '../view/address.js'
import type { WatchOptions } from './stream-watch.js'

/**
 * the maximum number of partitions whose blocks a page reads. Each partition needs a read that follows it, and keeps
 * blocks in memory
 */
const PARTITIONS_READ_MAX = 64

/** Watches a stream, or one of its partitions, until the signal aborts. @throws as `StreamWatch.run` does */
export async function watchWhole (options: WatchOptions, outer: AbortSignal): Promise<void> {
  const watching = new Cancellation(outer)
  const { signal } = watching
  const { client, name, search, onView } = options
  const whole = await openWhole(client, name, signal)
  const views: StreamView[] = []
  let isScheduled = false
  const send = (): void => {
    isScheduled = false
    if (!signal.aborted && views[0] != null) {
      onView(merged(whole.name, views.filter(view => view != null), whole.parts.count, search))
    }
  }

  for (let watched = 0;;) {
    for (const partition of whole.parts.all.slice(watched, PARTITIONS_READ_MAX)) {
      const index = watched++
      StreamWatch.run({
        ...options,
        name: index === 0 ? name : ownNameOf(partition.settings),
        partitions: Math.min(whole.parts.count, PARTITIONS_READ_MAX),
        onView: view => {
          views[index] = view
          if (whole.parts.count === 1) {
            onView(view)
          } else if (!isScheduled) {
            isScheduled = true
            systemClock.after(UPDATE_MS, send)
          }
        }
      }, signal).catch((err: unknown) => {
        watching.abort(whole.parts.named(err as Error, index))
      })
    }
    await systemClock.delay(INFO_MS, signal)
    await whole.refresh({ signal }).catch(() => {/* the next attempt may succeed */})
    signal.throwIfAborted()
  }
}

/**
 * Merges the views of a stream's partitions.
 *
 * @param views - the partitions that have answered so far, beginning with the first
 */
function merged (
  name: string,
  views: readonly StreamView[],
  partitions: number,
  search: Search | undefined
): StreamView {
  const sum = (valueOf: (view: StreamView) => number | undefined): number =>
    views.reduce((sum, view) => sum + (valueOf(view) ?? 0), 0)
  const hasAll = views.length === Math.min(partitions, PARTITIONS_READ_MAX)
  const direction = (search?.from ?? '') === '' ? -1 : 1

  return {
    ...views[0]!,
    name,
    whole: {
      partitions,
      read: Math.min(partitions, PARTITIONS_READ_MAX),
      views: views.map(view => ({ ...view, rows: [] }))
    },
    isNameConfirmed: views.every(({ isNameConfirmed }) => isNameConfirmed),
    locked: hasAll && views.every(({ locked }) => locked),
    rows: views.flatMap(({ rows }) => rows).sort((a, b) => direction * (a.timestamp - b.timestamp))
      .slice(0, search == null ? LIVE_ROWS_MAX : ROWS_MAX),
    isEmpty: hasAll && views.every(({ isEmpty }) => isEmpty),
    isSample: views.some(({ isSample }) => isSample),
    skipped: sum(({ skipped }) => skipped),
    search: search && {
      done: hasAll && views.every(({ search }) => search?.done === true),
      isFull: views.some(({ search }) => search?.isFull === true) || sum(({ rows }) => rows.length) > ROWS_MAX,
      blocks: sum(({ search }) => search?.blocks),
      bytes: sum(({ search }) => search?.bytes),
      at: undefined
    }
  }
}
