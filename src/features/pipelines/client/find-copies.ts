import { COPIES } from '../protocol/calls.js'
import { askAnyNode } from '../../../client/ask-any-node.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { DerivedStreams } from '../protocol/copies.pb.js'

/** Returns the pipelines and dead-letter streams that copy any of these partitions, or their copies. */
export async function findCopies (partitions: Partitions, signal: AbortSignal | undefined): Promise<DerivedStreams> {
  const { connector } = partitions.context
  const found = await partitions.eachCurrent(
    signal,
    async ({ id: stream }, signal) =>
      await askAnyNode(
        partitions.context,
        'find the copies',
        signal,
        async (peer, signal) => await connector.dialer(COPIES).findCopies(peer, { stream }, signal)
      )
  )
  const pipelines = found.flatMap(({ pipelines }) => pipelines)

  return {
    pipelines: [...new Map(pipelines.map(each => [`${each.name} ${each.source} ${each.target}`, each])).values()]
  }
}
