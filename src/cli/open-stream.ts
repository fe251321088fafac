/** Opens the stream that a command names, which may have partitions, or be one. */
import { HasPartitionsError, InvalidArgumentError } from '../base/errors.js'
import { ownNameOf, partitionCountOf, PARTITIONS_MAX, wholeNameOf } from '../chain/index.js'
import { PartitionedStream } from '../api/surface.js'
import { numberOption } from './arguments.js'
import type { Client, Stream } from '../api/surface.js'

/** A `PartitionedStream` only if it has several partitions. */
export type AnyStream = Stream | PartitionedStream

export const partitionOption = numberOption(
  { min: 0, max: PARTITIONS_MAX - 1, whole: true },
  'use only this partition, like the name <name>/<number>'
)

/** Opens a whole stream, or one partition if `partition` or the name selects one, such as `orders/3`. */
export async function openAny (
  client: Client,
  name: string,
  signal: AbortSignal,
  partition?: number
): Promise<AnyStream> {
  if (partition != null) {
    const { partitions } = await client.openPartitioned(name, { signal })
    if (partition >= partitions.length) {
      throw new InvalidArgumentError(
        `${name} has no partition ${partition}: its partitions are 0 to ${partitions.length - 1}`
      )
    }
    return partitions[partition]!
  }
  const stream = await client.openStream(name, { signal }).catch((err: unknown) => {
    if (!(err instanceof HasPartitionsError)) {
      throw err
    }
  })
  // a whole stream has the id of its partition 0
  const isWhole = stream == null || (name === stream.id && isPartition(stream) && stream.settings.partition == null)

  return isWhole ? await client.openPartitioned(name, { signal }) : stream
}

/** Opens a stream for something that only one partition can do. @param what - begins the error, such as `A proof` */
export async function openOne (client: Client, name: string, what: string, signal: AbortSignal): Promise<Stream> {
  return onePartition(await openAny(client, name, signal), what)
}

/** @throws {InvalidArgumentError} that asks for a partition, if the stream has several */
export function onePartition (stream: AnyStream, what: string): Stream {
  if (stream instanceof PartitionedStream) {
    const { name, partitions: { length } } = stream
    throw new InvalidArgumentError(
      `${what} belongs to one partition, and ${name} has ${length}. Name one of them, from ${name}/0 to ${name}/${
        length - 1
      }`
    )
  }

  return stream
}

/** @throws {InvalidArgumentError} that names the whole stream, if this is one of several partitions */
export function checkWhole (stream: AnyStream, what: string): void {
  if (!(stream instanceof PartitionedStream) && isPartition(stream)) {
    throw new InvalidArgumentError(
      `${nameOf(stream)} is one partition, and ${what} applies to all of them. Name the whole stream, ${
        wholeNameOf(stream.settings)
      }`
    )
  }
}

/** Returns the partitions of a whole stream, or the one that was opened. */
export function partitionsOf (stream: AnyStream): readonly Stream[] {
  return stream instanceof PartitionedStream ? stream.partitions : [stream]
}

/** Returns the name that opens the stream again: `orders/0` for the first of several partitions. */
export function nameOf (stream: AnyStream): string {
  return stream instanceof PartitionedStream ? stream.name : ownNameOf(stream.settings)
}

/** Returns true for one of several partitions. */
export function isPartition ({ settings }: Stream): boolean {
  return partitionCountOf(settings) > 1
}
