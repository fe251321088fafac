/**
 * Opens the stream that a command names. The name may mean a whole stream with all its partitions, or a single
 * partition.
 */
import { InvalidArgumentError } from '../../base/errors.js'
import { PARTITIONS_MAX } from '../../chain/index.js'
import { numberOption } from '../syntax/arguments.js'
import type { Client, Stream } from '../../api/surface.js'

export const partitionOption = numberOption(
  { min: 0, max: PARTITIONS_MAX - 1, whole: true },
  'use only this partition, like the name <stream>/<number>'
)

/** Opens a whole stream, or one partition if `partition` or the name selects one, such as `orders/3`. */
export async function openSelected (
  client: Client,
  { name, partition }: { readonly name: string, readonly partition?: number | undefined },
  signal: AbortSignal
): Promise<Stream> {
  const stream = await client.openStream(name, { signal })
  if (partition == null) {
    return stream
  }
  stream.checkWhole('--partition')
  const { partitions } = stream
  if (partition >= partitions.length) {
    throw new InvalidArgumentError(
      `${name} has no partition ${partition}: its partitions are 0 to ${partitions.length - 1}`
    )
  }

  return partitions[partition]!
}

/** Opens only the partition with this id. `openStream` alone would open the whole stream for the id of partition 0. */
export async function openPartitionById (client: Client, id: string, signal: AbortSignal): Promise<Stream> {
  return (await client.openStream(id, { signal })).partitions[0]!
}

/**
 * Returns the stream, which must have a single partition.
 *
 * @param what - begins the error's message, such as `A proof`
 * @throws {InvalidArgumentError} if the stream has several partitions
 */
export function onePartition (stream: Stream, what: string): Stream {
  const { name, partitions: { length } } = stream
  if (length > 1) {
    throw new InvalidArgumentError(
      `${what} belongs to one partition, and ${name} has ${length}. Name one of them, from ${name}/0 to ${name}/${
        length - 1
      }`
    )
  }

  return stream
}
