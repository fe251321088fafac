/**
 * The streams with the state of groups. By its name, each is the stream of a group without a source: only nodes and
 * operators can create it and write to it.
 */
import { fromText, groupStreamName, sha256 } from '../../chain/index.js'
import { StreamExistsError } from '../../base/errors.js'
import type { CoreClient } from '../../client/core-client.js'
import type { Partition } from '../../client/partition.js'

/** number of streams: each group is in the one that the hash of its name selects */
const STREAMS = 16
const SEGMENT_BYTES = 8 * 1024 * 1024
/** more than a new coordinator has to read */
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
