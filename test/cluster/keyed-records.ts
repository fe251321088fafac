/** Records whose values count up for each key, so that a test can see whether a key is in order. */
import type { RecordData, StreamRecord } from '../../src/api/surface.js'

export const KEYS = 20

/** Returns the records with the numbers `[from, to)`. */
export function records (from: number, to: number): RecordData[] {
  return Array.from({ length: to - from }, (_, index) => ({
    key: `key-${(from + index) % KEYS}`,
    value: `${from + index}`
  }))
}

/** Returns the values of each key in the order of the records. */
export function byKey (all: ReadonlyArray<RecordData | StreamRecord>): Record<string, string[]> {
  const values: Record<string, string[]> = {}
  for (const one of all) {
    const { key, value } = 'parts' in one ? one.parts() : one
    const list = values[Buffer.from(key as Uint8Array).toString()] ??= []
    list.push(Buffer.from(value as Uint8Array).toString())
  }

  return values
}

export async function collect<T> (source: AsyncIterable<T>, most = Infinity): Promise<T[]> {
  const all: T[] = []
  for await (const item of source) {
    if (all.push(item) >= most) {
      break
    }
  }

  return all
}
