import { eventually } from './eventually.js'
import type { Client } from '../../src/api/surface.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'

/**
 * Returns the status of every node, once all of them answer. `Client.status` asks each node only once, and on a busy
 * machine a new client's handshake can take longer than that request may.
 */
export async function statusOfAll (client: Client): Promise<NodeStatus[]> {
  return await eventually('all nodes report their status', async () => {
    const reports = await client.status()
    const statuses = reports.flatMap(({ status }) => status ?? [])

    return statuses.length === reports.length && statuses
  })
}
