import { toHex } from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import type { Client } from '../../src/api/surface.js'

/** any peer id besides the operator's will do */
const OTHER_KEY = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'

/**
 * Makes every node save the catalog's present state as a snapshot, and returns the hashes of these. A change of the
 * recovery keys seals the catalog's segment, and the first block after a seal causes the snapshot.
 */
export async function snapshotHashes (operator: Client): Promise<string[]> {
  const { cluster: id, number } = await operator.cluster.catalog()
  const keys = await operator.cluster.recoveryKeys()
  await operator.cluster.setRecoveryKeys(keys.includes(OTHER_KEY) ? keys.slice(0, -1) : [...keys, OTHER_KEY])
  await eventually('the catalog is sealed', async () => (await operator.cluster.catalog()).number > number)
  const catalog = await operator.openPartition(id)
  const nodes = await operator.cluster.nodes()
  const { baseHeight } = await catalog.provenDescriptor(AbortSignal.timeout(60_000))
  await operator.cluster.setKafkaDefaults({ partitions: 1 })
  await eventually(
    'all nodes have applied a block of the new segment',
    async () => (await operator.status()).every(({ status }) => (status?.catalogEnd ?? 0) > baseHeight)
  )

  return await eventually('all nodes have a snapshot of the same height', async () => {
    const snapshots = await Promise.all(
      nodes.map(async node => await catalog.context.connector.catalogSnapshot(node, {}, AbortSignal.timeout(60_000)))
    )

    return snapshots.every(one => one != null && one.end === snapshots[0]!.end) &&
      snapshots.map(one => toHex(one!.hash))
  })
}
