/** An erased record has no key. So if it was its key's latest record, the previous record of that key takes over. */
import { decodeRecord, keyOfRecord, toHex } from '../../chain/index.js'
import { runsOf } from '../../chain/heights.js'
import { ANY_HORIZON } from '../read/stream-reads.js'
import type { Block, Height } from '../../chain/index.js'
import type { StreamOptions } from '../read/read-options.js'

/** The latest record of a key. */
export interface LatestRecord {
  readonly key: Uint8Array
  readonly height: Height
}

interface IndexedStream {
  stream(options: StreamOptions): AsyncIterable<Pick<Block, 'height' | 'data'>>
}

/**
 * Returns the latest record of each key that would have an earlier value if the records at these heights were erased.
 *
 * @param heights - in ascending order
 */
export async function uncoveredKeys (
  stream: IndexedStream,
  heights: readonly Height[],
  signal: AbortSignal | undefined
): Promise<LatestRecord[]> {
  const options = { horizon: ANY_HORIZON, signal }
  const keys = new Map<string, { readonly key: Uint8Array, readonly erased: Set<Height> }>()
  for (const { from, to } of runsOf(heights)) {
    for await (const { data, height } of stream.stream({ ...options, from, until: to })) {
      const key = keyOfRecord(data)
      if (key != null) {
        const found = keys.get(toHex(key)) ?? { key: Uint8Array.from(key), erased: new Set() }
        found.erased.add(height)
        keys.set(toHex(key), found)
      }
    }
  }

  const uncovered: LatestRecord[] = []
  for (const { key, erased } of keys.values()) {
    let latest: Height | undefined
    let remainsValue = false
    for await (const { data, height } of stream.stream({ ...options, key, last: erased.size + 1 })) {
      latest = height
      if (!erased.has(height)) {
        remainsValue = decodeRecord(data).value != null
      }
    }
    if (latest != null && erased.has(latest) && remainsValue) {
      uncovered.push({ key, height: latest })
    }
  }

  return uncovered
}
