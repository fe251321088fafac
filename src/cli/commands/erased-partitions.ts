/** Finds the partitions whose erasures a command is about. The stream may be removed. */
import { NotRestoredError, StreamNotFoundError, StreamRemovedError } from '../../base/errors.js'
import { isHashId, ownNameOf } from '../../chain/index.js'
import { ErasureReports } from '../../client/admin/erasure-reports.js'
import type { Client, Stream } from '../../api/surface.js'
import type { StreamId } from '../../chain/index.js'

export interface ErasedPartition {
  readonly id: StreamId
  readonly name: string
  readonly erasures: ErasureReports
}

export interface ErasedStream {
  /** undefined if the stream is removed */
  readonly stream: Stream | undefined
  readonly partitions: readonly ErasedPartition[]
}

/**
 * Opens a stream by its name or id. If there is none, it returns the partitions of all removed ones that match. The id
 * of any of their partitions stands for all of them.
 */
export async function openErased (client: Client, nameOrId: string, signal: AbortSignal): Promise<ErasedStream> {
  try {
    const stream = await client.openStream(nameOrId, { signal })
    const partitions = stream.parts.all.map(({ id, settings, erasures }) => ({
      id,
      name: ownNameOf(settings),
      erasures
    }))
    return { stream, partitions }
  } catch (err) {
    if (!(err instanceof StreamNotFoundError || err instanceof StreamRemovedError)) {
      throw err
    }
    const ids = (await client.listRemoved({ signal }))
      .filter(({ name, stream, laterPartitions = [] }) => [name, stream, ...laterPartitions].includes(nameOrId))
      .flatMap(({ stream, laterPartitions = [] }) => [stream, ...laterPartitions])
    // A purged stream has no name, but backups may still have it.
    if (ids.length === 0 && err instanceof StreamRemovedError && isHashId(nameOrId)) {
      ids.push(...await erasuresOf(client, nameOrId).purgedPartitions(signal))
    }
    if (ids.length === 0) {
      throw err
    }
    const partitions = ids.map(id => ({ id, name: nameOrId, erasures: erasuresOf(client, id) }))

    return { stream: undefined, partitions }
  }
}

/** Returns the partitions of a stream whose erasures can be canceled. That includes one that waits for its restore. */
export async function partitionsToCancelIn (
  client: Client,
  nameOrId: string,
  signal: AbortSignal
): Promise<readonly ErasedPartition[]> {
  try {
    return (await openErased(client, nameOrId, signal)).partitions
  } catch (err) {
    if (!(err instanceof NotRestoredError)) {
      throw err
    }
    const listed = await client.listStreams({ signal })
    const id = listed.find(({ name }) => name === nameOrId)?.stream ?? nameOrId

    return listed.filter(({ stream, partitionOf }) => stream === id || partitionOf === id)
      .map(({ name, stream }) => ({ id: stream, name, erasures: erasuresOf(client, stream) }))
  }
}

function erasuresOf (client: Client, stream: StreamId): ErasureReports {
  return new ErasureReports({ ...client.context, stream })
}
