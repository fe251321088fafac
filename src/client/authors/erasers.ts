/** Finds out which keys may erase the records of a stream, so that readers accept their tombstones. */
import { BusyError, UpgradeNeededError } from '../../base/errors.js'
import type { StreamId } from '../../chain/index.js'
import type { CatalogClient } from '../admin/catalog-client.js'
import type { ClientContext } from '../client-context.js'

/**
 * Returns true if a majority of the catalog's shards confirms that a peer may erase in a partition. Below level 3, the
 * nodes can't be asked, and the result is false.
 *
 * @throws {BusyError} if no majority has agreed by the client's deadline
 */
export async function mayErase (
  { connector, metadata, router }: ClientContext,
  catalog: Pick<CatalogClient, 'vote'>,
  request: { readonly stream: StreamId, readonly peer: string },
  signal: AbortSignal
): Promise<boolean> {
  const ask = async (node: string, signal: AbortSignal): Promise<boolean> =>
    await router.ask(
      metadata.peer(node),
      async (peer, signal) => await connector.mayErase(peer, request, signal),
      signal
    )
      .catch((err: unknown) => {
        if (err instanceof UpgradeNeededError) {
          return false
        }
        throw err
      })

  return await router.repeat(signal, async signal => {
    const { answer } = await catalog.vote({ ask, signal })
    if (answer == null) {
      throw new BusyError(
        `A tombstone in stream ${request.stream} can't be checked, because too few of the catalog's nodes confirm whether its author ${request.peer} may erase`
      )
    }
    return answer
  })
}
