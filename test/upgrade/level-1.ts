import { BUILD, LEVEL_MIN } from '../../src/base/level.js'
import { eventually } from '../cluster/eventually.js'
import type { Client } from '../../src/api/surface.js'

/**
 * Lets the nodes of this process start at level 1 until `work` has ended, so that they can stand in for Catenary 0.3.0.
 * They keep running afterwards if they have read the catalog by then.
 */
export async function allowingLevel1<T> (work: () => Promise<T>): Promise<T> {
  BUILD.levelMin = 1
  try {
    return await work()
  } finally {
    BUILD.levelMin = LEVEL_MIN
  }
}

/** Raises a cluster to level 2, as Catenary 0.3.0 does, and resolves when all running nodes have that level. */
export async function raiseToLevel2 (operator: Client): Promise<void> {
  await eventually(
    'all nodes have reported their build',
    async () => (await operator.cluster.nodes()).every(({ levelMax = 0 }) => levelMax >= 2)
  )
  await operator.cluster.upgrade({ level: 2 })
  await eventually(
    'all running nodes have level 2',
    async () => (await operator.status()).every(({ status }) => status == null || status.level === 2)
  )
}
