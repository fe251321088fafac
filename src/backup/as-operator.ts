import { NotAllowedError } from '../base/errors.js'
import type { StreamId } from '../chain/index.js'
import type { Client } from '../client/index.js'

/**
 * Returns the id of the client's cluster. @throws {NotAllowedError} unless the client's key has the right `operate`,
 * which includes everything that a backup reads and a restore writes
 */
export async function clusterAsOperator (client: Client, action: string, signal: AbortSignal): Promise<StreamId> {
  const refused = (stream: string): NotAllowedError => new NotAllowedError(client.peerId, action, stream, 'operate')
  try {
    const { cluster } = await client.cluster.catalog({ signal })
    const permissions = await client.access.list({ peer: client.peerId, signal })
    if (!permissions.some(({ right }) => right === 'operate')) {
      throw refused(`cluster ${cluster}`)
    }

    return cluster
  } catch (err) {
    throw err instanceof NotAllowedError ? refused(err.stream) : err
  }
}
