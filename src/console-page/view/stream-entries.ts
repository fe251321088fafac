/** The rows of the list of streams, in which a stream with partitions is one row that expands. */
import type { StreamSize } from '../../client/stream-size.js'
import type { StreamRow } from '../worker/overview.js'

export interface StreamEntry {
  readonly name: string
  /** a single stream, or all partitions in order */
  readonly parts: readonly StreamRow[]
  /** true for the row of all partitions */
  readonly isWhole: boolean
}

/** Returns one entry for each stream, with or without partitions. */
export function entriesOf (streams: readonly StreamRow[]): StreamEntry[] {
  const byName = new Map<string, StreamRow[]>()
  for (const stream of streams) {
    const { name, whole = name } = stream
    byName.set(whole, byName.get(whole) ?? []).get(whole)!.push(stream)
  }

  return [...byName].map(([name, parts]) => ({
    name,
    parts: parts.sort((a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1)),
    isWhole: parts[0]!.whole != null
  }))
}

/** Returns the size of all partitions together; undefined until that of each is known. */
export function sizeOf (entry: StreamEntry): StreamSize | undefined {
  return entry.parts.some(({ size }) => size == null)
    ? undefined
    : { entries: totalOf(entry, ({ size }) => size!.entries)!, bytes: totalOf(entry, ({ size }) => size!.bytes)! }
}

/** Adds up a value of the partitions; undefined if none has it. */
export function totalOf ({ parts }: StreamEntry, valueOf: (part: StreamRow) => number | undefined): number | undefined {
  const values = parts.flatMap(part => valueOf(part) ?? [])

  return values.length === 0 ? undefined : values.reduce((sum, value) => sum + value)
}
