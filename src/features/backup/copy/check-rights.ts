import { ALL, INCLUDED_IN } from '../../../access/rules.js'
import { NotAllowedError } from '../../../base/errors.js'
import type { GrantedRight } from '../../../access/rules.js'
import type { StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'

/**
 * Returns the id of the client's cluster.
 *
 * @throws {NotAllowedError} naming the first of the rights that the client's key doesn't have on all streams
 */
export async function clusterWithRights (
  client: CoreClient,
  rights: readonly GrantedRight[],
  action: string,
  signal: AbortSignal
): Promise<StreamId> {
  const { peerId } = client
  const { cluster } = await client.cluster.catalog({ signal }).catch((err: unknown) => {
    throw err instanceof NotAllowedError ? new NotAllowedError(peerId, action, err.stream, rights[0]) : err
  })
  const granted = (await client.access.list({ peer: peerId, signal })).filter(({ pattern }) => pattern === ALL)
  const missing = rights.find(needed => !granted.some(({ right }) => INCLUDED_IN[needed].some(one => one === right)))
  if (missing != null) {
    throw new NotAllowedError(peerId, action, `cluster ${cluster}`, missing)
  }

  return cluster
}

/**
 * Checks that a stream which the catalog lists isn't hidden from the client. A lookup reports such a stream as missing,
 * whereas other calls with its id report the reason.
 *
 * @throws {NotAllowedError} naming the ACL or the missing permission
 */
export async function checkNotHidden (catalog: Partition, stream: StreamId, signal: AbortSignal): Promise<void> {
  const { router, connector } = catalog.context
  try {
    await router.call(
      { master: catalog.id },
      async (node, signal) => await connector.listErasures(node, { stream }, signal),
      { signal }
    )
  } catch (err) {
    if (err instanceof NotAllowedError) {
      throw err
    }
  }
}
