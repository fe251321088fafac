/** Reads the topics in the metadata of consumers, which the coordinator otherwise only passes on. */
import type { ClassicGroup } from './classic.js'

/**
 * Returns the topics that a group's members subscribe to; undefined if that is unknown, because they aren't consumers
 * or their metadata is invalid.
 */
export function subscribedTopics ({ type, members }: ClassicGroup): ReadonlySet<string> | undefined {
  if (members.size > 0 && type !== 'consumer') {
    return undefined
  }
  try {
    return new Set(
      [...members.values()].flatMap(({ protocols }) => protocols.flatMap(({ metadata }) => topicsIn(metadata)))
    )
  } catch {
    return undefined
  }
}

/** Every version of a subscription begins with its number and a list of topics. @throws {RangeError} */
function topicsIn (metadata: Uint8Array): string[] {
  const bytes = Buffer.from(metadata.buffer, metadata.byteOffset, metadata.length)
  const topics: string[] = []
  const count = bytes.readInt32BE(2)
  for (let at = 6; topics.length < count;) {
    const end = at + 2 + bytes.readUInt16BE(at)
    topics.push(bytes.toString('utf8', at + 2, end))
    at = end
  }

  return topics
}
