import { systemClock } from '../../base/clock.js'
import { withTimeout } from '../../base/deadline.js'
import { StreamNotFoundError, StreamRemovedError } from '../../base/errors.js'
import type { Listing } from '../messages.js'

/** limit of entries that are read, and of concurrent reads */
const READS_MAX = 100
const CONCURRENT_MAX = 8
/** limit for one entry, in ms: the others shouldn't wait for one whose nodes are down */
const READ_TIMEOUT_MS = 10_000

/** Reads the rows of a list, and counts the entries that it had to leave out. */
export async function readEach<Entry, Row> (
  entries: readonly Entry[],
  signal: AbortSignal,
  read: (entry: Entry, signal: AbortSignal) => Promise<readonly Row[]>
): Promise<Listing<Row>> {
  const wanted = entries.slice(0, READS_MAX)
  const rows: Array<readonly Row[]> = []
  let unread = entries.length - wanted.length
  for (let at = 0; at < wanted.length; at += CONCURRENT_MAX) {
    rows.push(
      ...await Promise.all(
        wanted.slice(at, at + CONCURRENT_MAX).map(async entry => {
          try {
            return await withTimeout(systemClock, READ_TIMEOUT_MS, signal, async signal => await read(entry, signal))
          } catch (err) {
            // one that was just removed, or has just begun, isn't missing
            unread += err instanceof StreamNotFoundError || err instanceof StreamRemovedError ? 0 : 1
            return []
          }
        })
      )
    )
  }

  return { rows: rows.flat(), unread }
}
