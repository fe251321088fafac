import { InheritedReplication } from './node/inherited-replication.js'
import { RedundancyMonitor } from './node/redundancy-monitor.js'
import type { Feature } from '../../node/feature.js'

export const redundancy: Feature = {
  name: 'redundancy',
  create (core) {
    const inherited = new InheritedReplication(core)

    return {
      services: [new RedundancyMonitor(core), inherited],
      protocols: [],
      rules: {
        allowance: async ({ descriptor }, changes) =>
          changes.includes('settings') ? await inherited.allowance(descriptor) : {}
      },
      copies: 'none',
      losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
    }
  }
}
