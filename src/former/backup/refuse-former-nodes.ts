import { UpgradeNeededError } from '../../base/errors.js'
import { decodeGenesis } from '../../chain/index.js'
import { FORMER_LEVEL, isFoundedByFormer } from '../cluster/former-catalog.js'
import type { StreamId } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'

/** Call it before anything is written to a backup. @throws {UpgradeNeededError} if the cluster's nodes run 0.4.0 */
export async function refuseFormerNodes (client: CoreClient, cluster: StreamId, signal: AbortSignal): Promise<void> {
  const { genesis } = await client.openPartition(cluster, { signal })
  if (isFoundedByFormer(decodeGenesis(genesis!)) && (await client.cluster.version({ signal })).level === FORMER_LEVEL) {
    throw new UpgradeNeededError(
      "These nodes run Catenary 0.4.0, which this version can't back up. Nothing was written. Run the command with 0.4.0. This version then restores that backup"
    )
  }
}
