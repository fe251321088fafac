/** Reads the committed offsets of groups without being their coordinator, so that tools can display them. */
import { systemClock } from '../../../base/clock.js'
import { decodeOffset, SEPARATOR } from './offset-codec.js'
import { KeyedLog } from '../../../cluster/keyed-log.js'
import type { StreamId } from '../../../chain/index.js'
import type { Offset } from './offset-codec.js'
import type { LogStream } from '../../../cluster/keyed-log.js'

/**
 * Returns the committed offsets of all groups whose state is stored in `stream`: first by the group's name, and then by
 * the id of the stream that the group consumes.
 */
export async function readOffsets (
  stream: LogStream,
  signal: AbortSignal
): Promise<Map<string, Map<StreamId, Offset>>> {
  const groups = new Map<string, Map<StreamId, Offset>>()
  for (const [key, value] of (await KeyedLog.load(stream, systemClock, signal)).entries()) {
    const [group = '', source, third] = key.split(SEPARATOR)
    const offset = source == null || third != null ? undefined : decodeOffset(value)
    if (offset != null && offset.offset >= 0) {
      const offsets = groups.get(group) ?? new Map<StreamId, Offset>()
      groups.set(group, offsets.set(source!, offset))
    }
  }

  return groups
}
