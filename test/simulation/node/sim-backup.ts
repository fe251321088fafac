/** A run of a backup that keeps its copies in memory. Its order of cuts is that of `catenary backup`. */
import { InvalidDescriptorError } from '../../../src/base/errors.js'
import { commandOf } from '../../../src/cluster/catalog-store.js'
import { applyBlock, foundCatalog, partOf } from '../../../src/cluster/state/catalog-state.js'
import { erasures } from '../../../src/cluster/state/erasures.js'
import { verify } from './keys.js'
import { must } from './violation.js'
import type { inCutOrder } from '../../../src/features/backup/copy/cut-order.js'
import type { Client } from '../../../src/api/surface.js'
import type { CatalogState } from '../../../src/cluster/state/catalog-state.js'

/**
 * Checks that the run can be restored: nodes reject a segment that lacks data whose erasure isn't due in their catalog.
 * Returns the number of blocks that it has without their data.
 *
 * @param pause - waits before each step
 */
export async function backUp (client: Client, order: typeof inCutOrder, pause: () => Promise<void>): Promise<number> {
  const { cluster } = await client.cluster.catalog()
  const named = (await client.listStreams()).filter(({ stream }) => stream !== cluster)
  const { streams, catalog } = await order({
    list: async () => named,
    pauseCommits: async () => new Error('this simulation has no transactions'),
    prepare: async ({ stream: id }) => [async () => {
      await pause()
      const stream = await client.openStream(id)
      return [{ stream, until: (await stream.tail()).end }]
    }],
    copy: async ({ stream, until }) => {
      await pause()
      const erased = []
      for await (const batch of stream.frames({ until, fresh: true })) {
        for (const frame of batch.frames) {
          for (const cursor = frame.cursor(); cursor.next();) {
            erased.push(...cursor.isErased ? [{ stream, height: cursor.height }] : [])
          }
        }
      }
      return erased
    },
    catalog: async () => await readCatalog(client, cluster)
  })

  for (const { stream, height } of streams) {
    must(
      partOf(catalog, erasures).heights.runsIn(stream.id, { from: height, to: height + 1 }).length > 0,
      () => `a backup lacks the data of block ${height} of ${stream.name}, and its catalog has no erasure of it`
    )
  }

  return streams.length
}

async function readCatalog (client: Client, cluster: string): Promise<CatalogState> {
  const catalog = await client.openStream(cluster)
  const state = foundCatalog(catalog.genesis!)
  for await (const { height, timestamp, data } of catalog.stream({ fresh: true })) {
    const command = await commandOf(data, state, verify)
    applyBlock(state, { height, timestamp, command: command instanceof InvalidDescriptorError ? undefined : command })
  }

  return state
}
