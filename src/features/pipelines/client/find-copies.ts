import { COPIES } from '../protocol/calls.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { StreamCopies } from '../protocol/copies.pb.js'

/** Returns the pipelines and dead-letter streams that copy any of these partitions, or their copies. */
export async function findCopies (partitions: Partitions, signal: AbortSignal | undefined): Promise<StreamCopies> {
  const { calls, connector, router } = partitions.context
  const found = await partitions.eachCurrent(
    signal,
    async ({ id: stream }, signal) =>
      await calls.run(signal, async signal =>
        await router.call(
          { anyNodeTo: 'find the copies' },
          async (peer, signal) => await connector.dialer(COPIES).findCopies(peer, { stream }, signal),
          { signal }
        ))
  )
  const pipelines = found.flatMap(({ pipelines }) => pipelines)

  return {
    pipelines: [...new Map(pipelines.map(each => [`${each.name} ${each.source} ${each.target}`, each])).values()],
    unread: Math.max(...found.map(({ unread }) => unread))
  }
}
