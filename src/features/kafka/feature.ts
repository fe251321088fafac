import { parseListener } from '../../node/listener.js'
import { groups } from '../groups/feature.js'
import { transactions } from '../transactions/feature.js'
import { KafkaGateway } from './gateway.js'
import type { Feature } from '../../node/feature.js'
import type { NodeOptions } from '../../node/options.js'
import type { Service } from '../../node/service-list.js'
import type { GatewayRuntime } from './runtime.js'

/**
 * Returns the gateway for a node's options.
 *
 * @param announced - the first multiaddr at which other nodes reach this one
 * @throws {InvalidArgumentError} naming the invalid listener
 */
export function kafka (
  { kafka = [], kafkaCertificate: certificate }: Pick<NodeOptions, 'kafka' | 'kafkaCertificate'>,
  announced: string | undefined
): Feature {
  const [, , hostOfNode] = announced?.split('/') ?? []
  const listeners = kafka.map(listener => parseListener(listener, hostOfNode))

  return gatewayFeature(
    listeners.map(({ advertised }) => advertised),
    runtime => new KafkaGateway(runtime, { listeners, certificate })
  )
}

/** Returns the feature with any gateway, such as the simulator's, which has no sockets. */
export function gatewayFeature (listeners: readonly string[], create: (runtime: GatewayRuntime) => Service): Feature {
  return {
    name: 'kafka',
    listeners,
    create (core, use) {
      const services = { ...core.services, transaction: use(transactions).transaction }

      // it drops its cache of converted batches when an erasure becomes due
      return {
        services: [create({ ...core, services, positions: use(groups).positions })],
        protocols: [],
        copies: 'none'
      }
    }
  }
}
