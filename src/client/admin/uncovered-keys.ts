/** An erased record has no key. So if it was its key's latest record, the previous record of that key takes over. */
import { isTombstone, keyOfRecord, toHex } from '../../chain/index.js'
import { isInAscending, runsOf } from '../../chain/heights.js'
import { ANY_HORIZON } from '../read/stream-reads.js'
import type { Block, Height, HeightRange } from '../../chain/index.js'
import type { StreamOptions } from '../read/read-options.js'

/** The latest record of a key. */
export interface LatestRecord {
  readonly key: Uint8Array
  readonly height: Height
}

interface IndexedStream {
  stream(options: StreamOptions): AsyncIterable<Pick<Block, 'height' | 'data'>>
}

interface KeyRecord {
  readonly height: Height
  readonly hasValue: boolean
}

interface ErasedOfKey {
  readonly key: Uint8Array
  readonly erased: Set<Height>
  hasTombstone: boolean
}

/**
 * Returns the latest record of each key that could have an earlier value if the records at these heights were erased.
 *
 * @param heights - in ascending order
 * @param listRequested - returns the heights that other requests erase, ascending
 */
export async function uncoveredKeys (
  stream: IndexedStream,
  heights: readonly Height[],
  listRequested: () => Promise<readonly HeightRange[]>,
  signal: AbortSignal | undefined
): Promise<LatestRecord[]> {
  const options = { horizon: ANY_HORIZON, signal }
  const uncovered: LatestRecord[] = []
  let requested: readonly HeightRange[] | undefined
  for (const { key, erased, hasTombstone } of await keysAt(stream, heights, options)) {
    let records = await newestFirst(stream, { ...options, key, last: erased.size + 1 })
    let others: readonly HeightRange[] = []
    // Two requests that are harmless alone can erase a key's latest value, and the tombstone before that value.
    if (hasTombstone || records.some(({ hasValue }) => !hasValue)) {
      requested ??= await listRequested()
      others = requested
      records = await newestFirst(stream, { ...options, key })
    }
    if (mayUncover(records, erased, others)) {
      uncovered.push({ key, height: records[0]!.height })
    }
  }

  return uncovered
}

/**
 * Returns the tombstones that would be the only records of their keys if the records at these heights were erased.
 *
 * @param heights - in ascending order
 * @param isWanted - returns true for the tombstones that may be returned. Any other record keeps its key's tombstones
 */
export async function lastTombstones (
  stream: IndexedStream,
  heights: readonly Height[],
  isWanted: (data: Uint8Array) => boolean,
  signal: AbortSignal
): Promise<Height[]> {
  const options = { horizon: ANY_HORIZON, signal }
  const found: Height[] = []
  for (const { key, erased } of await keysAt(stream, heights, options)) {
    let left: Height[] = []
    for await (const { data, height } of stream.stream({ ...options, key })) {
      if (isWanted(data)) {
        left.push(height)
      } else if (!erased.has(height)) {
        left = []
        break
      }
    }
    found.push(...left)
  }

  return found.sort((a, b) => a - b)
}

async function keysAt (
  stream: IndexedStream,
  heights: readonly Height[],
  options: StreamOptions
): Promise<ErasedOfKey[]> {
  const keys = new Map<string, ErasedOfKey>()
  for (const { from, to } of runsOf(heights)) {
    for await (const { data, height } of stream.stream({ ...options, from, until: to })) {
      const key = keyOfRecord(data)
      if (key != null) {
        const found = keys.get(toHex(key)) ?? { key: Uint8Array.from(key), erased: new Set(), hasTombstone: false }
        found.erased.add(height)
        found.hasTombstone ||= isTombstone(data)
        keys.set(toHex(key), found)
      }
    }
  }

  return [...keys.values()]
}

async function newestFirst (stream: IndexedStream, options: StreamOptions): Promise<KeyRecord[]> {
  const records: KeyRecord[] = []
  for await (const { data, height } of stream.stream(options)) {
    records.push({ height, hasValue: !isTombstone(data) })
  }

  return records.reverse()
}

/** Returns true if a value before an erased record can become the latest, whichever of the others are erased too. */
function mayUncover (
  records: readonly KeyRecord[],
  erased: ReadonlySet<Height>,
  others: readonly HeightRange[]
): boolean {
  let isBeforeErased = false
  for (const { height, hasValue } of records) {
    if (erased.has(height)) {
      isBeforeErased = true
    } else if (isBeforeErased && hasValue) {
      return true
    } else if (!isInAscending(others, height)) {
      return false
    }
  }

  return false
}
