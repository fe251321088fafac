/**
 * Reads the topics in the subscriptions and assignments of consumers, which the coordinator otherwise only passes on.
 */
import type { ClassicGroup } from './classic.js'

export interface TopicPartitions {
  readonly topic: string
  readonly indexes: readonly number[]
}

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
      [...members.values()].flatMap(({ protocols }) =>
        protocols.flatMap(({ metadata }) => topicsIn(metadata, 'subscription'))
      ).map(({ topic }) => topic)
    )
  } catch {
    return undefined
  }
}

/**
 * Returns the partitions in a member's assignment; undefined if the member is no consumer, or the assignment is
 * invalid.
 */
export function assignedPartitions ({ type }: ClassicGroup, assignment: Uint8Array): TopicPartitions[] | undefined {
  try {
    return type === 'consumer' ? topicsIn(assignment, 'assignment') : undefined
  } catch {
    return undefined
  }
}

/**
 * Parses a consumer's subscription or assignment. In every version, both begin with the version's number and a list of
 * topics. In an assignment, each topic has a list of partitions.
 *
 * @throws {RangeError} if the bytes end too early
 */
function topicsIn (structure: Uint8Array, kind: 'subscription' | 'assignment'): TopicPartitions[] {
  const bytes = Buffer.from(structure.buffer, structure.byteOffset, structure.length)
  let at = 2
  const int = (): number => {
    const value = bytes.readInt32BE(at)
    at += 4
    return value
  }
  const topics: TopicPartitions[] = []
  for (const count = int(); topics.length < count;) {
    const start = at + 2
    at = start + bytes.readUInt16BE(at)
    const topic = bytes.toString('utf8', start, at)
    const indexes: number[] = []
    for (const count = kind === 'assignment' ? int() : 0; indexes.length < count;) {
      indexes.push(int())
    }
    topics.push({ topic, indexes })
  }

  return topics
}
