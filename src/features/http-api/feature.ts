import { waitingFor } from '../../actors/maintenance/data-place.js'
import { CoreClient } from '../../client/core-client.js'
import { clientOf } from '../../node/local-connector.js'
import { HttpGateway } from './http-gateway.js'
import { WAIT_MS } from './runtime.js'
import type { Feature } from '../../node/feature.js'
import type { LoginsFeature } from '../logins/feature.js'
import type { HttpOptions } from './http-gateway.js'

/** Returns the feature that serves records over HTTP. */
export function httpApi (options: HttpOptions, logins: Feature<LoginsFeature>): Feature {
  return {
    name: 'http-api',
    create (core, use) {
      const client = clientOf(CoreClient, core, false, WAIT_MS)
      core.events.on('stream:purged', stream => client.forget(stream))
      const { authenticator } = use(logins)
      const gateway = new HttpGateway({ ...core, authenticator, client, log: core.logger('http') }, options)

      return {
        services: [gateway],
        protocols: [],
        copies: {
          entries: () =>
            [...gateway.withErased].map(stream => waitingFor(stream, 'a response over HTTP is being ended'))
        },
        // The state of producers is in each stream's own table of producers, which outlives its records.
        losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
      }
    }
  }
}
