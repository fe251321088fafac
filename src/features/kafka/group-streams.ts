/**
 * The streams that store the state of Kafka's groups. They are named like the streams of native groups, but without a
 * source stream. Only nodes and operators can create streams with such names, and write to them.
 */
import { fromText, groupStreamName, sha256 } from '../../chain/index.js'
import { StreamExistsError } from '../../base/errors.js'
import type { CoreClient } from '../../client/core-client.js'
import type { Partition } from '../../client/partition.js'

/** the number of streams. The hash of a group's name selects the stream that stores the group */
const STREAMS = 16
const SEGMENT_BYTES = 8 * 1024 * 1024
/**
 * The retention of each stream, in bytes. It exceeds what a new coordinator has to read to load the state of the
 * groups.
 */
const KEPT_BYTES = 64 * 1024 * 1024

export const GROUP_STREAMS: readonly string[] = Array.from(
  { length: STREAMS },
  (_, index) => groupStreamName('', `kafka-${index}`)
)

/** Returns the name of the stream with a group's state. */
export function streamNameOfGroup (group: string): string {
  return GROUP_STREAMS[sha256(fromText(group))[0]! % STREAMS]!
}

/** Opens the stream with a group's state, and creates it if it doesn't exist. */
export async function openStreamOfGroup (client: CoreClient, group: string): Promise<Partition> {
  const name = streamNameOfGroup(group)

  return await client.createPartition(name, {
    segmentBytes: SEGMENT_BYTES,
    retention: { bytes: KEPT_BYTES },
    writers: [],
    readers: [],
    admins: []
  }).catch(async (err: unknown) => {
    if (err instanceof StreamExistsError) {
      return await client.openPartition(name)
    }
    throw err
  })
}
