/** Kafka clients of a virtual cluster, which needs the option `kafka: gatewayWithSockets`. */
import { eventually } from '../../cluster/eventually.js'
import { connectToGateway } from '../../simulation/node/sim-socket.js'
import { RawClient } from './raw-client.js'
import type { VirtualCluster } from '../../cluster/virtual-cluster.js'
import type { Brokers } from './transactional-client.js'

/** Connects to the gateway of node `index`. */
export async function connectKafka (cluster: VirtualCluster, index = 0): Promise<RawClient> {
  return new RawClient(await connectToGateway(cluster.newPeer(), cluster.file.nodes[index]!.peerId))
}

export function virtualBrokers (cluster: VirtualCluster): Brokers {
  return {
    count: cluster.size,
    connect: async node => await connectKafka(cluster, node),
    repeat: async (what, attempt) => await eventually(what, attempt),
    wallMs: () => cluster.now()
  }
}
