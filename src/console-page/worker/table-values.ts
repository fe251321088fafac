/** Reads the current values of a table for the page. */
import { systemClock } from '../../base/clock.js'
import { fromText, toHex } from '../../chain/index.js'
import { partitionOfKey } from '../../chain/records/partitioner.js'
import { blocksOfPage, KeyFinder } from '../../client/read/key-finder.js'
import { checkPlacedKeys } from '../../protocols/find/service.js'
import { TableWatch } from '../../features/tables/client/table-watch.js'
import { rowOf } from './rows.js'
import { keyTerm } from '../../chain/records/selector.js'
import type { Stream } from '../../api/stream.js'
import type { BlockRow, TableValues } from '../messages.js'
import type { StreamRecord } from '../../client/read/stream-record.js'

/**
 * The page lists a table only up to this size, because it has to read the whole table for that. In a larger table, it
 * only looks up individual keys.
 */
const TABLE_BYTES_MAX = 32 * 1024 * 1024
const KEYS_MAX = 200_000
/** the maximum number of keys that are sent to the page. These are the first keys in sorted order */
const KEYS_SHOWN = 500
/** how often the page gets an update, in ms */
const UPDATE_MS = 1_000

/**
 * Sends the latest record of each key that begins with `text`. It sends the records again whenever they change, until
 * the signal aborts.
 */
export async function watchValues (
  stream: Stream,
  text: string,
  signal: AbortSignal,
  send: (values: Pick<TableValues, 'keys' | 'rows'>) => void
): Promise<void> {
  const prefix = fromText(text)
  if ((await stream.size({ signal })).bytes <= TABLE_BYTES_MAX) {
    await listValues(stream, prefix, signal, send)
  }
  checkPlacedKeys(text === '' ? [] : stream.parts.all)
  const { context } = stream.parts.at(partitionOfKey(prefix, stream.parts.count))
  const selector = [[keyTerm(prefix)]]
  const query = { selector, from: 0, limit: 1, newestFirst: true, fresh: true, trust: 'majority' } as const
  for (; !signal.aborted; await systemClock.delay(3 * UPDATE_MS, signal)) {
    const blocks = text === '' ? [] : blocksOfPage(await new KeyFinder(context, query).find(signal))
    send({
      keys: undefined,
      rows: blocks.map(block => rowOf(block, true, 'verified')).filter(row => row.absent == null)
    })
  }
}

/**
 * Sends the table's values whenever they change. Resolves when the table has too many keys to list, or when the signal
 * aborts.
 */
async function listValues (
  { parts }: Stream,
  prefix: Uint8Array,
  signal: AbortSignal,
  send: (values: Pick<TableValues, 'keys' | 'rows'>) => void
): Promise<void> {
  const rows = new Map<string, BlockRow>()
  let isReady = false
  let hasChanged = false
  const update = (): void => {
    if (isReady && hasChanged) {
      hasChanged = false
      const shownKeys = [...rows.keys()].sort().slice(0, KEYS_SHOWN)
      send({ keys: rows.size, rows: shownKeys.map(key => rows.get(key)!) })
    }
  }
  const stop = systemClock.every(UPDATE_MS, update)
  try {
    for await (const change of new TableWatch(parts.all, { trust: undefined, prefix }).changes([], false, signal)) {
      hasChanged = true
      if (change.type === 'put') {
        rows.set(keyOf(change.record), rowOf(change.record, true, 'verified'))
      } else if (change.type === 'delete') {
        rows.delete(keyOf(change.record))
      } else {
        isReady = change.type === 'ready'
        if (isReady) {
          update()
        } else {
          rows.clear()
        }
      }
      if (rows.size > KEYS_MAX) {
        return
      }
    }
    // The iteration over the table's changes only ends when the stream is locked, so the values are final now.
    update()
    await systemClock.delay(Infinity, signal)
  } finally {
    stop()
  }
}

/** Returns the key of a table's record in hexadecimal digits, which sort like the bytes. */
function keyOf (block: StreamRecord): string {
  return toHex(block.parts().key!)
}
