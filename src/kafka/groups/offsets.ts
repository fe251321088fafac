/** Reads and writes the positions of groups without coordinating them, for backups and displays. */
import { systemClock } from '../../base/clock.js'
import { decodeOffset, encodeOffset, SEPARATOR } from './offset-codec.js'
import { KeyedLog } from './keyed-log.js'
import type { StreamId } from '../../chain/index.js'
import type { Offset } from './offset-codec.js'
import type { LogStream } from './keyed-log.js'

/** Returns the positions of all groups in one of their streams, by group and stream. */
export async function readOffsets (
  stream: LogStream,
  signal: AbortSignal
): Promise<Map<string, Map<StreamId, Offset>>> {
  const groups = new Map<string, Map<StreamId, Offset>>()
  for (const [key, value] of (await KeyedLog.load(stream, systemClock, signal)).entries()) {
    const [group = '', source] = key.split(SEPARATOR)
    if (source != null) {
      const offsets = groups.get(group) ?? new Map<StreamId, Offset>()
      groups.set(group, offsets.set(source, decodeOffset(value)))
    }
  }

  return groups
}

/**
 * Adds positions to one of the groups' streams. A position that a group already has stays. The stream's coordinator
 * notices the write, and loads the state again.
 */
export async function addOffsets (
  stream: LogStream,
  groups: ReadonlyMap<string, ReadonlyMap<StreamId, Offset>>,
  signal: AbortSignal
): Promise<void> {
  const log = await KeyedLog.load(stream, systemClock, signal)
  const known = new Set(Array.from(log.entries(), ([key]) => key))
  const changes = [...groups].flatMap(([group, offsets]) =>
    Array.from(offsets, ([source, offset]) => [group + SEPARATOR + source, encodeOffset(offset)] as const)
  ).filter(([key]) => !known.has(key))
  if (changes.length > 0) {
    await log.write(changes)
  }
}
